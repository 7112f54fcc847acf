//! Applies the events of a conversation to the vault, in the order of the log. The server cannot check encrypted content, so
//! every receiver checks it here.
//!
//! An edit counts only from the message's sender, and an edit of a poll voids its earlier votes.

use prost::Message;
use stentor_content::{entities, fields};
use stentor_proto::{
    ids::Seq,
    method::messages,
    reason::Reason,
    record::Event,
    v1::{self, EventHeader, EventKind, FileKind, HiddenReason, Refusal, Relation},
};

use super::{Annotations, aside, entry_key, erase, missing, put, readers, relation_key};
use crate::{
    Cause, Result,
    context::{Batch, Context, decode, prefix},
    device::{header, unless_final},
    pb::Payload,
    rows::VaultEntry,
};

/// The limits of plain messages.
const CONTENT_TYPE_BYTES: usize = 128;
const REACTION_BYTES: usize = 64;
const FILE_NAME_BYTES: usize = 255;
const PREVIEW_BYTES: usize = 128;
const PICTURE_TYPES: [&str; 4] = ["image/jpeg", "image/png", "image/webp", "image/gif"];
/// Not every reader can decode these, so they are pictures only with a thumbnail.
const HEIF_TYPES: [&str; 3] = ["image/heic", "image/heif", "image/avif"];

