//! Turns what the server returns into what it would return for a plain conversation. The server decides which events exist
//! and which are deleted, and the vault has their content.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;
use stentor_proto::{
    record,
    v1::{self, EntityKind, EventHeader, EventKind, HiddenReason, Relation, event::Content, item::Item},
};

use super::{Annotations, entry, entry_key, erase, record_hidden, relation_key};
use crate::{
    Cause, Error, MLS_TYPE, Result, Scan, UNDECRYPTABLE_TYPE,
    context::{Batch, Context, decode},
    device::header,
    groups::is_shut_out,
    pb::Payload,
    rows::{EncryptedConversation, VaultEntry},
};

const PLAIN_TEXT: &str = "text/plain; charset=utf-8";
/// The unread entries that are searched for mentions, and the most mentions that a list names.
const UNREAD_ENTRIES: usize = 1_000;
const MENTIONS: usize = 100;

/// What is shown for an encrypted event.
enum Shown {
    Content(Box<Payload>),
    Undecryptable(Cause),
    Deleted,
    Nothing,
}

/// Where a refusal has stopped the device in the log. Later events are not undecryptable: it has not tried them yet.
pub(crate) struct Stalled {
    pub(crate) position: u64,
    pub(crate) error: Error,
}

/// Renders the events of one conversation. Call [`Self::finish`] afterwards.
pub(crate) struct Renderer<'c> {
    context: &'c Context,
    row: &'c EncryptedConversation,
    is_approved: bool,
    stalled: Option<Stalled>,
    /// Erases the copies of what the server reports as gone.
    batch: Batch,
}

impl<'c> Renderer<'c> {
    pub(crate) fn new(
        context: &'c Context,
        row: &'c EncryptedConversation,
        is_approved: bool,
        stalled: Option<Stalled>,
    ) -> Self {
        Self { context, row, is_approved, stalled, batch: Batch::default() }
    }

    pub(crate) async fn finish(mut self) -> Result<()> {
        self.batch.write(self.context).await
    }

    /// Fails with the refusal that has kept the device from this event.
    async fn shown(&self, seq: u64, is_ciphertext: bool, vanishes_ms: u64) -> Result<Shown> {
        if !is_ciphertext {
            return Ok(Shown::Undecryptable(Cause::NotEncrypted));
        }
        Ok(match entry(self.context, &self.row.conversation, seq).await? {
            Some(VaultEntry { has_no_effect: true, .. }) => Shown::Nothing,
            Some(VaultEntry { payload: Some(payload), .. }) => Shown::Content(Box::new(payload)),
            Some(entry) if !self.is_approved && entry.cause == Cause::NotAMember.code() => {
                Shown::Undecryptable(Cause::NotApproved)
            }
            Some(entry) => Cause::from_code(entry.cause.as_bytes()).map_or(Shown::Deleted, Shown::Undecryptable),
            None if (1..=self.context.host.now_ms()).contains(&vanishes_ms) => Shown::Deleted,
            None if !self.is_approved => Shown::Undecryptable(Cause::NotApproved),
            None => match &self.stalled {
                Some(Stalled { position, error }) if seq > *position => return Err(error.clone()),
                _ => Shown::Undecryptable(Cause::NotAMember),
            },
        })
    }

    /// The content of an edit. A forged one leaves the message as it is.
    async fn edit(&self, seq: u64, target: u64, is_ciphertext: bool) -> Result<Option<Payload>> {
        Ok(match self.shown(seq, is_ciphertext, 0).await? {
            Shown::Content(payload) => {
                Some(*payload).filter(|it| it.relation() == Relation::Edit && it.about_seq == target)
            }
            Shown::Undecryptable(Cause::Forged | Cause::NotEncrypted) | Shown::Deleted | Shown::Nothing => None,
            Shown::Undecryptable(cause) => Some(undecryptable(cause)),
        })
    }

