//! Turns the feed's references into entries with their events. Events are read as history shows them, so what was deleted
//! has no content, also under a legal hold.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use stentor_api::SEARCH_CONSUMER;
use stentor_engine::{feed::Span, key::Entity};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    feed::{event_id, notice_id},
    ids::{ConversationId, Seq},
    internal::{ConversationRow, FeedEvents, FeedEventsRead, FeedItem, FeedRead},
    reason::Reason,
    v1::{Event, FeedEntry, FeedEntryKind, Item, item},
};

use super::MAX_ITEMS;
use crate::query::{
    Context, Query,
    access::Admin,
    reader::{NotRead, Reader, bad_id, conversation_of},
};

/// The most bytes of one response, apart from its last entry.
const MAX_BYTES: usize = 1024 * 1024;

/// One conversation of a response.
struct Source {
    id: String,
    entity: Entity,
    /// `None` if it is deleted.
    head: Option<ConversationRow>,
    /// Records that were read ahead, from `next_seq` on.
    records: VecDeque<Bytes>,
    next_seq: u64,
}

impl Source {
    /// The record of an event; `None` if it is gone. A miss reads on towards `upto`.
    async fn record(
        &mut self,
        cx: Context<'_>,
        seq: u64,
        (upto, bytes): (u64, usize),
    ) -> Result<Option<Bytes>, NotRead> {
        let Some(head) = self.head.filter(|head| (head.first_seq..head.next_seq).contains(&seq)) else {
            return Ok(None);
        };
        if self.records.is_empty() || self.next_seq != seq {
            let upto = Seq(upto.min(head.next_seq - 1));
            self.records = cx.hosted.reader.events(&self.entity, Seq(seq), upto, bytes).await?.into();
        }
        self.next_seq = seq + 1;
        Ok(self.records.pop_front())
    }

    /// An entry of a span, without id and event.
    fn entry(&self, app: &str, span: &Span) -> FeedEntry {
        let is_successor = |head: &ConversationRow| {
            head.deletion != 0 && span.to_seq < head.first_seq && span.time_ms < head.created_ms
        };
        FeedEntry {
            kind: span.kind as i32,
            app: app.into(),
            conversation: self.id.clone(),
            conversation_kind: self.head.filter(|head| !is_successor(head)).map_or(0, |head| head.kind),
            from_seq: span.from_seq,
            to_seq: span.to_seq,
            time_ms: span.time_ms,
            ..FeedEntry::default()
        }
    }
}

/// Reads the heads of all conversations together.
async fn sources(cx: Context<'_>, spans: &[Span]) -> Result<BTreeMap<Bytes, Source>, NotRead> {
    let mut all = Vec::new();
    for name in spans.iter().filter(|span| span.user == 0).map(|span| &span.conversation).collect::<BTreeSet<_>>() {
        let id = ConversationId::check(name).map_err(|_| Reason::Damaged)?;
        let entity = Entity::conversation(&cx.lookup.app, id);
        all.push((name.clone(), Source { id: id.into(), entity, head: None, records: VecDeque::new(), next_seq: 0 }));
    }
    let heads = cx.hosted.reader.rows(all.iter().map(|(_, source)| source.entity.head()).collect()).await?;
    for ((_, source), head) in all.iter_mut().zip(heads) {
        source.head = conversation_of(head)?;
    }
    Ok(all.into_iter().collect())
}

/// For each span of events, the last seq that later spans of its conversation reach without a gap.
fn run_ends(spans: &[Span]) -> Vec<u64> {
    let (mut later, mut ends) = (BTreeMap::<&Bytes, (u64, u64)>::new(), vec![0; spans.len()]);
    for (span, end) in spans.iter().zip(&mut ends).rev().filter(|(span, _)| span.kind == FeedEntryKind::Event) {
        let next = later.get(&span.conversation).filter(|(from, _)| *from == span.to_seq + 1);
        *end = next.map_or(span.to_seq, |(_, end)| *end);
        later.insert(&span.conversation, (span.from_seq, *end));
    }
    ends
}

