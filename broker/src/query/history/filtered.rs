//! History pages that are folded, of messages only, around a time, or by a list of seqs. They are assembled from ordinary pages
//! (`dispatch::page`), so they show exactly what those show.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::access::screen::header;
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::Seq,
    internal::Read,
    reason::Reason,
    v1::{Hidden, HiddenReason, HistoryRequest, HistoryResponse, Item, Related, item},
};
use stentor_session::folding::{Class, class};

use crate::{
    query::{
        Context,
        conversation::public::Visitor,
        dispatch,
        reader::{NotRead, Reader},
        screen::Circumstances,
    },
    replica::shard::HostedShard,
};

/// Ordinary pages that one scan reads at most.
const SCAN_PAGES: usize = 8;
/// Each of them has this many times the items of the one before, up to a full page.
const GROWTH: usize = 8;
/// Pages of the search for the last message near the head: 73 items.
const TAIL_PAGES: usize = 3;

/// An item's first and last seq, and its class.
type Span = (u64, u64, Class);

/// Where a scan continues.
#[derive(Clone, Copy)]
enum Bound {
    After(u64),
    Before(u64),
}

/// One page of a conversation, with the request's filters if it has any.
pub(crate) async fn page(hosted: &HostedShard, read: &Read, at: Circumstances) -> Result<HistoryResponse, NotRead> {
    match &read.request {
        Some(request)
            if request.messages_only || request.folded || request.around_ms.is_some() || !request.seqs.is_empty() =>
        {
            Box::pin(filtered(Collector::new(hosted, read, request, at), request)).await
        }
        _ => dispatch::page(hosted, read, at).await,
    }
}

async fn filtered(mut page: Collector<'_>, request: &HistoryRequest) -> Result<HistoryResponse, NotRead> {
    let limit = match (request.limit as usize, request.around_ms) {
        (0, Some(_)) => limits::LIST_PAGE as usize,
        (0, None) => limits::PAGE_ITEMS,
        (limit, _) => limit.min(limits::PAGE_ITEMS),
    };
    let (older_seq, newer_seq) = match (request.around_ms, request.after_seq) {
        _ if !request.seqs.is_empty() => (0, page.pick(&request.seqs, limit).await?),
        (Some(time_ms), _) => {
            // This checks access and the lease for the search.
            page.dense(Bound::After(u64::MAX - 1), 1).await?;
            let pivot = first_from(&page, &request.conversation, time_ms).await?;
            // The pivot can be newer than that read.
            page.head = 0;
            let max_bytes = page.max_bytes;
            page.max_bytes /= 2;
            let newer_seq = page.scan(Bound::After(pivot.saturating_sub(1)), limit.div_ceil(2), SCAN_PAGES).await?;
            page.max_bytes = max_bytes;
            (page.scan(Bound::Before(pivot), limit, SCAN_PAGES).await?, newer_seq)
        }
        (None, Some(after)) => (0, page.scan(Bound::After(after), limit, SCAN_PAGES).await?),
        (None, None) => (page.scan(Bound::Before(request.before_seq.unwrap_or(u64::MAX)), limit, SCAN_PAGES).await?, 0),
    };
    Ok(HistoryResponse { more: older_seq > 0 || newer_seq > 0, older_seq, newer_seq, ..page.finish() })
}

/// A page with the last message that the caller sees, or an empty one. `hint` is the seq of a late message, or 0: the search
/// continues there if many other events follow it.
pub(in crate::query) async fn last_message(
    cx: Context<'_>,
    conversation: &str,
    hint: u64,
) -> Result<HistoryResponse, NotRead> {
    let request = HistoryRequest { conversation: conversation.into(), messages_only: true, ..Default::default() };
    let mut page = Collector::of_caller(cx, &request);
    let older = page.scan(Bound::Before(u64::MAX), 1, TAIL_PAGES).await?;
    if page.items.is_empty() && older > 0 {
        page.scan(Bound::Before(if hint > 0 { older.min(hint + 1) } else { older }), 1, SCAN_PAGES).await?;
    }
    Ok(page.finish())
}

/// A page with one event if the caller sees it, or an empty one.
pub(in crate::query) async fn event(cx: Context<'_>, conversation: &str, seq: u64) -> Result<HistoryResponse, NotRead> {
    let request = HistoryRequest { conversation: conversation.into(), ..Default::default() };
    let mut page = Collector::of_caller(cx, &request);
    page.pick(&[seq], 1).await?;
    Ok(page.finish())
}

