//! Streams a range of a file within the gateway's buffers. Bytes cannot be taken back from a connection, so it gets one frame
//! at a time, unless it is very fast. The read-ahead follows the reader's rate, and is dropped when the reader pauses.

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use stentor_files::{FRAME_BYTES, Reader};
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::{Instant, timeout},
};

use super::{
    Files,
    buffers::{Lease, User, guarded},
};

/// How long a transfer waits for a download's buffer, or for its turn at the store.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);
/// How long a download's frame counts against the pool `downloads`. It is below [`PATIENCE`], so paused downloads stop no others.
pub(super) const POOLED: Duration = Duration::from_secs(10);
const READ_BYTES: usize = 512 * 1024;
/// Each read from a bucket is a request, so a fast download makes larger ones while memory is plentiful.
const LARGE_READ_BYTES: usize = 2 * 1024 * 1024;
/// The reads into which the read-ahead is divided. Small pieces need more of them.
const READS: usize = 3;
const MAX_READS: usize = 16;
/// A reader with this window gets whole reads. Socket buffers alone do not take that much.
const MAX_WINDOW: usize = (READS + 1) * LARGE_READ_BYTES;
/// The read-ahead is what the reader takes in this time. A reader that needs longer for one frame has paused.
const HORIZON: Duration = Duration::from_millis(500);
/// A socket's buffer takes up to this much at once after a pause, however slow its path is.
const BURST_BYTES: usize = 2 * 1024 * 1024;

type Chunk = Result<Bytes, Refusal>;

/// The bytes of `range`, which must lie within the file. The stream ends after an error.
pub(super) fn read(files: Arc<Files>, user: User, reader: Reader, range: Range<u64>) -> BoxStream<'static, Chunk> {
    frames(files, user, reader, range).map_ok(|frame| Bytes::copy_from_slice(&frame)).boxed()
}

/// Like [`read`], for a connection: the next frame comes only after the last one is dropped.
pub(super) fn frames(files: Arc<Files>, user: User, reader: Reader, range: Range<u64>) -> BoxStream<'static, Chunk> {
    let ((sender, receiver), remaining) = (mpsc::channel(1), range.end - range.start);
    let (current, ahead) = (Bytes::new(), VecDeque::new());
    let producer = Producer { files, user, reader, range, current, current_lease: None, ahead, pace: Pace::START };
    tokio::spawn(async move {
        tokio::select! {
            biased;
            result = Box::pin(producer.run(&sender)) => {
                if let Err(refusal) = result {
                    let _ = sender.send(Err(refusal)).await;
                }
            }
            () = sender.closed() => {}
        }
    });
    let frames = stream::try_unfold((receiver, remaining), |(mut receiver, remaining)| async move {
        if remaining == 0 {
            return Ok(None);
        }
        let frame: Bytes = receiver.recv().await.ok_or(Reason::Internal)??;
        let remaining = remaining - frame.len() as u64;
        Ok::<_, Refusal>(Some((frame, (receiver, remaining))))
    });
    frames.boxed()
}

/// Estimates a reader's rate. The time that the store takes does not count.
struct Pace {
    /// What the reader takes within [`HORIZON`].
    window: usize,
    /// What it must still take before its last pause is forgotten.
    probation: usize,
}

impl Pace {
    const START: Self = Self { window: READS * READ_BYTES, probation: 0 };

    fn record(&mut self, bytes: usize, waited: Duration) {
        let kept = 1.0 - waited.div_duration_f64(HORIZON).min(1.0);
        self.window = ((self.window as f64 * kept) as usize + bytes).min(MAX_WINDOW);
        self.probation = if waited >= HORIZON { BURST_BYTES } else { self.probation.saturating_sub(bytes) };
    }

    fn is_fast(&self) -> bool {
        self.probation == 0 && self.window >= READ_BYTES
    }
}

/// Runs as a task, so that it can drop its buffers while nobody polls the stream.
struct Producer {
    files: Arc<Files>,
    user: User,
    reader: Reader,
    /// What has not been handed out.
    range: Range<u64>,
    /// The rest of a read, from `range.start`.
    current: Bytes,
    current_lease: Option<Lease>,
    /// The reads that follow it, each with its end.
    ahead: VecDeque<(u64, JoinHandle<(Chunk, Lease)>)>,
    pace: Pace,
}