/// The entries of these spans, in order, up to the read's `max_bytes`. Each conversation usually takes one read of events.
pub(super) async fn items(cx: Context<'_>, spans: &[Span], read: &FeedRead) -> Result<Vec<FeedItem>, NotRead> {
    let (app, total) = (cx.lookup.app.as_str(), spans.iter().map(Span::entries).sum::<u64>());
    let max_bytes = if read.max_bytes == 0 { limits::PAGE_BYTES } else { MAX_BYTES.min(read.max_bytes as usize) };
    let (mut sources, mut items, mut bytes) = (sources(cx, spans).await?, Vec::new(), 0);
    for (span, run_end) in spans.iter().zip(run_ends(spans)) {
        if span.user != 0 {
            items.push(FeedItem { position: span.start + 1, entry: Some(user_entry(span)) });
            continue;
        }
        let source = sources.get_mut(&span.conversation).ok_or(Reason::Internal)?;
        for (seq, position) in (span.from_seq..).zip(span.start + 1..=span.start + span.entries()) {
            if bytes >= max_bytes {
                return Ok(items);
            }
            let mut entry = source.entry(app, span);
            let mut record_bytes = 0;
            if span.kind == FeedEntryKind::Event {
                // Each conversation reads ahead by its share, which bounds the memory of all of them.
                let share = (max_bytes as u64 * (run_end - seq + 1) / total) as usize;
                let event = source.record(cx, seq, (run_end, share)).await.and_then(|record| {
                    record_bytes = record.as_ref().map_or(0, Bytes::len);
                    record.map(|record| event(cx, &source.id, record, read.with_content)).transpose()
                });
                let is_damaged = match &event {
                    Ok(None) => source.head.is_some_and(|head| (head.first_seq..head.next_seq).contains(&seq)),
                    Err(NotRead::Refused(refusal)) => refusal.reason == Reason::Damaged.code(),
                    _ => false,
                };
                if is_damaged && read.consumer == SEARCH_CONSUMER {
                    // The event may have changed any earlier one. The indexer reads them all once it can.
                    (entry.kind, entry.from_seq, entry.to_seq) = (FeedEntryKind::Restored as i32, 1, seq);
                    bytes += entry.encoded_len();
                    items.push(FeedItem { position, entry: Some(entry) });
                    continue;
                }
                // Only an interrupted removal of the app lets another event take the seq.
                let event = event?.filter(|event| event.time_ms == span.time_ms);
                entry.event = Some(event.unwrap_or_else(|| Event { seq, deleted: true, ..Event::default() }));
                (entry.id, entry.from_seq, entry.to_seq) = (event_id(app, &source.id, seq), seq, seq);
            } else {
                entry.id = notice_id(app, &source.id, span.kind, position, span.time_ms);
            }
            bytes += entry.encoded_len().max(record_bytes);
            items.push(FeedItem { position, entry: Some(entry) });
        }
    }
    Ok(items)
}

/// Its conversation can be in another shard.
fn user_entry(span: &Span) -> FeedEntry {
    FeedEntry {
        id: span.user.to_string(),
        conversation: String::from_utf8_lossy(&span.conversation).into_owned(),
        from_seq: span.from_seq,
        to_seq: span.to_seq,
        time_ms: span.time_ms,
        event: Some(Event { relation: span.relation.into(), ..Event::default() }),
        ..FeedEntry::default()
    }
}

fn event(cx: Context<'_>, conversation: &str, record: Bytes, with_content: bool) -> Result<Event, NotRead> {
    let item = Item { item: Some(item::Item::Record(record)) };
    let mut event = stentor_api::named(&cx.lookup.app, conversation, &[item])?.pop().ok_or(Reason::Internal)?;
    // Its timer may be late.
    let has_vanished = event.content.is_some() && (1..=cx.now.0).contains(&event.vanishes_ms);
    if has_vanished {
        (event.deleted, event.content_type, event.files) = (true, String::new(), Vec::new());
    }
    if has_vanished || !with_content {
        (event.content, event.details, event.entities, event.fields) = Default::default();
    }
    Ok(event)
}

impl Query for FeedEventsRead {
    type Response = FeedEvents;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedEvents, NotRead> {
        let (app, id) = (cx.lookup.app.as_str(), ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?);
        let entity = Entity::conversation(app, id);
        let Some(head) = conversation_of(cx.hosted.reader.row(&entity.head()).await?)? else {
            return Ok(FeedEvents::default());
        };
        let view = Reader::open(cx.hosted, app, id, "", true).await?.view;
        let last = if self.to_seq == 0 { view.head().0 } else { self.to_seq.min(view.head().0) };
        let Some((from, to)) = view.visible(Seq(self.from_seq.saturating_sub(1))).next().filter(|it| it.0.0 <= last)
        else {
            return Ok(FeedEvents::default());
        };
        let max = if self.max_entries == 0 { MAX_ITEMS } else { self.max_entries.min(MAX_ITEMS) };
        let to = Seq(to.0.min(last).min(from.0 + u64::from(max) - 1));
        let mut entries = Vec::new();
        for record in cx.hosted.reader.events(&entity, from, to, limits::PAGE_BYTES).await? {
            let event = event(cx, id, record, self.with_content)?;
            entries.push(FeedEntry {
                id: event_id(app, id, event.seq),
                kind: FeedEntryKind::Event as i32,
                app: app.into(),
                conversation: id.into(),
                conversation_kind: head.kind,
                from_seq: event.seq,
                to_seq: event.seq,
                time_ms: event.time_ms,
                event: Some(event),
            });
        }
        let next_seq = from.0 + (entries.len() as u64).max(1);
        Ok(FeedEvents { entries, next_seq: if next_seq > last { 0 } else { next_seq } })
    }
}
