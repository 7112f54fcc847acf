//! Checks the logins of XMPP clients, and opens an ordinary device session for each. No login has admin rights.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use prometheus_client::{
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use stentor_api::{Cluster, Handlers};
use stentor_gateway::extension::{Core, Slots};
use stentor_proto::{
    ids::{AppId, DeviceId},
    reason::Reason,
    v1::{PresenceState, Refusal, Signal},
};
use stentor_transport::token::{Caller, password};
use tokio::time::timeout;

use crate::{
    profiles::Photos,
    session::Environment,
    stream::server::{Count, Gateway, Login, Opened},
};

/// A gateway knows no keys before its first placement.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Default)]
pub(super) struct Metrics {
    pub(super) connections: Gauge,
    received_stanzas: Counter,
    sent_stanzas: Counter,
    failed_logins: Counter,
    resumptions: Counter,
    stream_errors: Counter,
}

impl Metrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let all = Self::default();
        registry.register(
            "xmpp_connections",
            "Open connections of XMPP clients; they also count in `connections`",
            all.connections.clone(),
        );
        for (name, help, counter) in [
            ("xmpp_received_stanzas", "Stanzas that XMPP clients sent", &all.received_stanzas),
            ("xmpp_sent_stanzas", "Stanzas that were sent to XMPP clients", &all.sent_stanzas),
            ("xmpp_failed_logins", "SASL exchanges that failed", &all.failed_logins),
            ("xmpp_resumptions", "XMPP sessions that were resumed on a new connection", &all.resumptions),
            ("xmpp_stream_errors", "XMPP streams that ended with an error", &all.stream_errors),
        ] {
            registry.register(name, help, counter.clone());
        }
        all
    }
}

/// The gateway, as the XMPP server sees it.
pub(super) struct Services(Arc<Core>, Slots, Metrics, Photos);

impl Services {
    pub(super) fn new(core: &Arc<Core>, base_url: String, metrics: Metrics) -> Self {
        Self(core.clone(), Slots { core: core.clone(), base_url }, metrics, Photos::default())
    }
}

async fn verify(core: &Arc<Core>, login: &Login) -> Result<(Caller, DeviceId), Refusal> {
    if timeout(PLACEMENT_TIMEOUT, core.placement_known()).await.is_err() {
        return Err(Reason::Unavailable.with("no broker has told this gateway the cluster's placement"));
    }
    let mut caller = match password::is_one(&login.password) {
        true => core.verify_password(&login.app, &login.user, &login.password).await?,
        false => core.authenticate(&login.password).await?,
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

    fn open<'a>(&'a self, login: &'a Login) -> BoxFuture<'a, Result<Opened, Refusal>> {
        Box::pin(async move {
            let (caller, device) = verify(&self.0, login).await?;
            let listed = Handlers::new(self.0.clone()).list_devices(&caller.claims, Default::default()).await.ok();
            let own = listed.map(|listed| listed.devices.into_iter().find(|it| it.device == device.as_str()));
            let earlier_session = own.map(|own| own.map_or(0, |it| it.session_no));
            Ok(Opened { pipe: self.0.open_session(caller), earlier_session })
        })
    }

    fn draining(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.drained())
    }

    fn count(&self, event: Count) {
        let metrics = &self.2;
        let counter = match event {
            Count::StanzaIn => &metrics.received_stanzas,
            Count::StanzaOut => &metrics.sent_stanzas,
            Count::FailedLogin => &metrics.failed_logins,
            Count::Resumption => &metrics.resumptions,
            Count::StreamError => &metrics.stream_errors,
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
        self.0.host().random()
    }

    fn sleep(&self, ms: u64) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(Duration::from_millis(ms)))
    }

    fn uploads(&self) -> Option<&Slots> {
        Some(&self.1)
    }

    fn photos(&self) -> Option<&Photos> {
        Some(&self.3)
    }

    fn check_words(&self, app: &str, text: &str) -> Result<(), Refusal> {
        let Some(checks) = <dyn Cluster>::content_checks(&*self.0, &AppId::from_field("app", app)?) else {
            return Ok(());
        };
        let (content_type, body) = ("text/plain".into(), text.to_owned().into());
        checks.check_signal(&Signal { content_type, body, ..Signal::default() })
    }

    fn backend_writes_names(&self, app: &str) -> bool {
        let Ok(app) = AppId::new(app) else { return false };
        <dyn Cluster>::app_config(&*self.0, &app).policy.as_ref().is_some_and(|policy| {
            policy.backend_written_fields.iter().chain(&policy.backend_only_fields).any(|field| field == "@name")
        })
    }

    fn appears_offline(&self, app: &str, user: &str) -> bool {
        self.0.gossip().see(app, user).and_then(|seen| seen.status).is_some_and(|status| {
            let is_current = status.until_ms == 0 || status.until_ms > self.0.wall_ms();
            status.hidden || (is_current && status.state() == PresenceState::Offline)
        })
    }
}
