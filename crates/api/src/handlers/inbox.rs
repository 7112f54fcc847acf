//! The inbox and the unread total. No order is stored, since that would cost a write per participant and message. A call
//! reads the user's whole list, asks all shards concurrently for times and counts, sorts, and describes only one page.

use std::{cmp::Reverse, collections::BTreeMap};

use futures_util::{StreamExt, TryStreamExt, future::try_join, stream};
use stentor_engine::{access::inbox::is_hidden, slots};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::ShardId,
    inbox_queries::{Activity, Entry, List},
    internal::{
        ActivityRequest, ConversationActivity, InboxEntryRequest, InboxEntryResponse, InboxListRequest, InboxListed,
    },
    reason::Reason,
    v1::{
        Conversation, ConversationView, CountUnreadRequest, InboxEntry, InboxRequest, InboxResponse, Refusal,
        UnreadTotal,
    },
};
use stentor_transport::token::Claims;

use super::{Handlers, bad_cursor, conversation_id, conversations::is_gone, splits::regrouped};
use crate::event;

/// Queries that one call has in flight.
const QUERIES_AT_ONCE: usize = 64;
/// Room in a response for `next` and the total.
const TRAILER_BYTES: usize = 512;

/// A conversation of the caller.
struct Ranked {
    id: String,
    /// Without the draft and the lists of seqs.
    view: Option<ConversationView>,
    activity: ConversationActivity,
    /// Its shard did not respond, so `activity` is empty.
    is_unavailable: bool,
}

impl Ranked {
    fn order(&self) -> (Reverse<u64>, &str) {
        (Reverse(self.activity.time_ms), &self.id)
    }

    fn cursor(&self) -> String {
        format!("{}:{}", self.activity.time_ms, self.id)
    }

    fn is_archived(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.archived)
    }

    /// Whether it is in the list of message requests, or with `false` in the inbox itself.
    fn is_in(&self, requests: bool) -> bool {
        self.view.as_ref().filter(|view| view.request).map_or(!requests, |view| requests && !view.declined)
    }

    fn is_unread(&self) -> bool {
        self.activity.unread > 0 || self.view.as_ref().is_some_and(|view| view.unread)
    }

    fn passes(&self, filters: &InboxRequest) -> bool {
        self.is_in(filters.requests)
            && self.is_archived() == filters.archived
            && (!filters.spaces || self.activity.is_space)
            && (!filters.unread || self.is_unread())
            && (!filters.favourites || self.view.as_ref().is_some_and(|view| view.favourite > 0))
    }

    fn counts_in_total(&self) -> bool {
        self.view.as_ref().is_none_or(|view| !view.archived && !view.muted && !view.request)
    }
}

impl Handlers {
    /// A page of the caller's inbox with at most `max_bytes`, but at least one entry.
    pub async fn inbox(
        &self,
        claims: &Claims,
        request: InboxRequest,
        max_bytes: usize,
    ) -> Result<InboxResponse, Refusal> {
        // Only a conversation's own shard can tell whether it belongs in such a selection.
        let needs_shards = request.unread || request.spaces || !request.conversations.is_empty();
        let handlers =
            self.allowing_partial(request.allow_partial.unwrap_or(!needs_shards)).with_fields(request.with_fields);
        handlers.user_inbox_page(claims, request, max_bytes).await
    }

