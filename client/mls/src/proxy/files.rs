//! Describes encrypted files. The server has their addresses, and the messages have their names and keys.

use std::mem::take;

use stentor_proto::{method::files, reason::Reason, v1};

use super::not_encryptable;
use crate::{Device, ENCRYPTED_TYPE, Result, device::unless_final, vault};

impl Device {
    pub(super) async fn get_files(&self, request: v1::GetFilesRequest) -> Result<v1::GetFilesResponse> {
        let conversation = request.conversation.clone();
        let files = self.context.call::<files::Get>(request).await?.files;
        Ok(v1::GetFilesResponse { files: self.describe_files(&conversation, files).await? })
    }

    pub(super) async fn list_files(&self, mut request: v1::ListFilesRequest) -> Result<v1::ListFilesResponse> {
        let conversation = request.conversation.clone();
        if unless_final(self.encrypted(&conversation).await)?.flatten().is_none() {
            return self.context.call::<files::List>(request).await;
        }
        let kinds = take(&mut request.kinds);
        let mut page = self.context.call::<files::List>(request).await?;
        page.files = self.describe_files(&conversation, page.files).await?;
        page.files.retain(|file| kinds.is_empty() || kinds.contains(&file.kind));
        Ok(page)
    }

    /// Leaves out the encrypted files that the device has no key for.
    async fn describe_files(&self, conversation: &str, files: Vec<v1::File>) -> Result<Vec<v1::File>> {
        let is_encrypted = |file: &v1::File| file.content_type == ENCRYPTED_TYPE;
        let row = match files.iter().any(is_encrypted) {
            true => unless_final(self.encrypted(conversation).await)?.flatten(),
            false => vault::find(&self.context, conversation).await?,
        };
        let Some(row) = row else { return Ok(files) };
        self.advance(conversation, &[], files.iter().map(|file| file.seq).max().unwrap_or(0)).await?;
        let mut described = Vec::with_capacity(files.len());
        for stored in files {
            match vault::file(&self.context, conversation, &stored.id).await? {
                Some(file) => described.push(with_address(file, stored)),
                None if (1..row.from_seq).contains(&stored.seq) => described.push(stored),
                None => {}
            }
        }
        Ok(described)
    }

    /// Between encrypted conversations, the copy keeps its key.
    pub(super) async fn copy_file(&self, request: v1::CopyFileRequest) -> Result<v1::File> {
        let file = vault::file(&self.context, &request.conversation, &request.id).await?;
        let target = request.to_conversation.clone();
        match (file, self.encrypted(&target).await?) {
            (None, None) => self.context.call::<files::Copy>(request).await,
            (Some(file), Some(_)) => {
                let stored = self.context.call::<files::Copy>(request).await?;
                let file = v1::File { id: stored.id.clone(), ..file };
                vault::add_upload(&self.context, &target, file.clone()).await?;
                Ok(with_address(file, stored))
            }
            (None, Some(_)) => Err(not_encryptable("download the file and upload it again")),
            (Some(_), None) => {
                Err(Reason::NotEncrypted.with("the file is encrypted: download it and upload it again").into())
            }
        }
    }
}

fn with_address(file: v1::File, stored: v1::File) -> v1::File {
    v1::File { sender: stored.sender, seq: stored.seq, url: stored.url, url_expires_ms: stored.url_expires_ms, ..file }
}
