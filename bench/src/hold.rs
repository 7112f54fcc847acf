//! Keeps many devices connected while something else happens to the cluster, and counts them by gateway. A device counts
//! once its stream is up to date. A last message proves that each of them still receives.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use serde::Serialize;
use stentor_client::{Client, ClientTls, EventKind, From, Incoming, Message, UserId};
use tokio::task::JoinSet;

use crate::{
    BenchError, Target, parse,
    scenario::{
        send,
        talk::{self, Talk},
    },
};

/// The devices that create the conversations and send the last messages. They are not counted.
const HOSTS: usize = 16;
/// Connections, sends or closes in progress.
const AT_ONCE: usize = 64;
/// The deadline for the last messages.
const DELIVERED_WITHIN: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(20);

/// The devices to hold.
#[derive(Debug, Clone, Copy, PartialEq, Args)]
pub struct HoldSettings {
    /// Devices, each of another user
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = parse::count(1..=100_000))]
    pub devices: usize,
    /// Devices that follow the same conversation
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = parse::count(1..=1_000))]
    pub group: usize,
    /// The devices are in the foreground: they detect a dead gateway within 3 s instead of 30 s
    #[arg(long)]
    pub foreground: bool,
}

/// The state of all devices at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// The devices that are connected and up to date, by gateway.
    pub connected: BTreeMap<String, usize>,
    /// The connections that were lost so far, by reason.
    pub lost: BTreeMap<String, usize>,
    /// The devices that have received the last message.
    pub delivered: usize,
}

/// The counts, shared with the devices' tasks.
#[derive(Debug, Clone, Default)]
pub struct Census(Arc<Mutex<Counts>>);

impl Census {
    /// The counts now.
    pub fn counts(&self) -> Counts {
        self.0.lock().clone()
    }

    fn arrive(&self, gateway: &str) {
        *self.0.lock().connected.entry(gateway.to_owned()).or_default() += 1;
    }

    fn lose(&self, counted_at: Option<String>, reason: String) {
        let mut counts = self.0.lock();
        if let Some(connected) = counted_at.and_then(|gateway| counts.connected.get_mut(&gateway)) {
            *connected -= 1;
        }
        *counts.lost.entry(reason).or_default() += 1;
    }
}

/// Connected devices.
#[derive(Debug)]
pub struct Hold {
    hosts: Vec<Client>,
    talks: Vec<Arc<Talk>>,
    devices: Vec<Client>,
    census: Census,
    /// Aborted on drop.
    _tasks: JoinSet<()>,
}

impl Hold {
    /// Creates the conversations and connects all devices, to the gateways in turn.
    pub async fn connect(target: &Target, settings: &HoldSettings, census: Census) -> Result<Self, BenchError> {
        let hosts = send::connect(target, &target.users("host", 0..HOSTS)?).await?;
        let users = target.users("held", 0..settings.devices)?;
        let groups = users.chunks(settings.group).enumerate();
        let wanted = groups.map(|(n, group)| (hosts[n % HOSTS].clone(), target.named("hold", n), group.to_vec()));
        let talks = talk::create_all(wanted.collect(), None).await?;
        // Real devices cannot resume each other's TLS sessions.
        let tls = target.tls.clone().forgetful();
        let (mut devices, mut tasks) = (Vec::with_capacity(users.len()), JoinSet::new());
        let connecting = stream::iter(users.iter().enumerate())
            .map(|(n, user)| Box::pin(connect(target, &tls, user, n, &talks[n / settings.group])));
        let connected = connecting.buffer_unordered(AT_ONCE).try_for_each(|client| {
            if settings.foreground {
                client.set_foreground(true);
            }
            tasks.spawn(watch(client.clone(), census.clone()));
            devices.push(client);
            std::future::ready(Ok(()))
        });
        connected.await?;
        Ok(Self { hosts, talks, devices, census, _tasks: tasks })
    }

    /// Sends a message to each conversation, and waits until every device has received it.
    pub async fn check(&self) -> Result<(), BenchError> {
        let deadline = Instant::now() + DELIVERED_WITHIN;
        let sends = stream::iter(self.talks.iter().enumerate()).map(|(n, talk)| async move {
            let message = Message::bytes(String::new(), Bytes::from_static(b"last"));
            let sent = self.hosts[n % HOSTS].send(&talk.id, message).await;
            sent.map(drop).map_err(BenchError::client(format!("send to {}", talk.id)))
        });
        let sent = tokio::time::timeout(DELIVERED_WITHIN, sends.buffer_unordered(AT_ONCE).try_collect::<()>()).await;
        sent.map_err(|_| BenchError::Late("the answer to the last message".into()))??;
        loop {
            let (delivered, devices) = (self.census.counts().delivered, self.devices.len());
            if delivered == devices {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(BenchError::Wrong(format!("{delivered} of {devices} devices received the last message")));
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Ends all sessions.
    pub async fn close(self) {
        stream::iter(self.hosts.iter().chain(&self.devices)).for_each_concurrent(AT_ONCE, Client::close).await;
    }
}

async fn connect(target: &Target, tls: &ClientTls, user: &UserId, n: usize, talk: &Talk) -> Result<Client, BenchError> {
    let builder = target.device(user, "phone", n)?.tls(tls.clone()).subscribe(&talk.id, From::Head);
    builder.connect().await.map_err(BenchError::client(format!("connect {user}")))
}

/// Keeps one device's part of the counts.
async fn watch(client: Client, census: Census) {
    let (mut connected_to, mut counted_at, mut has_message) = (None::<String>, None, false);
    // On the first connection, the stream can begin after `UpToDate`.
    let (mut has_stream, mut is_up_to_date) = (false, false);
    while let Some(incoming) = client.next().await {
        match incoming {
            Incoming::Connected { gateway } => (connected_to, is_up_to_date) = (Some(gateway), false),
            Incoming::State { .. } => has_stream = true,
            Incoming::UpToDate => is_up_to_date = true,
            Incoming::Disconnected { reason } => census.lose(counted_at.take(), reason),
            Incoming::Event { event, .. } if event.kind == EventKind::Message && !has_message => {
                has_message = true;
                census.0.lock().delivered += 1;
            }
            _ => {}
        }
        if let Some(gateway) = connected_to.take_if(|_| has_stream && is_up_to_date) {
            census.arrive(&gateway);
            counted_at = Some(gateway);
        }
    }
    if let Some(refusal) = client.ended() {
        census.lose(counted_at, format!("ended: {}", refusal.message));
    }
}