    async fn user_inbox_page(
        &self,
        claims: &Claims,
        request: InboxRequest,
        max_bytes: usize,
    ) -> Result<InboxResponse, Refusal> {
        // A caller who does not know `partial` would take a missing conversation for a deleted one.
        let with_placeholders = request.allow_partial.is_none();
        let after = parse_cursor(&request.after)?;
        let limit = if request.limit == 0 { limits::INBOX_PAGE } else { request.limit.min(limits::LIST_PAGE) } as usize;
        let claims = &Claims { admin: false, ..claims.clone() };
        let is_named = !request.conversations.is_empty();
        let mut all =
            if is_named { self.named(claims, &request).await? } else { self.ranked(claims, request.spaces).await? };
        // The wanted conversations come first, each group in the order of the inbox.
        let is_wanted = |it: &Ranked| {
            (with_placeholders || !it.is_unavailable)
                && (is_named || it.passes(&request))
                && after.is_none_or(|after| it.order() > after)
        };
        let wanted = all.iter().filter(|it| is_wanted(it)).count();
        all.sort_by_cached_key(|it| !is_wanted(it));
        let count = wanted.min(limit);
        let views = self.views(claims, &all[..count]);
        let (mut described, mut views) = try_join(self.entries(claims, &all[..count], true), views).await?;
        let shown = described.iter_mut().filter_map(|entry| entry.as_mut()?.conversation.as_mut()).collect();
        self.drop_blocked_mentions(claims, shown).await?;
        let mut page = Vec::with_capacity(count);
        for (listed, described) in all.iter_mut().zip(described) {
            settle(listed, described.as_ref());
            let view = views.remove(&listed.id);
            let is_unavailable = listed.is_unavailable || self.has_skipped(&claims.app, &listed.id);
            page.push(match described {
                Some(described) => Some(self.entry(claims, listed, described, view)?),
                None => (with_placeholders && is_unavailable).then(|| placeholder(listed, view)),
            });
        }
        let kept = fit(&mut page, max_bytes.saturating_sub(TRAILER_BYTES));
        let next = all[..kept].last().filter(|_| kept < wanted).map(Ranked::cursor).unwrap_or_default();
        let unread = if is_named { None } else { Some(self.total(claims, all).await?) };
        let entries = page.into_iter().take(kept).flatten().collect();
        Ok(InboxResponse { entries, next, unread, partial: self.is_partial() })
    }

    /// The caller's unread total.
    pub async fn count_unread(&self, claims: &Claims, request: CountUnreadRequest) -> Result<UnreadTotal, Refusal> {
        let claims = &Claims { admin: false, ..claims.clone() };
        let handlers = self.allowing_partial(request.allow_partial);
        handlers.total(claims, handlers.ranked(claims, false).await?).await
    }

    /// Only the `conversations` of [`Self::count_unread`]. Lower bounds suffice, which saves a page of events for each.
    pub async fn count_unread_conversations(&self, claims: &Claims) -> Result<u32, Refusal> {
        let all = self.ranked(claims, false).await?;
        Ok(all.iter().filter(|it| it.counts_in_total() && it.is_unread()).count() as u32)
    }

    /// All pages of the caller's list.
    pub(super) async fn all_listed(&self, claims: &Claims) -> Result<Vec<InboxListed>, Refusal> {
        let (mut listed, mut request) = (Vec::new(), InboxListRequest::default());
        loop {
            let page = self.query::<List>(claims, claims.user.as_str(), &request).await?;
            listed.extend(page.conversations);
            if page.next <= request.after {
                return Ok(listed);
            }
            request.after = page.next;
        }
    }

    /// All conversations of the caller that are not hidden, in the order of the inbox.
    async fn ranked(&self, claims: &Claims, find_spaces: bool) -> Result<Vec<Ranked>, Refusal> {
        let mut all = self.rank(claims, self.all_listed(claims).await?, find_spaces).await?;
        all.retain(|it| {
            it.is_unavailable || !is_hidden(it.view.as_ref(), it.activity.last_message_seq, it.activity.last_call_seq)
        });
        Ok(all)
    }

    /// The conversations that a request names, without reading the caller's other ones.
    async fn named(&self, claims: &Claims, request: &InboxRequest) -> Result<Vec<Ranked>, Refusal> {
        let ids = &request.conversations;
        Reason::Malformed.at_most("conversations", ids.len(), limits::LIST_PAGE as usize, "entries")?;
        if request.requests || request.archived || request.unread || request.favourites || request.spaces {
            return Err(Reason::Malformed.with("`conversations` cannot be combined with a filter"));
        }
        // A new conversation may not have reached the caller's list yet.
        let mut listed = BTreeMap::new();
        for id in ids {
            conversation_id(id)?;
            listed.insert(id.clone(), InboxListed { conversation: id.clone(), ..InboxListed::default() });
        }
        let request = InboxListRequest { only: ids.clone(), after: String::new() };
        let found = self.query::<List>(claims, claims.user.as_str(), &request).await?.conversations;
        listed.extend(found.into_iter().map(|it| (it.conversation.clone(), it)));
        self.rank(claims, listed.into_values().collect(), false).await
    }

    /// Those of these conversations that the caller is in, in the order of the inbox.
    async fn rank(
        &self,
        claims: &Claims,
        conversations: Vec<InboxListed>,
        find_spaces: bool,
    ) -> Result<Vec<Ranked>, Refusal> {
        regrouped(|| self.rank_by_shard(claims, conversations.clone(), find_spaces)).await
    }

