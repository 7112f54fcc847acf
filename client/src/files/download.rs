//! Ranged downloads. After a failure the rest of the range is requested, so every byte is written once.

use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
#[cfg(feature = "encryption")]
use stentor_mls::files::Part;
use stentor_transport::exchange::Response;
use tokio::io::{AsyncWrite, AsyncWriteExt};

use super::transfers::{Attempts, Progress, STALL_TIMEOUT, Setback, TransferError, Transfers, path, within};
use crate::ConversationId;

impl Transfers {
    /// Writes a range of a file to `target`, and returns the number of bytes. `..` is the whole file, and `n..` resumes a
    /// download that has `n` bytes. A range may end beyond the file, but must begin within it.
    ///
    /// An encrypted file is downloaded whole, whatever the range. After an error, discard what was written of it: its digest
    /// is checked at the end.
    pub async fn download(
        &self,
        conversation: &ConversationId,
        id: &str,
        range: impl RangeBounds<u64>,
        target: impl AsyncWrite + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<u64, TransferError> {
        let start = match range.start_bound() {
            Bound::Included(&start) => start,
            Bound::Excluded(&before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(&last) => last.checked_add(1),
            Bound::Excluded(&end) => Some(end),
            Bound::Unbounded => None,
        };
        let path = path(conversation, id)?;
        #[cfg(feature = "encryption")]
        if let Some(sealed) = self.sealed(conversation).await?
            && let Some(key) = sealed.key(id).await?
        {
            let wanted = (Part::Content, start..end.unwrap_or(u64::MAX));
            return Box::pin(sealed.download(id, key, wanted, target, progress)).await;
        }
        self.receive(path, (start, end), Unchanged, target, progress).await
    }

    /// Writes what [`File::url`](super::File::url) or [`File::thumbnail_url`](super::File::thumbnail_url) names to `target`,
    /// and returns the number of bytes. It needs no token, and does not decrypt.
    pub async fn download_url(
        &self,
        url: &str,
        target: impl AsyncWrite + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<u64, TransferError> {
        if !url.starts_with("files/") {
            return Err(TransferError::Config("this is not the address of a file".into()));
        }
        self.receive(format!("/{url}"), (0, None), Unchanged, target, progress).await
    }

    /// Writes a file's thumbnail to `target`, and returns the number of bytes.
    pub async fn download_thumbnail(
        &self,
        conversation: &ConversationId,
        id: &str,
        target: impl AsyncWrite + Unpin,
    ) -> Result<u64, TransferError> {
        let (path, progress) = (format!("{}/thumbnail", path(conversation, id)?), |_: Progress| ());
        #[cfg(feature = "encryption")]
        if let Some(sealed) = self.sealed(conversation).await?
            && let Some(key) = sealed.key(id).await?
        {
            return Box::pin(sealed.download(id, key, (Part::Thumbnail, 0..u64::MAX), target, progress)).await;
        }
        self.receive(path, (0, None), Unchanged, target, progress).await
    }

    /// Writes the stored bytes from `start` to `end` through a filter, and returns how many it has written.
    pub(super) async fn receive(
        &self,
        path: String,
        (start, end): (u64, Option<u64>),
        filter: impl Filter,
        target: impl AsyncWrite + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<u64, TransferError> {
        let attempts = self.attempts();
        Receiving { attempts, path, start, next: start, end, filter, written: 0, target, progress }.run().await
    }
}

/// Turns stored bytes into those that the application gets.
pub(super) trait Filter {
    fn pass(&mut self, chunk: Bytes) -> Result<Bytes, TransferError>;
    /// Returns the rest.
    fn finish(self) -> Result<Bytes, TransferError>;
}

struct Unchanged;

impl Filter for Unchanged {
    fn pass(&mut self, chunk: Bytes) -> Result<Bytes, TransferError> {
        Ok(chunk)
    }

    fn finish(self) -> Result<Bytes, TransferError> {
        Ok(Bytes::new())
    }
}

struct Receiving<F, T, P> {
    attempts: Attempts,
    path: String,
    start: u64,
    /// The offset of the next byte.
    next: u64,
    /// The offset after the last byte, once it is known.
    end: Option<u64>,
    filter: F,
    written: u64,
    target: T,
    progress: P,
}

impl<F: Filter, T: AsyncWrite + Unpin, P: FnMut(Progress)> Receiving<F, T, P> {
    async fn run(mut self) -> Result<u64, TransferError> {
        while self.end.is_none_or(|end| self.next < end) {
            if let Err(setback) = Box::pin(self.attempt()).await {
                self.attempts.recover(setback).await?;
            }
        }
        let rest = self.filter.finish()?;
        self.target.write_all(&rest).await?;
        self.target.flush().await?;
        Ok(self.written + rest.len() as u64)
    }

    async fn attempt(&mut self) -> Result<(), Setback> {
        let last = self.end.map(|end| (end - 1).to_string()).unwrap_or_default();
        let range = (self.next > 0 || self.end.is_some()).then(|| ("range", format!("bytes={}-{last}", self.next)));
        let request = self.attempts.request(("GET", &self.path), Vec::from_iter(range), false).await?;
        let mut response = self.attempts.accept(within(STALL_TIMEOUT, request.response()).await?).await?;
        let (first, end) = span(&response).ok_or_else(|| TransferError::Damaged("it has no length".into()))?;
        if first != self.next || end < first {
            return Err(TransferError::Damaged(format!("it begins at byte {first}, not at {}", self.next)).into());
        }
        let end = self.end.map_or(end, |wanted| wanted.min(end));
        self.end = Some(end);
        while self.next < end {
            let Some(mut chunk) = within(STALL_TIMEOUT, response.chunk()).await? else {
                return Err(Setback::Retry("the response ended early".into()));
            };
            chunk.truncate(usize::try_from(end - self.next).unwrap_or(usize::MAX));
            self.next += chunk.len() as u64;
            let chunk = self.filter.pass(chunk)?;
            self.target.write_all(&chunk).await.map_err(TransferError::Io)?;
            self.written += chunk.len() as u64;
            self.attempts.progressed();
            (self.progress)(Progress { done: self.next - self.start, total: end - self.start });
        }
        Ok(())
    }
}

/// The offsets of a response's first byte and after its last one.
fn span(response: &Response) -> Option<(u64, u64)> {
    if response.status() != 206 {
        return Some((0, response.header("content-length")?.parse().ok()?));
    }
    let (first, last) = response.header("content-range")?.strip_prefix("bytes ")?.split_once('/')?.0.split_once('-')?;
    Some((first.parse().ok()?, last.parse::<u64>().ok()?.checked_add(1)?))
}
