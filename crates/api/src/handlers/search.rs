//! Message search (docs/features/search.md): the calls that go to the node with the index, and the reads which that
//! node makes of the brokers.

use std::collections::BTreeMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_engine::slots;
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{
        Audience, Lookup, SearchCall, SearchReply, VisibleRequest, VisibleResponse, VisibleSeqs, file_query::Purpose,
        lookup, lookup_done, search_call::What,
    },
    method::Method,
    reason::Reason,
    search_queries::Visible,
    v1::{
        Attachment, Event, EventKind, FileKind, FindConversationsRequest, HistoryRequest, Refusal, SearchRequest,
        SearchResponse, SearchStatus, event::Content,
    },
};
use stentor_transport::token::Claims;

use super::{Handlers, conversation_id, files, query::decode_response, user_id};
use crate::{audit::truncate, event, poll};

/// The name of the indexer as a consumer of the feed.
pub const SEARCH_CONSUMER: &str = "search";
/// The languages with stemming, by ISO 639-1.
pub const SEARCH_LANGUAGES: [&str; 27] = [
    "ar", "ca", "cs", "da", "de", "el", "en", "es", "et", "fa", "fi", "fr", "he", "hi", "hu", "id", "it", "lt", "nl",
    "no", "pl", "pt", "ro", "ru", "sv", "tr", "uk",
];

/// More of a query is ignored, so it need not travel. The parser has a lower limit.
const QUERY_BYTES: usize = 2_048;
/// More of a poll's question and of file names is neither searched nor returned.
const LABEL_BYTES: usize = 2_048;
const CURSOR_BYTES: usize = 128;
const QUERIES_AT_ONCE: usize = 32;

/// An event with the texts that search knows of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Searchable {
    /// As history returns it.
    pub event: Event,
    /// A poll's question, a card's words and the names of files, one per line.
    pub label: String,
}

impl Searchable {
    /// `names` has the names of files by their ids.
    pub fn new(event: Event, names: &BTreeMap<String, String>) -> Self {
        let question = match &event.content {
            Some(Content::Body(body)) => poll::question(event.content_type.as_bytes(), body),
            _ => None,
        };
        let question = question.or_else(|| crate::card::Card::of_event(&event).map(|card| card.words()));
        // Content that is no text, poll or card may be encrypted, and then its files' names say nothing.
        let is_readable = question.is_some() || matches!(event.content, Some(Content::Text(_)));
        let names = attachments(&event).filter(|_| is_readable).filter_map(|file| names.get(&file.id).cloned());
        let mut label = question.into_iter().chain(names).collect::<Vec<_>>().join("\n");
        truncate(&mut label, LABEL_BYTES);
        Self { event, label }
    }

    /// Whether it is a message or an action that does not vanish, deleted or not.
    pub fn is_lasting_message(&self) -> bool {
        let Event { vanishes_ms, vanish_after_read_ms, .. } = self.event;
        matches!(self.event.kind(), EventKind::Message | EventKind::Action)
            && vanishes_ms == 0
            && vanish_after_read_ms == 0
    }

    /// Whether it has a file that is no sticker.
    pub fn has_file(&self) -> bool {
        attachments(&self.event).next().is_some()
    }

    /// The event's own text; empty for other content.
    pub fn body(&self) -> &str {
        if let Some(Content::Text(text)) = &self.event.content { text } else { "" }
    }

    /// All that is searched; `None` for an event that must not be found.
    pub fn text(&self) -> Option<String> {
        let is_text = matches!(self.event.content, Some(Content::Text(_)));
        let has_content = !self.label.is_empty() || (is_text && (self.has_file() || !self.body().is_empty()));
        (self.is_lasting_message() && !self.event.deleted && has_content).then(|| [self.body(), &self.label].join("\n"))
    }
}

fn attachments(event: &Event) -> impl Iterator<Item = &Attachment> {
    event.files.iter().filter(|file| file.kind() != FileKind::Sticker)
}

/// Events of one conversation. It is empty if the reader has no access, or the conversation is gone.
#[derive(Debug, Default)]
pub struct SearchablePage {
    /// Ascending, with hidden ranges and deleted messages.
    pub events: Vec<Searchable>,
    /// The last seq that the reader sees.
    pub head: u64,
}

impl Handlers {
    /// Serves `Search/Messages`.
    pub(crate) async fn search_messages(
        &self,
        claims: &Claims,
        mut request: SearchRequest,
        max_bytes: usize,
    ) -> Result<SearchResponse, Refusal> {
        if !request.conversation.is_empty() {
            conversation_id(&request.conversation)?;
        }
        if !request.sender.is_empty() {
            stentor_proto::ids::UserId::from_field("sender", &request.sender)?;
        }
        Reason::Malformed.at_most("after", request.after.len(), CURSOR_BYTES, "bytes")?;
        truncate(&mut request.query, QUERY_BYTES);
        if self.cluster.integrations(&claims.app).search.as_ref().is_some_and(|search| search.off) {
            return Err(Reason::SearchOff.refusal());
        }
        let max_bytes = max_bytes.min(limits::PAGE_BYTES) as u32;
        Ok(Box::pin(self.call_index(claims, What::Search(request), max_bytes)).await?.page.unwrap_or_default())
    }

