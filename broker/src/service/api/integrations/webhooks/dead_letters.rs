//! Lists, replays and drops a webhook's dead letters. An id is the conversation's slot and the serial number of the note, so
//! it stays valid when the shard is split. Both halves then have the note for a moment, and only that with the slot counts.

use std::{collections::BTreeSet, ops::Range};

use stentor_api::{
    Handlers,
    decisions::webhook::{consumer_name, notes},
};
use stentor_engine::slots::is_wrong_shard;
use stentor_proto::{
    Bytes, Message,
    ids::{AppId, ShardId, Slot},
    internal::{FeedNote, FeedProgress, WebhookBacklog},
    reason::Reason,
    text::quoted,
    v1::{
        DeadLetter, DeadLetterAction, FeedEntryKind, ListDeadLettersRequest, ListDeadLettersResponse, Refusal,
        ResolveDeadLettersRequest, ResolveDeadLettersResponse,
    },
};

use crate::service::api::Api;

const PAGE: usize = 100;
/// Notes per read.
const NOTES: u32 = 200;

/// Two numbers with this separator.
fn parse<T: std::str::FromStr>(text: &str, separator: char) -> Option<(T, u64)> {
    let (first, serial) = text.split_once(separator)?;
    Some((first.parse().ok()?, serial.parse().ok()?))
}

/// The slot and the serial number.
fn id_of(app: &AppId, note: &FeedNote) -> Option<(u16, u64)> {
    Some((Slot::of(app.as_str(), notes::conversation(&note.key)?).0, notes::serial(&note.key)?))
}

fn shown(app: &AppId, note: &FeedNote) -> Option<DeadLetter> {
    let (stored, (slot, serial)) = (WebhookBacklog::decode(note.value.clone()).ok()?, id_of(app, note)?);
    let events = (FeedEntryKind::Event.into(), stored.from_seq, stored.to_seq);
    let (kind, from_seq, to_seq) = stored.markers.first().map_or(events, |it| (it.kind, it.from_seq, it.to_seq));
    let (id, conversation) = (format!("{slot}-{serial}"), notes::conversation(&note.key)?.into());
    Some(DeadLetter { id, conversation, kind, from_seq, to_seq, failed_ms: stored.failed_ms, error: stored.error })
}

/// The data shards with their slots, by id.
fn placed(handlers: &Handlers) -> Result<Vec<(ShardId, Range<u16>)>, Refusal> {
    let placed: Vec<_> = handlers.feed_slots().into_iter().collect();
    if placed.is_empty() { Err(Reason::Unavailable.refusal()) } else { Ok(placed) }
}

/// A worker may have dropped notes of a child that the call has not visited. The call can be repeated.
fn being_split() -> Refusal {
    Reason::Unavailable.with("a shard is being split")
}

/// Call it after reading a shard's notes. It asks the leader, since a worker can learn of a split before the placement has it.
async fn check_slots(handlers: &Handlers, shard: ShardId, slots: &Range<u16>) -> Result<(), Refusal> {
    let confirmed = Box::pin(handlers.confirm_slots(shard, slots)).await;
    confirmed.map_err(|refusal| if is_wrong_shard(&refusal) { being_split() } else { refusal })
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
    let start = if request.after.is_empty() { Some((0, 0)) } else { parse::<u32>(&request.after, ':') };
    let start = start.ok_or_else(|| Reason::Malformed.invalid("after", quoted(&request.after), "`next` of a page"))?;
    let limit = if request.limit == 0 { PAGE } else { PAGE.min(request.limit as usize) };
    let (name, handlers) = (consumer_name(&super::get(api, app, &request.webhook).await?.id), api.handlers());
    let (shards, mut found) = (placed(&handlers)?, Vec::<(String, DeadLetter)>::new());
    for (shard, slots) in shards.iter().filter(|(shard, _)| shard.0 >= start.0) {
        let mut after = Some(notes::dead_key(if shard.0 == start.0 { start.1.saturating_add(1) } else { 0 }, ""));
        while let Some(key) = after.take().filter(|_| found.len() <= limit) {
            let page = or_none(handlers.list_notes(app, *shard, &name, notes::DEAD, &key, NOTES).await)?;
            found.extend(page.iter().filter_map(|note| {
                let (_, serial) = id_of(app, note).filter(|(slot, _)| slots.contains(slot))?;
                Some((format!("{}:{serial}", shard.0), shown(app, note)?))
            }));
            after = page.get(NOTES as usize - 1).map(|last| last.key.clone());
        }
        check_slots(&handlers, *shard, slots).await?;
        if found.len() > limit {
            break;
        }
    }
    let next = if found.len() > limit { found[limit - 1].0.clone() } else { String::new() };
    let dead_letters = found.into_iter().take(limit).map(|(_, letter)| letter).collect();
    Ok(ListDeadLettersResponse { dead_letters, next })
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
    let mut ids = BTreeSet::<(u16, u64)>::new();
    for id in &request.ids {
        ids.insert(
            parse(id, '-').ok_or_else(|| Reason::Malformed.invalid("ids", quoted(id), "the id of a dead letter"))?,
        );
    }
    let (name, handlers) = (consumer_name(&super::get(api, app, &request.webhook).await?.id), api.handlers());
    let (shards, mut resolved) = (placed(&handlers)?, 0);
    for (shard, slots) in shards {
        if !ids.iter().any(|(slot, _)| slots.contains(slot)) {
            continue;
        }
        let mut changes = Vec::new();
        for &id in ids.iter().filter(|(slot, _)| slots.contains(slot)) {
            let prefix = notes::dead_key(id.1, "");
            let listed = or_none(handlers.list_notes(app, shard, &name, &prefix, b"", NOTES).await)?;
            let Some(found) = listed.into_iter().find(|note| id_of(app, note) == Some(id)) else { continue };
            if action == DeadLetterAction::Replay {
                changes.push(FeedNote { key: notes::replay_key(&found.key), value: found.value });
            }
            changes.push(FeedNote { key: found.key, value: Bytes::new() });
            resolved += 1;
        }
        check_slots(&handlers, shard, &slots).await?;
        if !changes.is_empty() {
            let (consumer, end_slot) = (name.clone(), slots.end.into());
            let progress = FeedProgress { consumer, notes: changes, end_slot, ..FeedProgress::default() };
            match handlers.save_progress(app, shard, 0, vec![progress]).await {
                Err(refusal) if refusal.reason == Reason::FeedTaken.code() => return Err(being_split()),
                saved => saved?,
            }
        }
    }
    // Also if nothing was found: the first attempt of this request may have ended before this step.
    super::wake(api, app, &request.webhook).await?;
    Ok(ResolveDeadLettersResponse { resolved })
}
