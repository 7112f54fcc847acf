//! `day`: a messenger's ordinary traffic, as `docs/operations/bench.md` defines it. A unit is an acknowledged message, so
//! the cost per unit includes its deliveries, cursors, receipts and all other activity.

mod device;
mod model;
mod plan;

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{
    StreamExt, TryStreamExt,
    future::join_all,
    stream::{self, FuturesUnordered},
};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, ClientError, Create, History, Message, UserId};
use tokio::{sync::watch, task::JoinSet, time::sleep_until};

use self::{
    device::{Device, LAPTOP, PHONE},
    model::{Conversation, Model},
    plan::{Action, Plan},
};
use super::{Stop, Tasks, lane::LATE, stop::Pending, talk::Talk};
use crate::{
    BenchError, Pace, Target,
    body::Bodies,
    meter::Meters,
    parse,
    workers::{Load, Stage},
};

/// Fewer users cannot have three direct conversations each and a large group.
pub(crate) const MIN_USERS: usize = 20;
/// Concurrent steps while preparing and verifying.
const AT_ONCE: usize = 32;
/// Further actions start late. This bounds the memory of a generator whose cluster does not respond.
const MAX_RUNNING: usize = 100_000;
const TYPING_LEAD: Duration = Duration::from_secs(2);
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
const WATCHED_USERS: usize = 20;
const PAGE: u32 = 50;

const DELIVERY: &str = "delivery";
const RECEIPT: &str = "receipt";
const CATCH_UP: &str = "catch_up";
const INBOX: &str = "inbox";
const HISTORY: &str = "history";
const SEARCH: &str = "search";

/// The day's size.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct DaySettings {
    /// Users, each with two devices; the conversations grow with them
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = parse::count(MIN_USERS as i64..=1_000_000))]
    pub users: usize,
    /// Messages per second; all other activity grows with them
    #[arg(long = "rate", value_name = "N", default_value_t = 100.0, value_parser = parse::rate)]
    pub rate_per_s: f64,
    /// The same number draws the same day
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub seed: u64,
    /// Leave out the searches, for a cluster without an index
    #[arg(long)]
    pub no_search: bool,
}

/// The day's users, connected and up to date.
#[derive(Debug)]
pub struct DayLoad {
    day: Arc<Day>,
    settings: DaySettings,
    plan: Plan,
    /// Aborted with the load.
    devices: JoinSet<()>,
}

#[derive(Debug)]
struct Day {
    model: Arc<Model>,
    /// Whether each user's second device is to be connected.
    laptops: Vec<watch::Sender<bool>>,
    bodies: Bodies,
    searches: bool,
}

impl DayLoad {
    /// Creates the conversations, and brings every device up to date.
    pub async fn prepare(target: &Target, settings: &DaySettings, bodies: Bodies) -> Result<Self, BenchError> {
        if settings.users < MIN_USERS {
            return Err(BenchError::Settings(format!("each load generator needs at least {MIN_USERS} users")));
        }
        let (plan, users) = (Plan::new(settings), target.users("person", 0..settings.users)?);
        let phones = stream::iter(users.iter().enumerate()).map(|(n, user)| device::connect(target, user, PHONE, n));
        let phones: Vec<_> = phones.buffered(AT_ONCE).try_collect().await?;
        if !settings.no_search {
            check_search(&phones[0]).await?;
        }
        let conversations = stream::iter(&plan.members).map(|members| create(&phones[members[0]], members, &users));
        let conversations: Vec<_> = conversations.buffered(AT_ONCE).try_collect().await?;
        let by_id = conversations.iter().enumerate().map(|(n, it)| (it.talk.id.clone(), n)).collect();
        let meters = [LATE, DELIVERY, RECEIPT, CATCH_UP, INBOX, HISTORY, SEARCH];
        let meters = Arc::new(meters.into_iter().fold(Meters::default(), Meters::with));
        let model = Arc::new(Model { users, phones, conversations, by_id, meters });
        let (mut devices, mut laptops, target) = (JoinSet::new(), Vec::new(), Arc::new(target.clone()));
        for user in 0..settings.users {
            let (laptop, wanted) = watch::channel(false);
            devices.spawn(Device::new(&model, user, PHONE, settings.seed).stay());
            devices.spawn(Device::new(&model, user, LAPTOP, settings.seed).come_and_go(Arc::clone(&target), wanted));
            laptops.push(laptop);
        }
        let day = Arc::new(Day { model, laptops, bodies, searches: !settings.no_search });
        day.verify().await?;
        watch_presence(&day.model, &plan).await?;
        Ok(Self { day, settings: *settings, plan, devices })
    }

