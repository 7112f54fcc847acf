//! Uploads and downloads in encrypted conversations (docs/internals/encryption.md, "Files").
//!
//! A key must never encrypt two different contents. An upload therefore reads its source twice: the first pass fixes the
//! ciphertext and stores its digest, and the second one sends only segments that equal those of the first.

use std::{
    ops::Range,
    sync::{Arc, Weak},
};

use bytes::{Bytes, BytesMut};
use stentor_content::picture;
use stentor_mls::{
    ENCRYPTED_TYPE,
    files::{self as cipher, Decryptor, Encryptor, Part, SEGMENT_BYTES, TAG_BYTES},
    pb,
};
use stentor_proto::{
    Message,
    method::{Method, files as rpc},
    reason::Reason,
    v1,
};
use tokio::io::{AsyncRead, AsyncSeek, AsyncWrite};

use super::{
    FileKind, Upload,
    content::Content,
    download::Filter,
    transfers::{Progress, STALL_TIMEOUT, Setback, TransferError, Transfers, path},
    upload::Source,
};
use crate::{
    ConversationId, StoreError,
    encryption::methods::{self, about},
    rpc::default,
    shared::Reply,
    store::layer::{Layer, Wire},
};

type Result<T> = std::result::Result<T, TransferError>;

/// The rows of unfinished uploads: `U/ID` has the description and the key, and `V/ID` the encrypted thumbnail.
const ROWS: [&str; 2] = ["U/", "V/"];
/// The `url` in the row of an upload that is no plain file. Rows of 0.3.0 lack it, and resume with the bytes they began with.
const WITHOUT_LOCATION: &str = "without-location";
/// The server drops an unsent upload after a day.
const ROW_LIFETIME_MS: u64 = 2 * 24 * 3_600_000;
const MAX_THUMBNAIL_BYTES: usize = 1024 * 1024;
const MAX_THUMBHASH_BYTES: usize = 64;

/// Held between reading an upload's row and writing it, so that two calls cannot fix different keys or contents.
static FIXING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Removes the rows of uploads that were given up. Their `url_expires_ms` is when that happens.
pub(crate) async fn sweep_uploads(wire: &Wire) -> std::result::Result<(), StoreError> {
    for (key, row) in wire.scan(ROWS[0].into(), format!("{}~", ROWS[0]), 1_000, false).await? {
        if !v1::File::decode(row).is_ok_and(|file| file.url_expires_ms > wire.now_ms()) {
            wire.write(ROWS.map(|kind| (format!("{kind}{}", &key[ROWS[0].len()..]), None)).into()).await?;
        }
    }
    Ok(())
}

/// Transfers with the keys of a client that has encryption.
pub(super) struct Sealed<'a> {
    transfers: &'a Transfers,
    layer: Arc<dyn Layer>,
    conversation: &'a ConversationId,
}

impl Transfers {
    /// `None` for a client without encryption.
    pub(super) fn with_keys<'a>(&'a self, conversation: &'a ConversationId) -> Result<Option<Sealed<'a>>> {
        let closed = || TransferError::Config("the client is closed, and has the keys".into());
        let layer = self.layer().map(|layer| Weak::upgrade(layer).ok_or_else(closed)).transpose()?;
        Ok(layer.map(|layer| Sealed { transfers: self, layer, conversation }))
    }

    /// `None` unless the conversation is encrypted and the client has encryption.
    pub(super) async fn sealed<'a>(&'a self, conversation: &'a ConversationId) -> Result<Option<Sealed<'a>>> {
        let Some(sealed) = self.with_keys(conversation)? else { return Ok(None) };
        let is_encrypted = sealed.call::<methods::IsEncrypted>(about(conversation.as_str())).await?.encrypted;
        Ok(is_encrypted.then_some(sealed))
    }
}

