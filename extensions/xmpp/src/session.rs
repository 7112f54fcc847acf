//! What the handlers of stanzas and events share: who is signed in, the device's session, and the stanzas for the client.
//! A delivered cursor moves only after the client has confirmed every message that was emitted before it.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stentor_proto::{
    ids::{ConversationId, Seq, UserId},
    method::Method,
    reason::Reason,
    v1::{self, Refusal, response},
};
use stentor_session::client::{DeviceSession, SendAnswer};
use tokio::sync::{Notify, oneshot};

use crate::{contacts, jid::Domain, messages, pep, profiles, rooms, xml::Element};

/// Time and randomness, from the gateway.
pub(crate) trait Environment: Send + Sync {
    /// Monotonic time.
    fn now_ms(&self) -> u64;
    /// Time since the Unix epoch.
    fn wall_ms(&self) -> u64;
    /// Bits that nobody can predict.
    fn random(&self) -> u128;
    /// Completes after `ms`.
    fn sleep(&self, ms: u64) -> BoxFuture<'static, ()>;
    /// Whether a user has chosen to appear offline.
    fn appears_offline(&self, app: &str, user: &str) -> bool;
    /// The file service, if there is one.
    fn uploads(&self) -> Option<&stentor_gateway::extension::Slots> {
        None
    }
    /// What the gateway's sessions know of avatars.
    fn photos(&self) -> Option<&profiles::Photos> {
        None
    }
    /// Refuses a text of at most 16 KiB that has a word of the app's filters.
    fn check_words(&self, _app: &str, _text: &str) -> Result<(), Refusal> {
        Ok(())
    }
    /// Whether the app's policy keeps users from choosing their names.
    fn backend_writes_names(&self, _app: &str) -> bool {
        false
    }
}

pub(crate) type Device = DeviceSession<oneshot::Sender<SendAnswer>, oneshot::Sender<Result<response::Result, Refusal>>>;

/// What goes to the client, in order.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Stanza(Element),
    /// The cursor to move when the client has confirmed all earlier messages.
    Delivered(ConversationId, Seq),
}

/// A signed-in client with a bound resource. Handlers never hold one of its locks across an `await`.
pub(crate) struct Session {
    pub(crate) environment: Arc<dyn Environment>,
    pub(crate) domain: Arc<Domain>,
    pub(crate) app: String,
    pub(crate) user: UserId,
    pub(crate) device_id: String,
    pub(crate) bare_jid: String,
    /// Its resource is the encoded device id and `suffix`.
    pub(crate) full_jid: String,
    /// Empty, unless the device had another connection at the login.
    pub(crate) suffix: String,
    is_abandoned: AtomicBool,
    pub(crate) device: Mutex<Device>,
    pub(crate) outgoing: Mutex<VecDeque<Outgoing>>,
    /// Notified when the driver has taken `outgoing`, which it does only while the client keeps up.
    pub(crate) drained: Notify,
    /// Spawned, and not yet taken by the driver.
    pub(crate) tasks: Mutex<Vec<BoxFuture<'static, ()>>>,
    pub(crate) messages: Mutex<messages::State>,
    pub(crate) rooms: Mutex<rooms::State>,
    pub(crate) contacts: Mutex<contacts::State>,
    /// No other lock is taken while one of these two is held.
    pub(crate) profiles: Mutex<profiles::State>,
    pub(crate) pep: Mutex<pep::State>,
}

impl Session {
    pub(crate) fn new(
        environment: Arc<dyn Environment>,
        domain: Arc<Domain>,
        (user, suffix): (UserId, &str),
        welcome: v1::Welcome,
        device: Device,
    ) -> Self {
        let bare_jid = domain.user_jid(user.as_str());
        Self {
            environment,
            domain,
            app: welcome.app,
            user,
            full_jid: format!("{bare_jid}/{}{suffix}", crate::jid::encode(&welcome.device)),
            suffix: suffix.to_owned(),
            is_abandoned: AtomicBool::new(false),
            device_id: welcome.device,
            bare_jid,
            device: device.into(),
            outgoing: Mutex::default(),
            drained: Notify::new(),
            tasks: Mutex::default(),
            messages: Mutex::default(),
            rooms: Mutex::default(),
            contacts: Mutex::default(),
            profiles: Mutex::default(),
            pep: Mutex::default(),
        }
    }

