//! The application's handle: cheap to clone, every method usable from any task. Must never block a thread.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use stentor_engine::limits::{self, with_limit};
use stentor_proto::{reason::Reason, v1};
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::{
    Builder, ClientError, Connection, ConversationId, From, Identity, Incoming, Message, Refusal, SendOptions, Sent,
    Seq, access,
    relations::checked,
    shared::{Command, SendTicket, Shared},
};

/// A device's session. Clones share it; it ends when [`Client::close`] is called or the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) window: Arc<Semaphore>,
    pub(crate) window_sends: u32,
    pub(crate) request_timeout: Duration,
}

/// The answer to a pipelined send. Dropping it takes nothing back.
#[derive(Debug)]
pub struct SendHandle {
    answer: oneshot::Receiver<Result<Sent, ClientError>>,
}

impl Future for SendHandle {
    type Output = Result<Sent, ClientError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        // Only a runtime that is being torn down drops a ticket without an answer.
        let lost = || ClientError::Unknown("the client's task is gone".into());
        Pin::new(&mut self.answer).poll(cx).map(|answer| answer.unwrap_or_else(|_| Err(lost())))
    }
}

impl Client {
    /// How to connect.
    pub fn builder() -> Builder {
        Builder::new()
    }

    /// Sends a message and waits for its answer, over reconnects if need be. Sends of one task keep their order.
    /// Dropping the future after it was first polled may or may not take the send back.
    pub async fn send(&self, conversation: &ConversationId, message: Message) -> Result<Sent, ClientError> {
        self.send_pipelined(conversation, message).await?.await
    }

    /// As [`Client::send`], in answer to an earlier event of the conversation.
    pub async fn reply(&self, conversation: &ConversationId, to: Seq, message: Message) -> Result<Sent, ClientError> {
        self.send_with(conversation, message, SendOptions { reply_to: Some(to), ..SendOptions::default() }).await
    }

    /// As [`Client::send`], with entities, as a reply, or so that it vanishes.
    pub async fn send_with(
        &self,
        conversation: &ConversationId,
        message: Message,
        options: SendOptions,
    ) -> Result<Sent, ClientError> {
        let SendOptions { reply_to, entities, vanish_after, vanish_from_read } = options;
        let entities = checked(entities, &message)?;
        let (reply_to, vanish_after_ms) = (reply_to.map_or(0, |seq| seq.0), access::ms(vanish_after));
        let send = v1::Send { reply_to, entities, vanish_after_ms, vanish_from_read, ..self.made(message) };
        self.queue(conversation, send).await?.await
    }

    fn made(&self, message: Message) -> v1::Send {
        message.into_send(self.shared.host.wall_ms())
    }

    /// Queues a message behind those of the same conversation, waits only while the window is full, and returns a
    /// future of the answer. An error means that nothing was queued.
    pub async fn send_pipelined(
        &self,
        conversation: &ConversationId,
        message: Message,
    ) -> Result<SendHandle, ClientError> {
        self.queue(conversation, self.made(message)).await
    }

    async fn queue(&self, conversation: &ConversationId, send: v1::Send) -> Result<SendHandle, ClientError> {
        let Ok(window) = Arc::clone(&self.window).acquire_owned().await else { return Err(self.over()) };
        let (reply, answer) = oneshot::channel();
        let send = Box::new(send);
        let ticket = SendTicket { reply, conversation: conversation.clone(), _window: window };
        self.command(Command::Send { send, ticket }).await?;
        Ok(SendHandle { answer })
    }

    /// Waits until every send so far has its answer, or the session is over.
    pub async fn flush(&self) {
        // All of the window is free exactly when nothing is unanswered.
        drop(self.window.acquire_many(self.window_sends).await);
    }

    /// Begins a conversation's stream, or begins it anew elsewhere. Its events come by [`Client::next`].
    pub async fn subscribe(&self, conversation: &ConversationId, from: From) -> Result<(), ClientError> {
        let (reply, done) = oneshot::channel();
        self.command(Command::Subscribe { conversation: conversation.clone(), from, reply }).await?;
        Ok(done.await.map_err(|_| self.over())??)
    }

