//! Ranged downloads. After a failure the rest of the range is requested, so every byte is written once.

use std::ops::{Bound, RangeBounds};

use stentor_transport::exchange::Response;
use tokio::io::{AsyncWrite, AsyncWriteExt};

use super::transfers::{Attempts, Progress, STALL_TIMEOUT, Setback, TransferError, Transfers, path, within};
use crate::ConversationId;

impl Transfers {
    /// Writes a range of a file to `target`, and returns the number of bytes. `..` is the whole file, and `n..` resumes a
    /// download that has `n` bytes. A range may end beyond the file, but must begin within it.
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
        Receiving { attempts: self.attempts(), path, start, next: start, end, target, progress }.run().await
    }

    /// Writes what [`File::url`](super::File::url) or [`File::thumbnail_url`](super::File::thumbnail_url) names to `target`,
    /// and returns the number of bytes. It needs no token.
    pub async fn download_url(
        &self,
        url: &str,
        target: impl AsyncWrite + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<u64, TransferError> {
        if !url.starts_with("files/") {
            return Err(TransferError::Config("this is not the address of a file".into()));
        }
        let path = format!("/{url}");
        Receiving { attempts: self.attempts(), path, start: 0, next: 0, end: None, target, progress }.run().await
    }

    /// Writes a file's thumbnail to `target`, and returns the number of bytes.
    pub async fn download_thumbnail(
        &self,
        conversation: &ConversationId,
        id: &str,
        target: impl AsyncWrite + Unpin,
    ) -> Result<u64, TransferError> {
        let (path, progress) = (format!("{}/thumbnail", path(conversation, id)?), |_: Progress| ());
        Receiving { attempts: self.attempts(), path, start: 0, next: 0, end: None, target, progress }.run().await
    }
}

struct Receiving<T, P> {
    attempts: Attempts,
    path: String,
    start: u64,
    /// The offset of the next byte.
    next: u64,
    /// The offset after the last byte, once it is known.
    end: Option<u64>,
    target: T,
    progress: P,
}

impl<T: AsyncWrite + Unpin, P: FnMut(Progress)> Receiving<T, P> {
    async fn run(mut self) -> Result<u64, TransferError> {
        while self.end.is_none_or(|end| self.next < end) {
            if let Err(setback) = Box::pin(self.attempt()).await {
                self.attempts.recover(setback).await?;
            }
        }
        self.target.flush().await?;
        Ok(self.next - self.start)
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
            self.target.write_all(&chunk).await.map_err(TransferError::Io)?;
            self.next += chunk.len() as u64;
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
