//! A primary region is lost under load, often during a split. The promotion of the standby is interrupted and repeated, the old
//! primary returns, and the roles are switched back. `STENTOR_SEEDS=FROM..TO` runs other seeds.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use rand::{RngExt, rngs::StdRng};
use stentor_client::{Client, ConversationId, Create, History, Item, MemoryCursors, Message, Role, Seq};
use stentor_proto::{
    ids::{SLOTS, Slot},
    internal::ShardPlacement,
    v1::{RescueRequest, RescueResponse, SetRegionsRequest, ShardStatus, StatusRequest},
};
use stentor_transport::sim::{Death, Transcript, stream_of};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{Aim, Cluster, Plan, Victim, background::user, nemesis::ms, run::simulate, splits};
use crate::{oracle::Device, workload::Connect};

const REGIONS: [&str; 6] = ["a", "a", "a", "b", "b", "b"];
const PRIMARY: Range<usize> = 0..3;
const CONVERSATIONS: usize = 6;
const WITHIN: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(300);
/// Seqs from here on were assigned after the promotion.
const FLOOR: u64 = 1 << 32;

/// The body and stamp of each acknowledged message, by conversation and seq.
type Acknowledged = Vec<((usize, u64), String, u64)>;

/// What the seeds have met.
#[derive(Debug, Default)]
struct Coverage {
    lost_messages: usize,
    interruptions: usize,
    losses_during_splits: usize,
}

struct Drill {
    cluster: Cluster,
    random: StdRng,
    standby: Range<usize>,
    acknowledged: Arc<Mutex<Acknowledged>>,
    coverage: Coverage,
}

fn conversation(n: usize) -> ConversationId {
    ConversationId::new(format!("talk-{n}")).unwrap()
}

fn name(broker: usize) -> String {
    format!("broker-{}", broker + 1)
}