impl Producer {
    async fn run(mut self, frames: &mpsc::Sender<Chunk>) -> Result<(), Refusal> {
        let frame_bytes = (self.range.end - self.range.start).min(FRAME_BYTES as u64) as usize;
        let lease = self.files.buffers.downloads.lease(&self.user, frame_bytes, PATIENCE).await?;
        // The last frame can outlive the stream.
        let lease = Arc::new(lease.pooled_for(POOLED));
        while !self.range.is_empty() {
            let frame = self.next_frame().await?;
            let (length, began) = (frame.len(), Instant::now());
            self.range.start += length as u64;
            let (held, mut dropped) = oneshot::channel::<()>();
            frames.send(Ok(guarded(frame, (held, lease.clone())))).await.map_err(|_| Reason::Unavailable)?;
            if timeout(HORIZON, &mut dropped).await.is_err() {
                (self.current, self.current_lease) = (Bytes::new(), None);
                self.ahead.clear();
                let _ = dropped.await;
            }
            self.pace.record(length, began.elapsed());
        }
        Ok(())
    }

    async fn next_frame(&mut self) -> Chunk {
        if self.current.is_empty() {
            self.current_lease = None;
            self.read_ahead();
            self.current = match self.ahead.pop_front() {
                Some((_, read)) => {
                    let (bytes, lease) = read.await.map_err(|_| Reason::Internal)?;
                    self.current_lease = Some(lease);
                    bytes?
                }
                None => self.read_frame().await?,
            };
            // This saves copies and wake-ups. The connection keeps the read during a pause, so it needs a lease outside `spare`.
            if self.pace.window == MAX_WINDOW
                && let Some(lease) = self.files.buffers.downloads.try_lease_extra(&self.user, self.current.len())
            {
                return Ok(guarded(std::mem::take(&mut self.current), lease));
            }
        }
        // A slice would keep the whole read in memory during a pause. An empty slice keeps nothing.
        let frame = Bytes::copy_from_slice(&self.current[..self.current.len().min(FRAME_BYTES)]);
        self.current = self.current.slice(frame.len()..);
        Ok(frame)
    }

    /// Starts reads until they fill the window, as far as memory is free.
    fn read_ahead(&mut self) {
        let (buffers, is_fast) = (&self.files.buffers, self.pace.is_fast());
        let (used, limit) = buffers.spare.usage();
        let is_large = is_fast && used <= limit / 2 && self.files.store.local_folder().is_none();
        let window = self.pace.window.min(READS * if is_large { LARGE_READ_BYTES } else { READ_BYTES });
        let mut read_bytes = window / READS;
        while self.ahead.len() < MAX_READS && read_bytes >= FRAME_BYTES {
            let start = self.ahead.back().map_or(self.range.start, |(end, _)| *end);
            let span = self.reader.span(start..self.range.end, read_bytes);
            let Some(span) = span.filter(|span| span.end() - self.range.start <= window as u64) else { return };
            let lease = match is_fast {
                true => buffers.spare.try_lease(&self.user, span.buffer_bytes()),
                false => buffers.downloads.try_lease_extra(&self.user, span.buffer_bytes()),
            };
            let Some(lease) = lease else {
                read_bytes = if self.ahead.is_empty() { read_bytes / 2 } else { 0 };
                continue;
            };
            let (files, reader, end) = (self.files.clone(), self.reader.clone(), span.end());
            let read = async move {
                let bytes = reader.read_span(&span).await;
                (bytes.map_err(|error| files.refusal(error)), lease)
            };
            self.ahead.push_back((end, tokio::spawn(read)));
        }
    }

    async fn read_frame(&self) -> Chunk {
        let span = self.reader.span(self.range.clone(), FRAME_BYTES).ok_or(Reason::Internal)?;
        let _turn = self.files.small_requests.acquire_within(&self.user.0, 1, PATIENCE).await?;
        self.reader.read_span(&span).await.map_err(|error| self.files.refusal(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_read_ahead_follows_the_readers_rate() {
        for (frame_ms, frames, is_fast) in [(250, 2, false), (100, 5, false), (10, 50, true)] {
            let mut pace = Pace::START;
            (0..999).for_each(|_| pace.record(FRAME_BYTES, Duration::from_millis(frame_ms)));
            assert!(pace.window.abs_diff(frames * FRAME_BYTES) < 999 && pace.is_fast() == is_fast, "{frame_ms}");
        }
    }

    #[test]
    fn a_burst_into_a_socket_buffer_is_not_fast() {
        let mut pace = Pace::START;
        pace.record(FRAME_BYTES, HORIZON);
        assert_eq!(pace.window, FRAME_BYTES);
        for _ in 0..BURST_BYTES / FRAME_BYTES {
            assert!(!pace.is_fast());
            pace.record(FRAME_BYTES, Duration::ZERO);
        }
        assert!(pace.is_fast() && pace.window < MAX_WINDOW);
        (0..200).for_each(|_| pace.record(FRAME_BYTES, Duration::from_millis(1)));
        assert_eq!(pace.window, MAX_WINDOW);
    }
}
