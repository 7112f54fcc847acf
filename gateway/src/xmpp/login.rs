//! Checks the logins of XMPP clients, and opens an ordinary device session for each. No login has admin rights.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use stentor_proto::{
    ids::DeviceId,
    reason::Reason,
    v1::{PresenceState, Refusal},
};
use stentor_transport::{
    quic::piped,
    token::{Caller, password},
};
use stentor_xmpp::{Count, Environment, Gateway, Login, Pipe, Uploads};
use tokio::{sync::mpsc, time::timeout};

use crate::{core::Core, device_passwords, files::Slots, session};

/// Chunks of frames between the two sides of a session, each way.
const CHUNKS: usize = 16;
/// A gateway knows no keys before its first placement.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// The gateway, as the XMPP server sees it.
pub(super) struct Services(Arc<Core>, Slots);

impl Services {
    pub(super) fn new(core: &Arc<Core>, files_url: &str) -> Self {
        Self(core.clone(), Slots { core: core.clone(), base_url: files_url.into() })
    }
}

async fn verify(core: &Arc<Core>, login: &Login) -> Result<(Caller, DeviceId), Refusal> {
    if timeout(PLACEMENT_TIMEOUT, core.placement_known()).await.is_err() {
        return Err(Reason::Unavailable.with("no broker has told this gateway the cluster's placement"));
    }
    let mut caller = match password::is_one(&login.password) {
        true => device_passwords::verify(core, &login.app, &login.user, &login.password).await?,
        false => core.verify(&login.password)?,
    };
    let refuse = |why| Err(Reason::Unauthenticated.with(why));
    if caller.bot.is_some() || caller.guest || caller.backend.is_some() {
        return refuse("XMPP takes only a user's own token, and none of a bot or a guest");
    }
    if caller.app != login.app {
        return refuse("the token is for another app than this domain");
    }
    if caller.user != login.user {
        return refuse("the token is for another user; a user name is percent-encoded outside of a-z0-9._-");
    }
    let Some(device) = caller.device.clone() else { return refuse("the token names no device in `dev`") };
    caller.claims.admin = false;
    Ok((caller, device))
}

impl Gateway for Services {
    fn authenticate<'a>(&'a self, login: &'a Login) -> BoxFuture<'a, Result<DeviceId, Refusal>> {
        Box::pin(async move { Ok(verify(&self.0, login).await?.1) })
    }

    fn open<'a>(&'a self, login: &'a Login) -> BoxFuture<'a, Result<Pipe, Refusal>> {
        Box::pin(async move {
            let (caller, _) = verify(&self.0, login).await?;
            let ((to_client, from_session), (to_session, from_client)) = (mpsc::channel(CHUNKS), mpsc::channel(CHUNKS));
            tokio::spawn(session::serve_caller(self.0.clone(), Box::new(caller), piped(to_client, from_client)));
            Ok((to_session, from_session))
        })
    }

    fn draining(&self) -> BoxFuture<'_, ()> {
        Box::pin(super::draining(&self.0))
    }

    fn count(&self, event: Count) {
        let metrics = &self.0.metrics;
        let counter = match event {
            Count::StanzaIn => &metrics.xmpp_received_stanzas,
            Count::StanzaOut => &metrics.xmpp_sent_stanzas,
            Count::FailedLogin => &metrics.xmpp_failed_logins,
            Count::Resumption => &metrics.xmpp_resumptions,
            Count::StreamError => &metrics.xmpp_stream_errors,
        };
        counter.inc();
    }
}

impl Environment for Services {
    fn now_ms(&self) -> u64 {
        self.0.now_ms()
    }

    fn wall_ms(&self) -> u64 {
        self.0.wall_ms()
    }

    fn random(&self) -> u128 {
        self.0.host.random()
    }

    fn sleep(&self, ms: u64) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(Duration::from_millis(ms)))
    }

    fn uploads(&self) -> Option<&dyn Uploads> {
        Some(&self.1)
    }

    fn appears_offline(&self, app: &str, user: &str) -> bool {
        self.0.gossip.see(app, user).and_then(|seen| seen.status).is_some_and(|status| {
            let is_current = status.until_ms == 0 || status.until_ms > self.0.wall_ms();
            status.hidden || (is_current && status.state() == PresenceState::Offline)
        })
    }
}
