//! `presence`: devices switch between foreground and background, each watched by a device at another gateway. A unit is
//! one change, timed until the watcher receives it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, Create, Incoming, PresenceState, UserId};

use super::{Stop, Tasks, arrives};
use crate::{
    BenchError, Target,
    meter::Meters,
    pace::{Pace, Turns},
    parse,
    workers::{Load, Stage},
};

/// Pairs that are made ready at a time.
const AT_ONCE: usize = 32;
/// Who is not told by then never will be.
const TOLD_WITHIN: Duration = Duration::from_secs(10);

/// How many.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct PresenceSettings {
    /// Users who change, each watched by another one at the next gateway
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = parse::count(1..=10_000))]
    pub pairs: usize,
}

/// Everybody, connected.
#[derive(Debug)]
pub struct PresenceLoad {
    pairs: Vec<Arc<Pair>>,
}

#[derive(Debug)]
struct Pair {
    changes: Client,
    watches: Client,
}

impl PresenceLoad {
    /// Connects all pairs and lets one of each watch the other.
    pub async fn prepare(target: &Target, settings: &PresenceSettings) -> Result<Self, BenchError> {
        if settings.pairs == 0 {
            return Err(BenchError::Settings("somebody must change".into()));
        }
        let making = (0..settings.pairs).map(|n| async move {
            let (one, other) = (target.user("changer", n)?, target.user("watcher", n)?);
            let changes = connect(target, &one, n).await?;
            let watches = connect(target, &other, n + 1).await?;
            let asked = BenchError::client("begin a conversation");
            watches.create_conversation(Create::direct(one.clone())).await.map_err(asked)?;
            watches.watch_presence(&[], &[one]).await.map_err(BenchError::client("watch"))?;
            told(&watches, PresenceState::Online).await?;
            Ok::<_, BenchError>(Arc::new(Pair { changes, watches }))
        });
        Ok(Self { pairs: stream::iter(making).buffered(AT_ONCE).try_collect().await? })
    }

    /// Ends all sessions.
    pub async fn close(self) {
        join_all(self.pairs.iter().flat_map(|pair| [pair.changes.close(), pair.watches.close()])).await;
    }
}

async fn connect(target: &Target, user: &UserId, gateway: usize) -> Result<Client, BenchError> {
    let builder = target.device(user, "phone", gateway)?;
    builder.connect().await.map_err(BenchError::client("connect"))
}

async fn told(watches: &Client, state: PresenceState) -> Result<(), BenchError> {
    let is_it = |it: &Incoming| matches!(it, Incoming::Presence { users } if users.iter().any(|u| u.state() == state));
    arrives(watches, "news of a user", TOLD_WITHIN, is_it).await
}

impl Load for PresenceLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        let turns = stage.gather(self.pairs.len()).await?;
        let began = Instant::now();
        let task = |(task, pair): (usize, &Arc<Pair>)| {
            let turns = Turns::new(pace, began, turns.number(task), turns.of(), &stop);
            change(task, Arc::clone(pair), Arc::clone(&meters), turns)
        };
        Tasks::start(self.pairs.iter().enumerate().map(task)).measure(stage, &meters, &stop).await.map(drop)
    }
}

async fn change(task: usize, pair: Arc<Pair>, meters: Arc<Meters>, mut turns: Turns) {
    for is_foreground in [false, true].into_iter().cycle() {
        let Some(began) = turns.next().await else { break };
        pair.changes.set_foreground(is_foreground);
        let state = if is_foreground { PresenceState::Online } else { PresenceState::Away };
        match told(&pair.watches, state).await {
            Ok(()) => meters.units.note_one(task, began.elapsed()),
            Err(error) => meters.units.fail(task, &error),
        }
    }
    // The next repeat begins with everybody online.
    pair.changes.set_foreground(true);
    while pair.watches.try_next().is_some() {}
}
