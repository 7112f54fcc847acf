//! The flow-control windows of an authenticated device's connection, which grow on a long path. quinn-proto cannot change a
//! stream's window, so that one is always [`MAX_WINDOW_BYTES`] and the connection's window is the bound.

use bytes::{Buf, Bytes};
use quinn_proto::{Connection, StreamId, VarInt, WriteError};

use crate::{
    memory::Reservation,
    quic::{BASE_RECEIVE_BYTES, BASE_SEND_BYTES, MAX_WINDOW_BYTES},
    window::{MIN_RTT, ReceiveWindow},
};

/// Bytes beyond the base send window are charged in parts of this size.
const PART_BYTES: usize = 16 * 1024;

pub(super) struct Windows {
    receive: ReceiveWindow,
    account: Reservation,
}

impl Windows {
    /// `None` if the owner's windows may not grow.
    pub(super) fn new(owner: &Reservation) -> Option<Self> {
        let receive = ReceiveWindow::new(BASE_RECEIVE_BYTES, MAX_WINDOW_BYTES, owner.for_connection_window()?);
        Some(Self { receive, account: owner.for_window()? })
    }

    /// Returns whether there is a larger window to announce.
    pub(super) fn record_read(&mut self, proto: &mut Connection, chunks: &[Bytes]) -> bool {
        let has_grown = self.receive.record_read(chunks.iter().map(Bytes::len).sum(), proto.min_rtt()) > 0;
        if has_grown {
            proto.set_receive_window(VarInt::from_u32(self.receive.size()));
        }
        has_grown
    }

    /// Writes up to twice the congestion window, and returns the number of whole chunks. Bytes beyond the base window stay
    /// charged until they are acknowledged, so an idle connection holds none.
    pub(super) fn write(
        &self,
        proto: &mut Connection,
        stream: StreamId,
        chunks: &mut [Bytes],
    ) -> Result<usize, WriteError> {
        proto.set_send_window(BASE_SEND_BYTES);
        match proto.send_stream(stream).write_chunks(chunks) {
            Err(WriteError::Blocked) if proto.min_rtt() >= MIN_RTT => {}
            result => return result.map(|written| written.chunks),
        }
        let chunk = chunks.first_mut().ok_or(WriteError::Blocked)?;
        let (part, mut memory) = (chunk.slice(..chunk.len().min(PART_BYTES)), self.account.sibling());
        memory.grow(part.len()).map_err(|_| WriteError::Blocked)?;
        // This window stays until the next write, since it decides when a blocked stream is woken.
        let window = proto.congestion_state().window().saturating_mul(2);
        proto.set_send_window(window.clamp(BASE_SEND_BYTES, u64::from(MAX_WINDOW_BYTES)));
        let written = proto.send_stream(stream).write_chunks(&mut [memory.attach(part)])?;
        chunk.advance(written.bytes);
        Ok(usize::from(chunk.is_empty()))
    }
}
