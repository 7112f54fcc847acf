//! Reads and writes client frames on a QUIC stream or another ordered byte stream. Both halves are cancel-safe. The reader
//! buffers at most one frame plus the connection's window.

use std::{collections::VecDeque, mem, time::Duration};

use bytes::{BufMut, Bytes, BytesMut};
use stentor_proto::frame::{self, BadFrame};
use thiserror::Error;
use tokio::sync::mpsc;

use super::{
    QuicError,
    driver::{ReceiveHalf, SendHalf, Unreadable, Unwritable},
};
use crate::{
    memory::Reservation,
    sim::{self, Stopped},
};

/// Packets of about 1.4 kB come as a chunk each; taking several at once costs one lock for all. Not more: the places for
/// them are part of every idle reader.
const CHUNKS_AT_ONCE: usize = 8;

/// Smaller frames are copied together: quinn-proto keeps a list of what is not acknowledged and walks it for each packet.
const COALESCE_BELOW_BYTES: usize = 2 * 1024;
/// Until they fill this much.
const COALESCED_BYTES: usize = 16 * 1024;

/// `ClientFrame::Resume`; a test keeps it so.
pub(crate) const RESUME_KIND: u8 = 2;
/// The kind of a `Request`.
pub(crate) const REQUEST_KIND: u8 = 9;

/// How long [`FrameWriter::finish`] waits for the other side to have everything.
const FINISH_TIMEOUT: Duration = Duration::from_secs(3);

