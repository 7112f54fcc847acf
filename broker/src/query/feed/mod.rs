//! The feed's queries, and the reads of its rows. Only nodes send these queries.

mod entries;

use stentor_engine::{
    feed::{self, Keys, Span},
    rows::Row,
};
use stentor_proto::{
    ids::AppId,
    internal::{
        FeedBatch, FeedConsumer, FeedConsumerRow, FeedConsumers, FeedConsumersRead, FeedConsumersRow, FeedMoved,
        FeedNote, FeedNotes, FeedNotesRead, FeedPageRow, FeedRead, FeedRow,
    },
    reason::Reason,
    text::{quoted, utc},
};

use super::{
    Context, Query,
    access::Admin,
    reader::{NotRead, bad_id},
};
use crate::replica::shard::HostedShard;

/// Entries of one response, and notes.
const MAX_ITEMS: u32 = 1_000;
/// Closed pages that one read fetches. They hold 200 entries at least.
const PAGES: usize = 8;

/// One app's feed in one shard, as of one applied entry.
pub(crate) struct Feed<'a> {
    hosted: &'a HostedShard,
    pub(crate) keys: Keys,
    pub(crate) row: FeedRow,
    pub(crate) consumers: FeedConsumersRow,
    head: u64,
}

impl<'a> Feed<'a> {
    /// Reads it without waking the shard.
    pub(crate) async fn open(hosted: &'a HostedShard, app: &str) -> Result<Feed<'a>, NotRead> {
        let keys = Keys::new(hosted.slots().start, AppId::check(app.as_bytes()).map_err(bad_id)?);
        // A floor that is newer than the rows would skip the entries between the two.
        let floor = hosted.reader.seq_floor();
        let mut rows = hosted.reader.rows(vec![keys.head(), keys.consumers()]).await?.into_iter();
        let row = if let Some(Some(Row::Feed(row))) = rows.next() { *row } else { FeedRow::default() };
        let consumers = if let Some(Some(Row::FeedConsumers(row))) = rows.next() { row } else { Default::default() };
        Ok(Feed { hosted, keys, head: feed::head(&row, floor), row, consumers })
    }

    fn consumer(&self, name: &str) -> Result<&FeedConsumerRow, NotRead> {
        let unknown = || Reason::UnknownConsumer.with(format!("the app has no consumer {}", quoted(name))).into();
        feed::consumer(&self.consumers, name).ok_or_else(unknown)
    }

    /// The first closed pages that end above `after`. They can be newer than `self`.
    pub(crate) async fn closed_pages(&self, after: u64, limit: usize) -> Result<Vec<FeedPageRow>, NotRead> {
        let rows = self.hosted.reader.scan(self.keys.pages().as_bytes(), Some(&self.keys.page(after)), limit).await?;
        Ok(rows
            .into_iter()
            .filter_map(|(_, row)| if let Row::FeedPage(page) = row { Some(page) } else { None })
            .collect())
    }

    /// The next pages with entries after `after`, and whether they reach the head.
    async fn pages(&self, after: u64, limit: usize) -> Result<(Vec<FeedPageRow>, bool), NotRead> {
        let open = self.row.open.clone().unwrap_or_default();
        let mut pages = if after < open.start { self.closed_pages(after, limit).await? } else { Vec::new() };
        pages.retain(|page| feed::end(page) <= open.start);
        let is_all = pages.len() < limit;
        pages.extend(Some(open).filter(|open| is_all && open.entries > 0 && feed::end(open) > after));
        Ok((pages, is_all))
    }

    /// The next `max` entries, and whether they reach the head.
    async fn spans(&self, app: &str, after: u64, max: u64) -> Result<(Vec<Span>, bool), NotRead> {
        if after > self.head {
            let expected = format!("at most the feed's head, {}", self.head);
            return Err(Reason::CursorBeyondHead.invalid("after", after, expected).into());
        }
        let (pages, is_all) = self.pages(after, PAGES).await?;
        // Closed pages may have been removed since `self` was read.
        let is_in_open_page = self.row.open.as_ref().is_none_or(|open| after >= open.start);
        let first = if is_in_open_page { self.row.first } else { Feed::open(self.hosted, app).await?.row.first };
        if after < first {
            let since = pages.first().map(|page| format!("; the oldest is from {}", utc(page.first_ms)));
            let problem = format!("entries after position {after} have expired{}", since.unwrap_or_default());
            return Err(Reason::FeedExpired.with(problem).into());
        }
        let (mut spans, mut left) = (Vec::new(), max);
        for span in pages.iter().flat_map(|page| feed::spans(page, after)) {
            let mut span = span.map_err(|_| Reason::Damaged)?;
            let is_last = span.entries() >= left;
            span.truncate(left);
            left -= span.entries();
            spans.push(span);
            if is_last {
                return Ok((spans, false));
            }
        }
        Ok((spans, is_all))
    }

    /// All consumers with their lag at this time.
    pub(crate) async fn lags(&self, now_ms: u64) -> Result<Vec<FeedConsumer>, NotRead> {
        let (head, first, mut all) = (self.head, self.row.first, Vec::new());
        for FeedConsumerRow { name, saved, notes, .. } in self.consumers.consumers.iter().cloned() {
            let mut consumer = FeedConsumer { name, saved, head, first, notes, ..FeedConsumer::default() };
            let after = saved.max(first);
            if let Some(page) = self.pages(after, 1).await?.0.first()
                && let Some(Ok(next)) = feed::spans(page, after).next()
            {
                consumer.lag_entries = feed::total(&self.row).saturating_sub(page.earlier + (next.start - page.start));
                (consumer.oldest_ms, consumer.lag_ms) = (next.time_ms, now_ms.saturating_sub(next.time_ms));
            }
            all.push(consumer);
        }
        Ok(all)
    }
}

/// The hint for a wait that has just been registered, if this replica leads and the head is not `after`. It needs no lease,
/// so a parked shard stays parked: a wrong hint costs one read.
pub(crate) async fn moved(hosted: &HostedShard, app: &AppId, after: u64) -> Option<FeedMoved> {
    if !hosted.ready() {
        return None;
    }
    let head = Feed::open(hosted, app.as_str()).await.ok()?.head;
    (head != after).then(|| FeedMoved { shard: hosted.shard.0, app: app.to_string(), head: Some(head) })
}

impl Query for FeedRead {
    type Response = FeedBatch;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedBatch, NotRead> {
        let (app, name, term) = (cx.lookup.app.as_str(), self.consumer.as_str(), cx.hosted.leadership().term);
        let feed = Feed::open(cx.hosted, app).await?;
        let saved = feed.consumer(name)?.saved;
        let leases = &cx.hosted.effects.feeds.leases;
        if !self.claim {
            leases.lock().check(term, app, name, self.holder)?;
        }
        let (after, head) = (self.after.unwrap_or(saved), feed.head);
        let mut batch =
            FeedBatch { holder: self.holder, next: after, head, first: feed.row.first, saved, items: vec![] };
        if self.max_entries > 0 {
            let (spans, is_all) = feed.spans(app, after, self.max_entries.min(MAX_ITEMS).into()).await?;
            batch.items = entries::items(cx, &spans, self).await?;
            let is_complete = batch.items.len() as u64 == spans.iter().map(Span::entries).sum::<u64>();
            batch.next = if is_all && is_complete { head } else { batch.items.last().map_or(after, |it| it.position) };
        }
        // A refused read leaves the lease with its holder.
        if self.claim {
            batch.holder = leases.lock().claim((term, cx.now.0), app, name, &feed.consumers);
        }
        Ok(batch)
    }
}

impl Query for FeedNotesRead {
    type Response = FeedNotes;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedNotes, NotRead> {
        let feed = Feed::open(cx.hosted, &cx.lookup.app).await?;
        let number = feed.consumer(&self.consumer)?.number;
        let is_within = self.after.starts_with(&self.prefix);
        if !is_within && self.after > self.prefix {
            return Ok(FeedNotes::default());
        }
        let after = (is_within && !self.after.is_empty()).then(|| feed.keys.note(number, &self.after));
        let (prefix, skipped) = (feed.keys.note(number, &self.prefix), feed.keys.note(number, &[]).as_bytes().len());
        let limit = if self.limit == 0 { MAX_ITEMS } else { self.limit.min(MAX_ITEMS) };
        let rows = cx.hosted.reader.scan(prefix.as_bytes(), after.as_ref(), limit as usize).await?;
        let notes = rows.into_iter().filter_map(|(key, row)| match row {
            Row::FeedNote(row) => Some(FeedNote { key: key.as_bytes()[skipped..].to_vec().into(), value: row.value }),
            _ => None,
        });
        Ok(FeedNotes { notes: notes.collect() })
    }
}

impl Query for FeedConsumersRead {
    type Response = FeedConsumers;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedConsumers, NotRead> {
        Ok(FeedConsumers { consumers: Feed::open(cx.hosted, &cx.lookup.app).await?.lags(cx.now.0).await? })
    }
}
