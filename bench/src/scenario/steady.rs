//! `steady`: a trickle of messages over many conversations. Each conversation has one connected reader, which moves its
//! durable cursor after each message. A unit is a delivery, and latency counts from when the message was due.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, ConversationId, EventKind, From, Incoming, Seq, UserId};
use tokio::task::JoinSet;

use super::{
    Stop, Tasks,
    fanout::{Seen, skip_until},
    lane::{LATE, Lane, SENT},
    send,
    talk::{self, Talk},
};
use crate::{
    BenchError, Pace, Target,
    body::{Bodies, BodySize, stamp_of},
    meter::Meters,
    parse,
    workers::{Load, Stage, Turns},
};

/// The devices that send. They follow no conversation.
const WRITERS: usize = 16;
/// The most conversations that one session can follow.
const FOLLOWED: usize = 10_000;
/// Readers that connect at the same time.
const CONNECTING: usize = 16;
/// The deadline for deliveries and cursors, from the last message.
const DELIVERED_WITHIN: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(10);

/// The conversations and their readers.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct SteadySettings {
    /// Conversations, which get messages in turn
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = parse::count(1..=1_000_000))]
    pub conversations: usize,
    /// Connected devices that share the conversations; each conversation has one of them
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = parse::count(1..=20_000))]
    pub readers: usize,
    /// Bytes of a message, or `real`: those of the bundled sample
    #[arg(long = "size", value_name = "BYTES|real", default_value = "real", value_parser = parse::size)]
    pub body: BodySize,
}

impl SteadySettings {
    /// Refuses a reader without a conversation, or with more than a session can follow.
    pub fn check(&self) -> Result<(), BenchError> {
        let (least, most) = (self.conversations.div_ceil(FOLLOWED).max(1), self.conversations);
        if (least..=most).contains(&self.readers) {
            return Ok(());
        }
        Err(BenchError::Settings(format!("{most} conversations need {least} to {most} --readers")))
    }
}

/// Connected writers and readers.
#[derive(Debug)]
pub struct SteadyLoad {
    meters: Arc<Meters>,
    writers: Vec<Client>,
    readers: Vec<Client>,
    /// The readers' tasks, which are aborted with the load.
    tasks: JoinSet<()>,
    talks: Vec<Arc<Talk>>,
    /// In the order of `talks`.
    seen: Vec<Arc<Seen>>,
    bodies: Arc<Bodies>,
}

impl SteadyLoad {
    /// Creates the conversations, each with a first message, and connects the readers.
    pub async fn prepare(target: &Target, settings: &SteadySettings, bodies: Bodies) -> Result<Self, BenchError> {
        settings.check()?;
        let writers = send::connect(target, &target.users("writer", 0..WRITERS.min(settings.conversations))?).await?;
        let readers = target.users("reader", 0..settings.readers)?;
        let wanted = (0..settings.conversations).map(|n| {
            (writers[n % writers.len()].clone(), target.named("steady", n), vec![readers[n % readers.len()].clone()])
        });
        let talks = talk::create_all(wanted.collect(), Some(&bodies.get(0))).await?;
        let connecting = stream::iter(readers.iter().enumerate())
            .map(|(n, user)| connect(target, user, n, share(&talks, n, readers.len())));
        let clients: Vec<Client> = connecting.buffered(CONNECTING).try_collect().await?;
        let seen: Vec<Arc<Seen>> = talks.iter().map(|_| Arc::default()).collect();
        let (meters, mut tasks) = (Arc::new(Meters::default().with(SENT).with(LATE)), JoinSet::new());
        for (n, client) in clients.iter().enumerate() {
            let ids = share(&talks, n, clients.len()).into_iter().map(|talk| talk.id.clone());
            let own = ids.zip(share(&seen, n, clients.len())).collect();
            tasks.spawn(read(client.clone(), n, own, Arc::clone(&meters)));
        }
        Ok(Self { meters, writers, readers: clients, tasks, talks, seen, bodies: Arc::new(bodies) })
    }

    fn lane(&self, n: usize, turns: &Turns) -> Lane {
        Lane::of_deliveries(n, turns, &self.writers[n], share(&self.talks, n, self.writers.len()), &self.bodies)
    }

