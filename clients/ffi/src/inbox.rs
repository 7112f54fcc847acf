//! The inbox as a stream of its states, and new conversations.

use std::{collections::HashMap, sync::Arc, time::Duration};

use stentor_client::{Client, ConversationId, encryption::UNDECRYPTABLE_TYPE, rpc};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};

use crate::{
    client::{Core, NativeClient},
    error::{Result, count, signed, unsigned},
    stream::{NativeItem, NativeStream, Source},
    timeline::{RETRY_AFTER, is_temporary, until},
};

/// The least time between two reads, so that a busy conversation does not use up the user's rate.
const READ_INTERVAL: Duration = Duration::from_millis(500);
const PAGE: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum InboxFilter {
    /// All but the archived conversations and the message requests.
    All,
    Unread,
    Favourites,
    Archived,
    Requests,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, uniffi::Record)]
pub struct Inbox {
    /// The most recently active first.
    pub conversations: Vec<InboxEntry>,
    /// A higher limit would show more.
    pub has_more: bool,
    /// The totals for a badge, whatever the filter is.
    pub unread_conversations: i32,
    pub unread_messages: i32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ConversationKind {
    Direct,
    Group,
    Channel,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct InboxEntry {
    pub id: String,
    pub kind: ConversationKind,
    pub title: String,
    pub picture: String,
    /// The other user of a direct conversation.
    pub peer: Option<String>,
    pub encrypted: bool,
    pub unread: i32,
    /// The unread messages that mention the user.
    pub mentions: i32,
    pub marked_unread: bool,
    pub muted: bool,
    pub favourite: bool,
    pub draft: String,
    pub last_message: Option<MessagePreview>,
    pub activity_ms: i64,
    /// The conversation's custom fields.
    #[uniffi(default)]
    pub fields: HashMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct MessagePreview {
    pub seq: i64,
    pub sender: String,
    /// Empty for other content.
    pub text: String,
    pub content_type: String,
    pub has_files: bool,
    pub deleted: bool,
    pub undecryptable: bool,
}

pub(crate) fn preview(event: rpc::Event) -> MessagePreview {
    MessagePreview {
        seq: signed(event.seq),
        sender: event.sender,
        text: if let Some(rpc::event::Content::Text(text)) = event.content { text } else { String::new() },
        undecryptable: event.content_type == UNDECRYPTABLE_TYPE,
        content_type: event.content_type,
        has_files: !event.files.is_empty(),
        deleted: event.deleted,
    }
}

fn entry(entry: rpc::InboxEntry, me: &str) -> InboxEntry {
    let conversation = entry.conversation.unwrap_or_default();
    let kind = match conversation.kind() {
        rpc::ConversationKind::Direct => ConversationKind::Direct,
        rpc::ConversationKind::Channel => ConversationKind::Channel,
        _ => ConversationKind::Group,
    };
    let (details, view) = (conversation.details.unwrap_or_default(), conversation.view.unwrap_or_default());
    let id = ConversationId::new(&conversation.conversation).ok();
    let peer = id.as_ref().and_then(ConversationId::direct_users).map(|(a, b)| if a == me { b } else { a }.to_owned());
    InboxEntry {
        peer,
        id: conversation.conversation,
        kind,
        title: details.title.unwrap_or_default(),
        picture: details.picture.unwrap_or_default(),
        encrypted: conversation.encrypted,
        unread: count(conversation.unread),
        mentions: count(conversation.mentions.len()),
        marked_unread: view.unread,
        muted: view.muted,
        favourite: view.favourite > 0,
        draft: view.draft,
        last_message: entry.last_message.map(preview),
        activity_ms: signed(entry.activity_ms),
        fields: details.fields.into_iter().collect(),
    }
}

/// Returns the inbox, when it changes without an event, and whether it is partial.
async fn read(client: &Client, filter: InboxFilter, limit: usize) -> Result<(Inbox, Option<u64>, bool)> {
    let mut request = rpc::InboxRequest::default();
    (request.unread, request.favourites) = (filter == InboxFilter::Unread, filter == InboxFilter::Favourites);
    (request.archived, request.requests) = (filter == InboxFilter::Archived, filter == InboxFilter::Requests);
    (request.allow_partial, request.with_fields) = (Some(true), true);
    let (mut inbox, mut changes_ms, mut is_partial) = (Inbox::default(), None, false);
    // Pages can be shorter than their limit.
    for _ in 0..limit {
        request.limit = (limit - inbox.conversations.len()).min(PAGE) as u32;
        let page = client.call::<rpc::conversations::Inbox>(request.clone()).await?;
        is_partial |= page.partial;
        let (total, me) = (page.unread.unwrap_or_default(), client.identity().map_or("", |me| me.user.as_str()));
        (inbox.unread_conversations, inbox.unread_messages) = (count(total.conversations), count(total.messages));
        for listed in page.entries {
            let times = [
                listed.vanishes_ms,
                listed.last_message.as_ref().filter(|it| !it.deleted).map_or(0, |it| it.vanishes_ms),
            ];
            changes_ms = times.into_iter().filter(|&ms| ms > 0).chain(changes_ms).min();
            let entry = entry(listed, me);
            // An entry can move between two pages, and lists need unique keys.
            if !inbox.conversations.iter().any(|known| known.id == entry.id) {
                inbox.conversations.push(entry);
            }
        }
        (inbox.has_more, request.after) = (!page.next.is_empty(), page.next);
        if !inbox.has_more || inbox.conversations.len() >= limit {
            break;
        }
    }
    Ok((inbox, changes_ms, is_partial))
}

/// The pause after a partial inbox. Each read loads all working shards, and an event causes one anyway.
const PARTIAL_RETRY: Duration = Duration::from_secs(30);

struct States {
    core: Arc<Core>,
    filter: InboxFilter,
    limit: usize,
    changed: watch::Receiver<()>,
    /// When to read without a change.
    wait: Option<Duration>,
    /// `None` until the store has been asked.
    read_at: Option<Instant>,
    last: Option<Inbox>,
}

impl States {
    async fn next_state(&mut self) -> Result<Inbox> {
        loop {
            let Some(read_at) = self.read_at else {
                self.read_at = Some(Instant::now());
                match read(&self.core.client().local(), self.filter, self.limit).await {
                    Ok((stored, ..)) => return Ok(stored),
                    Err(_) => continue,
                }
            };
            if self.wait != Some(Duration::ZERO) {
                tokio::select! {
                    _ = self.changed.changed() => {}
                    () = sleep(self.wait.unwrap_or_default()), if self.wait.is_some() => {}
                }
                sleep_until(read_at + READ_INTERVAL).await;
            }
            self.changed.mark_unchanged();
            self.read_at = Some(Instant::now());
            let (generation, client) = (self.core.generation(), self.core.client());
            match read(&client, self.filter, self.limit).await.map_err(|error| error.failure()) {
                // A resume causes the next read.
                Err(_) if self.core.generation() != generation || self.core.current.borrow().is_paused() => {
                    self.wait = None
                }
                Ok((mut inbox, changes_ms, is_partial)) => {
                    self.wait = changes_ms.map(until);
                    if is_partial {
                        self.wait = Some(self.wait.map_or(PARTIAL_RETRY, |wait| wait.min(PARTIAL_RETRY)));
                        // The store has these entries now, and the last known ones of the unavailable shards.
                        let stored = read(&self.core.client().local(), self.filter, self.limit).await;
                        inbox = stored.map_or(inbox, |(stored, ..)| stored);
                    }
                    if self.last.as_ref() != Some(&inbox) {
                        return Ok(inbox);
                    }
                }
                Err(failure) if is_temporary(&failure) => self.wait = Some(RETRY_AFTER),
                // The end of the session ends the stream without an error.
                Err(failure) if failure.reason == "CLOSED" || self.core.client().ended().is_some() => self.wait = None,
                Err(failure) => return Err(failure.into()),
            }
        }
    }
}

impl Source for States {
    async fn next(&mut self) -> Result<Option<NativeItem>> {
        let core = Arc::clone(&self.core);
        let inbox = tokio::select! {
            biased;
            () = core.ended() => return Ok(None),
            inbox = Box::pin(self.next_state()) => inbox?,
        };
        self.last = Some(inbox.clone());
        Ok(Some(NativeItem::OfInbox { inbox }))
    }
}

#[uniffi::export]
impl NativeClient {
    pub fn inbox(&self, filter: InboxFilter, limit: i32) -> Result<Arc<NativeStream>> {
        let (core, limit) = (Arc::clone(self.core()), unsigned::<usize>("limit", limit)?.max(1));
        let changed = core.inbox_changed.subscribe();
        let states = States { core, filter, limit, changed, wait: Some(Duration::ZERO), read_at: None, last: None };
        Ok(NativeStream::new(&self.session, states))
    }

    pub async fn create(
        &self,
        kind: ConversationKind,
        participants: Vec<String>,
        title: Option<String>,
        encrypted: bool,
    ) -> Result<String> {
        let mut request = rpc::CreateRequest::default();
        request.set_kind(match kind {
            ConversationKind::Direct => rpc::ConversationKind::Direct,
            ConversationKind::Group => rpc::ConversationKind::Group,
            ConversationKind::Channel => rpc::ConversationKind::Channel,
        });
        request.participants = participants;
        if title.is_some() {
            request.details.get_or_insert_default().title = title;
        }
        self.change(|client| async move {
            let is_required = client.encryption_mode() == rpc::EncryptionMode::Require;
            request.encrypted = encrypted || is_required && kind != ConversationKind::Channel;
            Ok(client.call::<rpc::conversations::Create>(request).await?.conversation)
        })
        .await
    }
}
