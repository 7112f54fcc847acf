//! Streams a range of a file within the gateway's buffers. A fast reader gets large chunks that are read ahead. For a slow
//! or paused one, the gateway keeps only what its connection has already taken.

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{
    StreamExt,
    stream::{self, BoxStream},
};
use stentor_files::{FRAME_BYTES, Reader, Span};
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    task::JoinHandle,
    time::{Instant, timeout},
};

use super::{
    Files,
    buffers::{User, guarded},
};

/// How long a download waits for a buffer.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);
/// How long unsent bytes count against the pool `downloads`. It is below [`PATIENCE`], so paused downloads stop no others.
pub(super) const POOLED: Duration = Duration::from_secs(10);
const MAX_CHUNK_BYTES: usize = 512 * 1024;
const READ_AHEAD: usize = 4;
/// Each read from a bucket is a request, so a long and fast download makes larger ones while memory is plentiful.
const LARGE_READ_BYTES: usize = 2 * 1024 * 1024;
const LARGE_READ_AHEAD: usize = 3;
/// What a download has sent before its reads become large.
const LARGE_AFTER_BYTES: u64 = 4 * 1024 * 1024;
/// Frames that one download holds at most when no spare memory is free.
const BASE_FRAMES: usize = 2;
/// A reader that asks for the next chunk within this time is fast.
const FAST: Duration = Duration::from_millis(100);
/// After this time without a request, what was read ahead is dropped.
const PAUSE: Duration = Duration::from_secs(1);

type Chunk = Result<Bytes, Refusal>;
/// A reader's request for the next chunk.
type Demand = oneshot::Sender<Chunk>;

/// The bytes of `range`, which must lie within the file. The stream ends after an error.
pub(super) fn read(files: Arc<Files>, user: User, reader: Reader, range: Range<u64>) -> BoxStream<'static, Chunk> {
    let (demands, demanded) = mpsc::channel(1);
    let (base, remaining) = (Arc::new(Semaphore::new(BASE_FRAMES)), range.end - range.start);
    let large_from = if files.store.local_folder().is_some() { u64::MAX } else { range.start + LARGE_AFTER_BYTES };
    let (ahead, large) = (VecDeque::new(), Bytes::new());
    let producer =
        Producer { files, user, reader, range, large, ahead, chunk_bytes: MAX_CHUNK_BYTES, large_from, base };
    tokio::spawn(producer.run(demanded));
    let chunks = stream::try_unfold((demands, remaining), |(demands, remaining)| async move {
        if remaining == 0 {
            return Ok(None);
        }
        let (demand, reply) = oneshot::channel();
        // If the producer is gone, the demand is dropped and its reply fails.
        let _ = demands.send(demand).await;
        let chunk: Bytes = reply.await.map_err(|_| Reason::Internal.refusal())??;
        let remaining = remaining - chunk.len() as u64;
        Ok::<_, Refusal>(Some((chunk, (demands, remaining))))
    });
    chunks.boxed()
}

/// Runs as a task, so that it can drop its buffers while nobody polls the stream.
struct Producer {
    files: Arc<Files>,
    user: User,
    reader: Reader,
    /// What has not been handed out.
    range: Range<u64>,
    /// The rest of a large read, from `range.start`.
    large: Bytes,
    /// The reads that follow it, each with its end.
    ahead: VecDeque<(u64, JoinHandle<Chunk>)>,
    chunk_bytes: usize,
    /// The offset from which reads can be large.
    large_from: u64,
    base: Arc<Semaphore>,
}

impl Producer {
    async fn run(mut self, mut demands: mpsc::Receiver<Demand>) {
        while !self.range.is_empty() {
            let began = Instant::now();
            let demand = match timeout(PAUSE, demands.recv()).await {
                Ok(demand) => demand,
                Err(_) => {
                    self.large = Bytes::new();
                    self.ahead.clear();
                    self.chunk_bytes = FRAME_BYTES;
                    demands.recv().await
                }
            };
            let Some(mut demand) = demand else { return };
            let chunk = tokio::select! {
                chunk = self.next(began.elapsed() < FAST) => chunk,
                () = demand.closed() => return,
            };
            self.range.start += chunk.as_ref().map_or(0, |bytes| bytes.len() as u64);
            let _ = demand.send(chunk);
        }
    }

    async fn next(&mut self, is_fast: bool) -> Chunk {
        if self.large.is_empty() {
            let bytes = self.next_read(is_fast).await?;
            if bytes.len() <= MAX_CHUNK_BYTES {
                return Ok(bytes);
            }
            self.large = bytes;
        }
        // The connection gets a copy, because a slice would keep the whole read in memory during a pause.
        let length = self.large.len().min(MAX_CHUNK_BYTES);
        Ok(match self.files.buffers.spare.try_lease(&self.user, length) {
            Some(lease) => guarded(Bytes::copy_from_slice(&self.large.split_to(length)), lease),
            None => self.large.split_to(length),
        })
    }

    async fn next_read(&mut self, is_fast: bool) -> Chunk {
        let (used, limit) = self.files.buffers.spare.usage();
        if is_fast && self.range.start >= self.large_from && used <= limit / 2 {
            self.read_ahead(LARGE_READ_AHEAD, LARGE_READ_BYTES);
            self.read_ahead(1, self.chunk_bytes);
        } else {
            self.read_ahead(if is_fast { READ_AHEAD } else { 1 }, self.chunk_bytes);
        }
        if is_fast {
            self.chunk_bytes = (2 * self.chunk_bytes).min(MAX_CHUNK_BYTES);
        }
        let (_, read) = match self.ahead.pop_front() {
            Some(read) => read,
            None => self.read_frame().await?,
        };
        read.await.map_err(|_| Reason::Internal.refusal())?
    }

    /// Starts reads with spare memory until `count` are under way.
    fn read_ahead(&mut self, count: usize, max_bytes: usize) {
        while self.ahead.len() < count {
            let start = self.ahead.back().map_or(self.range.start, |(end, _)| *end);
            let Some(span) = self.reader.span(start..self.range.end, max_bytes) else { return };
            let Some(lease) = self.files.buffers.spare.try_lease(&self.user, span.buffer_bytes()) else { return };
            let read = self.start(span, lease);
            self.ahead.push_back(read);
        }
    }

    /// Waits for the memory of one frame, and starts its read.
    async fn read_frame(&self) -> Result<(u64, JoinHandle<Chunk>), Refusal> {
        let span = self.reader.span(self.range.clone(), FRAME_BYTES).ok_or(Reason::Internal)?;
        let turn = self.base.clone().acquire_owned().await.map_err(|_| Reason::Internal.refusal())?;
        let lease = self.files.buffers.downloads.lease(&self.user, span.buffer_bytes(), PATIENCE).await?;
        Ok(self.start(span, (turn, lease.pooled_for(POOLED))))
    }

    fn start(&self, span: Span, guard: impl Send + 'static) -> (u64, JoinHandle<Chunk>) {
        let (files, reader, end) = (self.files.clone(), self.reader.clone(), span.end());
        let read = async move {
            let bytes = reader.read_span(&span).await;
            bytes.map(|bytes| guarded(bytes, guard)).map_err(|error| files.refusal(error))
        };
        (end, tokio::spawn(read))
    }
}