/// The first visible seq whose time is at least `time_ms`, or the one after the head. It is a binary search, so it is
/// approximate where a clock was set back.
async fn first_from(page: &Collector<'_>, conversation: &str, time_ms: u64) -> Result<u64, NotRead> {
    let (hosted, read, now) = (page.hosted, &page.read, page.at.now);
    let visitor = Visitor { app: &read.app, user: &read.user, admin: read.admin, audience: read.audience(), now };
    let Reader { entity, view, .. } = visitor.open(hosted, conversation).await?;
    let ranges: Vec<(u64, u64)> = view.visible(Seq(0)).map(|(from, to)| (from.0, to.0 + 1 - from.0)).collect();
    let seq_at = |mut index: u64| {
        for &(from, length) in &ranges {
            if index < length {
                return from + index;
            }
            index -= length;
        }
        view.head().0 + 1
    };
    let (mut low, mut high) = (0, ranges.iter().map(|(_, length)| length).sum::<u64>());
    while low < high {
        let middle = low + (high - low) / 2;
        let seq = Seq(seq_at(middle));
        // An event that has expired meanwhile is older than all others.
        let record = hosted.reader.events(&entity, seq, seq, 1).await?.pop();
        let event = record.as_ref().map(header).transpose().map_err(|_| Reason::Damaged)?;
        match event.is_some_and(|event| event.shown_ms() >= time_ms) {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    Ok(seq_at(low))
}

/// A filtered page under construction.
struct Collector<'a> {
    hosted: &'a HostedShard,
    /// The ordinary read that is made next.
    read: Read,
    messages_only: bool,
    folded: bool,
    without_thread_replies: bool,
    /// By first seq.
    items: BTreeMap<u64, (Item, Option<Related>)>,
    /// The items that count towards the limit, and the other events of a folded page.
    counted: usize,
    uncounted: usize,
    bytes: usize,
    max_bytes: usize,
    at: Circumstances,
    /// That of the first read, since a client takes the page to reflect every event up to its head. 0 before that read.
    head: u64,
    outsider: bool,
}

impl<'a> Collector<'a> {
    fn new(hosted: &'a HostedShard, read: &Read, request: &HistoryRequest, at: Circumstances) -> Self {
        let plain = HistoryRequest { messages_only: false, around_ms: None, seqs: Vec::new(), ..request.clone() };
        let max_bytes = match read.max_bytes as usize {
            0 => limits::PAGE_BYTES,
            bytes => bytes.min(limits::PAGE_BYTES),
        };
        Self {
            hosted,
            read: Read { request: Some(plain), ..read.clone() },
            messages_only: request.messages_only,
            folded: request.folded,
            without_thread_replies: request.without_thread_replies,
            items: BTreeMap::new(),
            counted: 0,
            uncounted: 0,
            bytes: 0,
            max_bytes,
            at,
            head: 0,
            outsider: false,
        }
    }

    fn of_caller(cx: Context<'a>, request: &HistoryRequest) -> Self {
        let read = Read { app: cx.lookup.app.clone(), user: cx.lookup.user.clone(), ..Read::default() };
        Self::new(cx.hosted, &read, request, Circumstances { now: cx.now, list_subscribers: cx.list_subscribers })
    }

    async fn dense(&mut self, bound: Bound, limit: usize) -> Result<HistoryResponse, NotRead> {
        let request = self.read.request.get_or_insert_default();
        (request.after_seq, request.before_seq) = match bound {
            Bound::After(seq) => (Some(seq), None),
            Bound::Before(seq) => (None, Some(seq)),
        };
        request.limit = limit as u32;
        let page = dispatch::page(self.hosted, &self.read, self.at).await?;
        // Later reads cannot be older than this one.
        self.read.request.get_or_insert_default().linearizable = false;
        if self.head == 0 {
            (self.head, self.outsider) = (page.head, page.outsider);
        }
        Ok(page)
    }

    /// Takes an item as the filters say. False: the page is full.
    fn take(&mut self, (first, last, class): Span, item: Item, related: &[Related], limit: usize) -> bool {
        let is_counted = match class {
            Class::Change | Class::Other if self.messages_only => return true,
            Class::Change if self.folded => {
                let folded = Hidden { from: first, to: last, reason: HiddenReason::NotForYou.into() };
                return self.hide(hidden_of(&item).unwrap_or(folded));
            }
            Class::Other if self.folded => false,
            _ => true,
        };
        let count = if is_counted { self.counted } else { self.uncounted };
        if count >= limit || !self.add(first, item, related) {
            return false;
        }
        *(if is_counted { &mut self.counted } else { &mut self.uncounted }) += 1;
        true
    }

    /// Adds a hidden range, and joins it with one of the same reason beside it.
    fn hide(&mut self, mut range: Hidden) -> bool {
        let beside = self.items.range(..range.from).next_back().into_iter().chain(self.items.range(range.to..).next());
        let Some(other) = beside.filter_map(|(_, (item, _))| hidden_of(item)).find(|it| it.reason == range.reason)
        else {
            return self.add(range.from, Item { item: Some(item::Item::Hidden(range)) }, &[]);
        };
        self.items.remove(&other.from);
        (range.from, range.to) = (range.from.min(other.from), range.to.max(other.to));
        self.items.insert(range.from, (Item { item: Some(item::Item::Hidden(range)) }, None));
        true
    }

    /// Adds an item if it fits. The first item always does.
    fn add(&mut self, seq: u64, item: Item, related: &[Related]) -> bool {
        let related = related.binary_search_by_key(&seq, |it| it.seq).ok().map(|at| related[at].clone());
        let bytes = self.bytes + item.encoded_len() + related.as_ref().map_or(0, Message::encoded_len);
        let fits = self.items.len() < limits::PAGE_ITEMS && (bytes <= self.max_bytes || self.items.is_empty());
        if fits {
            self.bytes = bytes;
            self.items.insert(seq, (item, related));
        }
        fits
    }

    /// Collects until the page has `limit` items. Returns the seq of the bound to continue with, or 0 at the end.
    async fn scan(&mut self, mut bound: Bound, limit: usize, pages: usize) -> Result<u64, NotRead> {
        let (is_backward, mut size) = (matches!(bound, Bound::Before(_)), limit.saturating_sub(self.counted).max(1));
        'scan: for _ in 0..pages {
            let HistoryResponse { mut items, related, more, .. } = self.dense(bound, size).await?;
            if is_backward {
                items.reverse();
            }
            for item in items {
                let span @ (first, last, _) = self.span(&item)?;
                if first > self.head {
                    return Ok(0);
                }
                if last > self.head || !self.take(span, item, &related, limit) {
                    break 'scan;
                }
                bound = if is_backward { Bound::Before(first) } else { Bound::After(last) };
            }
            if !more {
                return Ok(0);
            }
            if self.counted >= limit {
                break;
            }
            size = (size * GROWTH).min(limits::PAGE_ITEMS);
        }
        let (Bound::After(seq) | Bound::Before(seq)) = bound;
        Ok(seq)
    }

    /// Collects these events. Returns the last seq that was handled if the page is full before the end, or else 0.
    async fn pick(&mut self, seqs: &[u64], limit: usize) -> Result<u64, NotRead> {
        Reason::Malformed.at_most("seqs", seqs.len(), limits::LIST_PAGE as usize, "entries")?;
        let (mut handled, seqs) = (0, seqs.iter().copied().collect::<BTreeSet<u64>>());
        for seq in seqs {
            let HistoryResponse { mut items, related, .. } = self.dense(Bound::After(seq.saturating_sub(1)), 1).await?;
            if let Some(item) = items.pop().filter(|item| matches!(item.item, Some(item::Item::Record(_)))) {
                let span = self.span(&item)?;
                if span.0 == seq && seq <= self.head && !self.take(span, item, &related, limit) {
                    return Ok(handled);
                }
            }
            handled = seq;
        }
        Ok(0)
    }

    fn span(&self, item: &Item) -> Result<Span, Reason> {
        match &item.item {
            Some(item::Item::Hidden(hidden)) => Ok((hidden.from, hidden.to, Class::Change)),
            Some(item::Item::Record(record)) => {
                let event = header(record).map_err(|_| Reason::Damaged)?;
                Ok((event.seq, event.seq, class(&event, self.without_thread_replies)))
            }
            None => Err(Reason::Internal),
        }
    }

    fn finish(self) -> HistoryResponse {
        let (items, related): (Vec<_>, Vec<_>) = self.items.into_values().unzip();
        HistoryResponse {
            items,
            related: related.into_iter().flatten().collect(),
            head: self.head,
            outsider: self.outsider,
            ..Default::default()
        }
    }
}

fn hidden_of(item: &Item) -> Option<Hidden> {
    if let Some(item::Item::Hidden(hidden)) = item.item { Some(hidden) } else { None }
}