/// Repeats an attempt until it succeeds, for at most [`WITHIN`].
async fn repeat<T>(what: &str, attempt: impl AsyncFn() -> Result<T, String>) -> Result<T, String> {
    let deadline = Instant::now() + WITHIN;
    loop {
        match timeout(WITHIN, Box::pin(attempt())).await.unwrap_or_else(|_| Err("timeout".into())) {
            Ok(result) => return Ok(result),
            Err(error) if Instant::now() >= deadline => return Err(format!("{what}: {error}")),
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

/// Sends, and adds and removes Bob, until it is dropped.
async fn write(ann: Arc<Client>, n: usize, mut random: StdRng, acknowledged: Arc<Mutex<Acknowledged>>) {
    let (id, bob) = (conversation(n), user("bob"));
    for number in 0..u32::MAX {
        sleep(ms(&mut random, 100, 900)).await;
        match random.random_range(0..5) {
            0 => _ = ann.add(&id, &bob, Role::Writer).await,
            1 => _ = ann.remove(&id, &bob).await,
            _ => {
                let body = format!("message {number}");
                if let Ok(sent) = ann.send(&id, Message::text(body.clone())).await {
                    acknowledged.lock().push(((n, sent.seq.0), body, sent.stamp_ms.0));
                }
            }
        }
    }
}

impl Drill {
    async fn start(seed: u64) -> Result<Self, String> {
        let mut random = stream_of(seed, "promotion", 0);
        let standby = PRIMARY.end..PRIMARY.end + random.random_range(1..=3);
        let (brokers, joining) = (standby.end, standby.len());
        let plan =
            Plan { brokers, joining, joins_late: true, regions: &REGIONS[..brokers], shards: 2, ..Plan::default() };
        let cluster = Cluster::start(seed, &plan, Transcript::new(false)).await?;
        Ok(Self { cluster, random, standby, acknowledged: Arc::default(), coverage: Coverage::default() })
    }

    async fn connect(&self, user: &str, device: &str) -> Result<Client, String> {
        let device = Device::new(user, device);
        self.cluster.connect(&device, Arc::new(MemoryCursors::new()), 1).await.map_err(|error| error.to_string())
    }

    async fn set_standby(&self, region: &str) -> Result<(), String> {
        let request = SetRegionsRequest { standby: Some(region.into()), leaders: None };
        let (mut admin, request) = self.cluster.admin(0, request).ok_or("no admin client")?;
        admin.set_regions(request).await.map(drop).map_err(|status| status.message().to_owned())
    }

    /// Waits until these brokers have all votes, and the others a current copy of each shard.
    async fn await_roles(&self, voters: Range<usize>) -> Result<(), String> {
        let (learners, names) = (self.cluster.brokers() - voters.len(), BTreeSet::from_iter(voters.clone().map(name)));
        // Of two brokers, only one votes.
        let is_placed = |shard: &ShardStatus| {
            shard.voters.iter().all(|it| names.contains(it))
                && shard.voters.len() + 1 >= names.len()
                && shard.learners.len() >= learners
        };
        let check = async || {
            let (mut admin, request) =
                self.cluster.admin(voters.start, StatusRequest::default()).ok_or("no admin client")?;
            let status = admin.status(request).await.map_err(|status| status.message().to_owned())?.into_inner();
            let is_ready = |it: &ShardStatus| it.quorum && it.settled && it.standby_lag_ms.is_some_and(|ms| ms < 1_000);
            status.shards.iter().find(|it| !is_ready(it) || !is_placed(it)).map_or(Ok(()), |it| Err(format!("{it:?}")))
        };
        repeat("the roles are not reached", check).await
    }

    /// Cuts some brokers off from the standby first, so that the shards lose different tails.
    async fn lose_primary(&mut self) {
        for broker in PRIMARY {
            sleep(ms(&mut self.random, 200, 1_500)).await;
            if self.random.random() {
                let cut = |to| self.cluster.network().cut(Cluster::broker_ip(broker), Cluster::broker_ip(to));
                self.standby.clone().for_each(cut);
            }
        }
        if self.random.random() {
            let aim = Aim { victim: Victim::First(PRIMARY.end), ..Aim::draw(&mut self.random) };
            let struck = Box::pin(splits::strike(&self.cluster, self.random.random_range(0..SLOTS), aim)).await;
            self.coverage.losses_during_splits += usize::from(!struck.is_empty());
        }
        PRIMARY.for_each(|broker| self.cluster.crash_broker(broker, Death::Power));
        self.cluster.crash_gateway(0, Death::Power);
        PRIMARY.for_each(|broker| self.cluster.expect_fence(broker));
        self.cluster.network().heal_all();
        sleep(Duration::from_secs(1)).await;
        self.cluster.forget_entries();
    }

    async fn promote(&self, at: usize, is_confirmed: bool) -> Result<RescueResponse, String> {
        let confirm_lost = PRIMARY.filter(|_| is_confirmed).map(name).collect();
        let request = RescueRequest { promote_region: "b".into(), confirm_lost, ..RescueRequest::default() };
        let (mut admin, request) = self.cluster.admin(at, request).ok_or("no admin client")?;
        let response = Box::pin(admin.rescue(request)).await;
        response.map(tonic::Response::into_inner).map_err(|status| status.message().to_owned())
    }

    /// Begins a promotion, and abandons it when a broker has written some of it. Mostly that broker crashes then.
    async fn interrupt_promotion(&mut self) {
        let [at, victim] = [0; 2].map(|_| self.random.random_range(self.standby.clone()));
        let disk = self.cluster.disk(victim).unwrap();
        let due = disk.operations() + self.random.random_range(1..=8);
        let written = async {
            while disk.operations() < due {
                sleep(Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            biased;
            _ = self.promote(at, true) => return,
            () = written => self.coverage.interruptions += 1,
        }
        if self.random.random_range(0..4) > 0 {
            self.crash(victim).await;
        }
    }

    async fn crash(&mut self, broker: usize) {
        self.cluster.crash_broker(broker, if self.random.random() { Death::Power } else { Death::Process });
        sleep(ms(&mut self.random, 20, 1_000)).await;
        self.cluster.start_broker(broker).await;
    }

    /// Waits until each conversation has acknowledged a further message.
    async fn await_sends(&self) -> Result<(), String> {
        let before = self.acknowledged.lock().len();
        let check = async || {
            let all = self.acknowledged.lock();
            let active: BTreeSet<_> = all[before..].iter().map(|((n, _), ..)| n).collect();
            if active.len() == CONVERSATIONS { Ok(()) } else { Err(format!("only in {active:?}")) }
        };
        repeat("sends do not continue", check).await
    }

    async fn bring_primary_back(&mut self) -> Result<(), String> {
        for broker in PRIMARY {
            self.cluster.start_broker(broker).await;
        }
        let is_fenced = |broker| self.cluster.failure(broker).is_some_and(|why| why.contains("FENCED"));
        let check = async || PRIMARY.clone().all(is_fenced).then_some(()).ok_or_else(|| "it still runs".to_owned());
        repeat("the old primary is not fenced", check).await?;
        for broker in PRIMARY {
            self.cluster.crash_broker(broker, Death::Process);
            self.cluster.wipe(broker);
            self.cluster.start_broker(broker).await;
        }
        self.cluster.start_gateway(0).await;
        self.await_roles(self.standby.clone()).await?;
        repeat("the switch is refused", async || self.set_standby("b").await).await?;
        sleep(ms(&mut self.random, 0, 2_000)).await;
        let victim = self.random.random_range(0..self.cluster.brokers());
        self.crash(victim).await;
        self.await_roles(PRIMARY).await
    }

    /// Bob's list must have exactly the conversations that he takes part in.
    async fn check_list(&self, bob: &Client) -> Result<(), String> {
        let list = bob.list("", 100).await.map_err(|error| error.to_string())?;
        let listed: BTreeSet<_> = list.conversations.iter().map(|it| it.conversation.clone()).collect();
        let mut joined = BTreeSet::new();
        for id in (0..CONVERSATIONS).map(conversation) {
            joined.extend(bob.show(&id).await.ok().map(|_| id.to_string()));
        }
        if listed == joined { Ok(()) } else { Err(format!("it has {listed:?} instead of {joined:?}")) }
    }

    /// Each acknowledged message must be kept under its own seq, unless its loss was announced.
    async fn check_messages(&mut self, ann: &Client, complete_until_ms: &[u64]) -> Result<(), String> {
        let mut kept = BTreeMap::new();
        for n in 0..CONVERSATIONS {
            let read = async || {
                let page = ann.history(&conversation(n), History::after(Seq(0)).limit(1_000).linearizable()).await;
                page.map_err(|error| error.to_string())
            };
            for item in repeat("history cannot be read", read).await?.items {
                if let Item::Event(event) = item {
                    kept.insert((n, event.seq.0), String::from_utf8_lossy(&event.body).into_owned());
                }
            }
        }
        let mut assigned = BTreeSet::new();
        for (at, body, stamp_ms) in self.acknowledged.lock().iter() {
            match kept.get(at) {
                found if !assigned.insert(*at) || found.is_some_and(|it| it != body) => {
                    return Err(format!("{at:?} was assigned twice"));
                }
                Some(_) => {}
                None if at.1 < FLOOR && *stamp_ms >= complete_until_ms[at.0] => self.coverage.lost_messages += 1,
                None => return Err(format!("{at:?} of {stamp_ms} is lost, against {complete_until_ms:?}")),
            }
        }
        Ok(())
    }

    async fn run(&mut self, seed: u64) -> Result<(), String> {
        repeat("the standby is refused", async || self.set_standby("b").await).await?;
        let ann = Arc::new(self.connect("ann", "phone").await?);
        for n in 0..CONVERSATIONS {
            ann.create_conversation(Create::group([]).id(conversation(n))).await.map_err(|error| error.to_string())?;
        }
        for broker in self.standby.clone() {
            self.cluster.set_absent(broker, false);
            self.cluster.start_broker(broker).await;
        }
        self.await_roles(PRIMARY).await?;
        let acknowledged = self.acknowledged.clone();
        let writer = |n| write(ann.clone(), n, stream_of(seed, "writer", n as u64), acknowledged.clone());
        let mut writers: JoinSet<()> = (0..CONVERSATIONS).map(writer).collect();
        Box::pin(self.lose_primary()).await;
        // Later changes would repair the list by themselves.
        writers.shutdown().await;

        let announced = repeat("no plan", async || self.promote(self.standby.start, false).await).await?;
        let complete_until_ms = complete_until_ms(&announced, &self.cluster.placement());
        for _ in 0..self.random.random_range(0..3) {
            Box::pin(self.interrupt_promotion()).await;
        }
        repeat("the promotion fails", async || self.promote(self.standby.start, true).await).await?;
        let bob = repeat("no session", async || self.connect("bob", "phone").await).await?;
        repeat("the list is wrong", async || self.check_list(&bob).await).await?;

        writers.extend((0..CONVERSATIONS).map(writer));
        self.await_sends().await?;
        Box::pin(splits::split(&self.cluster, self.random.random_range(0..SLOTS), None)).await;
        Box::pin(self.bring_primary_back()).await?;
        self.await_sends().await?;
        writers.shutdown().await;
        self.check_messages(&ann, &complete_until_ms).await?;
        splits::settle(&self.cluster, WITHIN)
            .await
            .into_iter()
            .chain(self.cluster.problems())
            .next()
            .map_or(Ok(()), Err)
    }
}

/// The announcement for each conversation. The standby's placement can lack the child of a split.
fn complete_until_ms(announced: &RescueResponse, placement: &[ShardPlacement]) -> Vec<u64> {
    let of = |id: ConversationId| {
        let slot = u32::from(Slot::of(Cluster::app().as_str(), id.as_str()).0);
        let is_elsewhere =
            |shard| placement.iter().any(|it| it.shard == shard && !(it.first_slot..it.end_slot).contains(&slot));
        let shards = announced.shards.iter().filter(|it| it.shard > 0 && !is_elsewhere(it.shard));
        shards.map(|it| it.complete_until_ms).min().unwrap_or(u64::MAX)
    };
    (0..CONVERSATIONS).map(conversation).map(of).collect()
}

async fn drill(seed: u64) -> Result<Coverage, String> {
    let mut drill = Drill::start(seed).await?;
    match Box::pin(drill.run(seed)).await {
        Ok(()) => Ok(drill.coverage),
        Err(what) => Err(format!("{what}\n  {}", splits::describe(&drill.cluster).await.join("\n  "))),
    }
}

/// Restarts a standby broker while its leader, which has woken for the last restart, is about to park again.
async fn restart_standby(seed: u64) -> Result<(), String> {
    let plan = Plan { brokers: 2, joining: 1, joins_late: true, regions: &["a", "b"], shards: 2, ..Plan::default() };
    let cluster = Cluster::start(seed, &plan, Transcript::new(false)).await?;
    let random = stream_of(seed, "restarts", 0);
    let drill = Drill { cluster, random, standby: 1..2, acknowledged: Arc::default(), coverage: Coverage::default() };
    repeat("the standby is refused", async || drill.set_standby("b").await).await?;
    drill.cluster.set_absent(1, false);
    drill.cluster.start_broker(1).await;
    drill.await_roles(0..1).await?;
    for pause_ms in (0..1_500).step_by(25) {
        sleep(Duration::from_millis(pause_ms)).await;
        drill.cluster.crash_broker(1, Death::Process);
        drill.cluster.start_broker(1).await;
        drill.cluster.ready(WITHIN).await.map_err(|error| format!("after {pause_ms} ms: {error}"))?;
    }
    Ok(())
}

#[test]
fn a_standby_broker_becomes_ready_after_a_quick_restart() {
    for seed in 0..3 {
        simulate(seed, Box::pin(restart_standby(seed))).unwrap();
    }
}

/// Seeds whose rescue loses a split, commits one that the meta shard has not applied, or is overtaken by one.
const LOSSES_DURING_SPLITS: [u64; 5] = [20, 63, 123, 178, 715];

#[test]
fn an_interrupted_promotion_loses_only_what_it_announces() {
    let seeds: Vec<u64> = match std::env::var("STENTOR_SEEDS") {
        Ok(range) => {
            let (from, to) = range.split_once("..").unwrap();
            (from.parse().unwrap()..to.parse().unwrap()).collect()
        }
        Err(_) => (0..12).chain(LOSSES_DURING_SPLITS).collect(),
    };
    let (count, seeds) = (seeds.len(), Mutex::new(seeds.into_iter()));
    let (total, failed) = (Mutex::new(Coverage::default()), Mutex::new(Vec::new()));
    let next = || seeds.lock().next();
    let work = || {
        while let Some(seed) = next() {
            match simulate(seed, Box::pin(drill(seed))) {
                Ok(met) => {
                    let mut total = total.lock();
                    total.lost_messages += met.lost_messages;
                    total.interruptions += met.interruptions;
                    total.losses_during_splits += met.losses_during_splits;
                }
                Err(what) => {
                    eprintln!("seed {seed}: {what}");
                    failed.lock().push(seed);
                }
            }
        }
    };
    std::thread::scope(|scope| (0..2).for_each(|_| _ = scope.spawn(work)));
    let total = total.into_inner();
    println!("{total:?}");
    assert_eq!(failed.into_inner(), [0; 0], "these seeds have failed");
    assert!(
        count < 12 || total.lost_messages.min(total.interruptions).min(total.losses_during_splits) > 0,
        "{total:?}"
    );
}
