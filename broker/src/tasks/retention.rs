//! Expires events older than their retention in the shards led here. It removes only events whose time it has read.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::{StreamExt, stream};
use stentor_engine::{
    command,
    conversation::{
        deletion::expire::{self, cutoff_ms, is_expired},
        encryption::{expired, is_encrypted},
    },
    effect::Outcome,
    key::{Entity, Parts, RowKey},
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::{AppId, ConversationId, Seq, Slot, key_crc},
    internal::RowName,
    reason::Reason,
    record,
};

use crate::{
    node::{Node, router},
    query::reader::{NotRead, Reader, bad_id},
    replica::shard::HostedShard,
};

/// Conversations that wait for a commit together.
const AT_ONCE: usize = 16;
/// Rows about events that one scan reads.
const ROWS: usize = 64;

/// Runs until the broker stops. It looks when the wall clock says so: brokers that restart often would never look otherwise.
pub(crate) async fn run(node: Arc<Node>) {
    let every_ms = node.config.store.expire_every_ms.max(100);
    loop {
        crate::node::space::sleep_unless_low(&node, Duration::from_millis(every_ms - node.wall_ms() % every_ms)).await;
        let Some(meta) = node.meta.view() else { continue };
        let retentions: BTreeMap<_, _> = meta.retentions.iter().map(|(app, ms)| (app.clone(), *ms)).collect();
        for hosted in node.replicas.all().iter().filter(|hosted| hosted.ready() && !node.meta.is_restoring()) {
            shard(&node, hosted, &retentions).await;
        }
        let led = |slot: Slot| {
            let hosted = node.replicas.get(node.meta.view()?.slots.shard_of(slot)?)?;
            (hosted.ready() && hosted.slots().contains(&slot.0) && !node.meta.is_restoring()).then_some(hosted)
        };
        Box::pin(super::bot_inboxes::expire(&node, led)).await;
        Box::pin(super::ledgers::expire(&node, led)).await;
    }
}

/// Visits only the conversations that the store's index reports as due.
async fn shard(node: &Node, hosted: &HostedShard, retentions: &BTreeMap<Bytes, u64>) {
    let mut expiring = hosted.reader.expiring(retentions, node.time().reached_ms);
    while hosted.ready() {
        let heads = match expiring.next_page().await {
            Ok(Some(heads)) => heads,
            Ok(None) => return,
            Err(why) => {
                tracing::warn!(event = "expiry_failed", shard = %hosted.shard, ?why, "old events stay until the next round");
                return;
            }
        };
        stream::iter(heads).for_each_concurrent(AT_ONCE, |head| conversation(node, hosted, head)).await;
    }
}

/// One that fails keeps no other from expiring.
async fn conversation(node: &Node, hosted: &HostedShard, head: RowKey) {
    let is_here = || Parts::of(head.as_bytes()).is_none_or(|parts| hosted.slots().contains(&parts.area));
    while hosted.ready() && is_here() {
        match step(node, hosted, &head).await {
            Ok(true) => {}
            Ok(false) => return,
            Err(_) if !is_here() => return,
            Err(why) => {
                tracing::warn!(event = "expiry_failed", shard = %hosted.shard, ?why, "old events stay until the next round");
                return;
            }
        }
    }
}

/// Removes a page of a conversation's events; whether there was one.
async fn step(node: &Node, hosted: &HostedShard, head: &RowKey) -> Result<bool, NotRead> {
    let meta = node.meta.view().ok_or(Reason::Unavailable)?;
    let parts = Parts::of(head.as_bytes()).ok_or(Reason::Internal)?;
    if meta.is_paused(parts.app) {
        return Ok(false);
    }
    let (app, id) = (AppId::new(parts.app).map_err(bad_id)?, ConversationId::new(parts.id).map_err(bad_id)?);
    let Reader { entity, view, .. } = Reader::open(hosted, app.as_str(), id.as_str(), "", true).await?;
    let own_ms = match &hosted.reader.rows(vec![entity.hold(), entity.details()]).await?[..] {
        [Some(_hold), _] => return Ok(false),
        [_, Some(Row::Details(row))] => row.details.as_ref().map_or(0, |details| details.retention_ms()),
        _ => 0,
    };
    let cutoff_ms = cutoff_ms([meta.retention_ms(parts.app), own_ms], node.time().reached_ms);
    let (Some(cutoff_ms), Some((from, to))) = (cutoff_ms, view.visible(Seq(0)).next()) else { return Ok(false) };
    let old = async |max_bytes| {
        let events = hosted.reader.stored_events(&entity, from, to, max_bytes).await?;
        let is_old = |event: &Bytes| record::header(event).is_ok_and(|it| it.shown_ms() < cutoff_ms);
        Ok::<_, NotRead>(Vec::from_iter(events.into_iter().take_while(is_old)))
    };
    // Mostly the first one is young enough.
    if old(1).await?.is_empty() {
        return Ok(false);
    }
    let (events, crc) = (old(limits::PAGE_BYTES).await?, key_crc(parts.app, parts.id));
    let first = Seq(from.0 + events.len() as u64);
    let keeps_commits = is_encrypted(view.row());
    let commits = events.iter().filter(|_| keeps_commits).filter_map(|it| expired::of(record::decode(it, crc).ok()?));
    let commits = commits.collect();
    let expire = expire::expire_encrypted(&app, &id, first, rows_before(hosted, &entity, first).await?, commits);
    // After a split, the rows that were read here may be incomplete.
    if !hosted.has(app.as_str(), id.as_str()) {
        return Ok(false);
    }
    let outcome = router::propose(node, hosted.shard, command::encode(&expire)).await.map_err(NotRead::Refused)?;
    Ok(outcome == Outcome::Done)
}

/// The rows that speak of events before `first`: about as many as a page has events, at most.
async fn rows_before(hosted: &HostedShard, entity: &Entity, first: Seq) -> Result<Vec<RowName>, NotRead> {
    let mut names = Vec::new();
    for kind in expire::kinds() {
        let (of, mut after) = (entity.key(kind, &[]), None);
        while names.len() < limits::PAGE_BYTES / record::PREFIX_BYTES {
            let mut rows = hosted.reader.scan(of.as_bytes(), after.as_ref(), ROWS).await?;
            rows.retain(|(key, _)| is_expired(&key.name(), first));
            names.extend(rows.iter().map(|(key, _)| key.name()));
            if rows.len() < ROWS {
                break;
            }
            after = rows.pop().map(|(key, _)| key);
        }
    }
    Ok(names)
}