    /// The state of the index for an app that is at this generation.
    pub async fn search_status(&self, claims: &Claims, generation: u64) -> Result<SearchStatus, Refusal> {
        let status = match Box::pin(self.call_index(claims, What::Status(generation), 0)).await {
            Ok(reply) => reply.status.unwrap_or_default(),
            Err(refusal) if refusal.reason == Reason::NoSearchIndex.code() => {
                SearchStatus { state: "none".into(), ..SearchStatus::default() }
            }
            Err(refusal) if refusal.reason == Reason::SearchUnavailable.code() => {
                SearchStatus { state: "unavailable".into(), problem: refusal.message, ..SearchStatus::default() }
            }
            Err(refusal) => return Err(refusal),
        };
        Ok(SearchStatus { nodes: self.search_nodes().into_keys().collect(), ..status })
    }

    /// Starts the removal of deleted words from the embedded index, if its node responds.
    pub async fn purge_search(&self, claims: &Claims) {
        let _ = Box::pin(self.ask_index(call(claims, What::Purge(true), 0))).await;
    }

    async fn call_index(&self, claims: &Claims, what: What, max_bytes: u32) -> Result<SearchReply, Refusal> {
        if let Some(reply) = self.ask_index(call(claims, what, max_bytes)).await {
            return reply;
        }
        // Gossip forgets a node that stays away, but the feed remembers its consumer.
        let shard = self.shard_of(&claims.app, claims.user.as_str())?;
        let is_known = self.cluster.gossip().nodes().iter().any(|node| node.card.search_port > 0)
            || self.list_consumers(&claims.app, shard).await?.iter().any(|consumer| consumer.name == SEARCH_CONSUMER);
        Err(match is_known {
            true => Reason::SearchUnavailable.with("the node with the search index is down"),
            false => Reason::NoSearchIndex.refusal(),
        })
    }

    /// What the caller sees of one conversation, which may be a public one; or with an empty id, of all that the caller is in.
    pub async fn visible_seqs(&self, claims: &Claims, conversation: &str) -> Result<Vec<VisibleSeqs>, Refusal> {
        if !conversation.is_empty() {
            return self.ask_visible(claims, vec![conversation.to_owned()], Audience::Public).await;
        }
        let mut listed = self.all_listed(claims).await?;
        listed.retain(|it| !it.view.as_ref().is_some_and(|view| view.request && view.declined));
        let ids: Vec<String> = listed.into_iter().map(|it| it.conversation).collect();
        super::splits::regrouped(|| self.visible_by_shard(claims, &ids)).await
    }

    async fn visible_by_shard(&self, claims: &Claims, ids: &[String]) -> Result<Vec<VisibleSeqs>, Refusal> {
        let batches = self.batches(&claims.app, ids, Visible::CONVERSATIONS)?.into_iter();
        let queries: Vec<_> = batches.map(|(shard, ids)| self.visible_in(claims, shard, ids)).collect();
        stream::iter(queries).buffer_unordered(QUERIES_AT_ONCE).try_concat().await
    }

    async fn visible_in(&self, claims: &Claims, shard: ShardId, ids: Vec<String>) -> Result<Vec<VisibleSeqs>, Refusal> {
        let read = || self.ask_visible(claims, ids.clone(), Audience::Unspecified);
        Ok(self.if_available(shard, read).await?.unwrap_or_default())
    }

    async fn ask_visible(
        &self,
        claims: &Claims,
        conversations: Vec<String>,
        audience: Audience,
    ) -> Result<Vec<VisibleSeqs>, Refusal> {
        let slots = slots::of_ids(claims.app.as_str(), &conversations);
        let request = VisibleRequest { conversations }.encode_to_vec().into();
        let lookup = self.query_lookup(claims, claims.user.as_str(), Visible::PATH, request)?;
        let lookup = Lookup { audience: audience as i32, ..self.address(lookup, slots) };
        Ok(decode_response::<VisibleResponse>(self.run_query(lookup).await?)?.conversations)
    }

    /// The claims with which the indexer reads an app's history.
    pub fn indexer_claims(app: &AppId) -> Result<Claims, Refusal> {
        Ok(Claims { app: app.clone(), user: user_id(SEARCH_CONSUMER)?, device: None, admin: true, expires_s: 0 })
    }

    /// The next conversations of the admin's app in one shard, in byte order; empty at the end.
    pub async fn conversations_in(&self, admin: &Claims, shard: ShardId, after: &str) -> Result<Vec<String>, Refusal> {
        let what = lookup::What::Directory(FindConversationsRequest { after: after.into(), ..Default::default() });
        let lookup = Lookup { shard: shard.0, slots: None, ..self.question(admin, admin.user.as_str(), what)? };
        match self.cluster.lookup(lookup).await? {
            lookup_done::Result::Conversations(page) => {
                Ok(page.conversations.into_iter().map(|listed| listed.conversation).collect())
            }
            _ => Err(Reason::Internal.refusal()),
        }
    }

