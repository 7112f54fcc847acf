//! The XMPP load, which Stentor and ejabberd get from the same `tokio-xmpp` clients.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, TryStreamExt, future::try_join, stream};
use stentor_transport::{Address, tls::ClientTls};
use tokio::{io::BufStream, runtime::Handle, time::timeout};
use tokio_xmpp::{
    Client, Event, Stanza,
    connect::{AsyncReadAndWrite, ServerConnector},
    jid::Jid,
    parsers::message::{Lang, Message, MessageType},
    parsers::presence::{Presence, Type},
    xmlstream::{PendingFeaturesRecv, StreamHeader, Timeouts, initiate_stream},
};

use super::{Gauge, MESSAGE_BYTES, PeerError};
use crate::{Outcome, Target, Timing, meter::Meters, scenario::Stop};

/// Pairs that sign in at the same time.
const CONNECTING: usize = 8;
const LOGIN_TIMEOUT: Duration = Duration::from_secs(20);
/// ejabberd sometimes does not respond to one of many simultaneous logins.
const LOGIN_ATTEMPTS: usize = 3;
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A client that closes its stream on drop. Otherwise its own task panics, and it keeps reconnecting.
pub(super) struct XmppSession(Option<Client>);

impl XmppSession {
    fn client(&mut self) -> Result<&mut Client, PeerError> {
        self.0.as_mut().ok_or_else(|| PeerError::failed("use a session", "it has ended"))
    }
}

impl Drop for XmppSession {
    fn drop(&mut self) {
        if let (Some(client), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(async move { drop(timeout(CLOSE_TIMEOUT, client.send_end()).await) });
        }
    }
}

pub(super) fn jid(user: &str) -> Result<Jid, PeerError> {
    format!("{user}@localhost/phone").parse().map_err(|error| PeerError::failed(format!("name {user}"), error))
}

/// Stentor has no listener without TLS.
#[derive(Debug, Clone)]
struct DirectTls(Address, ClientTls);

impl ServerConnector for DirectTls {
    type Stream = Box<dyn AsyncReadAndWrite>;

    async fn connect(
        &self,
        jid: &Jid,
        ns: &'static str,
        timeouts: Timeouts,
    ) -> Result<(PendingFeaturesRecv<Self::Stream>, sasl::common::ChannelBinding), tokio_xmpp::Error> {
        let stream: Self::Stream = Box::new(BufStream::new(stentor_transport::xmpp::dial(&self.0, &self.1).await?));
        let header = StreamHeader { to: Some(jid.domain().as_str().into()), from: None, id: None };
        Ok((initiate_stream(stream, ns, header, timeouts).await?, sasl::common::ChannelBinding::None))
    }
}

/// The client of user `n` of our cluster.
pub(super) fn our_client(target: &Target, n: usize) -> Result<Client, PeerError> {
    let listeners = target.nodes().iter().find_map(|node| node.xmpp.as_ref());
    let address = listeners.ok_or_else(|| PeerError::failed("connect", "no gateway serves XMPP"))?.tls;
    let (user, connector) = (target.user("xmpp", n)?, DirectTls(address.into(), target.tls.clone()));
    Ok(Client::new_with_connector(jid(user.as_str())?, target.token(&user, "phone")?, connector, Timeouts::default()))
}

/// A session that the server delivers to.
pub(super) async fn online(client: impl Fn() -> Result<Client, PeerError>) -> Result<XmppSession, PeerError> {
    for _ in 0..LOGIN_ATTEMPTS {
        if let Ok(online) = timeout(LOGIN_TIMEOUT, log_in(XmppSession(Some(client()?)))).await {
            return online;
        }
    }
    Err(PeerError::failed("log in", "no response"))
}

async fn log_in(mut session: XmppSession) -> Result<XmppSession, PeerError> {
    let client = session.client()?;
    loop {
        match client.next().await {
            Some(Event::Online { .. }) => {
                let available = client.send_stanza(Presence::new(Type::None).into()).await;
                available.map_err(|error| PeerError::failed("log in", error))?;
            }
            // Until its own presence comes back, ejabberd drops messages for it.
            Some(Event::Stanza(Stanza::Presence(_))) => return Ok(session),
            Some(Event::Stanza(_)) => {}
            Some(Event::Disconnected(error)) => return Err(PeerError::failed("log in", error)),
            None => return Err(PeerError::failed("log in", "the connection ended")),
        }
    }
}

/// Pairs that have exchanged a first message, so that their conversations exist.
pub(super) struct Chat(Vec<(XmppSession, XmppSession)>);

impl Chat {
    pub(super) async fn connect<F>(pairs: usize, online: impl Fn(usize) -> F) -> Result<Self, PeerError>
    where
        F: Future<Output = Result<XmppSession, PeerError>>,
    {
        let pair = async |n: usize| {
            let (mut one, mut other) = try_join(online(2 * n), online(2 * n + 1)).await?;
            deliver(&mut one, &mut other).await.map(|()| (one, other))
        };
        stream::iter(0..pairs).map(pair).buffered(CONNECTING).try_collect().await.map(Self)
    }

    pub(super) async fn run(self, gauge: &Gauge, timing: Timing) -> Result<Outcome, PeerError> {
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        let spawn = |(n, pair)| tokio::spawn(talk(n, pair, Arc::clone(&meters), stop.clone()));
        let tasks: Vec<_> = self.0.into_iter().enumerate().map(spawn).collect();
        let outcome = gauge.measure(timing, &meters).await;
        stop.now();
        for task in tasks {
            task.await.map_err(|error| PeerError::failed("chat", error))??;
        }
        outcome
    }
}

/// Each side replies when it has the other's message. Each message that arrived counts.
async fn talk(
    n: usize,
    (mut from, mut to): (XmppSession, XmppSession),
    meters: Arc<Meters>,
    stop: Stop,
) -> Result<(), PeerError> {
    while !stop.is_set() {
        let began = Instant::now();
        deliver(&mut from, &mut to).await?;
        meters.units.note_one(n, began.elapsed());
        std::mem::swap(&mut from, &mut to);
    }
    Ok(())
}

async fn deliver(from: &mut XmppSession, to: &mut XmppSession) -> Result<(), PeerError> {
    let address: Option<Jid> = to.client()?.bound_jid().cloned().map(Into::into);
    let mut message = Message::new_with_type(MessageType::Chat, address);
    message.bodies.insert(Lang::default(), "*".repeat(MESSAGE_BYTES));
    from.client()?.send_stanza(message.into()).await.map_err(|error| PeerError::failed("send", error))?;
    let arrived = timeout(DELIVERY_TIMEOUT, next_body(to.client()?)).await;
    arrived.map_err(|_| PeerError::failed("deliver a message", "it did not come"))?
}

async fn next_body(client: &mut Client) -> Result<(), PeerError> {
    loop {
        match client.next().await {
            Some(Event::Stanza(Stanza::Message(message))) if message.type_ == MessageType::Error => {
                return Err(PeerError::failed("deliver a message", "it was refused"));
            }
            Some(Event::Stanza(Stanza::Message(message))) if !message.bodies.is_empty() => return Ok(()),
            Some(Event::Disconnected(error)) => return Err(PeerError::failed("stay connected", error)),
            Some(_) => {}
            None => return Err(PeerError::failed("stay connected", "the connection ended")),
        }
    }
}
