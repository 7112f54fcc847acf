//! End-to-end encryption (docs/features/encryption.md). It needs the Cargo feature `encryption` and a device store.
//! Sending and reading stay the same; [`Client::keys`] has the methods for identity.
//!
//! ```no_run
//! # async fn secret(token: &str) -> Result<(), Box<dyn std::error::Error>> {
//! use stentor_client::{Client, Create, Message, UserId};
//!
//! let builder = Client::builder().gateway("chat.example:443").token(token);
//! let client = builder.store("ann.db").encryption().connect().await?;
//! let created = client.create_encrypted(Create::direct(UserId::new("bob")?)).await?;
//! client.send(&created.conversation, Message::text("only for bob")).await?;
//! # Ok(()) }
//! ```

mod host;
mod layer;
mod meets;
pub(crate) mod methods;

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use stentor_mls::pb;
pub use stentor_mls::pb::{
    CallKey, ListMembersResponse as Members, Member, OwnDevice, SafetyNumber, Status, Unarchived, WaitingCause,
    Warning, WarningKind,
};
pub use stentor_mls::{MLS_TYPE, UNDECRYPTABLE_TYPE};
use stentor_proto::{
    method::{Method, conversations, messages},
    v1,
};

use crate::{Builder, Client, ClientError, ConversationId, UserId, error::Result, rpc::default};

/// The least timeout of the methods that transfer the history archive.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(300);
/// More pages than a user's list of conversations has.
const MAX_PAGES: usize = 10_000;

/// What the device reports about its keys, as [`Incoming::Encryption`](crate::Incoming::Encryption).
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Notice {
    /// Show this to the user. [`Keys::warnings`] returns it until it is dismissed.
    Warning(Warning),
    /// The state of this device or of the user's devices has changed.
    Status(Status),
    /// Messages of this conversation, or of all, have become readable: read them again.
    Readable(Option<ConversationId>),
    /// The conversation has new keys, so [`Keys::call_key`] returns another one.
    NewEpoch(ConversationId),
    /// [`Keys::waiting`] of this conversation may have changed.
    Waiting(ConversationId),
}

/// A participant who cannot read some messages yet.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Waiting {
    /// The participant.
    pub user: String,
    /// What the messages wait for.
    pub cause: WaitingCause,
    /// Their seqs, ascending. The ranges can include other events, and the last one can end with `u64::MAX`.
    pub seqs: Vec<RangeInclusive<u64>>,
}

impl Waiting {
    /// Whether this message waits.
    pub fn contains(&self, seq: u64) -> bool {
        self.seqs.iter().any(|range| range.contains(&seq))
    }
}

impl Builder {
    /// Encrypts and decrypts the messages of encrypted conversations. The keys and the decrypted history are kept in the
    /// [store](Builder::store), which is required.
    pub fn encryption(mut self) -> Self {
        self.layer = Some(|wire| Arc::new(layer::Encryption::new(wire)));
        self
    }
}

impl Client {
    /// The keys of this device and its user. Every method fails with [`ClientError::Config`] without [`Builder::encryption`].
    pub fn keys(&self) -> Keys<'_> {
        Keys(self)
    }
}

/// Approval of devices, recovery, safety numbers and warnings. Besides the server's reasons, each method can be refused with
/// `DEVICE_NOT_APPROVED` or `STORAGE`.
#[derive(Debug, Clone, Copy)]
pub struct Keys<'a>(&'a Client);

