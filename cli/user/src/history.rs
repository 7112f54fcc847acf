//! `stentor history`: prints stored events in ascending order. Pages are printed as they arrive, unless only the last
//! events are requested.

use std::collections::VecDeque;

use clap::Args;
use futures_util::future::join_all;
use stentor_cli_core::{
    args::{ContextArgs, timestamp},
    event_line,
    failure::Failure,
    output::Output,
    session,
};
use stentor_client::{Client, ConversationId, EventKind, Hidden, History, HistoryFilter, Item, Seq, StampMs};

/// Items asked for at once; the server's own bound is on bytes.
const PAGE: u32 = 1_000;
/// The most pages per round trip: the unanswered calls of a connection.
const MAX_PAGES: u32 = 8;

/// What is wanted of a conversation.
struct Query {
    conversation: ConversationId,
    kind: Option<EventKind>,
    linearizable: bool,
}

/// Options of `history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    #[command(flatten)]
    pub(crate) context: ContextArgs,
    /// The conversation
    pub(crate) conversation: String,
    /// Only what comes after this seq
    #[arg(long, value_name = "N")]
    pub(crate) after_seq: Option<u64>,
    /// Only what comes before this seq
    #[arg(long, value_name = "N", conflicts_with = "after_seq")]
    pub(crate) before_seq: Option<u64>,
    /// At most this many events; without --after-seq the last ones
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) limit: Option<u64>,
    /// Only this kind of events
    #[arg(long)]
    pub(crate) kind: Option<String>,
    /// Only messages and actions that are not deleted
    #[arg(long, conflicts_with = "kind")]
    pub(crate) messages_only: bool,
    /// One page around this time in UTC: 2030-01-31T09:00:00Z
    #[arg(long, value_name = "TIME", value_parser = timestamp, conflicts_with_all = ["after_seq", "before_seq", "kind"])]
    pub(crate) around: Option<u64>,
    /// Only these events, at most 100: 3,17,42
    #[arg(long, value_name = "N", value_delimiter = ',', conflicts_with_all = ["after_seq", "before_seq", "kind", "around", "limit"])]
    pub(crate) seqs: Vec<u64>,
    /// See everything that was acknowledged before this call, whatever the clocks do
    #[arg(long)]
    pub(crate) linearizable: bool,
}

/// Reads and prints.
pub(crate) async fn run(args: HistoryArgs, output: Output) -> Result<(), Failure> {
    let query = Query {
        conversation: ConversationId::new(&args.conversation)?,
        kind: args.kind.as_deref().map(event_line::kind_from_name).transpose()?,
        linearizable: args.linearizable,
    };
    let session = Box::pin(session::connect_to(&args.context, 1, &query.conversation)).await?;
    match (args.after_seq, args.limit) {
        _ if args.messages_only || args.around.is_some() || !args.seqs.is_empty() => {
            filtered(&session.client, &query, &args, output).await?;
        }
        (None, Some(limit)) => last(&session.client, &query, args.before_seq, limit, output).await?,
        (after, limit) => ascending(&session.client, &query, after, args.before_seq, limit, output).await?,
    }
    output.flush()?;
    session.close().await;
    Ok(())
}

impl Query {
    async fn page(&self, client: &Client, which: History) -> Result<(Vec<Item>, bool), Failure> {
        let which = History { linearizable: self.linearizable, ..which };
        let page = client.history(&self.conversation, which).await.map_err(session::failure)?;
        Ok((page.items, page.more))
    }

    fn wants(&self, item: &Item) -> bool {
        match item {
            Item::Event(event) => self.kind.is_none_or(|kind| kind == event.kind),
            // Who asks for one kind of events is not after where the others are.
            Item::Hidden(_) => self.kind.is_none(),
        }
    }
}

fn is_event(item: &Item) -> bool {
    matches!(item, Item::Event(event) if !event.is_bookkeeping())
}

fn first_seq(item: &Item) -> u64 {
    match item {
        Item::Event(event) => event.seq.0,
        Item::Hidden(hidden) => hidden.from.0,
    }
}

