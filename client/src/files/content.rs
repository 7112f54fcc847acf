//! The bytes that an upload sends: those of its source, and for a picture without its location.

use std::io::{self, SeekFrom};

use bytes::Bytes;
use stentor_content::picture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncSeek, AsyncSeekExt};

use super::{TransferError, upload::Source};

/// Of a larger picture, only this much is searched for a location.
const SEARCHED_BYTES: u64 = 64 * 1024 * 1024;

pub(super) struct Content<S> {
    pub(super) source: S,
    pub(super) size: u64,
    /// Replaces the start of the source. Empty unless a location was removed.
    pub(super) edited: Bytes,
    /// Whether it is sent as a picture of which the server cannot make a thumbnail.
    pub(super) needs_thumbnail: bool,
}

impl<S: AsyncRead + AsyncSeek + Unpin> Content<S> {
    pub(super) async fn open(mut source: S, is_plain_file: bool) -> Result<Self, TransferError> {
        let size = source.seek(SeekFrom::End(0)).await?;
        let mut content = Self { source, size, edited: Bytes::new(), needs_thumbnail: false };
        if is_plain_file || size < picture::SIGNATURE_BYTES as u64 {
            return Ok(content);
        }
        let head = content.read_at(0, picture::SIGNATURE_BYTES).await?;
        if picture::is_picture(&head) {
            let mut bytes = Vec::from(content.read_at(0, size.min(SEARCHED_BYTES) as usize).await?);
            let editing = tokio::task::spawn_blocking(move || picture::remove_location(&mut bytes).then_some(bytes));
            content.edited = editing.await.map_err(io::Error::other)?.unwrap_or_default().into();
            content.needs_thumbnail = picture::is_heif(&head);
        }
        Ok(content)
    }
}

impl<S: AsyncRead + AsyncSeek + Unpin> Source for Content<S> {
    async fn read_at(&mut self, offset: u64, length: usize) -> Result<Bytes, TransferError> {
        let edited = &self.edited[offset.min(self.edited.len() as u64) as usize..];
        let (mut buffer, known) = (vec![0; length], edited.len().min(length));
        buffer[..known].copy_from_slice(&edited[..known]);
        if known < length {
            self.source.seek(SeekFrom::Start(offset + known as u64)).await?;
            self.source.read_exact(&mut buffer[known..]).await.map_err(unreadable)?;
        }
        Ok(buffer.into())
    }
}

fn unreadable(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::new(error.kind(), "the file became shorter during its upload"),
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_read_continues_from_the_edited_part_into_the_source() {
        let mut content = Content::open(io::Cursor::new(b"abcdef"), false).await.unwrap();
        content.edited = "ABC".into();
        for (offset, expected) in [(0, "AB"), (1, "BCde"), (4, "ef")] {
            assert_eq!(content.read_at(offset, expected.len()).await.unwrap(), expected);
        }
    }
}