    /// Waits until each conversation's reader has every message, and the server has confirmed its cursor.
    async fn count(&self) -> Result<(), BenchError> {
        let deadline = Instant::now() + DELIVERED_WITHIN;
        for (talk, seen) in self.talks.iter().zip(&self.seen) {
            let least = talk.acknowledged.load(Ordering::Relaxed);
            while !seen.is_complete(least, true) && Instant::now() < deadline {
                tokio::time::sleep(POLL_EVERY).await;
            }
            let received = seen.received.load(Ordering::Relaxed);
            if !seen.is_complete(least, true) || received > least + talk.unknown.load(Ordering::Relaxed) {
                let (last, cursor) = (seen.last.load(Ordering::Relaxed), seen.cursor.load(Ordering::Relaxed));
                return Err(BenchError::Wrong(format!(
                    "the reader of {} has {received} of {least} messages up to seq {last}, and its cursor is {cursor}",
                    talk.id
                )));
            }
        }
        Ok(())
    }

    /// Ends all sessions.
    pub async fn close(mut self) {
        join_all(self.writers.iter().chain(&self.readers).map(Client::close)).await;
        while self.tasks.join_next().await.is_some() {}
    }
}

impl Load for SteadyLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (stop, lanes) = (Stop::default(), self.writers.len());
        let turns = stage.gather(lanes).await?;
        let began = Instant::now();
        let lane = |n| self.lane(n, &turns).run(pace, began, Arc::clone(&self.meters), stop.clone());
        Tasks::start((0..lanes).map(lane)).measure(stage, &self.meters, &stop).await?;
        let counted = self.count().await;
        for (talk, seen) in self.talks.iter().zip(&self.seen) {
            stop.note_undelivered(talk.missing(seen.received.load(Ordering::Relaxed)));
        }
        counted
    }
}

/// The items of the `n`-th of `owners`, who get them in turn.
fn share<T: Clone>(all: &[T], n: usize, owners: usize) -> Vec<T> {
    all.iter().skip(n).step_by(owners).cloned().collect()
}

async fn connect(target: &Target, user: &UserId, n: usize, talks: Vec<Arc<Talk>>) -> Result<Client, BenchError> {
    let mut builder = target.device(user, "phone", n)?;
    for talk in &talks {
        builder = builder.subscribe(&talk.id, From::Seq(Seq(0)));
    }
    let client = builder.connect().await.map_err(BenchError::client(format!("connect {user}")))?;
    skip_until(&client, |incoming| matches!(incoming, Incoming::UpToDate)).await?;
    Ok(client)
}

async fn read(client: Client, n: usize, own: HashMap<ConversationId, Arc<Seen>>, meters: Arc<Meters>) {
    while let Some(incoming) = client.next().await {
        match incoming {
            Incoming::Event { conversation, event } if event.kind == EventKind::Message => {
                if let Some(stamp) = stamp_of(&event.body) {
                    meters.units.note_one(n, meters.units.since(stamp, Instant::now()));
                }
                client.delivered(&conversation, event.seq);
                if let Some(seen) = own.get(&conversation) {
                    seen.last.fetch_max(event.seq.0, Ordering::Relaxed);
                    seen.received.fetch_add(1, Ordering::Relaxed);
                }
            }
            Incoming::CursorsMoved { delivered, refused, .. } => {
                for (conversation, seq) in delivered {
                    if let Some(seen) = own.get(&conversation) {
                        seen.cursor.fetch_max(seq.0, Ordering::Relaxed);
                    }
                }
                refused.iter().for_each(|(_, refusal)| meters.units.fail(n, &refusal.message));
            }
            Incoming::Ended { refusal, .. } => meters.units.fail(n, &refusal.message),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reader_needs_a_conversation_and_can_follow_its_share() {
        let fits = |conversations, readers| SteadySettings { conversations, readers, body: BodySize::Real }.check();
        assert!(fits(1, 1).is_ok() && fits(10_000, 1).is_ok() && fits(10_001, 2).is_ok());
        assert_eq!(fits(5, 6).unwrap_err().to_string(), "5 conversations need 1 to 5 --readers");
        assert!(fits(10_001, 1).is_err() && fits(0, 0).is_err());
    }
}
