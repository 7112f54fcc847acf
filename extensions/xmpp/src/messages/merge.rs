//! Reads one page of an archive from several conversations. Their events are merged by time and then by the
//! conversation's tag; those of one conversation keep the order of their seqs.

use std::collections::VecDeque;

use futures_util::future::try_join_all;
use stentor_proto::{
    ids::ConversationId,
    reason::Reason,
    record::Event,
    v1::{Refusal, Relation},
};

use super::{chat::Chat, history, ids::StanzaId, render};
use crate::session::Session;

/// A page ends after this many bytes of content.
const MAX_PAGE_BYTES: usize = 256 * 1024;
/// Reads of one conversation for one page. Only long runs of events without a stanza need more than one.
const MAX_READS: usize = 64;
const CONCURRENT_READS: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Query {
    pub(super) start_ms: Option<u64>,
    pub(super) end_ms: Option<u64>,
    pub(super) after: Option<StanzaId>,
    pub(super) before: Option<StanzaId>,
    /// The page is the last one of the range, and not the first.
    pub(super) is_backward: bool,
    pub(super) max: usize,
}

pub(super) struct Source {
    pub(super) conversation: ConversationId,
    /// No event is later.
    pub(super) newest_ms: u64,
}

/// The oldest first.
pub(super) struct Found {
    pub(super) events: Vec<(ConversationId, Event)>,
    pub(super) has_more: bool,
}

/// Events in the direction of the query, with their keys. If it `has_more`, nothing is known beyond the last one.
struct Run<T> {
    items: VecDeque<Item<T>>,
    has_more: bool,
}

struct Item<T> {
    /// The time and the conversation's tag.
    key: (u64, u64),
    bytes: usize,
    value: T,
}

impl<T> Run<T> {
    fn empty() -> Self {
        Self { items: VecDeque::new(), has_more: false }
    }

    /// Adds an item, unless the page is full.
    fn push(&mut self, item: Item<T>, bytes: &mut usize, max: usize) -> bool {
        self.has_more = self.items.len() >= max || *bytes >= MAX_PAGE_BYTES;
        if !self.has_more {
            *bytes += item.bytes;
            self.items.push_back(item);
        }
        !self.has_more
    }

    fn merge(mut self, mut other: Self, query: &Query) -> Self {
        let (mut merged, mut bytes) = (Self::empty(), 0);
        loop {
            let next = match (self.items.front(), other.items.front()) {
                (None, _) if self.has_more => return Self { has_more: true, ..merged },
                (_, None) if other.has_more => return Self { has_more: true, ..merged },
                (Some(own), Some(others)) if (own.key < others.key) == query.is_backward => other.items.pop_front(),
                _ => self.items.pop_front().or_else(|| other.items.pop_front()),
            };
            if !next.is_some_and(|item| merged.push(item, &mut bytes, query.max)) {
                return merged;
            }
        }
    }
}

/// `sources` are sorted by `newest_ms`, the latest first.
pub(super) async fn read(session: &Session, query: &Query, mut sources: Vec<Source>) -> Result<Found, Refusal> {
    let earliest_ms = query.start_ms.max(query.after.and_then(|id| id.time_ms)).unwrap_or_default();
    sources.retain(|source| source.newest_ms >= earliest_ms);
    let mut page = Run::empty();
    for chunk in sources.chunks(CONCURRENT_READS) {
        let is_too_old = |item: &Item<_>| chunk.iter().all(|source| source.newest_ms < item.key.0);
        if query.is_backward && page.has_more && page.items.back().is_some_and(is_too_old) {
            break;
        }
        let runs: Vec<_> = chunk.iter().map(|source| run(Chat::new(session, &source.conversation), query)).collect();
        page = try_join_all(runs).await?.into_iter().fold(page, |page, run| page.merge(run, query));
    }
    let mut events: Vec<_> = page.items.into_iter().map(|item| item.value).collect();
    if query.is_backward {
        events.reverse();
    }
    Ok(Found { events, has_more: page.has_more })
}

