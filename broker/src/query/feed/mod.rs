//! The feed's queries, and the reads of its rows. Only nodes send these queries.

mod ancestors;
mod entries;
mod wakeups;

use std::ops::Range;

use stentor_engine::{
    feed::{self, Keys, Span, split},
    integrations::push,
    rows::Row,
};
use stentor_proto::{
    ids::AppId,
    internal::{
        FeedBatch, FeedConsumer, FeedConsumerRow, FeedConsumers, FeedConsumersRead, FeedConsumersRow, FeedMoved,
        FeedNote, FeedNotes, FeedNotesRead, FeedPageRow, FeedRead, FeedRow, FeedSlots, FeedSlotsRead,
    },
    reason::Reason,
    text::{quoted, utc},
};

use super::{
    Context, Query, Router,
    access::Admin,
    reader::{NotRead, bad_id},
};
use crate::replica::shard::HostedShard;

/// Entries of one response, and notes.
const MAX_ITEMS: u32 = 1_000;
/// Closed pages that one read fetches. They hold 200 entries at least.
const PAGES: usize = 8;
/// Reads of [`PAGES`] pages that one consumer's lag may take behind a split.
const LAG_READS: usize = 4;

/// One app's feed in one shard, as of one applied entry.
pub(crate) struct Feed<'a> {
    hosted: &'a HostedShard,
    app: AppId,
    /// The shard's slots before the rows were read.
    slots: Range<u16>,
    pub(crate) keys: Keys,
    pub(crate) row: FeedRow,
    pub(crate) consumers: FeedConsumersRow,
    head: u64,
    floor: u64,
}

