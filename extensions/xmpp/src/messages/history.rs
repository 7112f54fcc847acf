//! Reads stored events: pages, single events, the position of a time, and the message that a client names by an id.

use stentor_proto::{
    ids::key_crc,
    method::{Method, messages::History},
    reason::Reason,
    record,
    v1::{EventKind, HistoryRequest, Item, Refusal, Related, Relation, item},
};

use super::{
    chat::Chat,
    ids::{SenderIds, StanzaId, is_id_field},
    state,
};
use crate::session::Session;

/// The sizes of the pages that are searched for a sender's id, from the newest event back.
const SEARCH_PAGES: [u32; 4] = [50, 250, 350, 350];
/// The most `seqs` of one request.
const MAX_SEQS: usize = 100;

/// A stored event. A message has the content of its latest edit.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) event: record::Event,
    pub(super) related: Related,
}

#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) entries: Vec<Entry>,
    /// The first and the last seq of the page, hidden ranges included.
    pub(super) range: Option<(u64, u64)>,
    pub(super) head: u64,
    pub(super) has_more: bool,
}

/// Whose messages an id can name. The two users of a chat can choose the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Author {
    Own,
    Other,
    Any,
}

impl Author {
    pub(super) fn matches(self, is_own: bool) -> bool {
        self == Self::Any || is_own == (self == Self::Own)
    }
}

pub(super) fn is_message(event: &record::Event) -> bool {
    matches!(event.header.kind(), EventKind::Message | EventKind::Action)
}

/// As [`Session::call_with_retries`], with an empty response for what the user cannot read any more.
pub(super) async fn read<M: Method>(session: &Session, request: M::Request) -> Result<M::Response, Refusal> {
    use Reason::{NotAParticipant, PermissionDenied, UnknownConversation, UnknownEvent};
    Box::pin(session.call_with_retries::<M>(request)).await.or_else(|refusal| {
        match Reason::from_code(&refusal.reason) {
            Some(UnknownConversation | UnknownEvent | NotAParticipant | PermissionDenied) => Ok(M::Response::default()),
            _ => Err(refusal),
        }
    })
}

pub(super) fn after(seq: u64, limit: u32) -> HistoryRequest {
    HistoryRequest { after_seq: Some(seq), limit, ..HistoryRequest::default() }
}

pub(super) fn before(seq: u64, limit: u32) -> HistoryRequest {
    HistoryRequest { before_seq: Some(seq), limit, ..HistoryRequest::default() }
}

pub(super) async fn page(chat: Chat<'_>, request: HistoryRequest) -> Result<Page, Refusal> {
    let request = HistoryRequest { conversation: chat.id.as_str().into(), ..request };
    let response = read::<History>(chat.session, request).await?;
    let key_crc = key_crc(chat.session.app.as_bytes(), chat.id.as_str().as_bytes());
    let decode = |bytes| record::decode(bytes, key_crc).map_err(|bad| Reason::Damaged.with(bad.to_string()));
    let mut page = Page { head: response.head, has_more: response.more, ..Page::default() };
    for Item { item } in &response.items {
        let (from, to) = match item {
            Some(item::Item::Hidden(hidden)) => (hidden.from, hidden.to),
            Some(item::Item::Record(bytes)) => {
                let mut event = decode(bytes)?;
                let seq = event.header.seq;
                let found = response.related.binary_search_by_key(&seq, |related| related.seq).ok();
                let found = found.and_then(|at| response.related.get(at));
                if let Some(related) = found.filter(|related| !related.edit.is_empty()) {
                    apply_edit(&mut event, decode(&related.edit)?);
                }
                page.entries.push(Entry { event, related: found.cloned().unwrap_or_default() });
                (seq, seq)
            }
            None => continue,
        };
        page.range = Some((page.range.map_or(from, |(first, _)| first), to));
    }
    Ok(page)
}

