//! Changes existing messages: edits, deletions, pins, reactions and the end of a poll.

use std::collections::BTreeMap;

use serde_json::Value;
use stentor_content::text::Text;
use stentor_engine::{bot::scope, conversation::files::attachment, meta::rates::Meter};
use stentor_proto::{
    method::messages,
    reason::Reason,
    v1::{BotScope, DeleteRequest, EditRequest, EndPollRequest, Event, File, PinRequest, ReactRequest, event::Content},
};
use stentor_transport::token::Claims;

use super::{media::input_media, sends::place};
use crate::{
    Call, Error,
    call::Chat,
    keyboards::{self, BUTTONS},
    objects, options,
};

const NOT_MODIFIED: &str = "message is not modified: specified new message content and reply markup are exactly the same \
    as a current content and reply markup of the message";

fn edit_request(chat: &Chat, message: &Event) -> EditRequest {
    EditRequest {
        conversation: chat.id.clone(),
        seq: message.seq,
        content_type: message.content_type.clone(),
        text: objects::text_of(message).to_owned(),
        body: if let Some(Content::Body(body)) = &message.content { body.clone() } else { Default::default() },
        entities: message.entities.clone(),
        fields: message.fields.clone(),
        ..EditRequest::default()
    }
}

/// An edit of the bot's own message, which replaces its inline keyboard too.
struct Editing {
    chat: Chat,
    message: Event,
    before: EditRequest,
}

impl Editing {
    async fn begin(call: &Call<'_>) -> Result<Self, Error> {
        let chat = call.chat().await?;
        let message = call.message(&chat, "edit").await?;
        if message.sender != call.bot.user {
            return Err(Error::bad("message can't be edited"));
        }
        Self::of(call, chat, message)
    }

    fn of(call: &Call<'_>, chat: Chat, mut message: Event) -> Result<Self, Error> {
        let before = edit_request(&chat, &message);
        message.fields.remove(BUTTONS);
        match keyboards::field(&call.params.json("reply_markup")?)? {
            Some((name, _)) if name != BUTTONS => return Err(Error::bad("inline keyboard expected")),
            buttons => message.fields.extend(buttons),
        }
        Ok(Self { chat, message, before })
    }

    fn set_text(&mut self, text: Text) {
        (self.message.content, self.message.entities) = (Some(Content::Text(text.body)), text.entities);
    }

    /// `files` replace the message's, unless there are none.
    async fn finish(self, call: &Call<'_>, files: &[File]) -> Result<Value, Error> {
        let Self { chat, mut message, before } = self;
        let ids = files.iter().map(|file| file.id.clone()).collect();
        let request = EditRequest { files: ids, ..edit_request(&chat, &message) };
        if request == before {
            return Err(Error::bad(NOT_MODIFIED));
        }
        let edited = call.api::<messages::Edit>(request).await;
        edited.map_err(|error| chat.explain(error).or_if(Reason::UnknownEvent, 400, "message to edit not found"))?;
        if !files.is_empty() {
            message.files = files.iter().map(attachment).collect();
        }
        let shown = call.outline(&chat).await;
        let mut result = call.scene(&chat, &shown, &BTreeMap::new(), files).message(&message);
        result["edit_date"] = (call.now_ms() / 1_000).into();
        Ok(call.with_short_ids(&chat, vec![result]).await?.pop().unwrap_or_default())
    }
}

/// Replaces the text with the parameter `part`.
pub(super) async fn edit(call: &Call<'_>, part: Option<&str>) -> Result<Value, Error> {
    let mut editing = Editing::begin(call).await?;
    if let Some(part) = part {
        if editing.message.files.is_empty() == (part == "caption") || !editing.before.body.is_empty() {
            return Err(Error::bad(format!("there is no {part} in the message to edit")));
        }
        editing.set_text(call.text(&call.params, part).await?);
    }
    editing.finish(call, &[]).await
}

/// The files of an album share an id, so the call cannot name one of them.
pub(super) async fn media(call: &Call<'_>) -> Result<Value, Error> {
    let item = call.params.object("media")?;
    options::check(&item)?;
    let mut editing = Editing::begin(call).await?;
    if !editing.before.body.is_empty() || editing.message.files.len() > 1 {
        return Err(Error::bad("message media can't be edited"));
    }
    editing.set_text(call.text(&item, "caption").await?);
    let file = input_media(call, &editing.chat, &item).await?;
    editing.finish(call, &[file]).await
}

pub(super) async fn live_location(call: &Call<'_>, stops: bool) -> Result<Value, Error> {
    let mut editing = Editing::begin(call).await?;
    let mut body = objects::body_of(&editing.message, objects::LOCATION);
    if body["live_until_ms"].as_u64().is_none_or(|until_ms| until_ms <= call.now_ms()) {
        return Err(Error::bad("message can't be edited"));
    }
    if stops {
        body["live_until_ms"] = 0.into();
    } else {
        place(&call.params, &mut body, editing.message.time_ms)?;
    }
    editing.message.content = Some(Content::Body(body.to_string().into()));
    editing.finish(call, &[]).await
}

