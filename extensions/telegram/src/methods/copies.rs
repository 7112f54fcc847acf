//! Forwards and copies the messages that a bot may see.

use std::time::Duration;

use serde_json::{Value, json};
use stentor_content::fields::FORWARDED_FROM;
use stentor_proto::v1::{EntityKind, Event, EventKind, Send, event::Content};
use tokio::time::Instant;

use super::{
    media::copy_file,
    sends::{of_text, post_one},
};
use crate::{
    Call, Error,
    call::Chat,
    objects::{self, NO_AUTHOR},
};

/// How long a call waits for rate limits after its first copy. Most libraries give up after 30 s or more.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// Repeats a step that a rate limit refuses, if the wait ends before the deadline.
async fn with_retries<T, F: Future<Output = Result<T, Error>>>(
    call: &Call<'_>,
    deadline: Option<Instant>,
    step: impl Fn() -> F,
) -> Result<T, Error> {
    loop {
        let result = step().await;
        let wait = result.as_ref().err().and_then(|error| error.retry_after(call.now_ms())).map(Duration::from_secs);
        match wait.zip(deadline) {
            Some((wait, deadline)) if wait <= deadline - Instant::now() => tokio::time::sleep(wait).await,
            _ => return result,
        }
    }
}

/// The message with this id, if the bot may see it.
async fn readable(call: &Call<'_>, chat: &Chat, id: u64) -> Result<Option<Event>, Error> {
    let Some(message) = call.find_message(chat, call.seq_of(chat, id).await?).await? else { return Ok(None) };
    Ok(call.may_read(chat, &message).await?.then_some(message))
}

fn can_be_copied(message: &Event) -> bool {
    let vanishes = message.vanishes_ms > 0 || message.vanish_after_read_ms > 0;
    let is_invoice = !objects::body_of(message, objects::INVOICE).is_null();
    matches!(message.kind(), EventKind::Message | EventKind::Action) && !vanishes && !is_invoice
}

async fn copy(
    call: &Call<'_>,
    (from, to): (&Chat, &Chat),
    mut original: Event,
    (is_forward, deadline): (bool, Option<Instant>),
) -> Result<Value, Error> {
    let mut send = Send { content_type: original.content_type, entities: original.entities, ..Send::default() };
    send.entities.retain(|entity| !matches!(entity.kind(), EntityKind::Mention | EntityKind::MentionAll));
    match original.content {
        Some(Content::Text(text)) => send.text = text,
        Some(Content::Body(body)) => send.body = body,
        None => {}
    }
    if is_forward {
        // The bot's forward vouches for the author, so it does not repeat what a user has stated.
        let first_author = original.fields.remove(FORWARDED_FROM).filter(|_| original.sender == call.bot.user);
        let author = first_author.unwrap_or(original.sender);
        send.fields.insert(FORWARDED_FROM.into(), if author.is_empty() { NO_AUTHOR.into() } else { author });
    } else if !original.files.is_empty() && (call.params.has("caption") || call.params.flag("remove_caption")) {
        send = of_text(call.text(&call.params, "caption").await?);
    }
    let mut files = Vec::new();
    for attachment in original.files {
        files.push(with_retries(call, deadline, || copy_file(call, from.id.clone(), attachment.id.clone(), to)).await?);
    }
    with_retries(call, deadline, || post_one(call, to, send.clone(), &files)).await
}

pub(super) async fn one(call: &Call<'_>, is_forward: bool) -> Result<Value, Error> {
    let (verb, participle) = if is_forward { ("forward", "forwarded") } else { ("copy", "copied") };
    let (from, to) = (call.chat_in(&call.params, "from_chat_id").await?, call.chat().await?);
    let original = readable(call, &from, call.params.required_number("message_id")?).await?;
    let original = original.ok_or_else(|| Error::bad(format!("message to {verb} not found")))?;
    if !can_be_copied(&original) {
        return Err(Error::bad(format!("the message can't be {participle}")));
    }
    let message = Box::pin(copy(call, (&from, &to), original, (is_forward, None))).await?;
    Ok(if is_forward { message } else { json!({"message_id": message["message_id"]}) })
}

/// Skips the messages that cannot be found or copied. The files of an album share an id, and are copied once.
///
/// The call does not fail after its first copy, since the bot's retry would repeat that. It waits for rate limits instead.
pub(super) async fn several(call: &Call<'_>, is_forward: bool) -> Result<Value, Error> {
    let (from, to) = (call.chat_in(&call.params, "from_chat_id").await?, call.chat().await?);
    let (mut ids, mut copies, mut deadline) = (call.params.message_ids()?, Vec::new(), None);
    ids.dedup();
    for id in ids {
        let copying = async {
            let found = with_retries(call, deadline, || readable(call, &from, id)).await?;
            let Some(original) = found.filter(can_be_copied) else { return Ok(None) };
            Box::pin(copy(call, (&from, &to), original, (is_forward, deadline))).await.map(Some)
        };
        match copying.await {
            Ok(None) => {}
            Ok(Some(message)) => {
                copies.push(json!({"message_id": message["message_id"]}));
                deadline.get_or_insert_with(|| Instant::now() + MAX_WAIT);
            }
            Err(error) if copies.is_empty() => return Err(error),
            Err(error) if matches!(error.status, 429 | 502) => break,
            Err(_) => {}
        }
    }
    Ok(copies.into())
}