impl Sealed<'_> {
    /// Makes a request through the device, with the retries of a transfer.
    async fn call<M: Method>(&self, request: M::Request) -> Result<M::Response> {
        let (call, mut attempts) = (M::into_call(request), self.transfers.attempts());
        loop {
            let why = match tokio::time::timeout(STALL_TIMEOUT, self.layer.call(call.clone())).await {
                Ok(Reply::Answer(Ok(result))) => {
                    return M::from_result(result).ok_or_else(|| TransferError::Damaged("it has another type".into()));
                }
                Ok(Reply::Answer(Err(refusal))) if refusal.retryable => refusal.message,
                Ok(Reply::Answer(Err(refusal))) => return Err(TransferError::Refused(refusal.into())),
                _ => "the session has no connection".into(),
            };
            attempts.recover(Setback::Retry(why)).await?;
        }
    }

    async fn describe(&self, id: &str) -> Result<Option<v1::File>> {
        let request =
            v1::GetFilesRequest { conversation: self.conversation.to_string(), ids: vec![id.into()], ..default() };
        Ok(self.call::<rpc::Get>(request).await?.files.pop())
    }

    async fn is_finished(&self, id: &str) -> Result<bool> {
        Ok(self.describe(id).await?.is_some_and(|file| file.key.is_some()))
    }

    async fn row(&self, kind: usize, id: &str) -> Result<Option<Bytes>> {
        path(self.conversation, id)?;
        self.layer.wire().get(format!("{}{id}", ROWS[kind])).await.map_err(storage)
    }

    /// Removes the rows of an upload.
    pub(super) async fn forget(&self, id: &str) -> Result<()> {
        self.layer.wire().write(ROWS.map(|kind| (format!("{kind}{id}"), None)).into()).await.map_err(storage)
    }

    /// Stores the digest of an upload, unless a concurrent call has stored another.
    async fn fix(&self, file: &v1::File) -> Result<()> {
        let _turn = FIXING.lock().await;
        let stored = self.row(0, &file.id).await?.and_then(|row| v1::File::decode(row).ok()?.key);
        if !stored.is_some_and(|key| key.digest.is_empty() || Some(&key) == file.key.as_ref()) {
            return Err(changed());
        }
        let row = (format!("{}{}", ROWS[0], file.id), Some(file.encode_to_vec().into()));
        self.layer.wire().write(vec![row]).await.map_err(storage)
    }

    /// Creates an upload that tells the server only its length, and stores the real description with a new key.
    pub(super) async fn create(&self, upload: &Upload, size: u64) -> Result<String> {
        let mut file = description(upload, size)?;
        let mut key = v1::FileKey { secret: cipher::new_secret().map_err(failure)?, ..default() };
        let mut thumbnail = Vec::new();
        if !upload.is_plain_file() {
            file.url = WITHOUT_LOCATION.into();
        }
        if file.has_thumbnail {
            let mut plain = upload.thumbnail.to_vec();
            picture::remove_location(&mut plain);
            (thumbnail, key.thumbnail_digest) =
                cipher::encrypt(&key.secret, Part::Thumbnail, &plain).map_err(failure)?;
            key.thumbnail_bytes = thumbnail.len() as u64;
        }
        let length = cipher::encrypted_len(size).saturating_add(key.thumbnail_bytes);
        let mut opaque = Upload::new("encrypted");
        (opaque.content_type, opaque.client_id) = (ENCRYPTED_TYPE.into(), upload.client_id.clone());
        let id = self.transfers.create_plain(self.conversation, &opaque, length).await?;
        let now_ms = self.layer.wire().now_ms();
        // A repeat keeps the first key.
        let is_new =
            self.row(0, &id).await?.is_none() && !(upload.client_id.is_some() && self.is_finished(&id).await?);
        let _turn = FIXING.lock().await;
        if is_new && self.row(0, &id).await?.is_none() {
            (file.id, file.key, file.url_expires_ms) = (id.clone(), Some(key), now_ms + ROW_LIFETIME_MS);
            let rows = ROWS.into_iter().zip([file.encode_to_vec(), thumbnail]);
            let rows = rows.map(|(kind, row)| (format!("{kind}{id}"), Some(row.into()))).collect();
            self.layer.wire().write(rows).await.map_err(storage)?;
        }
        Ok(id)
    }

    pub(super) async fn resume(
        &self,
        id: &str,
        source: impl AsyncRead + AsyncSeek + Unpin,
        mut progress: impl FnMut(Progress),
    ) -> Result<()> {
        let foreign = || TransferError::Config("this device has no key for the upload: begin a new one".into());
        let Some(row) = self.row(0, id).await? else {
            return if self.is_finished(id).await? { Ok(()) } else { Err(foreign()) };
        };
        let mut file = v1::File::decode(row).map_err(|error| TransferError::Io(std::io::Error::other(error)))?;
        let content = Content::open(source, file.url != WITHOUT_LOCATION).await?;
        let (mut key, size) = (file.key.take().ok_or_else(foreign)?, content.size);
        if size != file.size {
            return Err(TransferError::Config(format!(
                "the upload has {} bytes, and its source has {size}",
                file.size
            )));
        }
        let thumbnail = self.row(1, id).await?.unwrap_or_default();
        let mut ciphertext = Ciphertext::new(content, key.secret.clone(), thumbnail);
        let digest = ciphertext.fix().await?;
        let is_new = key.digest.is_empty();
        if !is_new && key.digest != digest {
            return Err(changed());
        }
        if is_new && self.transfers.uploaded(self.conversation, id).await? > 0 {
            return Err(foreign());
        }
        let length = cipher::encrypted_len(size) + key.thumbnail_bytes;
        key.digest = digest;
        file.key = Some(key);
        self.fix(&file).await?;
        let scaled = |at: Progress| progress(scale(at, size));
        self.transfers.send(path(self.conversation, id)?, ciphertext, length, scaled).await?;
        let mut request = pb::AddFileRequest::default();
        (request.conversation, request.file) =
            (self.conversation.to_string(), Some(v1::File { url: String::new(), url_expires_ms: 0, ..file }));
        self.call::<methods::AddFile>(request).await?;
        self.forget(id).await
    }

    /// The key and the size of a file; `None` if it was sent before the conversation was encrypted.
    pub(super) async fn key(&self, id: &str) -> Result<Option<(v1::FileKey, u64)>> {
        let unknown = || TransferError::Refused(Reason::UnknownFile.refusal().into());
        let file = self.describe(id).await?.ok_or_else(unknown)?;
        if file.key.is_none() && file.content_type == ENCRYPTED_TYPE {
            return Err(failure(stentor_mls::Error::refused("UNDECRYPTABLE", "this device has no key for the file")));
        }
        Ok(file.key.map(|key| (key, file.size)))
    }

    /// Writes a range of a part's plaintext. The digest covers the whole part, so all of it is downloaded.
    pub(super) async fn download(
        &self,
        id: &str,
        (key, size): (v1::FileKey, u64),
        (part, wanted): (Part, Range<u64>),
        target: impl AsyncWrite + Unpin,
        mut progress: impl FnMut(Progress),
    ) -> Result<u64> {
        let stored = match part {
            Part::Thumbnail if key.thumbnail_bytes == 0 => {
                return Err(TransferError::Refused(Reason::UnknownFile.with("the file has no thumbnail").into()));
            }
            Part::Thumbnail => 0..key.thumbnail_bytes,
            _ if wanted.start > 0 && wanted.start >= size => {
                return Err(TransferError::Config(format!("the range begins beyond the file's {size} bytes")));
            }
            _ => key.thumbnail_bytes..key.thumbnail_bytes.saturating_add(cipher::encrypted_len(size)),
        };
        let total = wanted.end.min(size).saturating_sub(wanted.start);
        let plaintext = Plaintext { decryptor: Decryptor::new(&key, part).map_err(failure)?, next: 0, wanted };
        let (path, scaled) = (path(self.conversation, id)?, |at| progress(scale(at, total)));
        self.transfers.receive(path, (stored.start, Some(stored.end)), plaintext, target, scaled).await
    }
}

