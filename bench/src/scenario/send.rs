//! `send`: sends through the SDK and gateways. A unit is an acknowledged message.

use std::{sync::Arc, time::Instant};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, UserId};

use super::{
    Stop, Tasks,
    lane::{LATE, Lane},
    spread::{self, Plan},
    talk::{self, Talk},
};
use crate::{
    BenchError, Target,
    body::{Bodies, BodySize},
    meter::Meters,
    pace::Pace,
    parse,
    workers::{Load, Stage, Turns},
};

/// Devices that connect at the same time.
const CONNECTING: usize = 32;

/// What is sent, and by how many.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct SendSettings {
    /// Conversations, each with the same share
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = parse::count(1..=10_000_000))]
    pub conversations: usize,
    /// Unanswered messages at most, all together
    #[arg(long, value_name = "N", default_value_t = 1024, value_parser = parse::count(1..=1_000_000))]
    pub window: usize,
    /// Devices that send, at least; as many more as the window needs (256 messages each)
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = parse::count(1..=100_000))]
    pub sessions: usize,
    /// Bytes of a message, or `real`: those of the bundled sample
    #[arg(long = "size", value_name = "BYTES|real", default_value = "real", value_parser = parse::size)]
    pub body: BodySize,
}

/// Devices and conversations, ready to send.
#[derive(Debug)]
pub struct SendLoad {
    clients: Vec<Client>,
    talks: Vec<Arc<Talk>>,
    plan: Plan,
    bodies: Arc<Bodies>,
    /// Who may look at each conversation.
    owners: Vec<usize>,
}

impl SendLoad {
    /// Connects the devices and creates the conversations.
    pub async fn prepare(target: &Target, settings: &SendSettings, bodies: Bodies) -> Result<Self, BenchError> {
        let plan = spread::plan(settings.conversations, settings.window, settings.sessions)?;
        let users = target.users("sender", 0..plan.sessions)?;
        let clients = connect(target, &users).await?;
        let mut members = vec![Vec::new(); settings.conversations];
        for lane in &plan.lanes {
            lane.conversations.iter().for_each(|&conversation| members[conversation].push(lane.session));
        }
        let wanted = members.iter().enumerate().map(|(n, sessions)| {
            let others = sessions[1..].iter().map(|&session| users[session].clone()).collect();
            (clients[sessions[0]].clone(), target.named("send", n), others)
        });
        // With a window smaller than the conversations a warm-up would not get round to all of them.
        let first = (settings.conversations > settings.window).then(|| bodies.get(0));
        let talks = talk::create_all(wanted.collect(), first.as_ref()).await?;
        let owners = members.iter().map(|sessions| sessions[0]).collect();
        Ok(Self { clients, talks, plan, bodies: Arc::new(bodies), owners })
    }

    fn lane(&self, n: usize, turns: &Turns) -> Lane {
        let plan = &self.plan.lanes[n];
        Lane {
            number: turns.number(n),
            lanes: turns.of(),
            client: self.clients[plan.session].clone(),
            talks: plan.conversations.iter().map(|&conversation| Arc::clone(&self.talks[conversation])).collect(),
            window: plan.window,
            bodies: Arc::clone(&self.bodies),
            stamped: false,
            answers: "",
            gate: None,
        }
    }

    async fn count(&self) -> Result<(), BenchError> {
        let readers = self.owners.iter().map(|&owner| self.clients[owner].clone());
        talk::count(readers.zip(self.talks.iter().cloned()).collect()).await
    }

    /// Ends the sessions.
    pub async fn close(self) {
        join_all(self.clients.iter().map(Client::close)).await;
    }
}

impl Load for SendLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let mut meters = Meters::default();
        if matches!(pace, Pace::Open { .. }) {
            meters = meters.with(LATE);
        }
        let (meters, stop) = (Arc::new(meters), Stop::default());
        let turns = stage.gather(self.plan.lanes.len()).await?;
        let began = Instant::now();
        let lane = |n| self.lane(n, &turns).run(pace, began, Arc::clone(&meters), stop.clone());
        Tasks::start((0..self.plan.lanes.len()).map(lane)).measure(stage, &meters, &stop).await?;
        self.count().await
    }
}

/// One device of each user.
pub(crate) async fn connect(target: &Target, users: &[UserId]) -> Result<Vec<Client>, BenchError> {
    let connected = stream::iter(users.iter().enumerate()).map(|(n, user)| async move {
        let builder = target.device(user, "phone", n)?.window(spread::SENDS_PER_SESSION);
        builder.connect().await.map_err(BenchError::client(format!("connect {user}")))
    });
    connected.buffered(CONNECTING).try_collect().await
}
