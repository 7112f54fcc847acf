//! Changes existing messages: edits, deletions, pins, reactions and the end of a poll.

use std::collections::BTreeMap;

use serde_json::Value;
use stentor_proto::{
    method::{conversations, messages},
    reason::Reason,
    v1::{DeleteRequest, EditRequest, EndPollRequest, Event, PinRequest, ReactRequest, ShowRequest, event::Content},
};

use crate::{
    Call, Error,
    call::Chat,
    keyboards::{self, BUTTONS},
    objects::{self, string},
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

/// Replaces the inline keyboard, and the text with the parameter `part`.
pub(super) async fn edit(call: &Call<'_>, part: Option<&str>) -> Result<Value, Error> {
    let chat = call.chat().await?;
    let mut message = call.message(&chat, "edit").await?;
    if message.sender != call.bot.user {
        return Err(Error::bad("message can't be edited"));
    }
    let before = edit_request(&chat, &message);
    if let Some(part) = part {
        let is_caption = part == "caption";
        if message.files.is_empty() == is_caption || !before.body.is_empty() {
            return Err(Error::bad(format!("there is no {part} in the message to edit")));
        }
        let text = call.text(&call.params, part).await?;
        (message.content, message.entities) = (Some(Content::Text(text.body)), text.entities);
    }
    message.fields.remove(BUTTONS);
    match keyboards::field(&call.params.json("reply_markup")?)? {
        Some((name, _)) if name != BUTTONS => return Err(Error::bad("inline keyboard expected")),
        buttons => message.fields.extend(buttons),
    }
    let request = edit_request(&chat, &message);
    if request == before {
        return Err(Error::bad(NOT_MODIFIED));
    }
    let edited = call.api::<messages::Edit>(request).await;
    edited.map_err(|error| chat.explain(error).or_if(Reason::UnknownEvent, 400, "message to edit not found"))?;
    let shown = call.outline(&chat).await;
    let mut result = call.scene(&chat, &shown, &BTreeMap::new(), &[]).message(&message);
    result["edit_date"] = (call.now_ms() / 1_000).into();
    Ok(call.with_short_ids(&chat, vec![result]).await?.pop().unwrap_or_default())
}

/// Returns whether the message was there.
async fn delete_one(call: &Call<'_>, chat: &Chat, id: u64) -> Result<bool, Error> {
    let seq = call.seq_of(chat, id).await?;
    // A private command has the id 0.
    if seq == 0 {
        return Ok(false);
    }
    let request = DeleteRequest { conversation: chat.id.clone(), seq, client_id: String::new() };
    match call.api::<messages::Delete>(request).await {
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
    let ids = call.params.list("message_ids", 100)?;
    let ids: Option<Vec<u64>> = ids.iter().map(|id| id.as_u64().or_else(|| string(id).parse().ok())).collect();
    let ids = ids.filter(|ids| !ids.is_empty()).ok_or_else(|| Error::bad("invalid message_ids specified"))?;
    let chat = call.chat().await?;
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
    let request = EndPollRequest { conversation: chat.id.clone(), seq: poll.seq, client_id: String::new() };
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

/// Without a `message_id`, the latest pin is removed.
pub(super) async fn pin(call: &Call<'_>, remove: bool) -> Result<Value, Error> {
    let chat = call.chat().await?;
    let seq = if remove && call.params.text("message_id").is_empty() {
        let shown =
            call.api::<conversations::Show>(ShowRequest { conversation: chat.id.clone(), linearizable: true }).await?;
        *shown.pinned.last().ok_or_else(|| Error::bad("message to unpin not found"))?
    } else {
        call.seq_of(&chat, call.params.required_number("message_id")?).await?
    };
    call.api::<messages::Pin>(PinRequest { conversation: chat.id, seq, remove, client_id: String::new() }).await?;
    Ok(true.into())
}