/// What the server would find out about a plain file comes from the sender here.
fn description(upload: &Upload, size: u64) -> Result<v1::File> {
    let refused = |refusal: v1::Refusal| TransferError::Refused(refusal.into());
    Reason::FileTooLarge.at_most("thumbnail", upload.thumbnail.len(), MAX_THUMBNAIL_BYTES, "bytes").map_err(refused)?;
    Reason::Malformed.at_most("thumbhash", upload.thumbhash.len(), MAX_THUMBHASH_BYTES, "bytes").map_err(refused)?;
    let kind = upload.kind.unwrap_or(match upload.content_type.split_once('/') {
        Some(("image", "jpeg" | "png" | "webp" | "gif")) => FileKind::Picture,
        _ if picture::needs_thumbnail(&upload.content_type) && !upload.thumbnail.is_empty() => FileKind::Picture,
        Some(("video", _)) => FileKind::Video,
        Some(("audio", _)) => FileKind::Audio,
        _ => FileKind::Unspecified,
    });
    Reason::Malformed.at_most("name", upload.name.len(), 255, "bytes").map_err(refused)?;
    Reason::Malformed.at_most("waveform", upload.waveform.len(), 128, "bytes").map_err(refused)?;
    let content_type = if upload.content_type.is_empty() { "application/octet-stream" } else { &upload.content_type };
    Ok(v1::File {
        name: upload.name.clone(),
        content_type: content_type.into(),
        size,
        kind: kind as i32,
        width: upload.width,
        height: upload.height,
        duration_ms: upload.duration.as_millis() as u64,
        waveform: upload.waveform.clone().into(),
        thumbhash: upload.thumbhash.clone().into(),
        has_thumbnail: !upload.thumbnail.is_empty(),
        ..default()
    })
}