    /// Ends all sessions.
    pub async fn close(mut self) {
        join_all(self.day.model.phones.iter().map(Client::close)).await;
        drop(self.day);
        while self.devices.join_next().await.is_some() {}
    }
}

impl Load for DayLoad {
    async fn run(&mut self, _: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        for (user, laptop) in self.day.laptops.iter().enumerate() {
            laptop.send_replace(self.plan.starts_connected(user));
        }
        let stop = Stop::default();
        stage.gather(1).await?;
        let task = Arc::clone(&self.day).play(Plan::new(&self.settings), stop.clone());
        Tasks::start([task]).measure(stage, &self.day.model.meters, &stop).await?;
        // The verification connects many devices at once, which must not count as the day's latency.
        let delivered = self.day.model.until_phones_have_all().await;
        for Conversation { talk, members } in &self.day.model.conversations {
            members.iter().for_each(|(_, it)| stop.note_undelivered(talk.missing(it.lock().devices[PHONE].messages)));
        }
        self.day.model.drain_receipts().await;
        stage.hand_over_tail().await?;
        delivered?;
        self.day.verify().await
    }
}

impl Day {
    /// Connects all second devices, and compares the cluster with the model.
    async fn verify(&self) -> Result<(), BenchError> {
        const CONNECT_INTERVAL: Duration = Duration::from_millis(4);
        for laptop in &self.laptops {
            if !laptop.send_replace(true) {
                tokio::time::sleep(CONNECT_INTERVAL).await;
            }
        }
        Box::pin(self.model.verify()).await
    }

    /// Starts each action early enough for its typing signal.
    async fn play(self: Arc<Self>, mut plan: Plan, stop: Stop) {
        let (began, mut running) = (Instant::now(), FuturesUnordered::new());
        let (mut next, mut number) = (plan.next(), 0);
        loop {
            let start = began + next.0.saturating_sub(TYPING_LEAD);
            tokio::select! {
                biased;
                () = stop.wait() => break,
                Some(()) = running.next() => {}
                () = sleep_until(start.into()), if running.len() < MAX_RUNNING => {
                    running.push(Box::pin(self.act(number, began + next.0, next.1, &stop)));
                    (next, number) = (plan.next(), number + 1);
                }
            }
        }
        stop.abandon(None, Some(plan.backlog(began + next.0)));
        running.collect().await
    }

