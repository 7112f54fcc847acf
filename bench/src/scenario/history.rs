//! `history`: reads the latest messages of random conversations over sessions. A unit is one page, checked against what
//! was written.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Instant,
};

use clap::Args;
use futures_util::future::{join_all, try_join_all};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, History, Item, Message};

use super::{
    Stop, Tasks, send,
    spread::SENDS_PER_SESSION,
    talk::{self, Talk},
};
use crate::{
    BenchError, Target,
    body::{Bodies, BodySize},
    meter::Meters,
    pace::{Pace, Turns},
    parse,
    workers::{Load, Stage},
};

/// Messages that come together in a conversation, as in a real one.
const BURST: usize = 5;
/// Calls that a session has under way at most.
pub const READS_PER_SESSION: usize = 8;

/// What is read.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct HistorySettings {
    /// Conversations
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = parse::count(1..=1_000_000))]
    pub conversations: usize,
    /// Messages in each
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = parse::count(1..=1_000_000))]
    pub messages: usize,
    /// Events of one page, the last ones
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=200))]
    pub page: u32,
    /// Users who read, each their own conversations
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = parse::count(1..=1_000))]
    pub sessions: usize,
    /// Reads of one user at the same time
    #[arg(long, value_name = "N", default_value_t = 2, value_parser = parse::count(1..=8))]
    pub concurrency: usize,
    /// Bytes of a message, or `real`: those of the bundled sample
    #[arg(long = "size", value_name = "BYTES|real", default_value = "real", value_parser = parse::size)]
    pub body: BodySize,
}

/// Conversations that are full, and their readers.
#[derive(Debug)]
pub struct HistoryLoad {
    settings: HistorySettings,
    /// By reader.
    readers: Vec<(Client, Vec<Arc<Talk>>)>,
}

impl HistoryLoad {
    /// Creates the conversations and fills them.
    pub async fn prepare(target: &Target, settings: &HistorySettings, bodies: Bodies) -> Result<Self, BenchError> {
        let s = *settings;
        if s.sessions == 0 || s.conversations < s.sessions || !(1..=READS_PER_SESSION).contains(&s.concurrency) {
            return Err(BenchError::Settings("each of the sessions needs a conversation and 1 to 8 reads".into()));
        }
        let clients = send::connect(target, &target.users("reader", 0..s.sessions)?).await?;
        let mine = |n: usize| (n..s.conversations).step_by(s.sessions);
        let filled = clients.into_iter().enumerate().map(|(n, client)| {
            let wanted = mine(n).map(|c| (client.clone(), target.named("history", c), Vec::new())).collect();
            let bodies = &bodies;
            async move {
                let talks = talk::create_all(wanted, None).await?;
                fill(&client, &talks, s.messages, bodies).await?;
                Ok::<_, BenchError>((client, talks))
            }
        });
        Ok(Self { settings: s, readers: try_join_all(filled).await? })
    }

    /// Ends the sessions.
    pub async fn close(self) {
        join_all(self.readers.iter().map(|(client, _)| client.close())).await;
    }
}

impl Load for HistoryLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        let tasks = self.readers.len() * self.settings.concurrency;
        let turns = stage.gather(tasks).await?;
        let began = Instant::now();
        let spawned = (0..tasks).map(|task| {
            let (client, talks) = &self.readers[task % self.readers.len()];
            let reader = Reader {
                task,
                client: client.clone(),
                talks: talks.clone(),
                page: self.settings.page,
                turns: Turns::new(pace, began, turns.number(task), turns.of(), &stop),
                meters: Arc::clone(&meters),
            };
            reader.run()
        });
        Tasks::start(spawned).measure(stage, &meters, &stop).await.map(drop)
    }
}

/// In bursts, so that each conversation's messages lie between those of others.
async fn fill(client: &Client, talks: &[Arc<Talk>], messages: usize, bodies: &Bodies) -> Result<(), BenchError> {
    let mut handles = Vec::with_capacity(SENDS_PER_SESSION);
    for from in (0..messages).step_by(BURST) {
        for talk in talks {
            for n in from..messages.min(from + BURST) {
                let message = Message::bytes(String::new(), bodies.get(n));
                let sent = client.send_pipelined(&talk.id, message).await;
                handles.push(sent.map_err(BenchError::client("fill a conversation"))?);
                talk.acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            if handles.len() >= SENDS_PER_SESSION {
                try_join_all(handles.drain(..)).await.map_err(BenchError::client("fill a conversation"))?;
            }
        }
    }
    try_join_all(handles).await.map_err(BenchError::client("fill a conversation"))?;
    talk::count(talks.iter().map(|talk| (client.clone(), Arc::clone(talk))).collect()).await
}

struct Reader {
    task: usize,
    client: Client,
    talks: Vec<Arc<Talk>>,
    page: u32,
    turns: Turns,
    meters: Arc<Meters>,
}

impl Reader {
    async fn run(mut self) {
        let mut random = StdRng::seed_from_u64(self.task as u64);
        while let Some(due) = self.turns.next().await {
            let talk = &self.talks[random.random_range(0..self.talks.len())];
            match self.read(talk).await {
                Ok(()) => self.meters.units.note_one(self.task, due.elapsed()),
                Err(error) => self.meters.units.fail(self.task, &error),
            }
        }
    }

    async fn read(&self, talk: &Talk) -> Result<(), BenchError> {
        let page = self.client.history(&talk.id, History::last(self.page)).await;
        let page = page.map_err(BenchError::client("read history"))?;
        talk.check(page.head.0)?;
        let first = (page.head.0 + 1).saturating_sub(u64::from(self.page)).max(1);
        let seqs = page.items.iter().map(|item| match item {
            Item::Event(event) => event.seq.0,
            Item::Hidden(hidden) => hidden.from.0,
        });
        if seqs.eq(first..=page.head.0) {
            return Ok(());
        }
        Err(BenchError::Wrong(format!("a page of {} is not {first} to {}", talk.id, page.head)))
    }
}