    /// Ends a conversation's stream; what waits already still comes.
    pub async fn unsubscribe(&self, conversation: &ConversationId) -> Result<(), ClientError> {
        self.command(Command::Unsubscribe { conversation: conversation.clone() }).await
    }

    /// Tells whoever follows the conversation right now, and is not kept: "is typing", the setting up of a call. It comes
    /// as [`Incoming::Signal`], at most once; it may be lost, and nothing says so. The device must follow the conversation
    /// itself and be allowed to write there.
    ///
    /// # Errors
    /// [`Reason::BodyTooLarge`](crate::Reason::BodyTooLarge) over 16 KiB.
    pub async fn signal(
        &self,
        conversation: &ConversationId,
        content_type: impl Into<String>,
        body: impl Into<Bytes>,
    ) -> Result<(), ClientError> {
        let (conversation, content_type, body) = (conversation.as_str().to_owned(), content_type.into(), body.into());
        if content_type.len() + body.len() > limits::SIGNAL_BYTES {
            return Err(ClientError::Refused(with_limit(Reason::BodyTooLarge.refusal(), limits::SIGNAL_BYTES).into()));
        }
        self.command(Command::Signal { signal: Box::new(v1::Signal { conversation, content_type, body }) }).await
    }

    /// Leaves the connection for a new one at once, with the same session: for applications that know of a better way to
    /// the server (from mobile to Wi-Fi) before the old one has failed. Without a connection nothing changes.
    pub async fn reconnect(&self) -> Result<(), ClientError> {
        self.command(Command::Reconnect).await
    }

    /// Says whether somebody looks at the application right now; false unless told. In the foreground a gateway that has died
    /// is noticed after three seconds, for a packet a second while nothing else comes. In the background a phone sleeps
    /// longer, and it may take half a minute. By WebSocket there is no difference. Others see a user as away whose devices
    /// are all in the background.
    pub fn set_foreground(&self, is_foreground: bool) {
        self.shared.set_foreground(is_foreground);
        // Without room a hundred other things are being said, and each of them shows that he is here.
        let _ = self.commands.try_send(Command::Away(!is_foreground));
    }

    /// What comes next; `None` when the session is over (see [`Client::ended`]). Cancel-safe. Of several callers each
    /// item goes to one.
    pub async fn next(&self) -> Option<Incoming> {
        self.shared.next().await
    }

    /// What has come already, without waiting.
    pub fn try_next(&self) -> Option<Incoming> {
        self.shared.try_next().0
    }

    /// The application has stored everything of the conversation up to `seq`: the device's delivered cursor moves
    /// there, in the cursor store and on the server. Moves are gathered for 200 ms; one that is lost costs one more
    /// delivery. It never passes what came, and never moves back.
    pub fn delivered(&self, conversation: &ConversationId, seq: Seq) {
        self.shared.note_move(conversation, seq, Seq(0));
    }

    /// The user has seen everything of the conversation up to `seq`: the read cursor of all his devices.
    pub fn read(&self, conversation: &ConversationId, seq: Seq) {
        self.shared.note_move(conversation, Seq(0), seq);
    }

    /// Who this is, as the server said.
    pub fn identity(&self) -> Option<&Identity> {
        self.shared.identity.get()
    }

    /// Whether there is a connection right now. A hint: it may be gone already.
    pub fn is_connected(&self) -> bool {
        self.shared.is_connected()
    }

    /// How the connection is right now, since when, and when the next attempt to connect begins.
    pub fn connection(&self) -> Connection {
        self.shared.connection()
    }

    /// Why the session was refused for good, if it was.
    pub fn ended(&self) -> Option<&Refusal> {
        self.shared.ended.get()
    }

    /// Ends the session: cursor moves are sent and made durable, the connection is closed. Sends without an answer are
    /// given up ([`Client::flush`] waits for them).
    pub async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.command(Command::Close { done }).await.is_ok() {
            let _ = closed.await;
        }
    }

    pub(crate) async fn command(&self, command: Command) -> Result<(), ClientError> {
        self.commands.send(command).await.map_err(|_| self.over())
    }

    /// Why nothing can be done any more.
    pub(crate) fn over(&self) -> ClientError {
        self.shared.ended.get().map_or(ClientError::Closed, |refusal| ClientError::Ended(refusal.clone()))
    }
}