fn last_seq(item: &Item) -> u64 {
    match item {
        Item::Event(event) => event.seq.0,
        Item::Hidden(hidden) => hidden.to.0,
    }
}

/// As much of an item as lies below `before`: a hidden stretch may go on beyond it.
fn below(item: Item, before: Option<u64>) -> Item {
    match (item, before) {
        (Item::Hidden(hidden), Some(before)) => {
            Item::Hidden(Hidden { to: hidden.to.min(Seq(before.saturating_sub(1))), ..hidden })
        }
        (item, _) => item,
    }
}

/// Requests several pages per round trip. Seqs are dense, so the length of one page predicts where the next ones begin.
#[derive(Default)]
struct ReadAhead {
    /// The pages to request before the last one, which has no limit of its own and measures the next stride.
    pages: u32,
    stride: u32,
}

impl ReadAhead {
    /// Returns consecutive items after `after`, and whether there are more. Pages behind a wrong prediction are dropped.
    async fn next<F, E>(&mut self, after: u64, read: impl Fn(u64, u32) -> F) -> Result<(Vec<Item>, bool), E>
    where
        F: Future<Output = Result<(Vec<Item>, bool), E>>,
    {
        let Self { pages, stride } = *self;
        let start = |index: u32| after.saturating_add(u64::from(index * stride));
        let requests = (0..=pages).map(|index| read(start(index), if index < pages { stride } else { PAGE }));
        let mut items = Vec::new();
        for (index, page) in (0..).zip(join_all(requests).await) {
            if items.last().map_or(after, last_seq) != start(index) {
                self.pages /= 2;
                return Ok((items, true));
            }
            let (page, more) = page?;
            // A margin for events of different sizes.
            self.stride = (page.len() as u32 * 3 / 4).max(1);
            items.extend(page);
            if !more {
                return Ok((items, false));
            }
        }
        self.pages = (2 * pages + 1).min(MAX_PAGES - 1);
        Ok((items, true))
    }
}

/// From `after` (or the beginning) on, as far as `before` (or the head), at most `limit` events.
async fn ascending(
    client: &Client,
    query: &Query,
    after: Option<u64>,
    before: Option<u64>,
    limit: Option<u64>,
    output: Output,
) -> Result<(), Failure> {
    let mut after = after.unwrap_or(0);
    let mut left = limit.unwrap_or(u64::MAX);
    let mut read_ahead = ReadAhead::default();
    loop {
        let read = |after: u64, limit: u32| query.page(client, History::after(Seq(after)).limit(limit));
        let (items, more) = read_ahead.next(after, read).await?;
        let last = items.last().map(last_seq);
        let (mut wanted, mut is_done) = (Vec::new(), false);
        for item in items {
            is_done = left == 0 || before.is_some_and(|before| first_seq(&item) >= before);
            if is_done {
                break;
            }
            if query.wants(&item) {
                left -= u64::from(is_event(&item));
                wanted.push(below(item, before));
            }
        }
        event_line::print_items(output, client, &query.conversation, &wanted).await?;
        match last {
            Some(last) if more && !is_done => after = last,
            _ => return Ok(()),
        }
    }
}

