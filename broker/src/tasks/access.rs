//! The upkeep of revocations and suspensions by the meta shard's leader: migration, expiry, and the rows of removed apps.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use stentor_engine::{
    key::{Entity, Kind},
    meta::access::{KEYS_PER_COMMAND, maintain},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::META_SHARD,
    internal::{MaintainAccess, RemovedApp},
    v1::Refusal,
};
use tokio::time::{sleep, timeout};

use crate::{
    base::text,
    node::{Node, router, user_access},
};

const INTERVAL: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// A row stays for this long after its end, for nodes whose clocks are behind.
const EXPIRY_DELAY_MS: u64 = 60_000;
/// Lists that are read together. Each can have 1 MB.
const LISTS_PER_SCAN: usize = 16;

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let mut views = node.meta.watch();
    loop {
        let removal = views.wait_for(|view| view.as_ref().is_some_and(|view| !view.access.removed.is_empty()));
        drop(timeout(INTERVAL, removal).await);
        let leads = node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready());
        if leads && let Err(refusal) = Box::pin(round(&node)).await {
            tracing::debug!(reason = refusal.reason, "the upkeep of revocations is retried");
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn round(node: &Node) -> Result<(), Refusal> {
    for removed in node.meta.view().map(|view| view.access.removed.clone()).unwrap_or_default() {
        purge(node, removed).await?;
    }
    for kind in [Kind::Revoked, Kind::AppRevoked, Kind::SignedOut, Kind::Suspended] {
        migrate(node, kind).await?;
    }
    if node.time().is_agreed { expire(node).await } else { Ok(()) }
}

async fn commit(node: &Node, step: MaintainAccess) -> Result<(), Refusal> {
    Box::pin(router::commit(node, META_SHARD, &maintain(step))).await
}

/// Migrates each app that has a list of this kind.
async fn migrate(node: &Node, kind: Kind) -> Result<(), Refusal> {
    let (prefix, mut after) = (Entity::meta().key(kind, &[]), None);
    loop {
        let mut apps = BTreeSet::new();
        for (key, row) in user_access::scan(node, &prefix, after.take().as_ref(), LISTS_PER_SCAN).await? {
            match row {
                Row::Revoked(row) if kind == Kind::Revoked => apps.extend(row.revoked.iter().map(|it| text(&it.app))),
                _ => apps.extend([text(&key.name().sub)]),
            }
            after = Some(key);
        }
        if apps.is_empty() {
            return Ok(());
        }
        for migrate_app in apps {
            commit(node, MaintainAccess { migrate_app, ..MaintainAccess::default() }).await?;
        }
    }
}

async fn purge(node: &Node, removed: RemovedApp) -> Result<(), Refusal> {
    let mut after = Bytes::new();
    loop {
        let page = user_access::page(node, Some(&removed.app), &after).await?;
        for keys in page.keys.chunks(KEYS_PER_COMMAND) {
            commit(node, MaintainAccess { keys: keys.to_vec(), ..MaintainAccess::default() }).await?;
        }
        if page.next.is_empty() {
            return commit(node, MaintainAccess { purged: Some(removed), ..MaintainAccess::default() }).await;
        }
        after = page.next;
    }
}

async fn expire(node: &Node) -> Result<(), Refusal> {
    let (prefix, mut after) = (Entity::meta().key(Kind::AccessExpiry, &[]), None);
    let end = Entity::meta().key(Kind::AccessExpiry, &[&node.wall_ms().saturating_sub(EXPIRY_DELAY_MS).to_be_bytes()]);
    loop {
        let mut keys = Vec::new();
        for (key, row) in user_access::scan(node, &prefix, after.take().as_ref(), KEYS_PER_COMMAND).await? {
            if let Row::AccessExpiry(row) = row
                && key < end
            {
                keys.push(row.key);
                after = Some(key);
            }
        }
        if keys.is_empty() {
            return Ok(());
        }
        commit(node, MaintainAccess { keys, ..MaintainAccess::default() }).await?;
    }
}