fn apply_edit(event: &mut record::Event, edit: record::Event) {
    let header = &mut event.header;
    (event.body, header.content_type, header.entities) = (edit.body, edit.header.content_type, edit.header.entities);
    header.fields.retain(|name, _| is_id_field(name));
    header.fields.extend(edit.header.fields.into_iter().filter(|(name, _)| !is_id_field(name)));
}

/// Visits those of the events that the user sees, deleted messages too. `seqs` ascend.
pub(super) async fn pick(
    chat: Chat<'_>,
    mut seqs: &[u64],
    at_least_seq: u64,
    mut visit: impl FnMut(Entry),
) -> Result<(), Refusal> {
    while !seqs.is_empty() {
        let asked: Vec<u64> = seqs.iter().copied().take(MAX_SEQS).collect();
        let last_asked = asked.last().copied().unwrap_or(u64::MAX);
        let request = HistoryRequest { seqs: asked, with_deleted: true, at_least_seq, ..HistoryRequest::default() };
        let page = page(chat, request).await?;
        let done = page.range.filter(|_| page.has_more).map_or(last_asked, |(_, last)| last);
        seqs = seqs.get(seqs.partition_point(|&seq| seq <= done).max(1)..).unwrap_or_default();
        page.entries.into_iter().for_each(&mut visit);
    }
    Ok(())
}

pub(super) async fn one(chat: Chat<'_>, seq: u64) -> Result<Option<Entry>, Refusal> {
    let mut found = None;
    pick(chat, &[seq], 0, |entry| found = Some(entry)).await?;
    Ok(found)
}

/// The seq after which the events from this time on begin.
pub(super) async fn position_at(chat: Chat<'_>, time_ms: u64) -> Result<u64, Refusal> {
    let request =
        HistoryRequest { around_ms: Some(time_ms), limit: 1, with_deleted: true, ..HistoryRequest::default() };
    let page = page(chat, request).await?;
    Ok(match (page.entries.first(), page.range) {
        (Some(entry), Some((_, last))) if entry.event.header.shown_ms() < time_ms => last,
        (_, Some((first, _))) => first.saturating_sub(1),
        (_, None) => page.head,
    })
}

/// The seq of an id, if it is known without a read.
pub(super) fn known_seq(chat: Chat<'_>, id: &str, author: Author) -> Option<u64> {
    match StanzaId::parse(id) {
        Some(parsed) => (parsed.tag == chat.tag).then_some(parsed.seq),
        None => chat.session.messages.lock().recent.seq_of(chat.id, id, author),
    }
}

/// The event with this id, among the newest ones if a sender chose the id.
pub(super) async fn find_event(chat: Chat<'_>, id: &str, author: Author) -> Result<Option<Entry>, Refusal> {
    if let Some(seq) = known_seq(chat, id, author) {
        return one(chat, seq).await;
    }
    let mut bound = u64::MAX;
    for limit in SEARCH_PAGES {
        let page = page(chat, HistoryRequest { with_deleted: true, ..before(bound, limit) }).await?;
        let found = page.entries.into_iter().rfind(|Entry { event, .. }| {
            SenderIds::of_event(&event.header).is_some_and(|ids| ids.contains(id))
                && author.matches(chat.is_own(&event.header.sender))
        });
        match page.range {
            Some((first, _)) if found.is_none() && page.has_more => bound = first,
            _ => return Ok(found),
        }
    }
    Ok(None)
}

/// The message with this id. The id of a correction stands for the message that it corrects.
pub(super) async fn find_message(chat: Chat<'_>, id: &str, author: Author) -> Result<Option<Entry>, Refusal> {
    state::sends_answered(chat.session).await;
    let found = match find_event(chat, id, author).await? {
        Some(Entry { event, .. }) if event.header.relation() == Relation::Edit => {
            one(chat, event.header.about_seq).await?
        }
        found => found,
    };
    Ok(found.filter(|entry| is_message(&entry.event)))
}