    /// An event is hidden if it needs earlier ones that the user, as a former participant, cannot fetch.
    pub(crate) async fn item(&mut self, item: v1::Item) -> Result<v1::Item> {
        match self.render(item.clone()).await {
            Err(error) if is_shut_out(&error) => {
                header(&item).map(|header| hidden(header.seq, HiddenReason::NotParticipant)).ok_or(error)
            }
            result => result,
        }
    }

    /// A damaged record passes unchanged, for the SDK to report.
    async fn render(&mut self, item: v1::Item) -> Result<v1::Item> {
        let (context, conversation) = (self.context, self.row.conversation.as_str());
        let event = match &item.item {
            Some(Item::Hidden(hidden)) => {
                return record_hidden(context, &mut self.batch, conversation, hidden).await.map(|()| item.clone());
            }
            Some(Item::Record(bytes)) => record::decode(bytes, self.key_crc()).ok(),
            None => None,
        };
        let Some(record::Event { mut header, body }) = event else { return Ok(item) };
        if header.erased {
            erase::entry(context, &mut self.batch, conversation, header.seq).await?;
            let is_annotation = header.relation() == Relation::Encrypted;
            return Ok(if is_annotation { withheld(header.seq) } else { item });
        }
        let is_ciphertext = header.content_type == MLS_TYPE;
        let shown = match header.relation() {
            _ if header.seq < self.row.from_seq => return Ok(item),
            Relation::Commit => {
                let reset = v1::CommitEvent::decode(body).unwrap_or_default().reset;
                return Ok(self.encode(&header, &v1::CommitEvent { reset, ..<_>::default() }.encode_to_vec()));
            }
            Relation::Edit => {
                let edit = self.edit(header.seq, header.about_seq, is_ciphertext).await?;
                edit.map_or(Shown::Nothing, |payload| Shown::Content(Box::new(payload)))
            }
            Relation::Encrypted => match self.shown(header.seq, true, 0).await? {
                Shown::Content(payload) => Shown::Content(payload),
                _ => Shown::Nothing,
            },
            Relation::ReactionAdded | Relation::ReactionRemoved | Relation::Voted | Relation::PollEnded => {
                Shown::Nothing
            }
            _ if is_message(header.kind()) => self.shown(header.seq, is_ciphertext, header.vanishes_ms).await?,
            _ => return Ok(item),
        };
        let payload = match shown {
            Shown::Nothing => return Ok(withheld(header.seq)),
            Shown::Content(payload) => *payload,
            Shown::Undecryptable(cause) => undecryptable(cause),
            Shown::Deleted => {
                header.erased = true;
                Payload::default()
            }
        };
        let body = fill(&mut header, payload);
        Ok(self.encode(&header, &body))
    }

    pub(crate) async fn page(&mut self, page: &mut v1::HistoryResponse) -> Result<()> {
        let mut messages = BTreeSet::new();
        for item in &mut page.items {
            *item = self.item(std::mem::take(item)).await?;
            let Some(Item::Record(bytes)) = &item.item else { continue };
            messages
                .extend(record::header(bytes).ok().filter(|it| is_message(it.kind()) && !it.erased).map(|it| it.seq));
        }
        for seq in self.annotated(&messages).await? {
            if let Err(at) = page.related.binary_search_by_key(&seq, |related| related.seq) {
                page.related.insert(at, v1::Related { seq, ..<_>::default() });
            }
        }
        for related in &mut page.related {
            if messages.contains(&related.seq) {
                self.related(related).await?;
            } else if related.seq >= self.row.from_seq {
                (related.edited_seq, related.edit) = (0, Bytes::new());
            }
        }
        Ok(())
    }