/// The seqs between which the query's events are, both exclusive.
async fn bounds(chat: Chat<'_>, query: &Query) -> Result<(u64, u64), Refusal> {
    // Events of the anchor's own millisecond come before it in conversations with a lower tag.
    let time_of = |id: StanzaId| id.time_ms.unwrap_or_default().saturating_add(u64::from(chat.tag < id.tag));
    let (own, foreign) = (|id: &StanzaId| id.tag == chat.tag, |id: &StanzaId| id.tag != chat.tag);
    let mut after = query.after.filter(own).map_or(0, |id| id.seq);
    if let Some(from_ms) = query.start_ms.max(query.after.filter(foreign).map(time_of)) {
        after = after.max(history::position_at(chat, from_ms).await?);
    }
    let mut before = query.before.filter(own).map_or(u64::MAX, |id| id.seq);
    let ends = [query.end_ms.map(|ms| ms.saturating_add(1)), query.before.filter(foreign).map(time_of)];
    if let Some(until_ms) = ends.into_iter().flatten().min() {
        before = before.min(history::position_at(chat, until_ms).await?.saturating_add(1));
    }
    Ok((after, before))
}

async fn run(chat: Chat<'_>, query: &Query) -> Result<Run<(ConversationId, Event)>, Refusal> {
    let (mut after, mut before) = bounds(chat, query).await?;
    let (mut run, mut bytes, mut limit) = (Run::empty(), 0, query.max as u32 + 8);
    for _ in 0..MAX_READS {
        if after.saturating_add(1) >= before {
            return Ok(run);
        }
        let request = if query.is_backward { history::before(before, limit) } else { history::after(after, limit) };
        let mut page = history::page(chat, request).await?;
        if query.is_backward {
            page.entries.reverse();
        }
        for event in page.entries.into_iter().map(|entry| entry.event) {
            let header = &event.header;
            // The start of encryption has the notice, and the encrypted messages have nothing to show.
            let is_unreadable = render::is_encrypted(header) && header.relation() != Relation::EncryptionEnabled;
            if header.seq <= after || header.seq >= before || is_unreadable || !render::is_shown(chat, &event) {
                continue;
            }
            let item =
                Item { key: (header.shown_ms(), chat.tag), bytes: event.body.len(), value: (chat.id.clone(), event) };
            if !run.push(item, &mut bytes, query.max) {
                return Ok(run);
            }
        }
        match page.range.filter(|_| page.has_more) {
            Some((first, _)) if query.is_backward => before = first,
            Some((_, last)) => after = last,
            None => return Ok(run),
        }
        limit = limit.saturating_mul(4).min(4_096);
    }
    match run.items.is_empty() {
        true => {
            Err(Reason::Overloaded.with("too many events without a message; narrow the query with `start` or `end`"))
        }
        false => Ok(Run { has_more: true, ..run }),
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, proptest};

    use super::*;

    proptest! {
        #[test]
        fn a_page_is_the_start_of_the_merged_order(
            times in vec(vec((0..9u64, 0..MAX_PAGE_BYTES), 0..9), 0..5),
            max in 1..12usize,
            is_backward: bool,
        ) {
            let query = Query { max, is_backward, ..Query::default() };
            let in_order = |keys: &mut Vec<((u64, u64), usize)>| {
                keys.sort_by_key(|&(key, _)| key);
                if is_backward {
                    keys.reverse();
                }
            };
            let (mut all, mut page) = (Vec::new(), Run::empty());
            for (tag, events) in (0..).zip(times) {
                let mut keys: Vec<_> = events.into_iter().map(|(time, bytes)| ((time, tag), bytes)).collect();
                in_order(&mut keys);
                let (mut run, mut total) = (Run::empty(), 0);
                keys.iter().all(|&(key, bytes)| run.push(Item { key, bytes, value: () }, &mut total, max));
                page = page.merge(run, &query);
                all.extend(keys);
            }
            in_order(&mut all);
            assert!(page.items.iter().zip(&all).all(|(item, (key, _))| item.key == *key));
            assert_eq!(page.has_more, page.items.len() < all.len());
            assert_eq!(page.items.is_empty(), all.is_empty());
        }
    }
}
