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
    files::{Progress, TransferError, Transfers, Upload},
};
use stentor_proto::reason::Reason;

use super::SendArgs;

/// The most files of one message.
const MAX_FILES: usize = 10;

/// An open file and its description.
pub(super) struct Local {
    path: PathBuf,
    file: std::fs::File,
    size: u64,
    upload: Upload,
}

#[cfg(feature = "encryption")]
impl Local {
    /// Gives a picture the size and the thumbnail that the server would find, if it could read the file.
    pub(super) fn add_preview(&mut self) {
        use stentor_client::files::FileKind;
        /// A larger picture is sent as a plain file in an encrypted conversation.
        const MAX_PICTURE_BYTES: u64 = 64 * 1024 * 1024;
        const MAX_PIXELS: u64 = 50_000_000;
        let may_be_picture = matches!(self.upload.kind, None | Some(FileKind::Picture | FileKind::Sticker));
        if !may_be_picture || !self.upload.content_type.starts_with("image/") {
            return;
        }
        let mut bytes = vec![0; self.size.min(MAX_PICTURE_BYTES) as usize];
        let read = self.file.read_exact_at(&mut bytes, 0).ok().filter(|()| self.size <= MAX_PICTURE_BYTES);
        let upload = &mut self.upload;
        match read.and_then(|()| stentor_media::preview(&bytes, MAX_PIXELS)) {
            Some(preview) => {
                (upload.width, upload.height) = (preview.width, preview.height);
                (upload.thumbnail, upload.thumbhash) = (preview.thumbnail, preview.thumbhash.into());
            }
            None => upload.kind = Some(FileKind::Unspecified),
        }
    }
}

/// Opens all files before anything is uploaded.
pub(super) fn open(args: &SendArgs) -> Result<Vec<Local>, Failure> {
    if args.files.len() > MAX_FILES {
        return Err(Failure::misuse(format_args!("a message has at most {MAX_FILES} files")));
    }
    let open = |(index, path): (usize, &PathBuf)| {
        open_one(args, index, path)
            .map_err(|error| Failure::misuse(format_args!("cannot read {}: {error}", path.display())))
    };
    args.files.iter().enumerate().map(open).collect()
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
    Ok(Local { path: path.to_owned(), file, size, upload })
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
    for Local { path, file, size, upload } in locals {
        let bar = output.transfer(size, &upload.name);
        let uploading = async {
            let (source, progress) = (tokio::fs::File::from_std(file), |at: Progress| bar.set_position(at.done));
            if upload.client_id.is_none() {
                return transfers.upload(conversation, &upload, source, progress).await;
            }
            let id = transfers.create_upload(conversation, &upload, size).await?;
            match transfers.resume_upload(conversation, &id, source, progress).await {
                // An earlier run has sent it, so it is no upload any more. The send gets that run's result.
                Err(TransferError::Refused(refusal)) if refusal.reason == Reason::UnknownFile.code() => {}
                outcome => outcome?,
            }
            Ok::<_, TransferError>(id)
        };
        let outcome = Box::pin(uploading).await;
        bar.finish_and_clear();
        if matches!(outcome, Err(TransferError::Refused(_))) && upload.client_id.is_none() {
            // Nothing will send them, and they count against the quota until they expire.
            for id in ids.iter().map(String::as_str) {
                let _ = Box::pin(transfers.remove_upload(conversation, id)).await;
            }
        }
        ids.push(outcome.map_err(|error| files::failure(&path, error))?);
    }
    Ok(ids)
}