/// Reads with the server's filters. As without them, a limit without `--after-seq` selects the last events.
async fn filtered(client: &Client, query: &Query, args: &HistoryArgs, output: Output) -> Result<(), Failure> {
    let mut filter = HistoryFilter::default();
    (filter.messages_only, filter.around) = (args.messages_only, args.around.map(StampMs));
    filter.seqs = args.seqs.iter().copied().map(Seq).collect();
    let is_range = filter.around.is_none() && filter.seqs.is_empty();
    let is_backward = args.after_seq.is_none() && args.limit.is_some();
    let mut which = History { linearizable: query.linearizable, ..History::default() };
    match (is_range, is_backward) {
        (true, true) => which.before_seq = args.before_seq.map(Seq),
        (true, false) => which.after_seq = Some(Seq(args.after_seq.unwrap_or(0))),
        (false, _) => {}
    }
    let is_below = |seq: u64| args.before_seq.is_none_or(|before| seq < before);
    let (mut left, mut older_pages) = (args.limit, Vec::new());
    loop {
        which.limit = left.map_or(0, |left| left.min(u64::from(PAGE)) as u32);
        let mut read =
            client.history_filtered(&query.conversation, which, filter.clone()).await.map_err(session::failure)?;
        left = left.map(|left| left.saturating_sub(read.page.items.len() as u64));
        match is_backward {
            true => older_pages.push(read.page.items),
            false => {
                read.page.items.retain(|item| is_below(first_seq(item)));
                event_line::print_items(output, client, &query.conversation, &read.page.items).await?;
            }
        }
        match (read.older, read.newer) {
            _ if left == Some(0) || filter.around.is_some() => break,
            (_, Some(handled)) if !is_range => filter.seqs.retain(|&seq| seq > handled),
            (_, Some(after)) if is_below(after.0 + 1) => which.after_seq = Some(after),
            (Some(before), _) => which.before_seq = Some(before),
            _ => break,
        }
    }
    let items: Vec<Item> = older_pages.into_iter().rev().flatten().collect();
    event_line::print_items(output, client, &query.conversation, &items).await
}

/// The last `limit` events below `before` (or the head): collected from the end, printed ascending.
async fn last(
    client: &Client,
    query: &Query,
    mut before: Option<u64>,
    limit: u64,
    output: Output,
) -> Result<(), Failure> {
    let mut kept = VecDeque::new();
    let mut events = 0;
    while events < limit && before.is_none_or(|before| before > 1) {
        let wanted = (limit - events).min(u64::from(PAGE)) as u32;
        let page = if query.kind.is_none() { wanted } else { PAGE };
        let (items, _) = query.page(client, History { before_seq: before.map(Seq), ..History::last(page) }).await?;
        let Some(first) = items.first() else { break };
        before = Some(first_seq(first));
        for item in items.into_iter().rev().filter(|item| query.wants(item)) {
            if events == limit {
                break;
            }
            events += u64::from(is_event(&item));
            kept.push_front(item);
        }
    }
    event_line::print_items(output, client, &query.conversation, kept.make_contiguous()).await
}

#[cfg(test)]
mod tests {
    use stentor_client::HiddenReason;

    use super::*;

    #[tokio::test]
    async fn read_ahead_returns_each_item_once_in_few_round_trips() {
        const HEAD: u64 = 4_000;
        let item = |seq| Item::Hidden(Hidden { from: Seq(seq), to: Seq(seq), reason: HiddenReason::NotParticipant });
        // A page has room for at least 20 items, so one page per round trip takes up to 200.
        for (variation, max_round_trips) in [(1, 40), (97, 200)] {
            let read = |after: u64, limit: u32| {
                let end = HEAD.min(after + u64::from(limit).min(20 + after * after % variation));
                let page: Vec<Item> = (after + 1..=end).map(item).collect();
                std::future::ready(if after > HEAD { Err("beyond the head") } else { Ok((page, end < HEAD)) })
            };
            let (mut read_ahead, mut seqs) = (ReadAhead::default(), vec![0]);
            for _ in 0..max_round_trips {
                let (items, _) = read_ahead.next(seqs[seqs.len() - 1], read).await.unwrap();
                seqs.extend(items.iter().map(last_seq));
            }
            assert!(seqs.into_iter().eq(0..=HEAD), "variation {variation}");
        }
    }

    #[test]
    fn a_hidden_stretch_ends_where_the_reader_wants_no_more() {
        let hidden = Item::Hidden(Hidden { from: Seq(3), to: Seq(9), reason: HiddenReason::NotParticipant });
        assert_eq!([None, Some(6), Some(20)].map(|before| last_seq(&below(hidden.clone(), before))), [9, 5, 9]);
    }
}
