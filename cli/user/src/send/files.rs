//! Uploads the files of `stentor send --file`.

use std::{
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use ring::digest;
use stentor_cli_core::{failure::Failure, files, output::Output};
use stentor_client::{
    ClientId, ConversationId,
    files::{FileKind, Progress, TransferError, Transfers, Upload},
};
use stentor_proto::reason::Reason;

use super::SendArgs;

/// The most files of one message.
const MAX_FILES: usize = 10;
const MAX_THUMBNAIL_BYTES: u64 = 1024 * 1024;

/// An open file and its description.
pub(super) struct Local {
    path: PathBuf,
    file: std::fs::File,
    size: u64,
    upload: Upload,
    /// Of `--thumbnail`, for the gateway.
    thumbnail: Option<Vec<u8>>,
}

#[cfg(feature = "encryption")]
impl Local {
    /// Gives a picture the size and the thumbnail that the server would find, if it could read the file.
    pub(super) fn add_preview(&mut self) -> Result<(), Failure> {
        /// A larger picture is sent as a plain file in an encrypted conversation.
        const MAX_PICTURE_BYTES: u64 = 64 * 1024 * 1024;
        const MAX_PIXELS: u64 = 50_000_000;
        let upload = &mut self.upload;
        let may_be_picture = matches!(upload.kind, None | Some(FileKind::Picture | FileKind::Sticker));
        let preview = if let Some(thumbnail) = self.thumbnail.take() {
            let invalid = || Failure::misuse("--thumbnail must be a JPEG, PNG, WebP or GIF");
            Some(stentor_media::preview(&thumbnail, MAX_PIXELS).ok_or_else(invalid)?)
        } else if may_be_picture && upload.content_type.starts_with("image/") {
            let mut bytes = vec![0; self.size.min(MAX_PICTURE_BYTES) as usize];
            let read = self.file.read_exact_at(&mut bytes, 0).ok().filter(|()| self.size <= MAX_PICTURE_BYTES);
            read.and_then(|()| stentor_media::preview(&bytes, MAX_PIXELS))
        } else {
            return Ok(());
        };
        if let Some(preview) = preview {
            (upload.width, upload.height) = (preview.width, preview.height);
            (upload.thumbnail, upload.thumbhash) = (preview.thumbnail, preview.thumbhash.into());
        } else {
            // Its type makes it a plain file. With the kind of one, it would keep its location.
            upload.kind = None;
            if matches!(upload.content_type.as_str(), "image/jpeg" | "image/png" | "image/webp" | "image/gif") {
                upload.content_type.clear();
            }
        }
        Ok(())
    }
}

/// Opens all files before anything is uploaded.
pub(super) fn open(args: &SendArgs) -> Result<Vec<Local>, Failure> {
    if args.files.len() > MAX_FILES {
        return Err(Failure::misuse(format_args!("a message has at most {MAX_FILES} files")));
    }
    if !args.thumbnails.is_empty() && args.thumbnails.len() != args.files.len() {
        return Err(Failure::misuse("give one --thumbnail for each --file"));
    }
    if !args.thumbnails.is_empty() && args.file_kind == Some(FileKind::Unspecified) {
        return Err(Failure::misuse("--thumbnail and --file-kind file cannot be combined"));
    }
    let unreadable =
        |path: &Path, error: io::Error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
    let open = |(index, path): (usize, &PathBuf)| -> Result<Local, Failure> {
        let mut local = open_one(args, index, path).map_err(|error| unreadable(path, error))?;
        if let Some(path) = args.thumbnails.get(index) {
            local.thumbnail = Some(read_thumbnail(path).map_err(|error| unreadable(path, error))?);
        }
        Ok(local)
    };
    args.files.iter().enumerate().map(open).collect()
}

fn read_thumbnail(path: &Path) -> io::Result<Vec<u8>> {
    let metadata = std::fs::metadata(path)?;
    if !metadata.is_file() || !(1..=MAX_THUMBNAIL_BYTES).contains(&metadata.len()) {
        return Err(io::Error::other("a thumbnail is a regular file of 1 byte to 1 MiB"));
    }
    std::fs::read(path)
}

fn open_one(args: &SendArgs, index: usize, path: &Path) -> io::Result<Local> {
    // Before it is opened, which would wait for the writer of a pipe.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let file = std::fs::File::open(path)?;
    let size = file.metadata()?.len();
    // Files of /proc have content and no size.
    if file.read_at(&mut [0], size)? > 0 {
        return Err(io::Error::other("it is longer than its size, or still growing"));
    }
    let mut upload = Upload::new(path.file_name().unwrap_or_default().to_string_lossy());
    (upload.content_type, upload.kind) = (files::media_type(&upload.name).into(), args.file_kind);
    if let Some(id) = &args.client_id {
        upload.client_id = ClientId::new(key(&format!("{id}\0{index}\0{}\0", upload.name), &file)?).ok();
    }
    Ok(Local { path: path.to_owned(), file, size, upload, thumbnail: None })
}

/// An upload's idempotency key. It covers the content, so a repeat never continues the upload of a file that has changed.
fn key(prefix: &str, mut content: impl Read) -> io::Result<String> {
    let (mut hash, mut buffer) = (digest::Context::new(&digest::SHA256), vec![0; 256 * 1024]);
    hash.update(prefix.as_bytes());
    loop {
        match content.read(&mut buffer)? {
            0 => return Ok(hash.finish().as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect()),
            read => hash.update(&buffer[..read]),
        }
    }
}

/// Uploads the files in order and returns their ids.
pub(super) async fn upload(
    transfers: &Transfers,
    conversation: &ConversationId,
    locals: Vec<Local>,
    output: Output,
) -> Result<Vec<String>, Failure> {
    let mut ids = Vec::new();
    for Local { path, file, size, upload, thumbnail } in locals {
        let bar = output.transfer(size, &upload.name);
        let uploading = async {
            let (source, progress) = (tokio::fs::File::from_std(file), |at: Progress| bar.set_position(at.done));
            if upload.client_id.is_none() && thumbnail.is_none() {
                return transfers.upload(conversation, &upload, source, progress).await.map(|id| ids.push(id));
            }
            let id = transfers.create_upload(conversation, &upload, size).await?;
            let mut outcome = transfers.resume_upload_with(conversation, &id, &upload, source, progress).await;
            if let Some(thumbnail) = thumbnail.filter(|_| outcome.is_ok()) {
                outcome = transfers.set_thumbnail(conversation, &id, thumbnail).await;
            }
            ids.push(id);
            match outcome {
                // An earlier run has sent it, so it is no upload any more. The send gets that run's result.
                Err(TransferError::Refused(refusal)) if refusal.reason == Reason::UnknownFile.code() => Ok(()),
                outcome => outcome,
            }
        };
        let outcome = Box::pin(uploading).await;
        bar.finish_and_clear();
        if matches!(outcome, Err(TransferError::Refused(_))) && upload.client_id.is_none() {
            // Nothing will send them, and they count against the quota until they expire.
            for id in ids.iter().map(String::as_str) {
                let _ = Box::pin(transfers.remove_upload(conversation, id)).await;
            }
        }
        outcome.map_err(|error| files::failure(&path, error))?;
    }
    Ok(ids)
}