    async fn rank_by_shard(
        &self,
        claims: &Claims,
        conversations: Vec<InboxListed>,
        find_spaces: bool,
    ) -> Result<Vec<Ranked>, Refusal> {
        let mut by_shard = BTreeMap::<ShardId, Vec<Vec<InboxListed>>>::new();
        for listed in conversations {
            let batches = by_shard.entry(self.shard_of(&claims.app, &listed.conversation)?).or_default();
            match batches.last_mut().filter(|batch| batch.len() < Activity::CONVERSATIONS) {
                Some(batch) => batch.push(listed),
                None => batches.push(vec![listed]),
            }
        }
        let queries: Vec<_> =
            by_shard.into_values().flatten().map(|batch| self.activities(claims, batch, find_spaces)).collect();
        let mut all: Vec<Ranked> = stream::iter(queries).buffer_unordered(QUERIES_AT_ONCE).try_concat().await?;
        all.sort_unstable_by(|a, b| a.order().cmp(&b.order()));
        Ok(all)
    }

    /// Asks one shard. The user's list can be stale, so that shard decides whether the caller is a participant.
    async fn activities(
        &self,
        claims: &Claims,
        mut conversations: Vec<InboxListed>,
        find_spaces: bool,
    ) -> Result<Vec<Ranked>, Refusal> {
        let Some(first) = conversations.first() else { return Ok(Vec::new()) };
        let shard = self.shard_of(&claims.app, &first.conversation)?;
        let views: Vec<_> = conversations.iter_mut().map(|listed| listed.view.take()).collect();
        let request = ActivityRequest { conversations, find_spaces };
        let slots = slots::of_ids(claims.app.as_str(), request.conversations.iter().map(|it| &it.conversation));
        let found = self.if_available(shard, || self.query_slots::<Activity>(claims, slots.clone(), &request)).await?;
        let is_unavailable = found.is_none();
        let activities = found.map_or_else(|| vec![ConversationActivity::default(); views.len()], |it| it.activities);
        let all = request.conversations.into_iter().zip(views).zip(activities);
        let all =
            all.map(|((listed, view), activity)| Ranked { id: listed.conversation, view, activity, is_unavailable });
        Ok(all.filter(|it| it.activity.is_participant || is_unavailable).collect())
    }

    /// Describes these conversations; `None` for one that the caller has lost since, or whose shard was skipped.
    async fn entries(
        &self,
        claims: &Claims,
        page: &[Ranked],
        with_last_message: bool,
    ) -> Result<Vec<Option<InboxEntryResponse>>, Refusal> {
        let queries: Vec<_> = page.iter().map(|it| self.describe_entry(claims, it, with_last_message)).collect();
        stream::iter(queries).buffered(QUERIES_AT_ONCE).try_collect().await
    }

    async fn describe_entry(
        &self,
        claims: &Claims,
        Ranked { id, activity, .. }: &Ranked,
        with_last_message: bool,
    ) -> Result<Option<InboxEntryResponse>, Refusal> {
        let unread = (!activity.is_lower_bound).then_some(activity.unread);
        let (read, head) = (activity.read, activity.head);
        let request = InboxEntryRequest { conversation: id.clone(), read, unread, with_last_message, head };
        let shard = self.shard_of(&claims.app, id)?;
        match self.if_available(shard, || self.query::<Entry>(claims, id, &request)).await {
            Err(refusal) if is_gone(&refusal) => Ok(None),
            described => described,
        }
    }

    /// The whole views of those conversations that have one.
    async fn views(&self, claims: &Claims, page: &[Ranked]) -> Result<BTreeMap<String, ConversationView>, Refusal> {
        let only: Vec<_> = page.iter().filter(|it| it.view.is_some()).map(|it| it.id.clone()).collect();
        if only.is_empty() {
            return Ok(BTreeMap::new());
        }
        let request = InboxListRequest { only, after: String::new() };
        let listed = self.query::<List>(claims, claims.user.as_str(), &request).await?.conversations;
        Ok(listed.into_iter().filter_map(|it| Some((it.conversation, it.view?))).collect())
    }

