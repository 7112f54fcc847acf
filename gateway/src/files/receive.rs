//! Cuts a request's body into pieces and stores them. A piece ends at 4 MiB, with its request, or earlier when its sender
//! is slow or no spare memory is free. The body is not read while a piece is written, which slows the sender down.

use std::time::Duration;

use stentor_files::{Chain, FRAME_BYTES, MAX_PIECES, PIECE_BYTES, Piece};
use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_transport::{file_route::RequestBody, token::Claims};
use tokio::time::Instant;

use super::{
    Files, Record,
    buffers::{Lease, User},
    route::Context,
};

/// How long an upload waits for its buffer. Meanwhile its bytes fill the window of its HTTP/2 connection.
pub(super) const PATIENCE: Duration = Duration::from_secs(2);
/// The smallest buffer of a large upload, and the step by which a buffer grows.
const STEP_BYTES: usize = 256 * 1024;
/// An older piece gets no more spare memory.
const GROWTH_TIME: Duration = Duration::from_secs(5);

pub(super) fn too_long() -> Refusal {
    Reason::FileTooLarge.with("the request's body goes beyond `Upload-Length`")
}

/// The buffer with which the rest of a file fits into three quarters of the pieces that it has left.
fn base_bytes(remaining: u64, pieces: usize) -> usize {
    let usable = (MAX_PIECES.saturating_sub(pieces) * 3 / 4).max(1) as u64;
    let bytes = remaining.div_ceil(usable).max(remaining.min(STEP_BYTES as u64)).min(PIECE_BYTES as u64);
    (bytes as usize).next_multiple_of(FRAME_BYTES)
}

/// The piece that is being filled, and the memory for it.
struct Writer<'a> {
    files: &'a Files,
    user: User,
    record: &'a Record,
    chain: &'a mut Chain,
    piece: Piece,
    began: Instant,
    base_bytes: usize,
    spare: Vec<Lease>,
}

impl Writer<'_> {
    fn room(&self) -> usize {
        (self.base_bytes + self.spare.len() * STEP_BYTES).min(PIECE_BYTES) - self.piece.len()
    }

    async fn write(&mut self, mut bytes: &[u8]) -> Result<(), Refusal> {
        while !bytes.is_empty() {
            if self.room() == 0 && !self.grow() {
                self.flush().await?;
            }
            let (now, later) = bytes.split_at(bytes.len().min(self.room()));
            self.piece.push(now).map_err(|error| self.files.refusal(error))?;
            bytes = later;
        }
        Ok(())
    }

    fn grow(&mut self) -> bool {
        if self.piece.len() < PIECE_BYTES && self.began.elapsed() < GROWTH_TIME {
            self.spare.extend(self.files.buffers.spare.try_lease(&self.user, STEP_BYTES));
        }
        self.room() > 0
    }

    async fn flush(&mut self) -> Result<(), Refusal> {
        let length = self.piece.len() as u64;
        let piece = std::mem::replace(&mut self.piece, Piece::new(&self.record.key, self.chain.length() + length));
        let stored = self.files.store.append(&self.record.name, self.chain, piece).await;
        stored.map_err(|error| self.files.refusal(error))?;
        self.files.metrics.uploaded_bytes.inc_by(length);
        self.spare.clear();
        self.began = Instant::now();
        Ok(())
    }
}

/// Appends a body to `chain`. If the request breaks or the gateway stops, what has arrived is stored. The last piece of a
/// body that is too long is not.
pub(super) async fn store_body(
    context: &Context,
    claims: &Claims,
    record: &Record,
    chain: &mut Chain,
    mut body: RequestBody,
) -> Result<(), Refusal> {
    let (files, user) = (&*context.files, User::from(claims));
    let mut remaining = record.file.size.saturating_sub(chain.length());
    let base_bytes = base_bytes(remaining, chain.pieces());
    let _lease = files.buffers.uploads.lease(&user, base_bytes, PATIENCE).await?;
    let piece = Piece::new(&record.key, chain.length());
    let mut writer = Writer { files, user, record, chain, piece, began: Instant::now(), base_bytes, spare: Vec::new() };
    let mut draining = context.core.services.draining.subscribe();
    let ended = loop {
        let next = tokio::select! {
            biased;
            _ = draining.wait_for(|draining| *draining) => Err(Reason::Draining.refusal()),
            next = body.chunk() => next,
        };
        match next {
            Ok(Some(chunk)) => {
                remaining = remaining.checked_sub(chunk.len() as u64).ok_or_else(too_long)?;
                writer.write(&chunk).await?;
            }
            ended => break ended.map(drop),
        }
    };
    writer.flush().await.and(ended)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_file_fits_its_pieces_without_spare_memory() {
        for size in [1, 200_000_000, 4 << 30, 30_000_000_000] {
            assert!(size <= base_bytes(size, 0) as u64 * MAX_PIECES as u64 * 3 / 4, "{size}");
        }
        assert_eq!([0, 1, 200_000_000].map(|size| base_bytes(size, 0)), [0, FRAME_BYTES, STEP_BYTES]);
        assert_eq!(base_bytes(200_000_000, MAX_PIECES), PIECE_BYTES);
    }
}
