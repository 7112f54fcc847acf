//! `connect`: devices connect and disconnect. A unit is one session: the handshake, the token check and the session's
//! log entry. A device never has two connections at once.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, Incoming};

use super::{Stop, Tasks, arrives};
use crate::{
    BenchError, Target,
    meter::Meters,
    pace::{Pace, Turns},
    parse,
    workers::{Load, Stage},
};

/// Devices of each task, in turn: a user may open only so many sessions a second.
const DEVICES_PER_TASK: usize = 64;
/// A device that takes longer to come back has failed.
const BACK_WITHIN: Duration = Duration::from_secs(30);

/// How many connect.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct ConnectSettings {
    /// Devices that connect at the same time
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = parse::count(1..=10_000))]
    pub concurrency: usize,
    /// Devices resume their TLS sessions
    #[arg(long)]
    pub resumed: bool,
    /// Devices go on with the sessions that they had, as those do whose gateway was restarted
    #[arg(long)]
    pub back: bool,
}

/// Tokens of all devices.
#[derive(Debug)]
pub struct ConnectLoad {
    target: Target,
    settings: ConnectSettings,
    /// By task.
    tokens: Vec<Arc<Vec<String>>>,
    /// By task: those that come back, once they were there.
    clients: Vec<Arc<Vec<Client>>>,
}

impl ConnectLoad {
    /// Makes the tokens.
    pub fn prepare(target: &Target, settings: &ConnectSettings) -> Result<Self, BenchError> {
        if settings.concurrency == 0 {
            return Err(BenchError::Settings("at least one device must connect".into()));
        }
        let of = |task: usize| {
            let tokens = (0..DEVICES_PER_TASK)
                .map(|n| target.token(&target.user("caller", task * DEVICES_PER_TASK + n)?, "phone"));
            tokens.collect::<Result<Vec<_>, BenchError>>().map(Arc::new)
        };
        let tokens = (0..settings.concurrency).map(of).collect::<Result<_, BenchError>>()?;
        Ok(Self { target: target.clone(), settings: *settings, tokens, clients: Vec::new() })
    }

    /// Lets everybody connect who is to come back.
    async fn arrive(&mut self) -> Result<(), BenchError> {
        for (task, tokens) in self.tokens.iter().enumerate().skip(self.clients.len()) {
            let arriving = tokens.iter().map(|token| connect(&self.target, &self.settings, task, token.clone()));
            self.clients.push(Arc::new(stream::iter(arriving).buffered(DEVICES_PER_TASK).try_collect().await?));
        }
        Ok(())
    }

    /// Ends the sessions of those that would come back.
    pub async fn close(self) {
        for client in self.clients.iter().flat_map(|clients| clients.iter()) {
            client.close().await;
        }
    }
}

impl Load for ConnectLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        if self.settings.back {
            self.arrive().await?;
        }
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        let turns = stage.gather(self.tokens.len()).await?;
        let began = Instant::now();
        let task = |(task, tokens): (usize, &Arc<Vec<String>>)| {
            let caller = Caller {
                task,
                target: self.target.clone(),
                settings: self.settings,
                tokens: Arc::clone(tokens),
                clients: self.clients.get(task).cloned().unwrap_or_default(),
                meters: Arc::clone(&meters),
                turns: Turns::new(pace, began, turns.number(task), turns.of(), &stop),
            };
            caller.run()
        };
        Tasks::start(self.tokens.iter().enumerate().map(task)).measure(stage, &meters, &stop).await.map(drop)
    }
}

struct Caller {
    task: usize,
    target: Target,
    settings: ConnectSettings,
    tokens: Arc<Vec<String>>,
    clients: Arc<Vec<Client>>,
    meters: Arc<Meters>,
    turns: Turns,
}

impl Caller {
    async fn run(mut self) {
        for (n, token) in self.tokens.iter().enumerate().cycle() {
            let Some(began) = self.turns.next().await else { return };
            let connected = match self.clients.get(n) {
                Some(client) => come_back(client).await.map(|()| None),
                None => connect(&self.target, &self.settings, self.task, token.clone()).await.map(Some),
            };
            match connected {
                Ok(client) => {
                    self.meters.units.note_one(self.task, began.elapsed());
                    if let Some(client) = client {
                        client.close().await;
                    }
                }
                Err(error) => self.meters.units.fail(self.task, &error),
            }
        }
    }
}

async fn connect(
    target: &Target,
    settings: &ConnectSettings,
    task: usize,
    token: String,
) -> Result<Client, BenchError> {
    let tls = if settings.resumed { target.tls.clone() } else { target.tls.clone().forgetful() };
    let builder = target.builder(task)?.tls(tls).token(token);
    builder.connect().await.map_err(BenchError::client("connect"))
}

/// Leaves the connection for another one, and waits until the session goes on there.
async fn come_back(client: &Client) -> Result<(), BenchError> {
    while client.try_next().is_some() {}
    client.reconnect().await.map_err(BenchError::client("reconnect"))?;
    arrives(client, "a device that comes back", BACK_WITHIN, |it| matches!(it, Incoming::Connected { .. })).await
}