/// Progress in bytes of plaintext.
fn scale(at: Progress, total: u64) -> Progress {
    Progress { done: (u128::from(at.done) * u128::from(total) / u128::from(at.total.max(1))) as u64, total }
}

fn failure(error: stentor_mls::Error) -> TransferError {
    match error {
        stentor_mls::Error::Refused(refusal) => TransferError::Refused(refusal.into()),
        other => TransferError::Io(std::io::Error::other(other)),
    }
}

fn storage(error: StoreError) -> TransferError {
    TransferError::Io(std::io::Error::other(error))
}

fn changed() -> TransferError {
    TransferError::Config("the file has changed since its upload began: begin a new one".into())
}

/// The bytes of an upload: the encrypted thumbnail, and then the encrypted content.
struct Ciphertext<S> {
    content: Content<S>,
    secret: Bytes,
    thumbnail: Bytes,
    /// The authentication tag of each segment, as of the first pass.
    tags: Vec<[u8; TAG_BYTES]>,
    /// `None` after the last segment.
    encryptor: Option<Encryptor>,
    read: u64,
    segments: usize,
    digest: Bytes,
    /// The bytes from `offset` on that are ready.
    ready: BytesMut,
    offset: u64,
}

impl<S: AsyncRead + AsyncSeek + Unpin> Ciphertext<S> {
    fn new(content: Content<S>, secret: Bytes, thumbnail: Bytes) -> Self {
        let (tags, digest, ready) = default();
        Self { content, secret, thumbnail, tags, encryptor: None, read: 0, segments: 0, digest, ready, offset: 0 }
    }

    fn rewind(&mut self) -> Result<()> {
        self.encryptor = Some(Encryptor::new(&self.secret, Part::Content).map_err(failure)?);
        (self.read, self.segments, self.offset, self.ready) = (0, 0, 0, BytesMut::from(&self.thumbnail[..]));
        Ok(())
    }

    /// The next segment. It is checked against the first pass, if that has seen it.
    async fn segment(&mut self) -> Result<Option<Vec<u8>>> {
        let mut segment = Vec::new();
        while segment.is_empty() {
            let Some(mut encryptor) = self.encryptor.take() else { return Ok(None) };
            if self.read == self.content.size {
                (segment, self.digest) = encryptor.finish().map_err(failure)?;
                continue;
            }
            let length = (self.content.size - self.read).min(SEGMENT_BYTES as u64) as usize;
            let plain = self.content.read_at(self.read, length).await?;
            self.read += plain.len() as u64;
            segment = encryptor.update(&plain).map_err(failure)?;
            self.encryptor = Some(encryptor);
        }
        let tag = *segment.last_chunk::<TAG_BYTES>().ok_or_else(changed)?;
        match self.tags.get(self.segments) {
            None => self.tags.push(tag),
            Some(first) if *first == tag => {}
            Some(_) => return Err(changed()),
        }
        self.segments += 1;
        Ok(Some(segment))
    }