/// Why no more frames come.
#[derive(Debug, Error)]
pub enum ReadError {
    /// Bytes that are no frame, or too long a one: the other side's fault. Every later call says the same.
    #[error(transparent)]
    BadFrame(#[from] BadFrame),
    /// A long frame exceeds its sender's share of the memory for requests.
    #[error("the user's open requests hold its share of this gateway's memory")]
    Overloaded,
    /// The stream ended within a frame.
    #[error("the stream ended within a frame")]
    CutShort,
    /// The other side gave the stream up.
    #[error("the other side gave the stream up (code {0})")]
    Abandoned(u64),
    /// The connection is gone.
    #[error(transparent)]
    Connection(#[from] QuicError),
}

/// Why no more frames can be written.
#[derive(Debug, Error)]
pub enum WriteError {
    /// The other side doesn't read this stream any more.
    #[error("the other side does not read any more (code {0})")]
    Stopped(u64),
    /// The stream was finished before.
    #[error("the stream is finished")]
    Finished,
    /// The connection is gone.
    #[error(transparent)]
    Connection(#[from] QuicError),
}

#[derive(Debug)]
enum Receive {
    Wire(ReceiveHalf),
    Memory(sim::Receiver),
    Pipe(mpsc::Receiver<Bytes>),
}

#[derive(Debug)]
enum Send {
    Wire(SendHalf),
    Memory(sim::Sender),
    /// Nothing once it is finished.
    Pipe(Option<mpsc::Sender<Bytes>>),
}

pub(super) fn halves((send, receive): (SendHalf, ReceiveHalf)) -> (FrameWriter, FrameReader) {
    (FrameWriter::new(Send::Wire(send)), FrameReader::new(Receive::Wire(receive)))
}

/// The same for a stream whose first bytes of frames were read already.
pub(super) fn begun(stream: (SendHalf, ReceiveHalf), buffer: BytesMut) -> (FrameWriter, FrameReader) {
    let (writer, reader) = halves(stream);
    (writer, FrameReader { buffer, ..reader })
}

pub(super) fn simulated((send, receive): (sim::Sender, sim::Receiver)) -> (FrameWriter, FrameReader) {
    (FrameWriter::new(Send::Memory(send)), FrameReader::new(Receive::Memory(receive)))
}

/// Frames over a pair of queues: what is sent there comes in whole frames, what is received may be cut anywhere. The other
/// side finishes by dropping its end.
pub fn piped(send: mpsc::Sender<Bytes>, receive: mpsc::Receiver<Bytes>) -> (FrameWriter, FrameReader) {
    (FrameWriter::new(Send::Pipe(Some(send))), FrameReader::new(Receive::Pipe(receive)))
}

/// The receiving half of a stream.
#[derive(Debug)]
pub struct FrameReader {
    receive: Receive,
    buffer: BytesMut,
    max_frame_bytes: usize,
    max_resume_bytes: usize,
    /// A `Request` may have this many bytes, if that is more than `max_frame_bytes`.
    max_request_bytes: u32,
    /// Pays for frames above `max_frame_bytes`.
    memory: Option<Reservation>,
    ended: bool,
}

impl FrameReader {
    fn new(receive: Receive) -> Self {
        Self {
            receive,
            buffer: BytesMut::new(),
            max_frame_bytes: frame::DEFAULT_MAX_BYTES,
            max_resume_bytes: frame::MAX_RESUME_BYTES,
            max_request_bytes: 0,
            memory: None,
            ended: false,
        }
    }

    /// The longest frame that may come, except for `Resume`, which has a limit of its own.
    pub fn set_max_frame_bytes(&mut self, bytes: usize) {
        self.max_frame_bytes = bytes;
    }

    /// The longest `Resume` that may come, at most `frame::MAX_RESUME_BYTES`. A gateway keeps it small until it knows
    /// who is calling: the reader holds that much for a frame that never ends.
    pub fn set_max_resume_bytes(&mut self, bytes: usize) {
        self.max_resume_bytes = bytes;
    }

    /// Accepts `Request`s as long as those of the `Encryption` service. The caller refuses other ones of that length.
    pub fn allow_long_requests(&mut self) {
        self.max_request_bytes = stentor_proto::encryption::MAX_FRAME_BYTES as u32;
    }

    /// Charges the frames that exceed the ordinary limit while they arrive, and lets the connection's windows grow.
    pub fn charge_to(&mut self, memory: Reservation) {
        if let Receive::Wire(receive) = &self.receive {
            receive.allow_window_growth(&memory);
        }
        self.memory = Some(memory);
    }

    /// The next frame: kind and message. `None` when the other side finished the stream between two frames.
    /// Cancel-safe: no byte is lost when the future is dropped.
    pub async fn next(&mut self) -> Result<Option<(u8, Bytes)>, ReadError> {
        loop {
            self.check_resume()?;
            let own_limit = if self.buffer.get(4) == Some(&REQUEST_KIND) { self.max_request_bytes as usize } else { 0 };
            if let Some(frame) = frame::split(&mut self.buffer, self.max_frame_bytes.max(own_limit))? {
                if self.buffer.is_empty() || frame.1.len() + frame::PREFIX_BYTES > self.max_frame_bytes {
                    // An idle connection holds no buffer, and none keeps that of a long frame.
                    self.buffer = BytesMut::from(&self.buffer[..]);
                    self.memory.iter_mut().for_each(Reservation::release);
                }
                if let Receive::Wire(receive) = &self.receive {
                    receive.set_busy(self.holds_frame());
                }
                return Ok(Some(frame));
            }
            if self.ended {
                return if self.buffer.is_empty() { Ok(None) } else { Err(ReadError::CutShort) };
            }
            if let Some(memory) = self.memory.as_mut().filter(|_| self.buffer.len() > self.max_frame_bytes) {
                memory.grow_to(self.buffer.len()).map_err(|_| ReadError::Overloaded)?;
            }
            self.receive_more().await?;
        }
    }

    /// Whether another whole frame is at hand.
    fn holds_frame(&self) -> bool {
        let length = self.buffer.first_chunk().map(|&length| u32::from_le_bytes(length) as usize);
        length.is_some_and(|length| self.buffer.len() - size_of::<u32>() >= length)
    }

    fn check_resume(&self) -> Result<(), BadFrame> {
        let Some(([a, b, c, d, RESUME_KIND], _)) = self.buffer.split_first_chunk() else { return Ok(()) };
        let (bytes, limit) = (u32::from_le_bytes([*a, *b, *c, *d]) as usize, self.max_resume_bytes);
        if bytes > limit { Err(BadFrame::TooLarge { bytes, limit }) } else { Ok(()) }
    }

    async fn receive_more(&mut self) -> Result<(), ReadError> {
        let mut chunks = [const { Bytes::new() }; CHUNKS_AT_ONCE];
        let receive = match &mut self.receive {
            Receive::Wire(receive) => receive,
            Receive::Memory(receive) => {
                match receive.read().await.map_err(QuicError::from)? {
                    Some(bytes) => self.buffer.put_slice(&bytes),
                    None => self.ended = true,
                }
                return Ok(());
            }
            Receive::Pipe(receive) => {
                match receive.recv().await {
                    Some(bytes) => self.buffer.put_slice(&bytes),
                    None => self.ended = true,
                }
                return Ok(());
            }
        };
        match receive.read(&mut chunks).await {
            // Usually no copy: the chunk is all that is left of its packet.
            Ok(Some(1)) if self.buffer.is_empty() => {
                self.buffer = mem::take(&mut chunks[0]).into();
                Ok(())
            }
            Ok(Some(count)) => {
                let chunks = chunks.get(..count).unwrap_or(&chunks);
                self.buffer.reserve(chunks.iter().map(Bytes::len).sum());
                chunks.iter().for_each(|chunk| self.buffer.put_slice(chunk));
                Ok(())
            }
            Ok(None) => {
                self.ended = true;
                Ok(())
            }
            Err(Unreadable::Reset(code)) => Err(ReadError::Abandoned(code)),
            Err(Unreadable::Lost(error)) => Err(QuicError::from(error).into()),
        }
    }
}

/// Chunks for which a writer keeps room when it has nothing to write.
const IDLE_CHUNKS: usize = 4;

/// The sending half of a stream. Dropping it finishes the stream without waiting.
#[derive(Debug)]
pub struct FrameWriter {
    send: Send,
    /// Taken over from callers, not yet by the stream.
    pending: VecDeque<Bytes>,
}

impl FrameWriter {
    fn new(send: Send) -> Self {
        Self { send, pending: VecDeque::new() }
    }

    /// Writes whole encoded frames in order, small ones together; waits while the windows are full. The frames are
    /// taken out of the slice at once. When the future is dropped before its end, the next call goes on where it
    /// stopped: frames are never torn, repeated or reordered.
    pub async fn write(&mut self, frames: &mut [Bytes]) -> Result<(), WriteError> {
        coalesce(frames, &mut self.pending);
        self.flush().await
    }

    /// There is nothing more to write soon. Nearly all connections are idle, and the room of its longest burst would stay
    /// with each.
    pub fn rest(&mut self) {
        self.pending.shrink_to(IDLE_CHUNKS);
    }

    /// Ends the stream and waits up to 3 s until the other side has everything (or has gone).
    pub async fn finish(&mut self) {
        let finish = async {
            if self.flush().await.is_err() {
                return;
            }
            match &mut self.send {
                Send::Wire(send) => send.finish().await,
                Send::Memory(send) => send.finish().await,
                Send::Pipe(send) => drop(send.take()),
            }
        };
        let _ = tokio::time::timeout(FINISH_TIMEOUT, finish).await;
    }

    async fn flush(&mut self) -> Result<(), WriteError> {
        while !self.pending.is_empty() {
            let send = match &mut self.send {
                Send::Wire(send) => send,
                Send::Memory(send) => {
                    simulated_write(send, &mut self.pending).await?;
                    continue;
                }
                Send::Pipe(send) => {
                    piped_write(send.as_ref(), &mut self.pending).await?;
                    continue;
                }
            };
            // A chunk that is taken in part stays with its rest.
            match send.write(self.pending.make_contiguous()).await {
                Ok(written) => drop(self.pending.drain(..written)),
                Err(error) => {
                    self.pending.clear();
                    return Err(match error {
                        Unwritable::Stopped(code) => WriteError::Stopped(code),
                        Unwritable::Lost(error) => QuicError::from(error).into(),
                        Unwritable::Finished => WriteError::Finished,
                    });
                }
            }
        }
        Ok(())
    }
}

async fn piped_write(send: Option<&mpsc::Sender<Bytes>>, pending: &mut VecDeque<Bytes>) -> Result<(), WriteError> {
    let Some(send) = send else {
        pending.clear();
        return Err(WriteError::Finished);
    };
    // Nothing is taken out before there is room for it.
    let Ok(room) = send.reserve().await else {
        pending.clear();
        return Err(WriteError::Stopped(0));
    };
    if let Some(chunk) = pending.pop_front() {
        room.send(chunk);
    }
    Ok(())
}

async fn simulated_write(send: &mut sim::Sender, pending: &mut VecDeque<Bytes>) -> Result<(), WriteError> {
    let Some(front) = pending.front_mut() else { return Ok(()) };
    let written = send.write(front).await;
    if front.is_empty() {
        pending.pop_front();
    }
    written.map_err(|why| {
        pending.clear();
        match why {
            Stopped::ByReader => WriteError::Stopped(0),
            Stopped::Finished => WriteError::Finished,
            Stopped::Gone(why) => QuicError::from(why).into(),
        }
    })
}

/// Moves `frames` to `out`: runs of small ones as one chunk, the others as they are.
fn coalesce(mut frames: &mut [Bytes], out: &mut VecDeque<Bytes>) {
    while !frames.is_empty() {
        let mut bytes = 0;
        let fits = |frame: &&Bytes| {
            bytes += frame.len();
            frame.len() < COALESCE_BELOW_BYTES && bytes <= COALESCED_BYTES
        };
        let run = frames.iter().take_while(fits).count().max(1);
        let (first, rest) = frames.split_at_mut(run);
        frames = rest;
        match first {
            [lone] => out.push_back(mem::take(lone)),
            small => {
                let mut together = BytesMut::with_capacity(small.iter().map(Bytes::len).sum());
                small.iter_mut().for_each(|frame| together.put_slice(&mem::take(frame)));
                out.push_back(together.freeze());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use stentor_proto::{frame::ClientFrame, v1};

    use super::*;

    #[tokio::test]
    async fn frames_travel_over_queues_however_they_are_cut() {
        let (out, mut written) = mpsc::channel(1);
        let (input, read) = mpsc::channel(8);
        let (mut writer, mut reader) = piped(out, read);
        let frame = ClientFrame::from(v1::Ping { token: 7 }).to_bytes();
        for part in [frame.slice(..3), frame.slice(3..), frame.clone()] {
            input.send(part).await.unwrap();
        }
        drop(input);
        for _ in 0..2 {
            let (kind, message) = reader.next().await.unwrap().unwrap();
            assert_eq!(ClientFrame::decode(kind, message), Ok(Some(v1::Ping { token: 7 }.into())));
        }
        assert!(reader.next().await.unwrap().is_none());
        writer.write(&mut [frame.clone()]).await.unwrap();
        let full = tokio::time::timeout(Duration::from_millis(1), writer.write(&mut [frame.clone()])).await;
        assert!(full.is_err(), "there is room for one");
        assert_eq!(written.recv().await, Some(frame.clone()));
        writer.finish().await;
        assert_eq!((written.recv().await, written.recv().await), (Some(frame), None), "what was taken over comes");
    }

    #[test]
    fn the_kind_with_a_limit_of_its_own_is_resume() {
        assert_eq!(ClientFrame::from(v1::Resume::default()).kind(), RESUME_KIND);
        assert_eq!(ClientFrame::from(v1::Request::default()).kind(), REQUEST_KIND);
    }

    proptest! {
        #[test]
        fn coalescing_keeps_every_byte_in_order(lengths in prop::collection::vec(0usize..5_000, 0..80)) {
            let mut frames: Vec<Bytes> = lengths.iter().enumerate().map(|(i, &n)| vec![i as u8; n].into()).collect();
            let expected = frames.concat();
            let mut out = VecDeque::new();
            coalesce(&mut frames, &mut out);
            prop_assert!(frames.iter().all(Bytes::is_empty));
            prop_assert_eq!(out.make_contiguous().concat(), expected);
        }
    }

    #[test]
    fn small_frames_travel_together_and_large_ones_uncopied() {
        let large = Bytes::from(vec![1; 8_000]);
        let mut frames = vec![Bytes::from_static(b"a"); 100];
        frames.push(large.clone());
        frames.push(Bytes::from_static(b"b"));
        let mut out = VecDeque::new();
        coalesce(&mut frames, &mut out);
        assert_eq!(out.iter().map(Bytes::len).collect::<Vec<_>>(), [100, 8_000, 1]);
        assert_eq!(out[1].as_ptr(), large.as_ptr());
    }
}
