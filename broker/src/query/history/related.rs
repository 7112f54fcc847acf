//! Adds reactions, edits, replies, pins and poll results to a history page, and trims the page back to its byte limit.

use std::collections::BTreeMap;

use stentor_engine::{
    access::View,
    key::{Entity, Kind, Parts},
    related,
    rows::Row,
};
use stentor_proto::{
    Bytes, Message,
    ids::Seq,
    reason::Reason,
    v1::{HistoryRequest, HistoryResponse, Item, Related, item},
};

use crate::{query::reader::NotRead, replica::shard::HostedShard};

/// Of an edit's record, without its content.
const HEADER_BYTES: usize = 256;
/// Rows that are read at a time: one has the names of everybody who reacted.
const ROWS_AT_ONCE: usize = 32;

/// Adds it to a page that was read for this request. What does not fit any more leaves the page, at the end that was read last.
pub(crate) async fn add(
    hosted: &HostedShard,
    (entity, view): (&Entity, &View),
    (user, request): (&str, &HistoryRequest),
    page: &mut HistoryResponse,
    max_bytes: usize,
) -> Result<(), NotRead> {
    if !view.has_related() || page.items.is_empty() {
        return Ok(());
    }
    let length: u64 = page.items.iter().map(length).sum();
    let before = request.after_seq.unwrap_or_else(|| {
        let last = request.before_seq.map_or(u64::MAX, |before| before.saturating_sub(1)).min(page.head);
        last.saturating_sub(length)
    });
    let mut edits = Edits::new();
    for (after, upto) in seen(&page.items, before) {
        within(hosted, (entity, view), (after, upto), user, (&mut page.related, &mut edits)).await?;
    }
    cut(page, &edits, before, request.after_seq.is_none(), max_bytes);
    for related in page.related.iter_mut().filter(|related| related.edited_seq > 0) {
        let seq = Seq(related.edited_seq);
        let edit = hosted.reader.events(entity, seq, seq, usize::MAX).await?.pop();
        related.edit = edit.ok_or(Reason::Internal)?;
    }
    Ok(())
}

/// How long the words are that events have now, by the events' seqs.
type Edits = BTreeMap<u64, usize>;

/// The stretches (after, upto] of events that the reader gets, of items that begin behind `before`.
fn seen(items: &[Item], before: u64) -> Vec<(u64, u64)> {
    let (mut seq, mut stretches) = (before, Vec::<(u64, u64)>::new());
    for item in items {
        let after = seq;
        seq += length(item);
        match stretches.last_mut() {
            _ if matches!(item.item, Some(item::Item::Hidden(_))) => {}
            Some((_, upto)) if *upto == after => *upto = seq,
            _ => stretches.push((after, seq)),
        }
    }
    stretches
}

async fn within(
    hosted: &HostedShard,
    (entity, view): (&Entity, &View),
    (mut after, upto): (u64, u64),
    user: &str,
    (found, edits): (&mut Vec<Related>, &mut Edits),
) -> Result<(), NotRead> {
    let of = entity.key(Kind::Related, &[]);
    let seen: Vec<_> = view.visible(Seq(after)).collect();
    while after < upto {
        let limit = ROWS_AT_ONCE.min((upto - after) as usize);
        let rows = hosted.reader.scan(of.as_bytes(), Some(&entity.related(Seq(after))), limit).await?;
        let more = rows.len() == limit;
        for (key, row) in rows {
            let seq = Parts::of(key.as_bytes()).and_then(|parts| Some(u64::from_be_bytes(parts.sub.try_into().ok()?)));
            let (Some(seq), Row::Related(mut row)) = (seq, row) else { return Err(Reason::Internal.into()) };
            if seq > upto {
                return Ok(());
            }
            after = seq;
            row.replies.retain(|&reply| seen.iter().any(|(from, to)| (from.0..=to.0).contains(&reply)));
            if row.edited_seq > 0 {
                edits.insert(seq, row.edited_bytes as usize + HEADER_BYTES);
            }
            found.push(Related {
                seq,
                reactions: related::reactions(&row, user),
                reactions_seq: row.reactions_seq,
                edited_seq: row.edited_seq,
                edit: Bytes::new(),
                replies: row.replies.len() as u32,
                unread_replies: related::unread_reply_count(&row, user) as u32,
                replied_seq: row.replies.last().copied().unwrap_or_default(),
                pinned: row.pinned_seq > 0,
                poll: related::poll(&row, user),
            });
        }
        if !more {
            return Ok(());
        }
    }
    Ok(())
}