    /// The first pass. Returns the digest.
    async fn fix(&mut self) -> Result<Bytes> {
        self.rewind()?;
        while self.segment().await?.is_some() {}
        self.rewind()?;
        Ok(self.digest.clone())
    }
}

impl<S: AsyncRead + AsyncSeek + Unpin> Source for Ciphertext<S> {
    async fn read_at(&mut self, offset: u64, length: usize) -> Result<Bytes> {
        if offset < self.offset {
            self.rewind()?;
        }
        loop {
            let skipped = (offset - self.offset).min(self.ready.len() as u64);
            drop(self.ready.split_to(skipped as usize));
            self.offset += skipped;
            if self.offset == offset && self.ready.len() >= length {
                self.offset += length as u64;
                return Ok(self.ready.split_to(length).freeze());
            }
            let segment = self.segment().await?.ok_or_else(changed)?;
            self.ready.extend_from_slice(&segment);
        }
    }
}

/// Decrypts a download, and passes a range of the result.
struct Plaintext {
    decryptor: Decryptor,
    /// The offset of the next byte of plaintext.
    next: u64,
    wanted: Range<u64>,
}

fn cut(plain: Vec<u8>, offset: u64, wanted: &Range<u64>) -> Bytes {
    let within = |bound: u64| bound.saturating_sub(offset).min(plain.len() as u64) as usize;
    let (start, end) = (within(wanted.start), within(wanted.end));
    Bytes::from(plain).slice(start..end.max(start))
}

impl Filter for Plaintext {
    fn pass(&mut self, chunk: Bytes) -> Result<Bytes> {
        let (plain, offset) = (self.decryptor.update(&chunk).map_err(failure)?, self.next);
        self.next += plain.len() as u64;
        Ok(cut(plain, offset, &self.wanted))
    }

    fn finish(self) -> Result<Bytes> {
        Ok(cut(self.decryptor.finish().map_err(failure)?, self.next, &self.wanted))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use futures_util::FutureExt;

    use super::*;

    const SECRET: Bytes = Bytes::from_static(&[7; 32]);

    fn content(size: usize) -> Vec<u8> {
        (0..size).map(|at| (at % 251) as u8).collect()
    }

    fn fixed(size: usize) -> (Ciphertext<Cursor<Vec<u8>>>, Bytes) {
        let content = Content::open(Cursor::new(content(size)), true).now_or_never().unwrap().unwrap();
        let mut ciphertext = Ciphertext::new(content, SECRET, "small".into());
        let digest = ciphertext.fix().now_or_never().unwrap().unwrap();
        (ciphertext, digest)
    }

    #[test]
    fn an_upload_gives_the_same_bytes_wherever_it_resumes() {
        for size in [0, 1, SEGMENT_BYTES, 2 * SEGMENT_BYTES + 5] {
            let (encrypted, digest) = cipher::encrypt(&SECRET, Part::Content, &content(size)).unwrap();
            let (whole, (mut ciphertext, found)) = ([&b"small"[..], &encrypted].concat(), fixed(size));
            assert_eq!(found, digest);
            for offset in [whole.len() / 2, 3, whole.len() - 1, 0] {
                let read = ciphertext.read_at(offset as u64, whole.len() - offset).now_or_never().unwrap().unwrap();
                assert!(read == whole[offset..], "size {size}, offset {offset}");
            }
        }
    }

    #[test]
    fn no_byte_of_a_changed_segment_leaves() {
        let (mut ciphertext, _) = fixed(3 * SEGMENT_BYTES);
        ciphertext.content.source.get_mut()[SEGMENT_BYTES + 9] ^= 1;
        assert!(ciphertext.read_at(0, SEGMENT_BYTES).now_or_never().unwrap().is_ok());
        let second = ciphertext.read_at(SEGMENT_BYTES as u64, 100).now_or_never().unwrap();
        assert!(matches!(second, Err(TransferError::Config(why)) if why.contains("has changed")));
    }
}
