//! Signals: ephemeral messages to the devices that follow a conversation, or to one user or device among them.

use bytes::Bytes;
use stentor_proto::v1;
use stentor_session::signals;

use crate::{Client, ClientError, ConversationId, DeviceId, Incoming, UserId, error::Result, shared::Command};

/// The options of [`Client::signal_with`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignalOptions {
    /// Only this user's devices receive the signal.
    pub to_user: Option<UserId>,
    /// With `to_user`: only this device receives it.
    pub to_device: Option<DeviceId>,
    /// If it is not 0, a refusal arrives as [`Incoming::SignalRefused`] with this id.
    pub id: u64,
}

impl SignalOptions {
    /// Addresses the signal to all devices of a user.
    #[must_use]
    pub fn user(self, user: UserId) -> Self {
        Self { to_user: Some(user), to_device: None, ..self }
    }

    /// Addresses the signal to one device.
    #[must_use]
    pub fn device(self, user: UserId, device: DeviceId) -> Self {
        Self { to_user: Some(user), to_device: Some(device), ..self }
    }

    /// Asks for a refusal to be reported with this id, which must not be 0.
    #[must_use]
    pub fn id(self, id: u64) -> Self {
        Self { id, ..self }
    }
}

impl Client {
    /// Sends an ephemeral message, such as a typing indicator, to the devices that currently follow the conversation. It
    /// arrives as [`Incoming::Signal`] at most once, and a loss is not reported. The user must be allowed to write there.
    ///
    /// # Errors
    /// [`Reason::BodyTooLarge`](crate::Reason::BodyTooLarge) above 16 KiB.
    pub async fn signal(
        &self,
        conversation: &ConversationId,
        content_type: impl Into<String>,
        body: impl Into<Bytes>,
    ) -> Result<()> {
        self.signal_with(conversation, content_type, body, SignalOptions::default()).await
    }

    /// Like [`Client::signal`], to one user or device, or with a report of its refusal. An addressed signal arrives as
    /// [`Incoming::AddressedSignal`].
    ///
    /// # Errors
    /// `BODY_TOO_LARGE` above 16 KiB, and `MALFORMED` for a device without a user.
    pub async fn signal_with(
        &self,
        conversation: &ConversationId,
        content_type: impl Into<String>,
        body: impl Into<Bytes>,
        options: SignalOptions,
    ) -> Result<()> {
        let signal = Box::new(v1::Signal {
            conversation: conversation.as_str().to_owned(),
            content_type: content_type.into(),
            body: body.into(),
            to_user: options.to_user.map(|user| user.to_string()).unwrap_or_default(),
            to_device: options.to_device.map(|device| device.to_string()).unwrap_or_default(),
            id: options.id,
        });
        signals::check(&signal).map_err(|refusal| ClientError::Refused(refusal.into()))?;
        #[cfg(feature = "store")]
        let signal = match self.layer() {
            Some(layer) => Box::new(layer.signal_out(*signal).await?),
            None => signal,
        };
        self.command(Command::Signal { signal }).await
    }
}

/// The item for a signal that has arrived.
pub(crate) fn incoming(conversation: ConversationId, signaled: v1::Signaled) -> Incoming {
    if signaled.to_user.is_empty() {
        return Incoming::Signal { conversation, signal: signaled.into() };
    }
    let only_this_device = !signaled.to_device.is_empty();
    Incoming::AddressedSignal { conversation, only_this_device, signal: signaled.into() }
}
