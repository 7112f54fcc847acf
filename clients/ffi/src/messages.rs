//! Sends, the outbox, and the calls about single messages.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use stentor_client::{
    self as sdk, ClientId, ConversationId, Extras, SendHandle, SendOptions, Seq, rpc, store::LocalFile,
};

use crate::{
    client::{Core, NativeClient, conversation_id},
    error::{Failure, Result, signed, unsigned},
    event::text_of,
    runtime,
    stream::{NativeItem, NativeStream, Source},
    text::{self, TextEntity},
    timeline::now_ms,
};

pub(crate) const TYPING: &str = "application/x-typing";
const TYPING_INTERVAL: Duration = Duration::from_secs(3);
/// How many cancelled and refused sends timelines can tell from those whose event is on its way.
const WITHDRAWN: usize = 256;

/// A message to send. It needs a text, a body or files.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Message {
    #[uniffi(default = "")]
    pub text: String,
    #[uniffi(default = [])]
    pub entities: Vec<TextEntity>,
    /// The ids of up to 10 uploads.
    #[uniffi(default = [])]
    pub files: Vec<String>,
    #[uniffi(default = None)]
    pub reply_to: Option<i64>,
    #[uniffi(default)]
    pub fields: HashMap<String, String>,
    /// Empty for plain text.
    #[uniffi(default = "")]
    pub content_type: String,
    /// Replaces the text.
    #[uniffi(default = None)]
    pub body: Option<Vec<u8>>,
    /// It does not count as unread.
    #[uniffi(default = false)]
    pub silent: bool,
    /// Deletes it for everyone after this time.
    #[uniffi(default = None)]
    pub vanish_after_ms: Option<i64>,
    /// An idempotency key. The client makes one by default.
    #[uniffi(default = None)]
    pub client_id: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Sent {
    pub seq: i64,
    pub client_id: String,
}

/// A message in the outbox.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct PendingSend {
    pub conversation: String,
    pub client_id: String,
    pub message: Message,
    /// The device's Unix time of the send.
    pub time_ms: i64,
    /// It is unset while the client keeps trying. A failed send stays until it is cancelled.
    pub failure: Option<Failure>,
    /// The paths of its local files.
    #[uniffi(default = [])]
    pub uploads: Vec<String>,
}

impl From<sdk::store::PendingSend> for PendingSend {
    fn from(pending: sdk::store::PendingSend) -> Self {
        let sdk::store::PendingSend { conversation, message, options, extras, uploads, failure, .. } = pending;
        Self::new(&conversation, Outgoing(message, options, extras), uploads, failure.map(Into::into))
    }
}

impl PendingSend {
    pub(crate) fn new(
        conversation: &ConversationId,
        Outgoing(message, options, extras): Outgoing,
        uploads: Vec<LocalFile>,
        failure: Option<Failure>,
    ) -> Self {
        let text = text_of(&message.content_type, &message.body);
        Self {
            conversation: conversation.to_string(),
            client_id: message.client_id.as_ref().map(ToString::to_string).unwrap_or_default(),
            time_ms: signed(message.sent_at_ms),
            failure,
            uploads: uploads.into_iter().map(|file| file.path.to_string_lossy().into_owned()).collect(),
            message: Message {
                text: text.unwrap_or_default().into(),
                entities: text::from_utf8(text.unwrap_or_default(), &options.entities),
                files: extras.files,
                reply_to: options.reply_to.map(|seq| signed(seq.0)),
                fields: extras.fields.into_iter().collect(),
                body: text.is_none().then(|| message.body.to_vec()),
                content_type: message.content_type,
                silent: extras.silent,
                vanish_after_ms: options.vanish_after.and_then(|after| after.as_millis().try_into().ok()),
                // Sending this message again is a new send.
                client_id: None,
            },
        }
    }
}

/// A send in the types of the Rust SDK.
#[derive(Clone)]
pub(crate) struct Outgoing(pub(crate) sdk::Message, pub(crate) SendOptions, pub(crate) Extras);

impl TryFrom<Message> for Outgoing {
    type Error = crate::error::NativeError;