    /// Those of the messages that have an annotation or an edit. It seeks from one to the next, since a page can have gaps.
    async fn annotated(&self, messages: &BTreeSet<u64>) -> Result<Vec<u64>> {
        let (conversation, mut found, mut next) =
            (self.row.conversation.as_str(), Vec::new(), messages.first().copied());
        let to = relation_key(conversation, messages.last().copied().unwrap_or(0), u64::MAX);
        while let Some(seq) = next {
            let scan = Scan { from: relation_key(conversation, seq, 0), to: to.clone(), limit: 1, reverse: false };
            let Some((key, value)) = self.context.host.scan(scan).await?.pop() else { break };
            let target = decode::<VaultEntry>(&key, value)?.target().max(seq);
            found.extend(messages.get(&target));
            next = messages.range(target.saturating_add(1)..).next().copied().filter(|&later| later > seq);
        }
        Ok(found)
    }

    async fn related(&self, related: &mut v1::Related) -> Result<()> {
        if related.seq >= self.row.from_seq {
            (related.reactions, related.poll) = (Vec::new(), None);
        }
        let annotations = Annotations::read(self.context, &self.batch, &self.row.conversation, related.seq).await?;
        annotations.add_to(&mut related.reactions, &mut related.poll, &self.context.user);
        related.reactions_seq = related.reactions_seq.max(annotations.reactions_seq);
        if related.seq < self.row.from_seq && related.edited_seq < self.row.from_seq {
            return Ok(());
        }
        let edit = self.latest_edit(related.seq, related.edited_seq, &annotations).await?;
        (related.edited_seq, related.edit) = (0, Bytes::new());
        if let Some((seq, payload)) = edit {
            let mut header =
                EventHeader { seq, relation: Relation::Edit.into(), about_seq: related.seq, ..<_>::default() };
            let body = fill(&mut header, payload);
            (related.edited_seq, related.edit) = (seq, self.record(&header, &body));
        }
        Ok(())
    }

    /// The edit that the server names, or else the last valid one that the device has.
    async fn latest_edit(&self, seq: u64, named: u64, known: &Annotations) -> Result<Option<(u64, Payload)>> {
        // The server can name one that the device has not reached.
        let named =
            Some(named).filter(|&named| self.stalled.as_ref().is_none_or(|it| named <= it.position)).unwrap_or(0);
        for edited_seq in [named.max(known.edited_seq), known.edited_seq].into_iter().filter(|&it| it > seq) {
            if let Some(payload) = self.edit(edited_seq, seq, true).await? {
                return Ok(Some((edited_seq, payload)));
            }
        }
        Ok(None)
    }

    /// A message as the inbox has it.
    pub(crate) async fn event(&mut self, event: &mut v1::Event) -> Result<()> {
        if event.deleted {
            return erase::entry(self.context, &mut self.batch, &self.row.conversation, event.seq).await;
        }
        if !is_message(event.kind()) || event.seq.max(event.edited_seq) < self.row.from_seq {
            return Ok(());
        }
        if event.seq >= self.row.from_seq {
            let payload = match self.shown(event.seq, event.content_type == MLS_TYPE, event.vanishes_ms).await? {
                Shown::Content(payload) => *payload,
                Shown::Undecryptable(cause) => undecryptable(cause),
                Shown::Deleted | Shown::Nothing => {
                    (event.deleted, event.content, event.content_type, event.files) =
                        (true, None, String::new(), Vec::new());
                    return Ok(());
                }
            };
            event.files = attachments(&payload);
            set_content(event, payload);
            (event.reactions, event.poll) = (Vec::new(), None);
        }
        let annotations = Annotations::read(self.context, &self.batch, &self.row.conversation, event.seq).await?;
        annotations.add_to(&mut event.reactions, &mut event.poll, &self.context.user);
        event.reactions_seq = event.reactions_seq.max(annotations.reactions_seq);
        match self.latest_edit(event.seq, event.edited_seq, &annotations).await? {
            Some((seq, payload)) => {
                event.edited_seq = seq;
                set_content(event, payload);
            }
            None if event.seq < self.row.from_seq => set_content(event, undecryptable(Cause::Forged)),
            None => event.edited_seq = 0,
        }
        Ok(())
    }

