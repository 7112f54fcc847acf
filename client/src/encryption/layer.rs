//! Puts a [`Device`] between the store and the session. The device starts only when it is needed, and from then on everything
//! passes through it. No request leaves before that has been decided.

use std::{sync::Arc, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use stentor_mls::{Device, ENCRYPTED_TYPE, Error, Result, pb};
use stentor_proto::{
    backoff::{Backoff, Draws},
    method::Method,
    reason::Reason,
    v1::{self, request::Call},
};
use stentor_session::signals;
use tokio::{
    sync::OnceCell,
    time::{sleep, timeout},
};

use super::{
    host::{Alarm, Host, storage},
    meets,
    methods::{self, about},
};
use crate::{
    ClientError, ConversationId,
    rpc::default,
    shared::Reply,
    store::layer::{Failure, Layer, Wire},
};

const MAINTAIN_BACKOFF: Backoff = Backoff { first_ms: 200, max_ms: 60_000 };
/// The bounds of a wait for the next `Maintain`. The upper one lets it notice a step of the wall clock, as after a suspend.
const WAIT_MS: (u64, u64) = (20, 30_000);
/// How long the first `Maintain` waits for a connection.
const FIRST_CONNECTION: Duration = Duration::from_secs(5);

pub(super) struct Encryption {
    wire: Wire,
    alarm: Arc<Alarm>,
    device: OnceCell<Device>,
    /// Whether an earlier run has started the device.
    has_rows: OnceCell<bool>,
}

impl Encryption {
    pub(super) fn new(wire: Wire) -> Self {
        Self { wire, alarm: Arc::default(), device: OnceCell::new(), has_rows: OnceCell::new() }
    }

    /// Waits for a connection.
    async fn welcome(&self) -> Result<Arc<v1::Welcome>> {
        let mut welcomes = self.wire.welcome();
        let welcome = welcomes.wait_for(Option::is_some).await.ok().and_then(|welcome| welcome.clone());
        welcome.ok_or_else(|| Error::Lost("the session has ended".into()))
    }

    async fn start(&self) -> Result<&Device> {
        let open = || async {
            let (app, user, device) = match self.wire.identity() {
                Some(me) => (me.app.to_string(), me.user.to_string(), me.device.to_string()),
                None => self.welcome().await.map(|it| (it.app.clone(), it.user.clone(), it.device.clone()))?,
            };
            let host = Arc::new(Host { wire: self.wire.clone(), alarm: Arc::clone(&self.alarm) });
            let device = Device::open(host, &app, &user, &device).await?;
            self.alarm.set(0);
            Ok::<_, Error>(device)
        };
        self.device.get_or_try_init(open).await
    }

    /// The device, unless nothing needs it. A new store waits for a connection to find out.
    async fn device(&self) -> Result<Option<&Device>> {
        if let Some(device) = self.device.get() {
            return Ok(Some(device));
        }
        let any_row = || async {
            self.wire.scan(String::new(), "~".into(), 1, false).await.map(|rows| !rows.is_empty()).map_err(storage)
        };
        if *self.has_rows.get_or_try_init(any_row).await? || self.welcome().await?.encryption != 0 {
            return self.start().await.map(Some);
        }
        Ok(self.device.get())
    }

    async fn device_or_start(&self, is_needed: bool) -> Result<Option<&Device>> {
        if is_needed { self.start().await.map(Some) } else { self.device().await }
    }

    /// The device, if the conversation is encrypted.
    async fn device_of(&self, conversation: &str) -> Result<Option<&Device>> {
        let Some(device) = self.device().await? else { return Ok(None) };
        Ok(ask::<methods::IsEncrypted>(device, about(conversation)).await?.encrypted.then_some(device))
    }

    /// Calls `Maintain` after each change of the connection, and when it is due.
    async fn maintain(&self) {
        let (mut welcomes, mut draws) = (self.wire.welcome(), Draws::new(self.wire.shared.host.random()));
        // `Maintain` erases by the clock, which only a connection corrects.
        let _ = timeout(FIRST_CONNECTION, self.welcome()).await;
        loop {
            let welcome = welcomes.borrow_and_update().clone();
            self.alarm.set(0);
            tokio::select! {
                () = self.maintain_on(welcome.as_deref(), &mut draws) => {}
                changed = welcomes.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Runs as long as one connection, or its absence, lasts.
    async fn maintain_on(&self, welcome: Option<&v1::Welcome>, draws: &mut Draws) {
        let (mut failures, mut connected) = (0, welcome.is_some());
        loop {
            if self.alarm.due_ms() <= self.wire.now_ms() {
                self.alarm.clear();
                match self.maintain_once(welcome, connected).await {
                    Ok(None) => {}
                    Ok(Some(due_ms)) => {
                        (failures, connected) = (0, false);
                        self.alarm.set(due_ms);
                    }
                    Err(error) => {
                        tracing::debug!(%error, "the upkeep of the keys is retried");
                        self.alarm.set(self.wire.now_ms().saturating_add(MAINTAIN_BACKOFF.wait_ms(failures, draws)));
                        failures = failures.saturating_add(1);
                    }
                }
            }
            let wait_ms = self.alarm.due_ms().saturating_sub(self.wire.now_ms()).clamp(WAIT_MS.0, WAIT_MS.1);
            tokio::select! {
                () = self.alarm.changed.notified() => sleep(Duration::from_millis(WAIT_MS.0)).await,
                () = sleep(Duration::from_millis(wait_ms)) => {}
            }
        }
    }

    /// Returns when the next call is due, or `None` if the device has not started.
    async fn maintain_once(&self, welcome: Option<&v1::Welcome>, connected: bool) -> Result<Option<u64>> {
        let Some(device) = self.device().await? else { return Ok(None) };
        crate::files::sealed::sweep_uploads(&self.wire).await.map_err(storage)?;
        let mut request = pb::MaintainRequest::default();
        (request.online, request.connected) = (welcome.is_some(), connected);
        request.retention_ms = welcome.map(|welcome| welcome.retention_ms);
        Ok(Some(ask::<methods::Maintain>(device, request).await?.due_ms))
    }

    async fn request(&self, call: Call) -> Result<Reply> {
        let device = match self.device_or_start(meets::in_call(&call)).await? {
            Some(device) => device,
            None => match self.wire.call(call.clone()).await {
                reply if meets::in_reply(&call, &reply) => self.start().await?,
                reply => return Ok(reply),
            },
        };
        Ok(match device.call(call).await {
            Ok(result) => Reply::Answer(Ok(result)),
            Err(error) => reply_of(error, true),
        })
    }

    async fn encrypt_signal(&self, signal: v1::Signal) -> Result<v1::Signal> {
        if self.wire.welcome().borrow().is_none() {
            return Err(Reason::Unavailable.with("a signal with a body needs a connection").into());
        }
        let Some(device) = self.device_of(&signal.conversation).await? else { return Ok(signal) };
        let mut plain = pb::DeviceSignal::default();
        (plain.content_type, plain.body) = (signal.content_type.clone(), signal.body.clone());
        plain.conversation.clone_from(&signal.conversation);
        let body = ask::<methods::EncryptSignal>(device, plain).await?.body;
        let signal = v1::Signal { content_type: ENCRYPTED_TYPE.into(), body, ..signal };
        signals::check(&signal)?;
        Ok(signal)
    }

    async fn decrypt_signal(&self, signaled: v1::Signaled) -> Result<Option<v1::Signaled>> {
        let Some(device) = self.device_of(&signaled.conversation).await? else { return Ok(Some(signaled)) };
        if signaled.content_type != ENCRYPTED_TYPE {
            return Ok(None);
        }
        let mut sealed = pb::DeviceSignal::default();
        (sealed.conversation, sealed.user) = (signaled.conversation.clone(), signaled.user.clone());
        (sealed.device, sealed.content_type) = (signaled.device.clone(), ENCRYPTED_TYPE.into());
        sealed.body = signaled.body.clone();
        let plain = ask::<methods::DecryptSignal>(device, sealed).await?;
        Ok(Some(v1::Signaled { content_type: plain.content_type, body: plain.body, ..signaled }))
    }
}

impl Layer for Encryption {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        async move { self.maintain().await }.boxed()
    }

    fn wire(&self) -> &Wire {
        &self.wire
    }

    fn call(&self, call: Call) -> BoxFuture<'_, Reply> {
        async move { self.request(call).await.unwrap_or_else(|error| reply_of(error, false)) }.boxed()
    }

    fn is_encrypted<'a>(&'a self, id: &'a ConversationId, required: bool) -> BoxFuture<'a, Result<bool, Failure>> {
        let device =
            async move { if required { self.start().await.map(Some) } else { self.device_of(id.as_str()).await } };
        async move { Ok(device.await?.is_some()) }.boxed()
    }

    fn send(&self, send: v1::Send) -> BoxFuture<'_, Result<v1::Sent, Failure>> {
        async move { Ok(self.start().await?.send(send).await?) }.boxed()
    }

    fn receive<'a>(
        &'a self,
        id: &'a ConversationId,
        items: Vec<v1::Item>,
    ) -> BoxFuture<'a, Result<Vec<v1::Item>, Failure>> {
        async move {
            match self.device_or_start(!self.device.initialized() && meets::in_items(&items)).await? {
                Some(device) => Ok(device.receive(id.as_str(), items).await?),
                None => Ok(items),
            }
        }
        .boxed()
    }

    fn view(&self, changed: v1::ViewChanged) -> BoxFuture<'_, v1::ViewChanged> {
        async move {
            let Ok(Some(device)) = self.device().await else { return changed };
            device.view(changed.clone()).await.unwrap_or(changed)
        }
        .boxed()
    }

    fn signal_out(&self, signal: v1::Signal) -> BoxFuture<'_, Result<v1::Signal, ClientError>> {
        async move {
            if signal.body.is_empty() {
                return Ok(signal);
            }
            // The signal has not left, whatever became of the device's own requests.
            self.encrypt_signal(signal).await.map_err(|error| ClientError::Refused(refusal_of(error).into()))
        }
        .boxed()
    }

    fn signal_in(&self, signaled: v1::Signaled) -> BoxFuture<'_, Option<v1::Signaled>> {
        async move {
            if signaled.body.is_empty() { Some(signaled) } else { self.decrypt_signal(signaled).await.ok().flatten() }
        }
        .boxed()
    }

    fn forget<'a>(&'a self, id: &'a ConversationId, before_seq: u64) -> BoxFuture<'a, ()> {
        async move {
            let Ok(Some(device)) = self.device().await else { return };
            let mut request: pb::ForgetRequest = default();
            (request.conversation, request.before_seq) = (id.to_string(), before_seq);
            if let Err(error) = ask::<methods::Forget>(device, request).await {
                tracing::debug!(%error, "decrypted copies are not erased yet");
            }
        }
        .boxed()
    }
}

/// One attempt of a method that the device answers.
async fn ask<M: Method>(device: &Device, request: M::Request) -> Result<M::Response> {
    let response = M::from_result(device.call(M::into_call(request)).await?);
    response.ok_or_else(|| Reason::Damaged.with("the response belongs to another method").into())
}

fn refusal_of(error: Error) -> v1::Refusal {
    match error {
        Error::Refused(refusal) => refusal,
        Error::Lost(why) => Reason::Unavailable.with(why),
        Error::Storage(message) => v1::Refusal { reason: "STORAGE".into(), message, ..default() },
    }
}

fn reply_of(error: Error, maybe_done: bool) -> Reply {
    match error {
        Error::Lost(_) => Reply::Lost { maybe_done },
        error => Reply::Answer(Err(refusal_of(error))),
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(refusal) => Self::Refused(refusal),
            Error::Lost(why) => Self::Lost(why),
            // The store can fail after the server has accepted a send, so this is never its result.
            error @ Error::Storage(_) => Self::Refused(v1::Refusal { retryable: true, ..refusal_of(error) }),
        }
    }
}