    async fn act(&self, number: usize, due: Instant, action: Action, stop: &Stop) {
        let (phones, meters) = (&self.model.phones, &self.model.meters);
        if let Action::Send { conversation, member, types: true } = action {
            let (phone, conversation) = self.participant(conversation, member);
            if let Err(error) = phone.signal(&conversation.talk.id, "application/x-typing", "").await {
                meters.units.fail(number, &error);
            }
        }
        tokio::select! {
            biased;
            () = sleep_until(due.into()) => meters.other(LATE).note_one(number, due.elapsed()),
            () = stop.wait() => return,
        }
        let (meter, result) = match action {
            Action::Send { conversation, member, .. } => {
                let pending = Pending::new(due, stop);
                let result = self.send(number, due, conversation, member).await;
                pending.answered();
                (&meters.units, result)
            }
            Action::Presence { user, is_online } => return phones[user].set_foreground(is_online),
            Action::Reconnect { comes, goes } => {
                self.laptops[comes].send_replace(true);
                self.laptops[goes].send_replace(false);
                return;
            }
            Action::Inbox { user } => (meters.other(INBOX), phones[user].inbox("", PAGE).await.map(drop)),
            Action::History { conversation, member } => {
                let (phone, conversation) = self.participant(conversation, member);
                (meters.other(HISTORY), phone.history(&conversation.talk.id, History::last(PAGE)).await.map(drop))
            }
            Action::Search { user } if self.searches => {
                let text = String::from_utf8_lossy(&self.bodies.get(number / 2)).into_owned();
                let word = text.split(|c: char| !c.is_alphabetic()).find(|word| (4..20).contains(&word.len()));
                (meters.other(SEARCH), phones[user].search(word.unwrap_or("hello"), "").await.map(drop))
            }
            Action::Search { .. } => return,
        };
        match result {
            Ok(()) => meter.note_one(number, due.elapsed()),
            Err(error) => meter.fail(number, &error),
        }
    }

    async fn send(&self, number: usize, due: Instant, conversation: usize, member: usize) -> Result<(), ClientError> {
        let (phone, Conversation { talk, members }) = self.participant(conversation, member);
        let member = &members[member].1;
        member.lock().sent.push(due);
        let result = phone.send(&talk.id, Message::bytes(String::new(), self.bodies.get(number))).await;
        match &result {
            Ok(_) => _ = talk.acknowledged.fetch_add(1, Ordering::Relaxed),
            Err(ClientError::Unknown(_)) => _ = talk.unknown.fetch_add(1, Ordering::Relaxed),
            // A refused send uses no number.
            Err(_) => member.lock().sent.retain(|other| *other != due),
        }
        result.map(drop)
    }

    fn participant(&self, conversation: usize, member: usize) -> (&Client, &Conversation) {
        let conversation = &self.model.conversations[conversation];
        (&self.model.phones[conversation.members[member].0], conversation)
    }
}

/// A day without indexing would seem cheaper than it is. A new cluster needs a moment to announce its index.
async fn check_search(client: &Client) -> Result<(), BenchError> {
    let deadline = Instant::now() + SEARCH_TIMEOUT;
    loop {
        match client.search("hello", "").await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(SEARCH_TIMEOUT / 40).await,
            result => return result.map(drop).map_err(BenchError::client("search (--no-search runs without it)")),
        }
    }
}

async fn create(owner: &Client, members: &[usize], users: &[UserId]) -> Result<Conversation, BenchError> {
    let create = match &members[1..] {
        [other] => Create::direct(users[*other].clone()),
        others => Create::group(others.iter().map(|other| users[*other].clone())),
    };
    let id = owner.create_conversation(create).await.map_err(BenchError::client("create a conversation"))?.conversation;
    let head = owner.show(&id).await.map_err(BenchError::client(format!("look at {id}")))?.head;
    let members = members.iter().map(|user| (*user, Default::default())).collect();
    Ok(Conversation { talk: Talk::new(id.as_str(), head)?, members })
}

/// Every tenth user watches the participants of its conversations, until they are enough.
async fn watch_presence(model: &Model, plan: &Plan) -> Result<(), BenchError> {
    let mut watches = vec![(Vec::new(), 0); model.users.len()];
    for (conversation, members) in model.conversations.iter().zip(&plan.members) {
        for user in members {
            let (conversations, others) = &mut watches[*user];
            if *others < WATCHED_USERS {
                conversations.push(conversation.talk.id.clone());
                *others += members.len() - 1;
            }
        }
    }
    for (phone, (conversations, _)) in model.phones.iter().zip(&watches).step_by(10) {
        // A refused watch would end in the warm-up, where nothing counts.
        phone.presence(conversations, &[]).await.map_err(BenchError::client("read presence"))?;
        phone.watch_presence(conversations, &[]).await.map_err(BenchError::client("watch presence"))?;
    }
    Ok(())
}
