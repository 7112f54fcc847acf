//! Tells a user's encrypted conversations that the user's approved devices have changed, and removes the archive of a replaced
//! user key. The row keeps the slots that could not be reached, so that a retry forces no further commit elsewhere.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_engine::{
    command,
    key::{Entity, Kind, RowKey},
    rows::Row,
    slots,
    user::keys::{self, archive},
};
use stentor_proto::{
    Message,
    ids::{ConversationId, ShardId, Slot, UserId},
    internal::{ArchiveSweep, EncryptedAmong, KeyChangeRow, Lookup, change_keys::Change, lookup::What, lookup_done},
    key_queries::{Encrypted, IDS},
    method::Method,
    v1::Rpc,
};
use tokio::time::timeout;

use super::batch::Batch;
use crate::node::router;

/// Entries of the user's list that are handled together.
const SCAN_ROWS: usize = 1_000;
/// A shard that takes longer is left for the next attempt, since the user's next change waits for this one.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let user = UserId::new(batch.id).ok()?;
    let Some((_, Row::KeyChange(task))) = batch.rows().await?.pop() else { return None };
    let slots = tell_all(batch, &user, &task.slots).await?;
    if slots.is_empty() {
        sweep(batch, &user).await?;
    } else if slots == task.slots {
        return None;
    }
    let noted = Change::Noted(KeyChangeRow { version: task.version, slots });
    batch.propose(keys::change(&batch.app, &user, noted)).await.map(drop)
}

/// Tells the conversations in these slots, or all of them, and returns the slots that remain.
async fn tell_all(batch: &Batch<'_>, user: &UserId, only: &[u32]) -> Option<Vec<u32>> {
    let (app, view) = (batch.app.as_str(), batch.node.meta.view()?);
    let (of, slot) =
        (Entity::user(app, user.as_str()).key(Kind::UserConversation, &[]), |id: &str| Slot::of(app, id).0);
    let (mut after, mut remaining, mut unreachable) = (None::<RowKey>, BTreeSet::new(), BTreeSet::new());
    loop {
        let mut rows = batch.hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await.ok()?;
        let mut by_shard = BTreeMap::<ShardId, Vec<String>>::new();
        for (key, _) in rows.iter().filter(|(_, row)| matches!(row, Row::UserConversation(it) if !it.removed)) {
            let id = String::from_utf8_lossy(&key.name().sub).into_owned();
            if only.is_empty() || only.binary_search(&slot(&id).into()).is_ok() {
                by_shard.entry(view.slots.shard_of_id(app, &id)?).or_default().push(id);
            }
        }
        let parts: Vec<_> = by_shard.iter().flat_map(|(shard, ids)| ids.chunks(IDS).map(|ids| (*shard, ids))).collect();
        let mut attempts = Vec::with_capacity(parts.len());
        for &(shard, ids) in &parts {
            let is_skipped = unreachable.contains(&shard);
            attempts.push(async move { if is_skipped { None } else { tell(batch, user, shard, ids).await } });
        }
        for ((shard, ids), told) in parts.into_iter().zip(join_all(attempts).await) {
            if told.is_none() {
                unreachable.insert(shard);
                remaining.extend(ids.iter().map(|id| u32::from(slot(id))));
            }
        }
        if rows.len() < SCAN_ROWS {
            return Some(remaining.into_iter().collect());
        }
        after = rows.pop().map(|(key, _)| key);
    }
}

/// Tells the encrypted ones among conversations of one shard. One that is encrypted later reads the new keys by itself.
async fn tell(batch: &Batch<'_>, user: &UserId, shard: ShardId, ids: &[String]) -> Option<()> {
    let request = EncryptedAmong { conversations: ids.to_vec() }.encode_to_vec().into();
    let lookup = Lookup {
        shard: shard.0,
        app: batch.app.to_string(),
        user: user.to_string(),
        what: Some(What::Query(Rpc { method: Encrypted::PATH.into(), request })),
        admin: true,
        slots: slots::stated(&slots::of_ids(batch.app.as_str(), ids)?),
        ..Lookup::default()
    };
    let found = timeout(LOOKUP_TIMEOUT, Box::pin(router::lookup(batch.node, lookup))).await.ok()?.ok()?;
    let lookup_done::Result::Query(found) = found else { return None };
    let mut notes = Vec::new();
    for id in EncryptedAmong::decode(found).ok()?.conversations {
        notes.push(batch.propose(command::note_key_change(&batch.app, &ConversationId::new(&id).ok()?)));
    }
    join_all(notes).await.iter().all(Option::is_some).then_some(())
}

/// Removes the parts of earlier generations, which sort first.
async fn sweep(batch: &Batch<'_>, user: &UserId) -> Option<()> {
    let (entity, reader) = (Entity::user(batch.app.as_str(), user.as_str()), &batch.hosted.reader);
    let Some(Row::UserKeys(row)) = reader.row(&keys::keys_key(&entity)).await.ok()? else { return Some(()) };
    let (of, mut after) = (entity.key(Kind::ArchiveEntry, &[]), None);
    loop {
        let mut rows = reader.scan(of.as_bytes(), after.as_ref(), archive::SWEPT_AT_ONCE).await.ok()?;
        let subs = rows.iter().map(|(key, _)| key.name().sub);
        let subs: Vec<_> = subs.filter(|sub| archive::is_obsolete(sub, row.generation)).collect();
        if subs.is_empty() {
            return Some(());
        }
        batch.propose(keys::change(&batch.app, user, Change::Sweep(ArchiveSweep { subs }))).await?;
        after = rows.pop().map(|(key, _)| key);
    }
}