/// Returns whether the message was there.
async fn delete_one(call: &Call<'_>, chat: &Chat, id: u64) -> Result<bool, Error> {
    let seq = call.seq_of(chat, id).await?;
    // A private command has the id 0.
    if seq == 0 {
        return Ok(false);
    }
    let request = DeleteRequest { conversation: chat.id.clone(), seq, client_id: String::new() };
    // As in Telegram, a bot can delete what a user has sent to it, such as a password. No role allows that.
    let deleted = if chat.is_direct && [BotScope::Send, BotScope::Manage].iter().all(|it| scope::has(&call.bot, *it)) {
        let Some(message) = call.find_message(chat, seq).await? else { return Ok(false) };
        call.charge(Meter::Sends)?;
        let claims = Claims { admin: message.sender != call.bot.user && !message.system, ..call.caller.claims.clone() };
        Box::pin(call.handlers.delete(&claims, request)).await.map_err(Error::from)
    } else {
        call.api::<messages::Delete>(request).await
    };
    match deleted {
        Ok(deleted) => Ok(deleted.seq > 0),
        Err(error) if error.is(Reason::UnknownEvent) => Ok(false),
        Err(error) => {
            let refused = "message can't be deleted";
            Err(error.or_if(Reason::PermissionDenied, 400, refused).or_if(Reason::BadKind, 400, refused))
        }
    }
}

pub(super) async fn delete(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, id) = (call.chat().await?, call.params.required_number("message_id")?);
    if delete_one(call, &chat, id).await? { Ok(true.into()) } else { Err(Error::bad("message to delete not found")) }
}

pub(super) async fn delete_all(call: &Call<'_>) -> Result<Value, Error> {
    let (ids, chat) = (call.params.message_ids()?, call.chat().await?);
    for id in ids {
        delete_one(call, &chat, id).await?;
    }
    Ok(true.into())
}

pub(super) async fn stop_poll(call: &Call<'_>) -> Result<Value, Error> {
    let chat = call.chat().await?;
    let poll = call.message(&chat, "stop").await?;
    if poll.sender != call.bot.user || objects::body_of(&poll, objects::POLL).is_null() {
        return Err(Error::bad("poll can't be stopped"));
    }
    let Editing { chat, message, before } = Editing::of(call, chat, poll)?;
    // The buttons go first, so that a refusal leaves the poll open. A bot that may not edit can still stop its poll.
    if message.fields != before.fields && !message.poll.as_ref().is_some_and(|poll| poll.ended) {
        match call.api::<messages::Edit>(edit_request(&chat, &message)).await {
            Err(error) if error.status >= 429 || call.params.is_set("reply_markup") => return Err(chat.explain(error)),
            _ => {}
        }
    }
    let request = EndPollRequest { conversation: chat.id.clone(), seq: message.seq, client_id: String::new() };
    if call.api::<messages::EndPoll>(request).await?.seq == 0 {
        return Err(Error::bad("poll has already been closed"));
    }
    // Votes can have arrived since the first read.
    let ended = call.message(&chat, "stop").await?;
    Ok(call.scene(&chat, &Default::default(), &BTreeMap::new(), &[]).poll(&ended).unwrap_or_default())
}

/// Replaces the bot's reactions to a message.
pub(super) async fn react(call: &Call<'_>) -> Result<Value, Error> {
    let given = call.params.list("reaction", 3)?;
    let wanted: Option<Vec<&str>> = given.iter().map(|reaction| reaction["emoji"].as_str()).collect();
    let wanted = wanted.ok_or_else(|| Error::bad("REACTION_INVALID"))?;
    let chat = call.chat().await?;
    let message = call.message(&chat, "react").await?;
    let own = message.reactions.iter().filter(|it| it.own).map(|it| it.reaction.as_str());
    let removed = own.filter(|it| !wanted.contains(it)).map(|it| (it.to_owned(), true));
    let changes: Vec<_> = removed.chain(wanted.iter().map(|it| ((*it).to_owned(), false))).collect();
    for (reaction, remove) in changes {
        let request =
            ReactRequest { conversation: chat.id.clone(), seq: message.seq, reaction, remove, ..Default::default() };
        call.api::<messages::React>(request).await?;
    }
    Ok(true.into())
}

/// Removes a user's reactions to a message. Listing who has reacted would need the scope `READ_ALL`.
pub(super) async fn remove_reactions(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, user) = (call.chat().await?, call.user().await?);
    let message = call.message(&chat, "react").await?;
    for found in message.reactions {
        let (conversation, seq, reaction, user) = (chat.id.clone(), message.seq, found.reaction, user.clone());
        let request = ReactRequest { conversation, seq, reaction, remove: true, user, client_id: String::new() };
        call.api::<messages::React>(request).await.map_err(|error| chat.explain(error))?;
    }
    Ok(true.into())
}

async fn set_pinned(call: &Call<'_>, chat: &Chat, seq: u64, remove: bool) -> Result<Value, Error> {
    let request = PinRequest { conversation: chat.id.clone(), seq, remove, client_id: String::new() };
    call.api::<messages::Pin>(request).await.map(|_| true.into())
}

/// Without a `message_id`, the latest pin is removed.
pub(super) async fn pin(call: &Call<'_>, remove: bool) -> Result<Value, Error> {
    if remove && !call.params.is_set("message_id") {
        let (chat, shown) = call.show().await?;
        let seq = shown.pinned.last().ok_or_else(|| Error::bad("message to unpin not found"))?;
        return set_pinned(call, &chat, *seq, remove).await;
    }
    let chat = call.chat().await?;
    set_pinned(call, &chat, call.seq_of(&chat, call.params.required_number("message_id")?).await?, remove).await
}

pub(super) async fn unpin_all(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, shown) = call.show().await?;
    for seq in shown.pinned {
        set_pinned(call, &chat, seq, true).await?;
    }
    Ok(true.into())
}
