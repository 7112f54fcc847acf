//! `send --via grpc` and `--via json`: a backend's unary calls through the gateways. Each caller has a connection of its
//! own and one call at a time. A failed call is an error, and is not retried.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use futures_util::{StreamExt, TryStreamExt, stream};
use http_body_util::BodyExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use stentor_proto::{
    method::{Method, conversations, messages},
    v1,
};
use stentor_transport::unary;

use super::{Stop, Tasks, send::SendSettings, talk::Talk};
use crate::{
    BenchError, Pace, Target,
    body::Bodies,
    caller::{self, Caller},
    meter::{Meters, TIMED_OUT},
    pace::Turns,
    workers::{Load, Stage},
};

/// Further callers share these connections.
const MAX_CONNECTIONS: usize = 256;
/// Concurrent calls while preparing and counting.
const CALLS: usize = 32;
/// Longer than a gateway takes to refuse a call, so that only a hung gateway meets it.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(20);

/// The encoding of a call. Both use HTTP/2.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Encoding {
    /// Protobuf.
    Grpc,
    /// JSON.
    Json,
}

/// Open connections and conversations.
#[derive(Debug, Clone)]
pub struct UnaryLoad {
    encoding: Encoding,
    callers: usize,
    connections: Arc<[Caller]>,
    talks: Arc<[Talk]>,
    bodies: Arc<Bodies>,
}

impl UnaryLoad {
    /// Creates the conversations, and opens the connections.
    pub async fn prepare(
        target: &Target,
        settings: &SendSettings,
        encoding: Encoding,
        bodies: Bodies,
    ) -> Result<Self, BenchError> {
        let (admin, token) = (Caller::admin(target)?, target.admin_token()?);
        let create = async |n| {
            let id = target.named("call", n);
            let group = caller::group(id.clone(), vec![target.named("reader", n)]);
            admin.call::<conversations::Create>(&group).await?;
            Talk::new(&id, head(&admin, &id).await?)
        };
        let talks: Vec<_> = stream::iter(0..settings.conversations).map(&create).buffered(CALLS).try_collect().await?;
        let first = talks.first().ok_or_else(|| BenchError::Settings("a conversation is needed".into()))?;
        let open = async |gateway| {
            let connection = Caller::new(target, gateway, &token)?;
            head(&connection, first.id.as_str()).await.map(|_| connection)
        };
        let count = settings.window.min(MAX_CONNECTIONS).max(target.gateways().len());
        let gateways = target.gateways().into_iter().cycle().take(count);
        let connections: Vec<_> = stream::iter(gateways).map(&open).buffered(CALLS).try_collect().await?;
        let (connections, talks) = (connections.into(), talks.into());
        Ok(Self { encoding, callers: settings.window, connections, talks, bodies: Arc::new(bodies) })
    }

    /// Returns the connection that last worked.
    async fn call_in_turns(self, task: usize, mut turns: Turns, meters: Arc<Meters>) -> usize {
        let (mut connection, mut worked, mut n) = (task, task, task);
        while let Some(due) = turns.next().await {
            let talk = &self.talks[n % self.talks.len()];
            let call = self.send(&self.connections[connection % self.connections.len()], talk, n);
            match tokio::time::timeout(CALL_TIMEOUT, call).await {
                Ok(Ok(())) => {
                    worked = connection;
                    talk.acknowledged.fetch_add(1, Ordering::Relaxed);
                    meters.units.note_one(task, due.elapsed());
                }
                failed => {
                    talk.unknown.fetch_add(1, Ordering::Relaxed);
                    // The next connection has another gateway.
                    connection += 1;
                    if let Ok(Err(error)) = failed {
                        meters.units.fail(task, &error);
                        tokio::time::sleep(PAUSE_AFTER_ERROR).await;
                    } else {
                        meters.other(TIMED_OUT).note_one(task, due.elapsed());
                    }
                }
            }
            n += self.callers;
        }
        worked % self.connections.len()
    }

    async fn send(&self, caller: &Caller, talk: &Talk, n: usize) -> Result<(), BenchError> {
        let body = self.bodies.get(n);
        let (conversation, text) = (talk.id.as_str(), String::from_utf8_lossy(&body));
        if self.encoding == Encoding::Grpc {
            let send = v1::Send { conversation: conversation.into(), text: text.into(), ..Default::default() };
            let sent = unary::call::<messages::Send>(caller.channel.clone(), caller.metadata.clone(), &send).await;
            return sent.map(drop).map_err(|status| BenchError::cluster(status.message()));
        }
        let response =
            caller.post(messages::Send::PATH, &json!({ "conversation": conversation, "text": text })).await?;
        let is_sent = response.status().is_success();
        let body = response.into_body().collect().await.map_err(BenchError::cluster)?.to_bytes();
        if is_sent { Ok(()) } else { Err(BenchError::cluster(String::from_utf8_lossy(&body))) }
    }
}

impl Load for UnaryLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (meters, stop) = (Arc::new(Meters::default().with(TIMED_OUT)), Stop::default());
        let turns = stage.gather(self.callers).await?;
        let began = Instant::now();
        let task = |task| {
            let turns = Turns::new(pace, began, turns.number(task), turns.of(), &stop);
            self.clone().call_in_turns(task, turns, Arc::clone(&meters))
        };
        let worked = Tasks::start((0..self.callers).map(task)).measure(stage, &meters, &stop).await?;
        let connection = &self.connections[worked.first().copied().unwrap_or(0)];
        let check = async |n: usize| self.talks[n].check(head(connection, self.talks[n].id.as_str()).await?);
        caller::for_each(0..self.talks.len(), CALLS, check).await
    }
}

async fn head(caller: &Caller, conversation: &str) -> Result<u64, BenchError> {
    let show = v1::ShowRequest { conversation: conversation.into(), linearizable: true };
    Ok(caller.call::<conversations::Show>(&show).await?.head)
}