/// Applies one event. `opened` is the result of decrypting it, if the device was in its group.
pub(crate) async fn record(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    event: &Event,
    opened: Option<Result<Payload, Cause>>,
) -> Result<()> {
    let header = &event.header;
    match (header.relation(), opened) {
        (_, _) if header.erased => erase::event(context, batch, conversation, header).await,
        (_, Some(opened)) => store(context, batch, conversation, header, opened).await,
        (Relation::Deleted, _) => erase::entry(context, batch, conversation, header.about_seq).await,
        (Relation::Cleared, _) => erase::before(context, batch, conversation, header.seq).await,
        (Relation::Opened, _) => start_timers(context, batch, conversation, header).await,
        (Relation::Erased, _) => {
            for seq in v1::Erasure::decode(event.body.clone()).unwrap_or_default().contents {
                erase::entry(context, batch, conversation, seq).await?;
            }
            Ok(())
        }
        (Relation::Details, _) => {
            let details = v1::Details::decode(event.body.clone()).unwrap_or_default();
            details.retention_ms.into_iter().for_each(|ms| batch.put(prefix("e", conversation), &ms));
            if let Some(row) = batch.get(context, &prefix("c", conversation)).await? {
                erase::set_vanishing(batch, &row, &details);
            }
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Gives content to an event that the device could not decrypt. Returns whether it was missing.
pub(crate) async fn fill(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    header: &EventHeader,
    payload: Payload,
) -> Result<bool> {
    let key = entry_key(conversation, header.seq);
    if !batch.get::<VaultEntry>(context, &key).await?.is_some_and(|entry| missing::is_wanted(&entry)) {
        return Ok(false);
    }
    store(context, batch, conversation, header, Ok(payload)).await?;
    // Its edits can have come first.
    let (from, to) = (relation_key(conversation, header.seq, 0), relation_key(conversation, header.seq, u64::MAX));
    for (name, value) in batch.range(context, from, to).await? {
        let change: VaultEntry = decode(&name, value)?;
        if change.payload.is_some_and(|it| it.relation() == Relation::Edit)
            && let Some(entry) = batch.get::<VaultEntry>(context, &key).await?
        {
            put(context, batch, &VaultEntry { edited_seq: change.seq, ..entry })?;
        }
    }
    Ok(true)
}

/// Notes an own message whose text the device has erased before the server, which rounds the time up.
pub(crate) fn record_vanished(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    header: &EventHeader,
) -> Result<()> {
    let (seq, time_ms, vanishes_ms) = (header.seq, header.shown_ms(), header.vanishes_ms);
    put(context, batch, &VaultEntry { conversation: conversation.into(), seq, time_ms, vanishes_ms, ..<_>::default() })
}

/// Erases what the server has removed. Other hidden ranges can become visible again.
pub(crate) async fn record_hidden(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    hidden: &v1::Hidden,
) -> Result<()> {
    let seqs = hidden.from..hidden.to.saturating_add(1);
    match hidden.reason() {
        _ if is_lost(hidden) => aside::put(context, batch, conversation, seqs).await,
        HiddenReason::Retention | HiddenReason::Redacted => erase::range(context, batch, conversation, seqs).await,
        _ => Ok(()),
    }
}

/// Whether a restore or a rescue has skipped these seqs. The server reports them like expired ones.
pub(crate) fn is_lost(hidden: &v1::Hidden) -> bool {
    let is_floor = |seq: u64| seq > 0 && Seq(seq).follows(Seq(0));
    hidden.reason() == HiddenReason::Retention
        && hidden.from > 1
        && (is_floor(hidden.to) || is_floor(hidden.to.saturating_add(1)))
}

async fn store(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    header: &EventHeader,
    opened: Result<Payload, Cause>,
) -> Result<()> {
    if header.seq < batch.get::<u64>(context, &prefix("b", conversation)).await?.unwrap_or(0) {
        return Ok(());
    }
    let known = batch.get::<VaultEntry>(context, &entry_key(conversation, header.seq)).await?;
    // The archive can be ahead of the stream.
    if let Some(known) = known.as_ref().filter(|known| known.cause.is_empty() || opened.is_err()) {
        return missing::add_if_absent(context, batch, known, header).await;
    }
    let mut entry = VaultEntry {
        conversation: conversation.into(),
        seq: header.seq,
        sender: String::from_utf8_lossy(&header.sender).into(),
        time_ms: header.shown_ms(),
        vanishes_ms: header.vanishes_ms,
        vanishes_from_read: header.vanish_after_read_ms > 0,
        is_moderator: header.relation() == Relation::Encrypted && header.role() == v1::Role::Admin,
        ..VaultEntry::default()
    };
    if let Some(known) = known {
        missing::remove(context, batch, &known)?;
        batch.remove(entry_key(conversation, header.seq));
        // A reader can have started its timer since.
        entry.vanishes_ms = known.vanishes_ms;
    }
    match opened.and_then(|payload| accept(payload, header)) {
        Ok(payload) => entry.payload = Some(payload),
        Err(cause) => entry.cause = cause.code().into(),
    }
    if entry.target() > 0 && !relate(context, batch, &mut entry).await? {
        return Ok(());
    }
    readers::store(context, batch, &mut entry, true).await?;
    missing::add(context, batch, &entry, header)?;
    put(context, batch, &entry)
}

/// Ties an edit or an annotation to its message. Returns whether the entry is to be kept.
async fn relate(context: &Context, batch: &mut Batch, entry: &mut VaultEntry) -> Result<bool> {
    let conversation = entry.conversation.clone();
    let target = batch.get::<VaultEntry>(context, &entry_key(&conversation, entry.target())).await?;
    let (author, vanishes_ms) = match &target {
        Some(target) if target.is_deleted() => return Ok(false),
        Some(target) => (target.sender.clone(), target.vanishes_ms),
        None => match read_header(context, &conversation, entry.target()).await? {
            Some(header) => (String::from_utf8_lossy(&header.sender).into(), header.vanishes_ms),
            None => return Ok(false),
        },
    };
    entry.vanishes_ms = vanishes_ms;
    if entry.payload.as_ref().is_some_and(|it| it.relation() != Relation::Edit) {
        let mut annotations = Annotations::read(context, batch, &conversation, entry.target()).await?;
        let is_kept = annotations.has_room_for(&entry.sender);
        entry.has_no_effect = !annotations.apply(entry);
        return Ok(is_kept);
    }
    if author != entry.sender || target.as_ref().is_some_and(|target| target.target() > 0) {
        (entry.payload, entry.cause) = (None, Cause::Forged.code().into());
    } else if let Some(target) = target {
        put(context, batch, &VaultEntry { edited_seq: entry.seq.max(target.edited_seq), ..target })?;
    }
    Ok(true)
}

/// The header of a message that the vault lacks, such as one from before the encryption; `None` if it is hidden or deleted.
async fn read_header(context: &Context, conversation: &str, seq: u64) -> Result<Option<EventHeader>> {
    let (conversation, after_seq) = (conversation.into(), Some(seq.saturating_sub(1)));
    let request = v1::HistoryRequest { conversation, after_seq, limit: 1, at_least_seq: seq, ..<_>::default() };
    let page = unless_final(context.call::<messages::History>(request).await)?.unwrap_or_default();
    Ok(page.items.first().and_then(header).filter(|header| header.seq == seq && !header.erased))
}

/// The messages of a range have been read, which starts their lifetime.
async fn start_timers(context: &Context, batch: &mut Batch, conversation: &str, header: &EventHeader) -> Result<()> {
    let (from, to) =
        (entry_key(conversation, header.from_seq), entry_key(conversation, header.about_seq.saturating_add(1)));
    for (key, value) in batch.range(context, from, to).await? {
        let entry: VaultEntry = decode(&key, value)?;
        if entry.vanishes_from_read && (1..entry.vanishes_ms).contains(&header.vanishes_ms) {
            put(context, batch, &VaultEntry { vanishes_ms: header.vanishes_ms, ..entry })?;
        }
    }
    Ok(())
}

/// The payload, if it is valid and belongs to this event.
fn accept(mut payload: Payload, header: &EventHeader) -> Result<Payload, Cause> {
    let is_annotation = matches!(
        payload.relation(),
        Relation::ReactionAdded | Relation::ReactionRemoved | Relation::Voted | Relation::PollEnded
    );
    let relation = if is_annotation { Relation::Encrypted.into() } else { payload.relation };
    if relation != header.relation || payload.about_seq != header.about_seq || payload.about_seq >= header.seq {
        return Err(Cause::Forged);
    }
    if !is_annotation && !matches!(payload.relation(), Relation::Unspecified | Relation::Reply | Relation::Edit) {
        return Err(Cause::Invalid);
    }
    check(&payload).map_err(|_| Cause::Invalid)?;
    // A sender must not describe the files of another message.
    let is_own = |file: &v1::File| header.files.iter().any(|attached| attached.id == file.id);
    let files = std::mem::take(&mut payload.files).into_iter().filter(is_own).take(header.files.len());
    if !super::is_change(payload.relation()) {
        payload.files = files.map(described).collect();
    }
    Ok(payload)
}

/// The rules that the server applies to plain content.
pub(crate) fn check(payload: &Payload) -> Result<(), Refusal> {
    let Payload { content_type, reaction, .. } = payload;
    if !is_media_type(content_type) {
        return Err(
            Reason::BadContentType.with(format!("expected at most {CONTENT_TYPE_BYTES} bytes of printable ASCII"))
        );
    }
    if !matches!(payload.kind(), EventKind::Unspecified | EventKind::Message | EventKind::Action) {
        return Err(Reason::BadKind.invalid("kind", payload.kind, "EVENT_KIND_MESSAGE or _ACTION"));
    }
    let is_reaction = matches!(payload.relation(), Relation::ReactionAdded | Relation::ReactionRemoved);
    if is_reaction == reaction.is_empty() || reaction.len() > REACTION_BYTES || reaction.chars().any(char::is_control) {
        return Err(
            Reason::BadReaction.with(format!("expected 1 to {REACTION_BYTES} bytes without control characters"))
        );
    }
    let is_ascending = payload.choices.is_sorted_by(|a, b| a < b);
    if !is_ascending || payload.choices.last().is_some_and(|&last| last >= entities::POLL_OPTIONS) {
        return Err(Reason::BadVote.with("`choices` must name each option once"));
    }
    if !payload.subject.is_empty() && stentor_proto::ids::UserId::check(payload.subject.as_bytes()).is_err() {
        return Err(Reason::BadId.with("`user` is not a user id"));
    }
    entities::check(&payload.entities, &payload.body)?;
    fields::check(&payload.fields, &payload.entities)
}

fn is_media_type(text: &str) -> bool {
    text.len() <= CONTENT_TYPE_BYTES && text.bytes().all(|byte| (b' '..=b'~').contains(&byte))
}

/// What a sender may say about a file. No gateway has inspected it, and an address could make a reader contact any host.
pub(super) fn described(file: v1::File) -> v1::File {
    let content_type = Some(file.content_type.clone()).filter(|it| is_media_type(it)).unwrap_or_default();
    let has_thumbnail = file.key.as_ref().is_some_and(|key| key.thumbnail_bytes > 0);
    let fits = match file.kind() {
        FileKind::Unspecified => false,
        FileKind::Picture if HEIF_TYPES.contains(&content_type.as_str()) => has_thumbnail,
        FileKind::Picture | FileKind::Sticker => PICTURE_TYPES.contains(&content_type.as_str()),
        FileKind::Video => content_type.starts_with("video/"),
        FileKind::Audio | FileKind::Voice => content_type.starts_with("audio/") || content_type.starts_with("video/"),
    };
    let mut name = String::new();
    for c in file.name.chars().filter(|c| !c.is_control()) {
        if name.len() + c.len_utf8() > FILE_NAME_BYTES {
            break;
        }
        name.push(c);
    }
    let small = |bytes: bytes::Bytes| Some(bytes).filter(|it| it.len() <= PREVIEW_BYTES).unwrap_or_default();
    v1::File {
        id: file.id,
        name,
        content_type,
        size: file.size,
        kind: if fits { file.kind } else { 0 },
        width: file.width,
        height: file.height,
        duration_ms: file.duration_ms,
        waveform: small(file.waveform),
        thumbhash: small(file.thumbhash),
        has_thumbnail,
        key: file.key,
        ..v1::File::default()
    }
}