impl Keys<'_> {
    /// Returns the state of this device. It publishes the device's keys first, if that is due.
    pub async fn status(self) -> Result<Status> {
        self.call::<methods::GetStatus>(default()).await
    }

    /// Approves the user's device that shows this code, passes the history to it, and returns its id. Refused with
    /// `BAD_APPROVAL_CODE`.
    pub async fn approve(self, code: &str) -> Result<String> {
        let mut request = pb::ApproveRequest::default();
        request.code = code.into();
        self.catch_up().await?;
        Ok(self.call_patiently::<methods::Approve>(request).await?.device)
    }

    /// Replaces the recovery key and returns the new one, which cannot be read again. From then on, the user's devices keep an
    /// encrypted archive of the history on the server.
    pub async fn create_recovery_key(self) -> Result<String> {
        self.catch_up().await?;
        Ok(self.call_patiently::<methods::CreateRecoveryKey>(default()).await?.key)
    }

    /// Approves this device with the recovery key, and loads the archive. Refused with `BAD_RECOVERY_KEY`.
    pub async fn recover(self, key: &str) -> Result<Status> {
        let mut request = pb::RecoveryKey::default();
        request.key = key.into();
        self.call_patiently::<methods::Recover>(request).await
    }

    /// Replaces the user key, after a theft or the loss of all devices. The user's other devices need approval again, the
    /// recovery key and the archive are lost, and peers are warned.
    pub async fn replace_user_key(self) -> Result<Status> {
        self.call::<methods::ReplaceUserKey>(default()).await
    }

    /// Decrypts what this device has not read yet in all conversations, so that it can be archived and searched. A client that
    /// follows all conversations does that anyway.
    pub async fn catch_up(self) -> Result<()> {
        self.check()?;
        let mut request = v1::ListRequest::default();
        for _ in 0..MAX_PAGES {
            let page = self.0.request::<conversations::List>(request.clone()).await?;
            for listed in page.conversations.into_iter().filter(|listed| listed.encrypted) {
                let last =
                    v1::HistoryRequest { conversation: listed.conversation, limit: 1, linearizable: true, ..default() };
                match self.call_patiently::<messages::History>(last).await {
                    Err(ClientError::Refused(refusal)) if !refusal.retryable => {}
                    read => drop(read?),
                }
            }
            if page.next.is_empty() {
                return Ok(());
            }
            request.after = page.next;
        }
        Err(ClientError::Damaged("the list of conversations does not end".into()))
    }

    /// Brings the archive up to date now, and loads what the user's other devices have added.
    pub async fn sync_archive(self) -> Result<()> {
        self.call_patiently::<methods::SyncArchive>(default()).await.map(drop)
    }

    /// Returns the number that this user and the other one compare. Refused with `NO_KEYS` if that user has none.
    pub async fn safety_number(self, user: &UserId) -> Result<SafetyNumber> {
        let mut request = pb::GetSafetyNumberRequest::default();
        request.user = user.to_string();
        self.call::<methods::GetSafetyNumber>(request).await
    }

    /// Accepts a user's present key, and marks it as verified or not. Refused with `KEY_CHANGED` unless `number` is the
    /// present safety number.
    pub async fn trust(self, user: &UserId, number: &str, verified: bool) -> Result<SafetyNumber> {
        let mut request = pb::TrustRequest::default();
        (request.user, request.number, request.verified) = (user.to_string(), number.into(), verified);
        self.call::<methods::Trust>(request).await
    }

    /// As [`Self::trust`], and lets that key get this user's earlier messages. It answers [`WarningKind::ResendAsked`].
    pub async fn allow_resend(self, user: &UserId, number: &str, verified: bool) -> Result<SafetyNumber> {
        let mut request = pb::TrustRequest::default();
        (request.user, request.number) = (user.to_string(), number.into());
        (request.verified, request.resend) = (verified, true);
        self.call::<methods::Trust>(request).await
    }

    /// Counts what this device has and the archive never gets. Ask the user before erasing a store that has any.
    pub async fn count_unarchived(self) -> Result<Unarchived> {
        self.call::<methods::CountUnarchived>(default()).await
    }

    /// Lists the participants who cannot read some of a conversation's messages yet.
    pub async fn waiting(self, conversation: &ConversationId) -> Result<Vec<Waiting>> {
        let users = self.call::<methods::ListWaiting>(methods::about(conversation.as_str())).await?.users;
        let waiting = |it: pb::WaitingUser| Waiting {
            cause: it.cause(),
            seqs: it.seqs.iter().map(|range| range.from..=range.to).collect(),
            user: it.user,
        };
        Ok(users.into_iter().map(waiting).collect())
    }

    /// Asks for the messages that this device lacks, fetches those that were sent again, and serves other devices. A client does
    /// that in the background, so only a program that ends soon needs it.
    pub async fn sync_resends(self) -> Result<()> {
        self.call_patiently::<methods::SyncResends>(default()).await.map(drop)
    }

    /// Lists the devices that can decrypt a conversation, from its MLS tree.
    pub async fn members(self, conversation: &ConversationId) -> Result<Members> {
        self.call::<methods::ListMembers>(methods::about(conversation.as_str())).await
    }

    /// Starts a new MLS group in a conversation. Devices do that by themselves when they must.
    pub async fn reset_group(self, conversation: &ConversationId) -> Result<()> {
        self.call::<methods::ResetGroup>(methods::about(conversation.as_str())).await.map(drop)
    }

    /// Lists the warnings that have not been dismissed.
    pub async fn warnings(self) -> Result<Vec<Warning>> {
        Ok(self.call::<methods::ListWarnings>(default()).await?.warnings)
    }

    /// Removes a warning.
    pub async fn dismiss(self, warning: Warning) -> Result<()> {
        self.call::<methods::DismissWarning>(warning).await.map(drop)
    }

    /// Whether a conversation is encrypted. Once this device has seen that it is, the server cannot take it back.
    pub async fn is_encrypted(self, conversation: &ConversationId) -> Result<bool> {
        Ok(self.call::<methods::IsEncrypted>(methods::about(conversation.as_str())).await?.encrypted)
    }

    /// Returns the key for a call's media in the present epoch. Ask again after [`Notice::NewEpoch`].
    pub async fn call_key(self, conversation: &ConversationId, call: u64) -> Result<CallKey> {
        let mut request = pb::GetCallKeyRequest::default();
        (request.conversation, request.call) = (conversation.to_string(), call);
        self.call::<methods::GetCallKey>(request).await
    }

    fn check(self) -> Result<()> {
        let missing = || ClientError::Config("the client was built without `Builder::encryption`".into());
        self.0.layer().map(drop).ok_or_else(missing)
    }

    async fn call<M: Method>(self, request: M::Request) -> Result<M::Response> {
        self.check()?;
        self.0.request::<M>(request).await
    }

    async fn call_patiently<M: Method>(self, request: M::Request) -> Result<M::Response> {
        let mut client = self.0.clone();
        client.request_timeout = client.request_timeout.max(ARCHIVE_TIMEOUT);
        Keys(&client).call::<M>(request).await
    }
}
