//! The parts of end-to-end encryption that need no keys, and so no Cargo feature: creating an encrypted conversation, and
//! recognizing its events.

use stentor_proto::{
    encryption::{MESSAGE_TYPE, UNDECRYPTABLE_TYPE},
    method::encryption,
    v1,
};

use crate::{
    About, Client, ConversationId, Create, Created, Event, Seq,
    error::Result,
    rpc::{EncryptionMode, default},
};

impl Event {
    /// Why the content cannot be read, as a stable code such as `NOT_A_MEMBER` (docs/features/encryption.md). It is
    /// `ENCRYPTION_OFF` in a client that was built without encryption.
    pub fn undecryptable(&self) -> Option<&str> {
        match &*self.content_type {
            _ if self.deleted => None,
            UNDECRYPTABLE_TYPE => Some(std::str::from_utf8(&self.body).unwrap_or("INVALID")),
            MESSAGE_TYPE if self.epoch.0 > 0 => Some("ENCRYPTION_OFF"),
            _ => None,
        }
    }

    /// Whether the event only maintains the keys of an encrypted conversation, so that people need not see it.
    pub fn is_bookkeeping(&self) -> bool {
        matches!(self.about, Some(About::Commit { reset: false }))
    }
}

impl Client {
    /// The app's encryption policy, as of the latest connection.
    pub fn encryption_mode(&self) -> EncryptionMode {
        // A mode of a later release is a policy too.
        EncryptionMode::try_from(*self.shared.encryption_mode.lock()).unwrap_or(EncryptionMode::Allow)
    }

    /// Like [`Client::create_conversation`], with end-to-end encryption. A direct conversation that exists becomes encrypted.
    pub async fn create_encrypted(&self, create: Create) -> Result<Created> {
        self.create(create, true).await
    }

    /// Encrypts all later messages of a direct conversation or a group. This cannot be undone. Returns the seq of the event
    /// that records it, or `None` if the conversation was already encrypted.
    pub async fn enable_encryption(&self, conversation: &ConversationId) -> Result<Option<Seq>> {
        let request = v1::EnableEncryptionRequest { conversation: conversation.to_string(), ..default() };
        let seq = self.request::<encryption::Enable>(request).await?.seq;
        Ok((seq > 0).then_some(Seq(seq)))
    }
}