/// How many seqs an item stands for.
fn length(item: &Item) -> u64 {
    match &item.item {
        Some(item::Item::Hidden(hidden)) => hidden.to - hidden.from + 1,
        _ => 1,
    }
}

/// Keeps what fits of a page that begins behind `before`, one item at least: its end if it was read `backward`, or its
/// beginning.
fn cut(page: &mut HistoryResponse, edits: &Edits, before: u64, backward: bool, max_bytes: usize) {
    let (mut seq, mut items) = (before, Vec::with_capacity(page.items.len()));
    for item in &page.items {
        seq += length(item);
        let record = if let Some(item::Item::Record(record)) = &item.item { record.len() } else { 0 };
        let related = page.related.binary_search_by_key(&seq, |related| related.seq);
        let edit = edits.get(&seq).copied().unwrap_or_default();
        items.push((seq, record + edit + related.map_or(0, |at| page.related[at].encoded_len())));
    }
    let (mut from, mut to) = (0, items.len());
    let mut bytes: usize = items.iter().map(|(_, bytes)| bytes).sum();
    while bytes > max_bytes && to - from > 1 {
        let gone = if backward { from } else { to - 1 };
        bytes -= items[gone].1;
        (from, to) = if backward { (from + 1, to) } else { (from, to - 1) };
    }
    if to - from < items.len() {
        page.more = true;
        let first = from.checked_sub(1).map_or(before, |last_gone| items[last_gone].0);
        let last = items[to - 1].0;
        page.related.retain(|related| related.seq > first && related.seq <= last);
        page.items.truncate(to);
        page.items.drain(..from);
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{Hidden, Reaction};

    use super::*;

    /// Events 4, hidden 5 to 9, 10 and 11, of 100 bytes each; 4 and 10 have reactions.
    fn page() -> HistoryResponse {
        let record = || Item { item: Some(item::Item::Record(vec![0; 100].into())) };
        let hidden = Item { item: Some(item::Item::Hidden(Hidden { from: 5, to: 9, reason: 1 })) };
        let related = |seq| Related {
            seq,
            reactions: vec![Reaction { reaction: "x".repeat(50), count: 1, own: true }],
            ..Related::default()
        };
        let (items, related) = (vec![record(), hidden, record(), record()], vec![related(4), related(10)]);
        HistoryResponse { items, related, head: 11, ..HistoryResponse::default() }
    }

    fn left(backward: bool, max_bytes: usize) -> (usize, Vec<u64>, bool) {
        left_with(Edits::new(), backward, max_bytes)
    }

    fn left_with(edits: Edits, backward: bool, max_bytes: usize) -> (usize, Vec<u64>, bool) {
        let mut page = page();
        cut(&mut page, &edits, 3, backward, max_bytes);
        (page.items.len(), page.related.iter().map(|related| related.seq).collect(), page.more)
    }

    #[test]
    fn only_events_that_the_reader_gets_are_looked_up() {
        let page = page();
        assert_eq!(seen(&page.items, 3), [(3, 4), (9, 11)]);
        assert_eq!(seen(&page.items[1..2], 4), []);
    }

    #[test]
    fn a_page_loses_what_does_not_fit_where_it_was_read_last() {
        assert_eq!(left(false, 1_000), (4, vec![4, 10], false));
        assert_eq!(left(false, 400), (3, vec![4, 10], true));
        assert_eq!(left(false, 300), (2, vec![4], true));
        assert_eq!(left(true, 400), (3, vec![10], true), "the first event");
        assert_eq!(left(true, 200), (1, vec![], true));
        assert_eq!(left(false, 0), (1, vec![4], true), "one stays");
        assert_eq!(left_with([(10, 900)].into(), false, 1_000), (2, vec![4], true), "new words count");
    }
}
