//! Serves one search: asks the index for references within what the caller sees, and reads each of them from the brokers as
//! the caller.

use std::collections::{BTreeMap, VecDeque};

use crate::{Cursor, Hit, Index, MAX_HITS, Order, Query, Scope, Search, Visible, queues::THREADS};
use futures_util::{StreamExt, future::join, stream};
use stentor_api::{Handlers, Searchable, queue_owner};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{ConversationId, UserId},
    internal::HiddenSeqs,
    reason::Reason,
    v1::{Highlight, Refusal, SearchHit, SearchRequest, SearchResponse},
};
use stentor_transport::token::Claims;

use super::{SearchNode, cursor::Sealer, unreadable::read_seqs};

const DEFAULT_LIMIT: usize = 20;
/// Pages of the index that one search reads at most. Each has four times the hits of the one before, up to 1,000.
const INDEX_PAGES: usize = 16;
/// Hits that one search reads from the brokers at most.
const READS: usize = 1_000;
/// Hits whose messages are in memory at a time. It is more than a page has.
const ROUND_READS: usize = 128;
const READS_AT_ONCE: usize = 32;
/// The room for the cursor and the flag of a response, and for the tag and length of a hit.
const TRAILER_BYTES: usize = 256;
const HIT_OVERHEAD_BYTES: usize = 4;

/// A page with at most `max_bytes` of hits, but at least one.
pub(super) async fn run(
    node: &SearchNode,
    handlers: &Handlers,
    claims: &Claims,
    request: &SearchRequest,
    max_bytes: usize,
) -> Result<SearchResponse, Refusal> {
    let handlers = &handlers.allowing_partial(request.allow_partial && request.conversation.is_empty());
    let cluster = handlers.cluster();
    let limit = if request.limit == 0 { DEFAULT_LIMIT } else { request.limit.min(limits::LIST_PAGE) as usize };
    let sealer = Sealer::new(&cluster.gossip().keys(), claims, request);
    let stale = || Reason::Malformed.with("`after` is not the `next` of an earlier page of the same search");
    let after = if request.after.is_empty() { None } else { Some(sealer.open(&request.after).ok_or_else(stale)?) };
    let (scope, hidden) = scope_of(handlers, claims, &request.conversation).await?;
    let search = Search {
        owner: queue_owner(claims),
        sender: UserId::new(&request.sender).ok(),
        time_ms: request.from_ms..=request.before_ms.checked_sub(1).unwrap_or(u64::MAX),
        has_file: request.has_file.then_some(true),
        order: if request.newest_first { Order::Newest } else { Order::Relevance },
        after,
        limit: limit + 1,
        ..Search::new(
            claims.app.clone(),
            scope,
            Query::parse(&request.query, false, node.languages(&**cluster, &claims.app)),
        )
    };
    let index = node.opened().ok_or(Reason::SearchUnavailable)?;
    let is_nowhere = matches!(&search.scope, Scope::Conversations(visible) if visible.is_empty());
    let is_built = is_nowhere || Box::pin(node.is_built(&index, handlers, &claims.app)).await;
    let mut finder = Finder {
        node,
        handlers,
        claims,
        index: index.clone(),
        search,
        hidden,
        queue: VecDeque::new(),
        pages: 0,
        more: true,
        has_skipped: false,
    };
    let page = Box::pin(finder.page(limit, max_bytes.saturating_sub(TRAILER_BYTES)));
    let (page, damage) = join(page, Box::pin(node.damage(&index, &**cluster, &claims.app))).await;
    let (hits, next) = page?;
    let is_damaged = match damage {
        Ok(damage) => finder.has_skipped || damage.is_some_and(|damage| damage.affects(&finder.search.scope)),
        Err(_) => !is_nowhere,
    };
    let next = match next {
        Some(cursor) => sealer.seal(cursor, cluster.host().random()).ok_or(Reason::SearchUnavailable)?,
        None => String::new(),
    };
    Ok(SearchResponse { hits, next, building: !is_built, partial: handlers.is_partial() || is_damaged })
}

type HiddenRanges = BTreeMap<ConversationId, Vec<HiddenSeqs>>;

/// Where the index searches, and the ranges within that which the caller does not see.
async fn scope_of(handlers: &Handlers, claims: &Claims, conversation: &str) -> Result<(Scope, HiddenRanges), Refusal> {
    let (mut all, mut hidden) = (Vec::new(), HiddenRanges::new());
    if claims.admin && conversation.is_empty() {
        return Ok((Scope::App, hidden));
    }
    for visible in handlers.visible_seqs(claims, conversation).await? {
        let conversation = ConversationId::from_field("conversation", &visible.conversation)?;
        if !visible.hidden.is_empty() {
            hidden.insert(conversation.clone(), visible.hidden);
        }
        all.push(Visible { conversation, first_seq: visible.first_seq });
    }
    Ok((Scope::Conversations(all), hidden))
}

struct Finder<'a> {
    node: &'a SearchNode,
    handlers: &'a Handlers,
    claims: &'a Claims,
    index: Index,
    /// The next request to the index.
    search: Search,
    hidden: HiddenRanges,
    /// Hits that are not read yet.
    queue: VecDeque<Hit>,
    pages: usize,
    /// The index has hits after the queue.
    more: bool,
    /// Damaged hits are left out.
    has_skipped: bool,
}

