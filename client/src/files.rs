//! Files in messages: resumable uploads, ranged downloads and forwarding (docs/features/files.md).
//!
//! ```no_run
//! # async fn photo(client: stentor_client::Client) -> Result<(), Box<dyn std::error::Error>> {
//! use stentor_client::{ConversationId, Message, files::Upload};
//!
//! let tea = ConversationId::new("tea")?;
//! let photo = tokio::fs::File::open("cup.jpg").await?;
//! let id = client.transfers().upload(&tea, &Upload::new("cup.jpg"), photo, |at| println!("{}", at.done)).await?;
//! client.send_files(&tea, Message::text("look"), vec![id.clone()]).await?;
//!
//! let mut bytes = Vec::new();
//! client.transfers().download(&tea, &id, .., &mut bytes, |_| ()).await?;
//! # Ok(()) }
//! ```

mod content;
mod download;
#[cfg(feature = "encryption")]
mod forward;
#[cfg(feature = "encryption")]
pub(crate) mod sealed;
pub(crate) mod transfers;
mod upload;

use stentor_proto::{method::files as methods, v1};

pub use self::{
    transfers::{Progress, TransferError, Transfers},
    upload::Upload,
};
pub use crate::rpc::{File, FileKind};
use crate::{
    Client, ClientError, ConversationId, Event, EventKind, Extras, Message, SendOptions, Sent,
    error::Result,
    rpc::{self, default},
};

/// The most ids of one `Files/Get`.
const IDS_PER_CALL: usize = 50;

/// A file in a message. [`Client::files`] returns its name and size.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attachment {
    /// The file's id.
    pub id: String,
    /// How to show it.
    pub kind: FileKind,
    /// In pixels; 0 if unknown.
    pub width: u32,
    /// In pixels; 0 if unknown.
    pub height: u32,
}

pub(crate) fn attachment(file: v1::Attachment) -> Attachment {
    let kind = FileKind::try_from(file.kind).unwrap_or_default();
    Attachment { id: file.id, kind, width: file.width, height: file.height }
}

impl Event {
    /// The files of a message.
    pub fn files(&self) -> &[Attachment] {
        self.related.as_ref().map_or(&[], |related| &related.files)
    }
}

impl Client {
    /// Uploads and downloads with this client's token and gateways.
    pub fn transfers(&self) -> &Transfers {
        &self.transfers
    }

    /// Sends a message with up to 10 files that this user has uploaded to the conversation. Its text may be empty.
    pub async fn send_files(&self, conversation: &ConversationId, message: Message, ids: Vec<String>) -> Result<Sent> {
        self.send_with_extras(conversation, message, SendOptions::default(), Extras { files: ids, ..default() }).await
    }

    /// Describes files, in the order of `ids`. Files that are deleted or hidden from the user are left out.
    pub async fn files(&self, conversation: &ConversationId, ids: &[String]) -> Result<Vec<File>> {
        let mut files = Vec::new();
        for ids in ids.chunks(IDS_PER_CALL) {
            let request =
                rpc::GetFilesRequest { conversation: conversation.to_string(), ids: ids.to_vec(), held: false };
            files.extend(self.call::<methods::Get>(request).await?.files);
        }
        Ok(files)
    }

    /// Lists a page of a conversation's files, the newest first. Empty `kinds` select all. `after` is empty for the first
    /// page, and otherwise the `next` of the previous page.
    pub async fn list_files(
        &self,
        conversation: &ConversationId,
        kinds: &[FileKind],
        after: &str,
    ) -> Result<rpc::ListFilesResponse> {
        let (conversation, kinds) = (conversation.to_string(), kinds.iter().map(|&kind| kind as i32).collect());
        let request = rpc::ListFilesRequest { conversation, kinds, after: after.into(), ..default() };
        self.call::<methods::List>(request).await
    }

    /// Copies a file into a conversation as an unsent upload of this user. Its bytes do not pass through the client, unless
    /// only one of the file and the conversation is encrypted.
    pub async fn copy_file(&self, from: &ConversationId, id: &str, to: &ConversationId) -> Result<File> {
        #[cfg(feature = "encryption")]
        if let Some(copy) = Box::pin(self.recode_file(from, id, to)).await? {
            return Ok(copy);
        }
        let (conversation, to_conversation) = (from.to_string(), to.to_string());
        let request = rpc::CopyFileRequest { conversation, id: id.into(), to_conversation, ..default() };
        self.call::<methods::Copy>(request).await
    }

    /// Sends the content of a message to another conversation, with copies of its files. Mentions become plain text.
    ///
    /// # Errors
    /// [`ClientError::Config`] for an event that is no message, or is deleted or undecryptable.
    pub async fn forward(&self, from: &ConversationId, event: &Event, to: &ConversationId) -> Result<Sent> {
        if event.deleted
            || event.undecryptable().is_some()
            || !matches!(event.kind, EventKind::Message | EventKind::Action)
        {
            return Err(ClientError::Config(format!("event {} is not a message that can be forwarded", event.seq)));
        }
        let mut files = Vec::new();
        for file in event.files() {
            files.push(self.copy_file(from, &file.id, to).await?.id);
        }
        let message = Message { kind: event.kind, ..Message::bytes(&*event.content_type, event.body.clone()) };
        let mut entities = event.entities.clone();
        entities.retain(|entity| !matches!(entity.kind(), crate::EntityKind::Mention | crate::EntityKind::MentionAll));
        let options = SendOptions { entities, ..default() };
        self.send_with_extras(to, message, options, Extras { files, ..default() }).await
    }
}
