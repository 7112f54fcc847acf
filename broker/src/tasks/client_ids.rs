//! Expires old client ids in the shards led here. It visits only the conversations that have client ids.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use stentor_engine::{
    command,
    dedup::expiry::{INTERVAL_MS, next_command},
    key::{Entity, Kind, RowKey, app_of},
};

use crate::{
    node::{Node, router},
    replica::shard::HostedShard,
};

/// The longest time until a new leader's first sweep, and until the retry of a failed one.
const POLL_INTERVAL_MS: u64 = 600_000;
/// Conversations that are swept concurrently.
const CONVERSATIONS: usize = 16;
/// Scopes of one conversation that are read and expired together.
const SCOPES: usize = 16;

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let pause = Duration::from_millis(node.config.store.expire_every_ms.clamp(100, POLL_INTERVAL_MS));
    let mut swept_ms = BTreeMap::new();
    loop {
        tokio::time::sleep(pause).await;
        for hosted in node.replicas.all().iter() {
            let now_ms = node.time().reached_ms;
            let is_due = now_ms.abs_diff(swept_ms.get(&hosted.shard).copied().unwrap_or(0)) >= INTERVAL_MS;
            if is_due && sweep(&node, hosted, now_ms).await.is_some() {
                swept_ms.insert(hosted.shard, now_ms);
            }
        }
    }
}

/// `None` if the sweep is incomplete.
async fn sweep(node: &Node, hosted: &HostedShard, now_ms: u64) -> Option<()> {
    let (mut after, mut is_complete) = (None, true);
    while hosted.ready() {
        let mut page = hosted.reader.with_client_ids(after.as_ref(), CONVERSATIONS).await.ok()?;
        let sweeps: Vec<_> = page.iter().map(|entity| conversation(node, hosted, entity, now_ms)).collect();
        is_complete &= join_all(sweeps).await.iter().all(Option::is_some);
        after = page.pop();
        if after.is_none() {
            return is_complete.then_some(());
        }
    }
    None
}

async fn conversation(node: &Node, hosted: &HostedShard, entity: &Entity, now_ms: u64) -> Option<()> {
    let (prefix, mut after) = (entity.key(Kind::ClientScope, &[]), None);
    loop {
        let mut rows = hosted.reader.scan(prefix.as_bytes(), after.as_ref(), SCOPES).await.ok()?;
        let expiries: Vec<_> = rows
            .iter()
            .filter(|(key, row)| next_command(key, row, now_ms).is_some())
            .map(|(key, _)| scope(node, hosted, key, now_ms))
            .collect();
        join_all(expiries).await.into_iter().collect::<Option<()>>()?;
        if rows.len() < SCOPES {
            return Some(());
        }
        after = rows.pop().map(|(key, _)| key);
    }
}

/// Proposes commands until the scope has no expired id, or one has changed nothing.
async fn scope(node: &Node, hosted: &HostedShard, key: &RowKey, now_ms: u64) -> Option<()> {
    let (app, mut last) = (app_of(key.as_bytes())?, None);
    while !node.meta.is_paused(app) {
        let row = hosted.reader.rows(vec![key.clone()]).await.ok()?.pop()?;
        let next = row.and_then(|row| next_command(key, &row, now_ms)).as_ref().map(command::encode);
        let Some(next) = next.filter(|next| last.as_ref() != Some(next)) else { return Some(()) };
        router::propose(node, hosted.shard, next.clone()).await.ok()?.into_result().ok()?;
        last = Some(next);
    }
    None
}