impl Finder<'_> {
    /// The hits, and where the next page begins. A full page has a cursor only if the caller can read a further hit.
    async fn page(&mut self, limit: usize, max_bytes: usize) -> Result<(Vec<SearchHit>, Option<Cursor>), Refusal> {
        let (mut hits, mut bytes, mut reads, mut last) = (Vec::new(), 0, 0, self.search.after);
        loop {
            while self.queue.is_empty() && self.more && self.pages < INDEX_PAGES {
                self.ask_index().await?;
            }
            if self.queue.is_empty() {
                return Ok((hits, self.search.after.filter(|_| self.more)));
            }
            if reads >= READS {
                return Ok((hits, last));
            }
            // After stale hits, more are read than are missing, so that the rounds stay few.
            let count = (limit + 1 - hits.len()).max(reads - hits.len()).min(READS - reads).min(self.queue.len());
            let candidates: Vec<Hit> = self.queue.drain(..count.min(ROUND_READS)).collect();
            reads += candidates.len();
            for (cursor, hit) in self.verify(candidates, max_bytes).await? {
                if let Some(hit) = hit {
                    bytes += hit.encoded_len() + HIT_OVERHEAD_BYTES;
                    if hits.len() == limit || (bytes > max_bytes && !hits.is_empty()) {
                        return Ok((hits, last));
                    }
                    hits.push(hit);
                } else if !self.handlers.is_partial() {
                    self.node.metrics.dropped_hits.inc();
                }
                last = Some(cursor);
            }
        }
    }

    async fn ask_index(&mut self) -> Result<(), Refusal> {
        let page = self.index.search(self.search.clone()).await.map_err(|error| {
            // It can name the operator's folders and hosts, so the caller does not get it.
            tracing::debug!(%error, "a search has failed");
            Reason::SearchUnavailable
        })?;
        self.search.after = page.hits.last().map(|hit| hit.cursor);
        self.search.limit = (self.search.limit * 4).min(MAX_HITS);
        (self.pages, self.more) = (self.pages + 1, page.has_more && !page.hits.is_empty());
        let is_hidden = |hit: &Hit| {
            let mut ranges = self.hidden.get(&hit.conversation).into_iter().flatten();
            ranges.any(|range| (range.from..=range.to).contains(&hit.seq))
        };
        let visible: Vec<Hit> = page.hits.into_iter().filter(|hit| !is_hidden(hit)).collect();
        self.queue.extend(visible);
        Ok(())
    }

    /// Those of the hits that the caller sees now.
    async fn read(&mut self, hits: &[Hit]) -> Result<BTreeMap<(ConversationId, u64), Searchable>, Refusal> {
        let mut seqs = BTreeMap::<ConversationId, Vec<u64>>::new();
        for hit in hits {
            seqs.entry(hit.conversation.clone()).or_default().push(hit.seq);
        }
        let (handlers, claims, mut reads) = (self.handlers, self.claims, Vec::new());
        for (conversation, seqs) in seqs {
            reads.push(async move {
                let read = read_seqs(seqs, |seqs| handlers.searchable_seqs(claims, conversation.as_str(), seqs)).await;
                (conversation, read)
            });
        }
        let (mut results, mut messages) = (stream::iter(reads).buffer_unordered(READS_AT_ONCE), BTreeMap::new());
        while let Some((conversation, read)) = results.next().await {
            let (pages, damaged) = read?;
            self.has_skipped |= !damaged.is_empty();
            for message in pages.into_iter().flat_map(|page| page.events) {
                messages.insert((conversation.clone(), message.event.seq), message);
            }
        }
        Ok(messages)
    }

    /// Reads the candidates, and matches them on another thread. It stops once the hits overflow a page of `max_bytes`.
    async fn verify(
        &mut self,
        candidates: Vec<Hit>,
        max_bytes: usize,
    ) -> Result<Vec<(Cursor, Option<SearchHit>)>, Refusal> {
        let (mut messages, search) = (self.read(&candidates).await?, self.search.clone());
        let verified = THREADS.run(&self.search.owner, move |job| {
            let (mut verified, mut bytes) = (Vec::new(), 0);
            for Hit { conversation, seq, cursor } in candidates {
                job.checkpoint()?;
                let message = messages.remove(&(conversation.clone(), seq));
                let hit = message.and_then(|message| hit(&search, &conversation, message));
                let overflows = hit.as_ref().is_some_and(|hit| bytes > 0 && bytes + hit.encoded_len() > max_bytes);
                bytes += hit.as_ref().map_or(0, Message::encoded_len);
                verified.push((cursor, hit));
                if overflows {
                    break;
                }
            }
            Ok(verified)
        });
        verified.await?
    }
}

/// `None` unless the message, as it is now, matches the words and the filters.
fn hit(search: &Search, conversation: &ConversationId, message: Searchable) -> Option<SearchHit> {
    let Search { query, sender, time_ms, has_file, .. } = search;
    let matches = query.matches(&message.text()?)
        && sender.as_ref().is_none_or(|sender| sender.as_str() == message.event.sender)
        && time_ms.contains(&message.event.time_ms)
        && has_file.is_none_or(|wanted| wanted == message.has_file());
    if !matches {
        return None;
    }
    let (highlights, label_highlights) = (highlights(query, message.body()), highlights(query, &message.label));
    let Searchable { event, label } = message;
    Some(SearchHit { conversation: conversation.to_string(), event: Some(event), highlights, label, label_highlights })
}

fn highlights(query: &Query, text: &str) -> Vec<Highlight> {
    let ranges = query.highlights(text).into_iter();
    ranges.map(|range| Highlight { start: range.start as u32, length: range.len() as u32 }).collect()
}