impl<'a> Feed<'a> {
    /// Reads it without waking the shard.
    pub(crate) async fn open(hosted: &'a HostedShard, app: &str) -> Result<Feed<'a>, NotRead> {
        let (app, slots) = (AppId::new(app).map_err(bad_id)?, hosted.slots());
        let keys = Keys::new(slots.start, app.as_str());
        // A floor that is newer than the rows would skip the entries between the two.
        let floor = hosted.reader.seq_floor(app.as_str());
        let mut rows = hosted.reader.rows(vec![keys.head(), keys.consumers()]).await?.into_iter();
        let row = if let Some(Some(Row::Feed(row))) = rows.next() { *row } else { FeedRow::default() };
        let consumers = if let Some(Some(Row::FeedConsumers(row))) = rows.next() { row } else { Default::default() };
        Ok(Feed { hosted, app, slots, keys, head: feed::head(&row, floor), floor, row, consumers })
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

    /// The next pages with entries after `after`, from this shard or from one ancestor.
    async fn pages(&self, router: &dyn Router, after: u64, limit: usize) -> Result<Pages, NotRead> {
        match split::ancestor(&self.row, after) {
            Some(ancestor) => ancestors::pages(router, &self.app, ancestor, after, limit).await,
            None => self.own_pages(after, limit).await,
        }
    }

    async fn own_pages(&self, after: u64, limit: usize) -> Result<Pages, NotRead> {
        let open = self.row.open.clone().unwrap_or_default();
        let (mut rows, mut first) = (Vec::new(), self.row.first);
        if after < open.start {
            rows = self.closed_pages(after, limit).await?;
            rows.retain(|page| feed::end(page) <= open.start);
            // Closed pages may have been removed since `self` was read.
            first = Feed::open(self.hosted, self.app.as_str()).await?.row.first;
        }
        let is_all = rows.len() < limit;
        rows.extend(Some(open).filter(|open| is_all && open.entries > 0 && feed::end(open) > after));
        Ok(Pages { rows, first, end: is_all.then_some(self.head) })
    }

    fn select(&self, consumer: &str, pages: &Pages, after: u64, max: u64) -> Result<split::Selection, NotRead> {
        Ok(split::select(&pages.rows, (self.app.as_str(), &self.slots), after, max, consumer == push::CONSUMER)
            .ok_or(Reason::Damaged)?)
    }

    /// Up to `max` entries of this shard's conversations, and the position after them. It reads [`PAGES`] pages at most, so
    /// the position can move without entries.
    async fn spans(
        &self,
        router: &dyn Router,
        consumer: &str,
        after: u64,
        max: u64,
    ) -> Result<(Vec<Span>, u64), NotRead> {
        if after > self.head {
            let expected = format!("at most the feed's head, {}", self.head);
            return Err(Reason::CursorBeyondHead.invalid("after", after, expected).into());
        }
        let pages = self.pages(router, after, PAGES).await?;
        if after < pages.first.max(self.row.first) {
            if pages.first > self.row.first && split::ancestor(&self.row, after).is_some() {
                ancestors::expire(router, self.hosted.shard, &self.app, pages.first).await?;
            }
            let since = pages.rows.first().map(|page| format!("; the oldest is from {}", utc(page.first_ms)));
            let problem = format!("entries after position {after} have expired{}", since.unwrap_or_default());
            return Err(Reason::FeedExpired.with(problem).into());
        }
        let selection = self.select(consumer, &pages, after, max)?;
        let next = pages.end.filter(|_| split::is_exhausted(&selection, &pages.rows)).unwrap_or(selection.next);
        Ok((selection.spans, next))
    }

    /// All consumers with their lag at this time.
    pub(crate) async fn lags(&self, router: &dyn Router, now_ms: u64) -> Result<Vec<FeedConsumer>, NotRead> {
        let (head, first, mut all) = (self.head, self.row.first, Vec::new());
        for FeedConsumerRow { name, saved, notes, .. } in self.consumers.consumers.iter().cloned() {
            let mut consumer = FeedConsumer { name, saved, head, first, notes, ..FeedConsumer::default() };
            self.measure(router, &mut consumer).await?;
            if consumer.lag_entries > 0 {
                consumer.lag_ms = now_ms.saturating_sub(consumer.oldest_ms);
            }
            all.push(consumer);
        }
        Ok(all)
    }

    /// Counts the entries after the saved position. Those of other shards are subtracted for the first [`LAG_READS`] reads.
    async fn measure(&self, router: &dyn Router, consumer: &mut FeedConsumer) -> Result<(), NotRead> {
        let (mut after, mut own, mut own_ms) = (consumer.saved.max(consumer.first), 0, None);
        for limit in [1].into_iter().chain([PAGES; LAG_READS]) {
            let pages = self.pages(router, after, limit).await?;
            if pages.first > after {
                (consumer.first, after) = (pages.first, pages.first);
            }
            let selection = self.select(&consumer.name, &pages, after, u64::MAX)?;
            own += selection.spans.iter().map(Span::entries).sum::<u64>();
            own_ms = own_ms.or(selection.spans.first().map(|span| span.time_ms));
            after = pages.end.unwrap_or(selection.next).max(after);
            let Some(last) = pages.rows.last() else {
                if after >= self.head {
                    break;
                }
                continue;
            };
            let unread = feed::total(&self.row).saturating_sub(last.earlier + last.entries);
            (consumer.lag_entries, consumer.oldest_ms) = (own + unread, own_ms.unwrap_or(last.last_ms));
            // Pages without foreign entries are from after the last split, as a rule.
            if unread == 0 || selection.foreign == 0 {
                break;
            }
        }
        if consumer.lag_entries == 0 {
            consumer.oldest_ms = 0;
        }
        Ok(())
    }
}

/// Consecutive pages from one shard.
struct Pages {
    rows: Vec<FeedPageRow>,
    /// That shard's lowest readable position, after the read.
    first: u64,
    /// If that shard has no further pages: the position after them, and after the gap that may follow.
    end: Option<u64>,
}

/// The hint for a wait that has just been registered, if this replica leads and the head is not `after`. It needs no lease,
/// so a parked shard stays parked: a wrong hint costs one read.
pub(crate) async fn moved(hosted: &HostedShard, (app, inbox): (&AppId, &str), after: u64) -> Option<FeedMoved> {
    if !hosted.ready() {
        return None;
    }
    let head = match inbox {
        "" => Feed::open(hosted, app.as_str()).await.ok()?.head,
        _ if inbox == stentor_control::feed::wakeups::TOPIC.1 => {
            hosted.effects.feeds.wakeups_head(hosted.leadership().term)
        }
        bot => super::bot_inbox::last(hosted, app, bot).await?,
    };
    (head != after).then(|| FeedMoved {
        shard: hosted.shard.0,
        app: app.to_string(),
        head: Some(head),
        inbox: inbox.into(),
    })
}

impl Query for FeedRead {
    type Response = FeedBatch;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedBatch, NotRead> {
        let (app, name, term) = (cx.lookup.app.as_str(), self.consumer.as_str(), cx.hosted.leadership().term);
        let feed = Feed::open(cx.hosted, app).await?;
        let FeedConsumerRow { saved, version, .. } = *feed.consumer(name)?;
        let leases = &cx.hosted.effects.feeds.leases;
        if !self.claim {
            leases.lock().check(term, app, name, self.holder)?;
        }
        let mut batch = FeedBatch {
            items: Vec::new(),
            holder: self.holder,
            next: self.after.unwrap_or(saved),
            head: feed.head,
            first: feed.row.first,
            saved,
            first_slot: feed.slots.start.into(),
            end_slot: feed.slots.end.into(),
            version,
            seq_floor: feed.floor,
        };
        if self.max_entries > 0 {
            let (spans, next) = feed.spans(cx.router, name, batch.next, self.max_entries.min(MAX_ITEMS).into()).await?;
            batch.items = entries::items(cx, &spans, self).await?;
            let is_complete = batch.items.len() as u64 == spans.iter().map(Span::entries).sum::<u64>();
            batch.next = if is_complete { next } else { batch.items.last().map_or(batch.next, |it| it.position) };
        }
        // The events of the upper slots may have been missing, and the positions may not hold for them.
        if cx.hosted.slots() != feed.slots {
            return Err(NotRead::NotLeader { leader: None, retry_here: true });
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

impl Query for FeedSlotsRead {
    type Response = FeedSlots;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedSlots, NotRead> {
        let slots = cx.hosted.slots();
        Ok(FeedSlots { first_slot: slots.start.into(), end_slot: slots.end.into() })
    }
}

impl Query for FeedConsumersRead {
    type Response = FeedConsumers;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedConsumers, NotRead> {
        Ok(FeedConsumers { consumers: Feed::open(cx.hosted, &cx.lookup.app).await?.lags(cx.router, cx.now.0).await? })
    }
}
