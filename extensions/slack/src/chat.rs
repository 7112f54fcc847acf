//! Posts and updates a bot's messages in one conversation. Each write is an ordinary call of the bot, so its scopes, its rates,
//! word filters and the hook apply.

use std::collections::BTreeMap;

use stentor_api::{Budget, Handlers, decisions::bot::methods, queue_owner};
use stentor_content::text::Text;
use stentor_control::rate_limit::Cost;
use stentor_engine::meta::rates::Meter;
use stentor_flow::limits;
use stentor_proto::{
    method::{Method, conversations, messages},
    reason::Reason,
    v1::{
        ConversationKind, CreateRequest, EditRequest, EntityKind, Event, EventKind, HistoryRequest, Refusal, Relation,
        Send, TextEntity, event,
    },
};
use stentor_transport::token::Caller;

use crate::{Error, content::Content, error::Failure, ids, request::Options};

/// The field and the start of the client id that keep a reply in its thread (docs/sdks/api/messages.md).
const THREAD_FIELD: &str = "stentor.thread";
const THREAD_ID_PREFIX: &str = "thread:";

pub(crate) struct Chat<'a> {
    handlers: &'a Handlers,
    caller: &'a Caller,
    pub(crate) conversation: String,
    /// The user with whom the conversation is started if it does not exist.
    pub(crate) recipient: Option<String>,
    /// Whether a reply whose thread is unavailable is posted as a plain message.
    pub(crate) is_thread_optional: bool,
    /// How the stored message differs from the request.
    pub(crate) warnings: Vec<&'static str>,
}

/// A stored message, and the first message of its thread or 0.
pub(crate) struct Stored {
    pub(crate) seq: u64,
    pub(crate) root: u64,
}

/// Charges work that is no call of Stentor's API.
pub(crate) fn charge_call(handlers: &Handlers, caller: &Caller) -> Result<(), Refusal> {
    Budget::of_caller(&**handlers.cluster(), caller).admit(Cost::of(Meter::Calls, 1))
}

impl<'a> Chat<'a> {
    pub(crate) fn new(handlers: &'a Handlers, caller: &'a Caller, conversation: String) -> Self {
        Self { handlers, caller, conversation, recipient: None, is_thread_optional: false, warnings: Vec::new() }
    }

    pub(crate) async fn post(&mut self, content: Content, options: &Options) -> Result<Stored, Failure> {
        let reply_to = self.thread_root(&options.thread_ts).await?;
        let message = self.message(content, options, reply_to > 0 && !options.is_broadcast).await?;
        let mut send = Send { conversation: self.conversation.clone(), reply_to, ..message };
        // Each remedy removes its own cause, so there are at most four attempts.
        loop {
            send.client_id = match send.fields.contains_key(THREAD_FIELD) {
                true => format!("{THREAD_ID_PREFIX}{:032x}", self.handlers.cluster().host().random::<u128>()),
                false => String::new(),
            };
            let refusal = match self.call::<messages::Send>(send.clone()).await {
                Ok(sent) => return Ok(Stored { seq: sent.seq, root: send.reply_to }),
                Err(refusal) => refusal,
            };
            match Reason::from_code(&refusal.reason) {
                Some(Reason::MentionDenied) if self.drop_mention_of_all(&mut send.entities) => {}
                Some(Reason::UnknownEvent | Reason::TooManyReplies) if send.reply_to > 0 && self.is_thread_optional => {
                    send.reply_to = self.without_thread()?;
                    send.fields.remove(THREAD_FIELD);
                }
                Some(Reason::UnknownEvent) => return Err(Error::THREAD_NOT_FOUND.into()),
                Some(Reason::UnknownConversation) if self.recipient.is_some() => {
                    let (kind, participants) =
                        (ConversationKind::Direct.into(), self.recipient.take().into_iter().collect());
                    self.call::<conversations::Create>(CreateRequest { kind, participants, ..Default::default() })
                        .await?;
                }
                _ => return Err(refusal.into()),
            }
        }
    }

