//! `idle`: connected devices without traffic. Each repeat adds the same number of devices and waits for memory to
//! settle, so that the figure excludes the process's baseline.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{StreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, From};

use super::{
    send,
    talk::{self, Talk},
};
use crate::{
    BenchError, Outcome, Pace, Target, Timing, Usage,
    measure::{self, Snapshot},
    meter::Meters,
    parse,
    workers::{Crew, Load, Stage},
};

/// Devices that connect at the same time.
const CONNECTING: usize = 16;
/// Memory that has not changed for so long has settled.
const STILL_FOR: Duration = Duration::from_millis(500);
/// It is not waited for longer.
const SETTLED_WITHIN: Duration = Duration::from_secs(10);

/// Who idles.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct IdleSettings {
    /// Devices that each repeat adds
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = parse::count(1..=20_000))]
    pub devices: usize,
    /// Conversations that each of them follows
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = parse::count(0..=1_000))]
    pub conversations: usize,
}

/// Devices that are connected.
#[derive(Debug)]
pub struct IdleLoad {
    target: Target,
    settings: IdleSettings,
    clients: Vec<Client>,
    /// Repeats that were made.
    repeats: usize,
}

impl IdleLoad {
    /// Nobody yet.
    pub fn prepare(target: &Target, settings: &IdleSettings) -> Result<Self, BenchError> {
        if settings.devices == 0 {
            return Err(BenchError::Settings("at least one device must idle".into()));
        }
        Ok(Self { target: target.clone(), settings: *settings, clients: Vec::new(), repeats: 0 })
    }

    async fn add(
        &self,
        talks: &[std::sync::Arc<Talk>],
        meters: &Meters,
        stage: &Stage,
    ) -> Result<Vec<Client>, BenchError> {
        let (first, devices) = (self.clients.len(), self.settings.devices);
        let connected = stream::iter(first..first + devices).map(|n| self.connect(n, talks, meters));
        let mut added = Vec::with_capacity(devices);
        let mut connected = std::pin::pin!(connected.buffer_unordered(CONNECTING));
        while let Some(client) = connected.next().await {
            added.push(client?);
            stage.tell(meters);
        }
        Ok(added)
    }

    async fn connect(&self, n: usize, talks: &[std::sync::Arc<Talk>], meters: &Meters) -> Result<Client, BenchError> {
        let mut builder = self.target.device(&self.target.user("idler", n)?, "phone", n)?;
        for talk in talks {
            builder = builder.subscribe(&talk.id, From::Head);
        }
        let began = Instant::now();
        let client = builder.connect().await.map_err(BenchError::client(format!("connect device {n}")))?;
        meters.units.note_one(n, began.elapsed());
        Ok(client)
    }

    /// The conversations of the devices that are added next.
    async fn talks(&self, repeat: usize) -> Result<Vec<std::sync::Arc<Talk>>, BenchError> {
        if self.settings.conversations == 0 {
            return Ok(Vec::new());
        }
        let owner = send::connect(&self.target, &[self.target.user("host", repeat)?]).await?.remove(0);
        let first = self.clients.len();
        let users = self.target.users("idler", first..first + self.settings.devices)?;
        let name = |n| self.target.named(&format!("idle{repeat}"), n);
        let wanted = (0..self.settings.conversations).map(|n| (owner.clone(), name(n), users.clone()));
        let talks = talk::create_all(wanted.collect(), None).await?;
        owner.close().await;
        Ok(talks)
    }

    /// Ends all sessions.
    pub async fn close(self) {
        join_all(self.clients.iter().map(Client::close)).await;
    }
}

impl Load for IdleLoad {
    /// Adds devices and holds them; once for each repeat.
    async fn run(&mut self, _: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let talks = self.talks(self.repeats).await?;
        self.repeats += 1;
        stage.gather(self.settings.devices).await?;
        let meters = Meters::default();
        let added = self.add(&talks, &meters, stage).await?;
        stage.hand_over(&meters).await?;
        self.clients.extend(added);
        stage.measure(&Meters::default()).await?;
        let lost = self.clients.iter().filter(|client| !client.is_connected()).count();
        if lost > 0 {
            return Err(BenchError::Wrong(format!("{lost} of {} devices lost their connection", self.clients.len())));
        }
        Ok(())
    }
}

/// Leads a run: waits before and after each repeat's devices until memory has settled, and then looks at what rests.
pub(crate) async fn lead(crew: &mut Crew<'_>, timing: Timing) -> Result<(), BenchError> {
    let mut connections = 0;
    for repeat in 1..=timing.repeats {
        let ready = crew.ready(Pace::Closed).await?;
        let before = settled(crew.target).await;
        let began = Snapshot::take(crew.target).await;
        let (mut outcome, _) = crew.step(ready, repeat, &began).await?;
        let after = settled(crew.target).await;
        for (name, memory) in [("anonymous", |u: &Usage| u.anonymous_kib), ("resident", |u: &Usage| u.rss_kib)]
            as [(&str, fn(&Usage) -> u64); 2]
        {
            // `/metrics` has no anonymous memory.
            if let (Some(before @ 1..), Some(after)) = (sum(&before, memory), sum(&after, memory))
                && let Some(bytes) = outcome.per_unit((after as f64 - before as f64) * 1024.0)
            {
                outcome.figures.insert(format!("gateway_{name}_bytes_per_connection"), bytes);
            }
        }
        hold(crew, timing, &mut outcome).await?;
        connections += outcome.count;
        outcome.figures.insert("connections".into(), connections as f64);
        crew.observer.keep(repeat, outcome);
    }
    Ok(())
}

/// What everybody uses while nobody says anything.
async fn hold(crew: &mut Crew<'_>, timing: Timing, outcome: &mut Outcome) -> Result<(), BenchError> {
    crew.wait(timing.warm_up_s).await?;
    let before = Snapshot::take(crew.target).await;
    crew.cut().await?;
    let quiet = crew.repeat(timing.seconds, &before).await?;
    let share = |us: u64| us as f64 / 1e4 / quiet.seconds.max(1e-9);
    for (name, spent) in &quiet.processes {
        outcome.figures.insert(format!("{name}_idle_cpu_percent"), share(spent.cpu_us()));
    }
    crew.stop().await
}

/// The gateways, when their memory has stopped changing.
async fn settled(target: &Target) -> BTreeMap<String, Usage> {
    let deadline = Instant::now() + SETTLED_WITHIN;
    let mut memory = measure::usages(target, Some("gateway")).await;
    loop {
        tokio::time::sleep(STILL_FOR).await;
        let now = measure::usages(target, Some("gateway")).await;
        let same = sum(&now, heap_kib) == sum(&memory, heap_kib);
        memory = now;
        if same || Instant::now() > deadline {
            return memory;
        }
    }
}

/// Anonymous memory, or resident memory where only that is known.
fn heap_kib(usage: &Usage) -> u64 {
    if usage.scraped_start_us.is_some() { usage.rss_kib } else { usage.anonymous_kib }
}

/// Of all together; `None` when nothing could be read.
fn sum(usages: &BTreeMap<String, Usage>, of: impl Fn(&Usage) -> u64) -> Option<u64> {
    (!usages.is_empty()).then(|| usages.values().map(of).sum())
}
