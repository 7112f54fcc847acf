//! The ordered write queue of one device. Small frames are encoded into a buffer; shared frames are referenced. Callers
//! must check for space before they queue events; responses are bounded by the limits on requests. Addressed signals
//! are counted apart, so that neither they nor events use up the other's room.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use stentor_flow::limits;
use stentor_proto::frame::ServerFrame;

/// Frames that are handed to the writer at a time.
const BATCH_CHUNKS: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Outgoing {
    /// With whether each is an addressed signal.
    chunks: VecDeque<(Bytes, bool)>,
    tail: BytesMut,
    waiting_bytes: usize,
    writing_bytes: usize,
    /// Of the addressed signals that wait.
    addressed_bytes: usize,
}

impl Outgoing {
    /// Appends a frame of this session's own.
    pub(super) fn push(&mut self, frame: impl Into<ServerFrame>) {
        let before = self.tail.len();
        frame.into().encode(&mut self.tail);
        self.waiting_bytes += self.tail.len() - before;
    }

    /// Appends a whole encoded frame that others may share.
    pub(super) fn push_shared(&mut self, frame: Bytes) {
        self.close_tail();
        self.waiting_bytes += frame.len();
        self.chunks.push_back((frame, false));
    }

    /// Appends the encoded frame of an addressed signal. False: there is no room.
    pub(super) fn push_addressed(&mut self, frame: Bytes) -> bool {
        let fits = self.addressed_bytes + frame.len() <= limits::ADDRESSED_SIGNALS_BYTES;
        if fits {
            self.close_tail();
            self.addressed_bytes += frame.len();
            self.chunks.push_back((frame, true));
        }
        fits
    }

    /// Bytes that wait or are being written, without addressed signals.
    pub(super) fn bytes(&self) -> usize {
        self.waiting_bytes + self.writing_bytes
    }

    /// Moves what waits to the writer's batch, up to a bound.
    pub(super) fn fill(&mut self, batch: &mut Vec<Bytes>) {
        self.close_tail();
        let count = self.chunks.len().min(BATCH_CHUNKS);
        for (chunk, is_addressed) in self.chunks.drain(..count) {
            if is_addressed {
                self.addressed_bytes -= chunk.len();
            } else {
                self.waiting_bytes -= chunk.len();
                self.writing_bytes += chunk.len();
            }
            batch.push(chunk);
        }
        if self.chunks.is_empty() {
            // An idle session holds no buffer.
            self.chunks = VecDeque::new();
        }
    }

    /// The batch was written.
    pub(super) fn written(&mut self) {
        self.writing_bytes = 0;
    }

    fn close_tail(&mut self) {
        if !self.tail.is_empty() {
            self.chunks.push_back((std::mem::take(&mut self.tail).freeze(), false));
        }
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1;

    use super::*;

    #[test]
    fn frames_leave_in_order_and_are_counted_until_written() {
        let mut out = Outgoing::default();
        let pong = |token| ServerFrame::from(v1::Pong { token });
        out.push(pong(1));
        out.push(pong(2));
        out.push_shared(pong(3).to_bytes());
        out.push(pong(4));
        let mut batch = Vec::new();
        out.fill(&mut batch);
        let expected: Vec<u8> = (1..=4).flat_map(|token| pong(token).to_bytes()).collect();
        assert_eq!(batch.concat(), expected);
        assert_eq!(out.bytes(), expected.len());
        out.written();
        assert_eq!(out.bytes(), 0);
    }

    #[test]
    fn addressed_signals_have_room_of_their_own() {
        let mut out = Outgoing::default();
        out.push_shared(vec![1; limits::SESSION_QUEUE_BYTES].into());
        let half = Bytes::from(vec![2; limits::ADDRESSED_SIGNALS_BYTES / 2]);
        assert_eq!([(); 3].map(|()| out.push_addressed(half.clone())), [true, true, false]);
        assert_eq!(out.bytes(), limits::SESSION_QUEUE_BYTES);
        let mut batch = Vec::new();
        out.fill(&mut batch);
        assert_eq!(batch.iter().map(|chunk| chunk[0]).collect::<Vec<_>>(), [1, 2, 2]);
        assert!(out.push_addressed(half));
    }
}