    /// At most `limit` events after a seq.
    pub async fn searchable_after(
        &self,
        claims: &Claims,
        conversation: &str,
        seq: u64,
        limit: u32,
    ) -> Result<SearchablePage, Refusal> {
        let request = HistoryRequest { after_seq: Some(seq), limit, ..HistoryRequest::default() };
        Ok(self.searchable(claims, conversation, request).await?.0)
    }

    /// Those of these events that the caller sees.
    pub async fn searchable_seqs(
        &self,
        claims: &Claims,
        conversation: &str,
        mut seqs: Vec<u64>,
    ) -> Result<SearchablePage, Refusal> {
        let mut all = SearchablePage::default();
        seqs.sort_unstable();
        while let Some(&first) = seqs.first() {
            let asked = seqs[..seqs.len().min(limits::LIST_PAGE as usize)].to_vec();
            let last = asked.last().copied().unwrap_or(first);
            let request = HistoryRequest { seqs: asked, ..HistoryRequest::default() };
            let shard = self.shard_of(&claims.app, conversation)?;
            let found = self.if_available(shard, || self.searchable(claims, conversation, request.clone())).await?;
            let (page, newer_seq) = found.unwrap_or_default();
            let handled = if newer_seq > 0 { newer_seq.max(first) } else { last };
            seqs.retain(|&seq| seq > handled);
            all.events.extend(page.events);
            all.head = all.head.max(page.head);
        }
        Ok(all)
    }

    /// A page of history with the names of its files, and its `newer_seq`.
    async fn searchable(
        &self,
        claims: &Claims,
        conversation: &str,
        request: HistoryRequest,
    ) -> Result<(SearchablePage, u64), Refusal> {
        let request = HistoryRequest { conversation: conversation.to_owned(), with_deleted: true, ..request };
        let page = match self.history_for(claims, Audience::Public, request, limits::PAGE_BYTES).await {
            Err(refusal) if is_closed(&refusal) => return Ok(Default::default()),
            page => page?,
        };
        let events = event::of_page(claims.app.as_str(), conversation, &page)?;
        let ids: Vec<String> = events.iter().flat_map(attachments).map(|file| file.id.clone()).collect();
        let mut names = BTreeMap::new();
        for batch in ids.chunks(limits::LIST_PAGE as usize) {
            let query = files::query(conversation, Purpose::Read, batch);
            let found = match self.find_files(claims, Audience::Public, &query).await {
                Err(refusal) if is_closed(&refusal) => return Ok(Default::default()),
                found => found?,
            };
            names.extend(found.rows.into_iter().filter_map(|row| row.file).map(|file| (file.id, file.name)));
        }
        let events = events.into_iter().map(|event| Searchable::new(event, &names)).collect();
        Ok((SearchablePage { events, head: page.head }, page.newer_seq))
    }
}

fn is_closed(refusal: &Refusal) -> bool {
    [Reason::UnknownConversation, Reason::NotAParticipant, Reason::Banned].iter().any(|it| it.code() == refusal.reason)
}

fn call(claims: &Claims, what: What, max_bytes: u32) -> SearchCall {
    let (app, user) = (claims.app.to_string(), claims.user.to_string());
    SearchCall { app, user, admin: claims.admin, max_bytes, what: Some(what) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(content_type: &str, content: Content) -> Event {
        let (kind, content_type) = (EventKind::Message as i32, content_type.to_owned());
        Event { kind, content_type, content: Some(content), ..Event::default() }
    }

    fn text_of(event: Event) -> Option<String> {
        Searchable::new(event, &[("f".to_owned(), "plan.pdf".to_owned())].into()).text()
    }

    #[test]
    fn texts_questions_and_file_names_are_searched_and_nothing_else() {
        let said = || message("text/plain", Content::Text("hello".into()));
        let file = |kind: FileKind| vec![Attachment { id: "f".into(), kind: kind as i32, ..Attachment::default() }];
        let poll = br#"{"question": "Where?", "options": ["here"]}"#;
        let poll = message("application/vnd.stentor.poll+json", Content::Body(poll[..].into()));
        assert_eq!(text_of(poll).as_deref(), Some("\nWhere?"));
        let list = br#"{"title": "Trip", "tasks": [{"id": "a", "text": "Tent"}]}"#;
        let list = message(crate::card::TASK_LIST, Content::Body(list[..].into()));
        assert_eq!(text_of(list).as_deref(), Some("\nTrip\nTent"));
        assert_eq!(text_of(Event { files: file(FileKind::Picture), ..said() }).as_deref(), Some("hello\nplan.pdf"));
        let sealed = message("application/octet-stream", Content::Body(b"hello"[..].into()));
        for never in [
            Event { files: file(FileKind::Unspecified), ..sealed },
            Event { files: file(FileKind::Sticker), ..message("text/plain", Content::Text(String::new())) },
            Event { vanishes_ms: 5, ..said() },
            Event { vanish_after_read_ms: 5, ..said() },
            Event { deleted: true, ..said() },
            Event { kind: 0, ..said() },
        ] {
            assert_eq!(text_of(never.clone()), None, "{never:?}");
        }
    }
}