    fn try_from(message: Message) -> Result<Self> {
        let lifetime = message.vanish_after_ms.map(|ms| unsigned("vanishAfterMs", ms).map(Duration::from_millis));
        let options = SendOptions {
            reply_to: message.reply_to.map(seq).transpose()?,
            entities: text::to_utf8(&message.text, message.entities)?,
            vanish_after: lifetime.transpose()?,
            vanish_from_read: false,
        };
        let mut content = sdk::Message::bytes(message.content_type, message.body.unwrap_or(message.text.into_bytes()));
        content.client_id = message.client_id.map(|id| ClientId::from_field("clientId", id)).transpose()?;
        let mut extras = Extras::default();
        (extras.fields, extras.files) = (message.fields.into_iter().collect(), message.files);
        extras.silent = message.silent;
        Ok(Self(content, options, extras))
    }
}

pub(crate) fn seq(seq: i64) -> Result<Seq> {
    unsigned("seq", seq).map(Seq)
}

pub(crate) fn client_id_of(handle: &SendHandle) -> String {
    handle.client_id().map(ToString::to_string).unwrap_or_default()
}

impl Core {
    pub(crate) async fn enqueue(
        self: &Arc<Self>,
        conversation: ConversationId,
        mut send: Outgoing,
        files: Vec<LocalFile>,
    ) -> Result<SendHandle> {
        self.check_open()?;
        let client_id = match &send.0.client_id {
            Some(id) => id.to_string(),
            None => format!("{:032x}", rand::random::<u128>()),
        };
        send.0.client_id = Some(ClientId::from_field("clientId", &client_id)?);
        if send.0.sent_at_ms == 0 {
            send.0.sent_at_ms = now_ms();
        }
        let _ = self.enqueued.send(PendingSend::new(&conversation, send.clone(), files.clone(), None));
        let (core, Outgoing(message, options, extras)) = (Arc::clone(self), send);
        runtime::finish(async move {
            let queued = core.client().enqueue_with_files(&conversation, message, options, extras, files).await;
            match queued {
                Ok(_) => core.outbox.send_modify(|_| ()),
                Err(_) => core.withdraw(client_id),
            }
            Ok(queued?)
        })
        .await
    }

    /// Returns the result with the client id.
    pub(crate) async fn send(self: &Arc<Self>, to: ConversationId, send: Outgoing) -> Result<(sdk::Sent, String)> {
        self.result_of(self.enqueue(to, send, Vec::new()).await?).await
    }

    /// If this is dropped, a refusal stays in the outbox.
    async fn result_of(&self, handle: SendHandle) -> Result<(sdk::Sent, String)> {
        let client_id = client_id_of(&handle);
        match handle.await {
            Ok(sent) => {
                self.outbox.send_modify(|_| ());
                Ok((sent, client_id))
            }
            Err(error) => {
                self.withdraw(client_id);
                // A repeat could double it: the next client of the store sends what a closed one has left.
                let failure = Failure::of_client(&error);
                Err(Failure { retryable: failure.retryable && !failure.outcome_unknown, ..failure }.into())
            }
        }
    }

    fn withdraw(&self, client_id: String) {
        self.outbox.send_modify(|withdrawn| {
            withdrawn.truncate(WITHDRAWN - 1);
            withdrawn.push_front(client_id);
        });
    }
}

struct Sending(Arc<Core>, Option<SendHandle>);

impl Source for Sending {
    async fn next(&mut self) -> Result<Option<NativeItem>> {
        let Some(handle) = self.1.take() else { return Ok(None) };
        let (sent, client_id) = self.0.result_of(handle).await?;
        Ok(Some(NativeItem::Acknowledged { sent: Sent { seq: signed(sent.seq.0), client_id } }))
    }
}

#[uniffi::export]
impl NativeClient {
    pub async fn send(&self, conversation: String, message: Message) -> Result<Sent> {
        let (sent, client_id) = self.core().send(conversation_id(&conversation)?, message.try_into()?).await?;
        Ok(Sent { seq: signed(sent.seq.0), client_id })
    }

