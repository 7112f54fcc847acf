//! Lists, replays and drops a webhook's dead letters. An id is the shard and the serial number of the note.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::webhook::{consumer_name, notes};
use stentor_proto::{
    Bytes, Message,
    ids::{AppId, ShardId},
    internal::{FeedNote, FeedProgress, WebhookBacklog},
    reason::Reason,
    text::quoted,
    v1::{
        DeadLetter, DeadLetterAction, FeedEntryKind, ListDeadLettersRequest, ListDeadLettersResponse, Refusal,
        ResolveDeadLettersRequest, ResolveDeadLettersResponse,
    },
};

use super::super::Api;

const PAGE: usize = 100;

fn parse(field: &str, id: &str) -> Result<(ShardId, u64), Refusal> {
    let parsed =
        id.split_once('-').and_then(|(shard, serial)| Some((ShardId(shard.parse().ok()?), serial.parse().ok()?)));
    parsed.ok_or_else(|| Reason::Malformed.invalid(field, quoted(id), "the id of a dead letter"))
}

fn shown(shard: ShardId, note: FeedNote) -> Option<DeadLetter> {
    let stored = WebhookBacklog::decode(note.value).ok()?;
    let events = (FeedEntryKind::Event.into(), stored.from_seq, stored.to_seq);
    let (kind, from_seq, to_seq) = stored.markers.first().map_or(events, |it| (it.kind, it.from_seq, it.to_seq));
    let (id, conversation) =
        (format!("{}-{}", shard.0, notes::serial(&note.key)?), notes::conversation(&note.key)?.into());
    Some(DeadLetter { id, conversation, kind, from_seq, to_seq, failed_ms: stored.failed_ms, error: stored.error })
}

/// A shard in which the consumer is not open yet has no dead letters.
fn or_none(listed: Result<Vec<FeedNote>, Refusal>) -> Result<Vec<FeedNote>, Refusal> {
    listed
        .or_else(|refusal| if refusal.reason == Reason::UnknownConsumer.code() { Ok(Vec::new()) } else { Err(refusal) })
}

pub(crate) async fn list(
    api: &Api,
    app: &AppId,
    request: ListDeadLettersRequest,
) -> Result<ListDeadLettersResponse, Refusal> {
    let start = if request.after.is_empty() { (ShardId(0), 0) } else { parse("after", &request.after)? };
    let limit = if request.limit == 0 { PAGE } else { PAGE.min(request.limit as usize) };
    let (name, handlers) = (consumer_name(&super::get(api, app, &request.webhook).await?.id), api.handlers());
    let mut dead_letters: Vec<DeadLetter> = Vec::new();
    for shard in handlers.feed_shards()? {
        if shard < start.0 {
            continue;
        }
        let after = notes::dead_key(if shard == start.0 { start.1.saturating_add(1) } else { 0 }, "");
        let missing = (limit + 1 - dead_letters.len()) as u32;
        let page = or_none(handlers.list_notes(app, shard, &name, notes::DEAD, &after, missing).await)?;
        dead_letters.extend(page.into_iter().filter_map(|note| shown(shard, note)));
        if dead_letters.len() > limit {
            dead_letters.truncate(limit);
            return Ok(ListDeadLettersResponse { next: dead_letters[limit - 1].id.clone(), dead_letters });
        }
    }
    Ok(ListDeadLettersResponse { dead_letters, next: String::new() })
}

pub(crate) async fn resolve(
    api: &Api,
    app: &AppId,
    request: ResolveDeadLettersRequest,
) -> Result<ResolveDeadLettersResponse, Refusal> {
    let action = request.action();
    if action == DeadLetterAction::Unspecified {
        return Err(Reason::Malformed.invalid("action", request.action, "replay or drop"));
    }
    if request.ids.is_empty() {
        return Err(Reason::Malformed.with("`ids` is required"));
    }
    Reason::Malformed.at_most("ids", request.ids.len(), PAGE, "entries")?;
    let mut by_shard: BTreeMap<ShardId, BTreeSet<u64>> = BTreeMap::new();
    for id in &request.ids {
        let (shard, serial) = parse("ids", id)?;
        by_shard.entry(shard).or_default().insert(serial);
    }
    let (name, handlers) = (consumer_name(&super::get(api, app, &request.webhook).await?.id), api.handlers());
    let mut resolved = 0;
    for shard in handlers.feed_shards()? {
        let mut changes = Vec::new();
        for serial in by_shard.remove(&shard).unwrap_or_default() {
            let prefix = notes::dead_key(serial, "");
            let Some(found) = or_none(handlers.list_notes(app, shard, &name, &prefix, b"", 1).await)?.pop() else {
                continue;
            };
            if action == DeadLetterAction::Replay {
                changes.push(FeedNote { key: notes::replay_key(&found.key), value: found.value });
            }
            changes.push(FeedNote { key: found.key, value: Bytes::new() });
            resolved += 1;
        }
        if !changes.is_empty() {
            let progress = FeedProgress { consumer: name.clone(), notes: changes, ..FeedProgress::default() };
            handlers.save_progress(app, shard, 0, vec![progress]).await?;
        }
    }
    // Also if nothing was found: the first attempt of this request may have ended before this step.
    super::wake(api, app, &request.webhook).await?;
    Ok(ResolveDeadLettersResponse { resolved })
}