    pub(crate) async fn update(&mut self, mut content: Content, options: &Options) -> Result<Stored, Failure> {
        if content.is_absent() {
            return Err(Error::NO_TEXT.into());
        }
        let earlier = self.find(&options.ts).await?.ok_or(Error::MESSAGE_NOT_FOUND)?;
        let stored = Stored { seq: earlier.seq, root: root_of(&earlier).unwrap_or(0) };
        let is_own = earlier.sender == self.caller.claims.user.as_str();
        let body = match earlier.content {
            Some(event::Content::Text(text)) if is_own => text,
            None if is_own => String::new(),
            _ => return Err(Error::new("cant_update_message").into()),
        };
        let stays_in_thread = earlier.fields.get(THREAD_FIELD).is_some_and(|value| value == "only");
        if stays_in_thread && options.is_broadcast {
            return Err(Error::new("cant_broadcast_message").into());
        }
        content.keep(&Text { body, entities: earlier.entities }, &earlier.fields);
        let Send { text, entities, fields, .. } = self.message(content, options, stays_in_thread).await?;
        let conversation = self.conversation.clone();
        let mut edit = EditRequest { conversation, seq: stored.seq, text, entities, fields, ..Default::default() };
        loop {
            let Err(refusal) = self.call::<messages::Edit>(edit.clone()).await else { return Ok(stored) };
            match Reason::from_code(&refusal.reason) {
                Some(Reason::MentionDenied) if self.drop_mention_of_all(&mut edit.entities) => {}
                Some(Reason::UnknownEvent) => return Err(Error::MESSAGE_NOT_FOUND.into()),
                _ => return Err(refusal.into()),
            }
        }
    }

    async fn call<M: Method>(&self, request: M::Request) -> Result<M::Response, Refusal> {
        Box::pin(self.handlers.call::<M>(self.caller, request)).await
    }

    async fn message(&mut self, content: Content, options: &Options, stays_in_thread: bool) -> Result<Send, Failure> {
        let fields = BTreeMap::from_iter(stays_in_thread.then(|| (THREAD_FIELD.to_owned(), "only".to_owned())));
        let (queue, owner) = (&self.handlers.cluster().services().queues.conversions, queue_owner(self.caller));
        let (send, is_truncated) = queue.run_sized(&owner, content.bytes(), || content.into_message(fields)).await??;
        self.warnings.extend(is_truncated.then_some("message_truncated"));
        self.warnings.extend(options.has_metadata.then_some("metadata_ignored"));
        Ok(send)
    }

    /// The alert matters more than its `<!channel>`. Returns whether there was one.
    fn drop_mention_of_all(&mut self, entities: &mut Vec<TextEntity>) -> bool {
        let before = entities.len();
        entities.retain(|entity| entity.kind() != EntityKind::MentionAll);
        let is_dropped = entities.len() < before;
        self.warnings.extend(is_dropped.then_some("mention_denied"));
        is_dropped
    }

    /// The `reply_to` of a `thread_ts`. Slack's threads do not nest, so a reply stands for its thread.
    async fn thread_root(&mut self, thread_ts: &str) -> Result<u64, Failure> {
        if thread_ts.is_empty() {
            return Ok(0);
        }
        match self.find(thread_ts).await? {
            Some(message) => Ok(root_of(&message).unwrap_or(message.seq)),
            None => Ok(self.without_thread()?),
        }
    }

    /// The `reply_to` of a reply whose thread is unavailable.
    fn without_thread(&mut self) -> Result<u64, Error> {
        self.warnings.push(Error::THREAD_NOT_FOUND.word);
        if self.is_thread_optional { Ok(0) } else { Err(Error::THREAD_NOT_FOUND) }
    }

    /// A message that the bot can see as a participant. The scope `send` does not allow reading, so no response may have its content.
    async fn find(&self, ts: &str) -> Result<Option<Event>, Refusal> {
        self.caller.bot.iter().try_for_each(|bot| methods::admit(bot, messages::Send::PATH))?;
        charge_call(self.handlers, self.caller)?;
        let Some(seq) = ids::seq(ts) else { return Ok(None) };
        let (claims, conversation) = (&self.caller.claims, self.conversation.clone());
        let request = HistoryRequest { conversation, seqs: vec![seq], linearizable: true, ..Default::default() };
        let page = Box::pin(self.handlers.history(claims, request, limits::PAGE_BYTES)).await?;
        let events = stentor_api::of_page(claims.app.as_str(), &self.conversation, &page)?;
        let is_message =
            |event: &Event| matches!(event.kind(), EventKind::Message | EventKind::Action) && !event.deleted;
        Ok(events.into_iter().find(|event| event.seq == seq && event.hidden.is_none() && is_message(event)))
    }
}

fn root_of(message: &Event) -> Option<u64> {
    (message.relation() == Relation::Reply).then_some(message.about_seq)
}