    fn entry(
        &self,
        claims: &Claims,
        listed: &Ranked,
        described: InboxEntryResponse,
        view: Option<ConversationView>,
    ) -> Result<InboxEntry, Refusal> {
        let last_message =
            event::of_page(claims.app.as_str(), &listed.id, &described.last_message.unwrap_or_default())?.pop();
        let last_call =
            event::of_page(claims.app.as_str(), &listed.id, &described.last_call.unwrap_or_default())?.pop();
        let last_call = last_call.filter(|call| last_message.as_ref().is_none_or(|message| message.seq < call.seq));
        let max_body_bytes = self.cluster.services().max_body_bytes as u32;
        let conversation = described.conversation.map(|shown| Conversation { view, max_body_bytes, ..shown });
        Ok(InboxEntry {
            conversation,
            last_message,
            last_call,
            activity_ms: listed.activity.time_ms,
            vanishes_ms: described.vanishes_ms,
            unavailable: false,
        })
    }

    /// Adds up the counts, after recounting a bounded number of those that are lower bounds.
    async fn total(&self, claims: &Claims, mut all: Vec<Ranked>) -> Result<UnreadTotal, Refusal> {
        let requests = all.iter().filter(|it| it.is_in(true)).count() as u32;
        all.retain(Ranked::counts_in_total);
        all.sort_by_key(|it| !it.activity.is_lower_bound);
        let open = all.iter().take(limits::INBOX_RECOUNTS).filter(|it| it.activity.is_lower_bound).count();
        let described = self.entries(claims, &all[..open], false).await?;
        all.iter_mut().zip(described).for_each(|(listed, described)| settle(listed, described.as_ref()));
        Ok(UnreadTotal {
            requests,
            conversations: all.iter().filter(|it| it.is_unread()).count() as u32,
            messages: all.iter().map(|it| it.activity.unread).sum(),
            partial: self.is_partial(),
            more_messages: self.is_partial() || all.iter().any(|it| it.activity.is_lower_bound),
        })
    }
}

/// The entry of a conversation whose shard is unavailable.
fn placeholder(listed: &Ranked, view: Option<ConversationView>) -> InboxEntry {
    let conversation = Some(Conversation { conversation: listed.id.clone(), view, ..Conversation::default() });
    InboxEntry { conversation, activity_ms: listed.activity.time_ms, unavailable: true, ..InboxEntry::default() }
}

/// Replaces a count with that of the conversation's description.
fn settle(listed: &mut Ranked, described: Option<&InboxEntryResponse>) {
    listed.activity.unread = described.and_then(|it| it.conversation.as_ref()).map_or(0, |shown| shown.unread);
    listed.activity.is_lower_bound = false;
}

fn parse_cursor(after: &str) -> Result<Option<(Reverse<u64>, &str)>, Refusal> {
    if after.is_empty() {
        return Ok(None);
    }
    let cursor = after.split_once(':').and_then(|(time_ms, id)| Some((Reverse(time_ms.parse::<u64>().ok()?), id)));
    cursor.map(Some).ok_or_else(|| bad_cursor(after))
}

/// How many entries fit. The first one always does, if need be without the content of its last message.
fn fit(page: &mut [Option<InboxEntry>], max_bytes: usize) -> usize {
    let mut bytes = 0;
    for (place, entry) in page.iter_mut().enumerate() {
        let Some(entry) = entry else { continue };
        let is_first = bytes == 0;
        // With its tag and length.
        bytes += entry.encoded_len() + 4;
        if bytes > max_bytes && !is_first {
            return place;
        }
        if let Some(message) = entry.last_message.as_mut().filter(|_| bytes > max_bytes) {
            (message.content, message.entities) = (None, Vec::new());
        }
    }
    page.len()
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{Event, event::Content};

    use super::*;

    #[test]
    fn a_page_ends_where_the_bytes_do_and_always_makes_progress() {
        let entry = |bytes: usize| {
            let last_message = Some(Event { content: Some(Content::Text("x".repeat(bytes))), ..Event::default() });
            Some(InboxEntry { last_message, ..InboxEntry::default() })
        };
        let mut page = [None, entry(100), entry(100), None, entry(100)];
        assert_eq!([1_000, 250, 150].map(|max_bytes| fit(&mut page, max_bytes)), [5, 4, 2]);
        assert_eq!(page[1], entry(100));
        assert_eq!(fit(&mut page, 50), 2);
        assert_eq!(page[1].as_ref().unwrap().last_message, Some(Event::default()));
    }

    #[test]
    fn a_cursor_has_the_time_and_an_id_that_may_contain_colons() {
        assert_eq!(parse_cursor("17:a:b"), Ok(Some((Reverse(17), "a:b"))));
        assert_eq!(parse_cursor("general").unwrap_err().reason, "MALFORMED");
    }
}