    fn key_crc(&self) -> u32 {
        stentor_proto::ids::key_crc(self.context.app.as_bytes(), self.row.conversation.as_bytes())
    }

    fn record(&self, header: &EventHeader, body: &[u8]) -> Bytes {
        let mut out = Vec::new();
        record::encode(header, body, self.key_crc(), crc32fast::hash(body), &mut out);
        out.into()
    }

    fn encode(&self, header: &EventHeader, body: &[u8]) -> v1::Item {
        v1::Item { item: Some(Item::Record(self.record(header, body))) }
    }
}

fn is_message(kind: EventKind) -> bool {
    matches!(kind, EventKind::Message | EventKind::Action)
}

fn withheld(seq: u64) -> v1::Item {
    hidden(seq, HiddenReason::NotForYou)
}

fn hidden(seq: u64, reason: HiddenReason) -> v1::Item {
    v1::Item { item: Some(Item::Hidden(v1::Hidden { from: seq, to: seq, reason: reason.into() })) }
}

fn undecryptable(cause: Cause) -> Payload {
    Payload {
        content_type: UNDECRYPTABLE_TYPE.into(),
        body: Bytes::from_static(cause.code().as_bytes()),
        ..<_>::default()
    }
}

pub(super) fn attachments(payload: &Payload) -> Vec<v1::Attachment> {
    let attachment = |file: &v1::File| v1::Attachment {
        id: file.id.clone(),
        kind: file.kind,
        width: file.width,
        height: file.height,
    };
    payload.files.iter().map(attachment).collect()
}

/// Replaces the content fields of a header, and returns the body.
fn fill(header: &mut EventHeader, payload: Payload) -> Bytes {
    header.files = attachments(&payload);
    if header.relation() == Relation::Encrypted {
        (header.relation, header.role, header.subject) = (payload.relation, 0, payload.subject.into());
    } else if is_message(header.kind()) {
        header.kind = if payload.kind == 0 { EventKind::Message.into() } else { payload.kind };
    }
    (header.content_type, header.reaction) = (payload.content_type.into(), payload.reaction.into());
    (header.entities, header.fields, header.choices) = (payload.entities, payload.fields, payload.choices);
    payload.body
}

pub(super) fn set_content(event: &mut v1::Event, payload: Payload) {
    event.content_type = if payload.content_type.is_empty() { PLAIN_TEXT.into() } else { payload.content_type };
    let is_text = event.content_type.get(..5).is_some_and(|start| start.eq_ignore_ascii_case("text/"));
    let text = std::str::from_utf8(&payload.body).ok().filter(|_| is_text).map(str::to_owned);
    event.content = Some(text.map_or(Content::Body(payload.body), Content::Text));
    (event.entities, event.fields) = (payload.entities, payload.fields);
}

/// The unread messages that mention the device's user, ascending. The server cannot see mentions.
pub(crate) async fn mentions(context: &Context, conversation: &str, read: u64) -> Result<Vec<u64>> {
    let (from, to) = (entry_key(conversation, read.saturating_add(1)), entry_key(conversation, u64::MAX));
    let names_user = |entity: &v1::TextEntity| match entity.kind() {
        EntityKind::Mention => entity.value == context.user,
        kind => kind == EntityKind::MentionAll,
    };
    let mut seqs = Vec::new();
    for (key, value) in context.host.scan(Scan { from, to, limit: UNREAD_ENTRIES, reverse: true }).await? {
        let entry: VaultEntry = decode(&key, value)?;
        let is_mention = entry.payload.as_ref().is_some_and(|payload| payload.entities.iter().any(names_user));
        seqs.extend((is_mention && entry.target() == 0 && entry.sender != context.user).then_some(entry.seq));
    }
    seqs.truncate(MENTIONS);
    seqs.reverse();
    Ok(seqs)
}