    /// Runs a task beside the handlers, at most until the session ends.
    pub(crate) fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.tasks.lock().push(task);
    }

    /// Queues a stanza. Without a `to`, it is addressed to this client.
    pub(crate) fn emit(&self, mut stanza: Element) {
        if stanza.attribute("to").is_none() {
            stanza.set("to", &self.full_jid);
        }
        self.outgoing.lock().push_back(Outgoing::Stanza(stanza));
    }

    /// Waits until the queued stanzas are taken. A handler that emits many calls it between pages.
    pub(crate) async fn flush(&self) {
        loop {
            let drained = self.drained.notified();
            if self.outgoing.lock().is_empty() {
                return;
            }
            drained.await;
        }
    }

    /// Moves the delivered cursor, once the client has confirmed what was emitted so far.
    pub(crate) fn delivered(&self, conversation: &ConversationId, seq: Seq) {
        if !self.is_abandoned() {
            self.outgoing.lock().push_back(Outgoing::Delivered(conversation.clone(), seq));
        }
    }

    /// Gives up the delivery to this client. Handlers then skip what it has missed, and queue no more cursors.
    pub(crate) fn abandon(&self) {
        self.is_abandoned.store(true, Relaxed);
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Relaxed)
    }

    /// Applies the app's word filters to a text that no handler of the API gets as one.
    pub(crate) fn check_words(&self, text: &str) -> Result<(), Refusal> {
        self.environment.check_words(&self.app, text)
    }

    /// An id for a stanza or an idempotency key.
    pub(crate) fn new_id(&self) -> String {
        format!("{:032x}", self.environment.random())
    }

    /// Calls the API as this device, within its rates.
    pub(crate) async fn call<M: Method>(&self, mut request: M::Request) -> Result<M::Response, Refusal> {
        M::fill_key(&mut request, || self.new_id(), self.environment.wall_ms());
        let (ticket, response) = oneshot::channel();
        let queued = self.device.lock().request(M::into_call(request), ticket);
        queued.map_err(|(full, _)| Reason::Overloaded.with(full.to_string()))?;
        let result = response.await.map_err(|_| Reason::OutcomeUnknown.refusal())??;
        M::from_result(result).ok_or_else(|| Reason::Internal.with("the response is of another method"))
    }

    /// Calls a method that is safe to repeat, and waits out rate limits and elections.
    pub(crate) async fn call_with_retries<M: Method>(&self, mut request: M::Request) -> Result<M::Response, Refusal> {
        const RETRY_DELAYS_MS: [u64; 7] = [50, 100, 200, 400, 800, 1_600, 4_000];
        // All attempts share one idempotency key.
        M::fill_key(&mut request, || self.new_id(), self.environment.wall_ms());
        for delay_ms in RETRY_DELAYS_MS {
            match self.call::<M>(request.clone()).await {
                Err(refusal) if refusal.retryable => {}
                result => return result,
            }
            self.environment.sleep(delay_ms).await;
        }
        self.call::<M>(request).await
    }

    /// Queues a message at once, so that sends keep the order of the calls. The future only waits for its seq.
    pub(crate) fn send(
        &self,
        conversation: &ConversationId,
        mut send: v1::Send,
    ) -> impl Future<Output = Result<Seq, Refusal>> + Send + use<> {
        send.client_id = messages::own_key(self, conversation, send.client_id);
        let (ticket, answer) = oneshot::channel();
        let queued = self.device.lock().send(self.environment.now_ms(), conversation, send, ticket);
        async move {
            queued.map_err(|(full, _)| Reason::Overloaded.with(full.to_string()))?;
            match answer.await.map_err(|_| Reason::OutcomeUnknown.refusal())? {
                SendAnswer::Sent { seq, .. } => Ok(seq),
                SendAnswer::Refused(refusal) | SendAnswer::Unknown(refusal) => Err(refusal),
            }
        }
    }
}