    /// Like `send`, for Swift, which can cancel only a stream.
    pub async fn start_send(&self, conversation: String, message: Message) -> Result<Arc<NativeStream>> {
        let handle = self.core().enqueue(conversation_id(&conversation)?, message.try_into()?, Vec::new()).await?;
        Ok(NativeStream::new(&self.session, Sending(Arc::clone(self.core()), Some(handle))))
    }

    pub async fn enqueue(&self, conversation: String, message: Message) -> Result<String> {
        self.enqueue_with_files(conversation, message, Vec::new()).await
    }

    pub async fn pending_sends(&self) -> Result<Vec<PendingSend>> {
        self.run(|client| async move { Ok(client.pending_sends().into_iter().map(Into::into).collect()) }).await
    }

    pub async fn cancel_send(&self, client_id: String) -> Result<bool> {
        let (id, core) = (ClientId::from_field("clientId", &client_id)?, Arc::clone(self.core()));
        self.run(|client| async move {
            let is_cancelled = client.cancel_send(&id).await?;
            if is_cancelled {
                core.withdraw(client_id);
            }
            Ok(is_cancelled)
        })
        .await
    }

    pub async fn flush(&self) -> Result<()> {
        self.run(|client| async move {
            client.flush().await;
            Ok(())
        })
        .await?;
        self.core().check_open()
    }

    pub async fn edit(&self, conversation: String, seq: i64, message: Message) -> Result<()> {
        let Outgoing(content, options, extras) = message.try_into()?;
        let mut request = rpc::EditRequest::default();
        (request.conversation, request.seq) = (conversation, unsigned("seq", seq)?);
        (request.content_type, request.body, request.fields) = (content.content_type, content.body, extras.fields);
        request.client_id = content.client_id.map(|id| id.to_string()).unwrap_or_default();
        request.entities.extend(options.entities.into_iter().map(|entity| {
            let mut it = rpc::TextEntity::default();
            (it.kind, it.start, it.length, it.value) = (entity.kind, entity.start, entity.length, entity.value);
            it
        }));
        self.run(|client| async move { Ok(client.call::<rpc::messages::Edit>(request).await.map(drop)?) }).await
    }

    pub async fn delete(&self, conversation: String, seq: i64) -> Result<()> {
        let (id, seq) = (conversation_id(&conversation)?, self::seq(seq)?);
        self.run(|client| async move { Ok(client.delete(&id, seq).await.map(drop)?) }).await
    }

    pub async fn react(&self, conversation: String, seq: i64, reaction: String) -> Result<()> {
        let (id, seq) = (conversation_id(&conversation)?, self::seq(seq)?);
        self.run(|client| async move { Ok(client.react(&id, seq, &reaction).await.map(drop)?) }).await
    }

    pub async fn unreact(&self, conversation: String, seq: i64, reaction: String) -> Result<()> {
        let (id, seq) = (conversation_id(&conversation)?, self::seq(seq)?);
        self.run(|client| async move { Ok(client.unreact(&id, seq, &reaction).await.map(drop)?) }).await
    }

    pub fn read(&self, conversation: String, seq: i64) -> Result<()> {
        let core = self.core();
        core.check_open()?;
        core.client().read(&conversation_id(&conversation)?, self::seq(seq)?);
        // Online, the server's response tells of the change.
        if !core.client().is_connected() {
            core.inbox_changed.send_replace(());
        }
        Ok(())
    }

    pub fn typing(&self, conversation: String) -> Result<()> {
        let (id, core) = (conversation_id(&conversation)?, self.core());
        core.check_open()?;
        let mut typed = core.typed.lock();
        let is_recent = typed.as_ref().is_some_and(|(last, at)| *last == id && at.elapsed() < TYPING_INTERVAL);
        if !is_recent && core.client().is_connected() {
            *typed = Some((id.clone(), Instant::now()));
            let client = core.client();
            runtime::detach(async move { drop(client.signal(&id, TYPING, "").await) });
        }
        Ok(())
    }

    pub async fn set_draft(&self, conversation: String, text: String) -> Result<()> {
        let (id, view) = (conversation_id(&conversation)?, sdk::View { draft: Some(text), ..Default::default() });
        self.change(|client| async move { Ok(client.set_view(&id, view).await?) }).await
    }
}
