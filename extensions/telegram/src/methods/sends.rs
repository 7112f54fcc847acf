//! Sends texts, polls, invoices, locations and contacts, and the signals for typing and drafts.

use futures_util::future::join;
use serde_json::{Value, json};
use stentor_content::{
    fields::{FORWARDED_FROM, PUSH_SILENT},
    text::Text,
};
use stentor_engine::{bot::scope, conversation::files::attachment};
use stentor_proto::{
    method::{bots, messages},
    reason::Reason,
    v1::{BotScope, Event, File, Send, Signal, StreamTextRequest, event::Content},
};
use stentor_session::signals::TYPING;

use crate::{
    Call, Error, Params,
    call::Chat,
    keyboards,
    objects::{CONTACT, DICE, INVOICE, LOCATION, NO_AUTHOR, POLL, string},
    options::refused,
};

const MAX_OPTIONS: usize = stentor_engine::conversation::relate::poll::OPTIONS as usize;

pub(super) fn of_text(text: Text) -> Send {
    Send { text: text.body, entities: text.entities, ..Send::default() }
}

fn of_json(content_type: &str, body: &Value) -> Send {
    Send { content_type: content_type.into(), body: body.to_string().into(), ..Send::default() }
}

/// The id that the message replies to, and whether it is sent even if that message is gone.
async fn reply(call: &Call<'_>, chat: &Chat) -> Result<(u64, bool), Error> {
    let params = &call.params;
    let newer = Params::of(params.json("reply_parameters")?);
    // The id would stand for another message here.
    if newer.is_set("chat_id") && call.chat_in(&newer, "chat_id").await?.id != chat.id {
        return Err(refused("reply_parameters.chat_id", "a reply stays in its chat"));
    }
    if newer.is_set("ephemeral_message_id") {
        return Err(refused("ephemeral_message_id", "every participant sees a message"));
    }
    let id = newer.number("message_id")?.or(params.number("reply_to_message_id")?).unwrap_or_default();
    Ok((id, [&newer, params].iter().any(|it| it.flag("allow_sending_without_reply"))))
}

/// Sends a message with the parameters that all sends have, and returns one `Message` per file, or one without a file.
pub(super) async fn post(call: &Call<'_>, chat: &Chat, mut send: Send, files: &[File]) -> Result<Vec<Value>, Error> {
    let (reply_to, is_optional) = reply(call, chat).await?;
    let reply_to = call.seq_of(chat, reply_to).await?;
    send.conversation.clone_from(&chat.id);
    send.files = files.iter().map(|file| file.id.clone()).collect();
    send.fields.extend(keyboards::field(&call.params.json("reply_markup")?)?);
    if call.params.flag("disable_notification") {
        send.fields.insert(PUSH_SILENT.into(), "true".into());
    }
    let sending = async {
        match call.api::<messages::Send>(Send { reply_to, ..send.clone() }).await {
            Err(error) if error.is(Reason::UnknownEvent) && is_optional => {
                call.api::<messages::Send>(send.clone()).await
            }
            sent => sent,
        }
    };
    let (sent, shown) = join(Box::pin(sending), call.outline(chat)).await;
    let sent =
        sent.map_err(|error| chat.explain(error).or_if(Reason::UnknownEvent, 400, "message to be replied not found"))?;
    let author = send.fields.get(FORWARDED_FROM).filter(|author| *author != NO_AUTHOR);
    let names = call.names(author.into_iter().cloned().collect()).await.unwrap_or_default();
    let event = Event {
        seq: sent.seq,
        sender: call.bot.user.clone(),
        time_ms: call.now_ms(),
        content: Some(if send.body.is_empty() { Content::Text(send.text) } else { Content::Body(send.body) }),
        content_type: send.content_type,
        entities: send.entities,
        fields: send.fields,
        files: files.iter().map(attachment).collect(),
        ..Event::default()
    };
    let messages = call.scene(chat, &shown, &names, files).messages(&event);
    call.with_short_ids(chat, messages).await
}

pub(super) async fn post_one(call: &Call<'_>, chat: &Chat, send: Send, files: &[File]) -> Result<Value, Error> {
    Ok(Box::pin(post(call, chat, send, files)).await?.into_iter().next().unwrap_or_default())
}

pub(super) async fn message(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, text) = (call.chat().await?, call.text(&call.params, "text").await?);
    if text.body.is_empty() {
        return Err(Error::bad("message text is empty"));
    }
    post_one(call, &chat, of_text(text), &[]).await
}

/// Clients end a stream with this prefix at the bot's next message, since `sendMessage` cannot name a draft.
pub(super) async fn draft(call: &Call<'_>) -> Result<Value, Error> {
    let stream = format!("telegram-{}", call.params.required_number::<i64>("draft_id")?);
    let (chat, text) = (call.chat().await?, call.text(&call.params, "text").await?.body);
    let request = StreamTextRequest { conversation: chat.id.clone(), stream, text };
    call.api::<bots::StreamText>(request).await.map_err(|error| chat.explain(error))?;
    Ok(true.into())
}

pub(super) async fn chat_action(call: &Call<'_>) -> Result<Value, Error> {
    call.params.required("action")?;
    let chat = call.chat().await?;
    let signal = Signal { conversation: chat.id.clone(), content_type: TYPING.into(), ..Signal::default() };
    call.api::<messages::Signal>(signal).await.map_err(|error| chat.explain(error))?;
    Ok(true.into())
}

pub(super) async fn poll(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    let (question, options) = (params.text("question"), params.list("options", MAX_OPTIONS)?);
    let options: Vec<_> = options.iter().map(|it| it.as_str().unwrap_or_else(|| string(&it["text"])).trim()).collect();
    if question.trim().is_empty() {
        return Err(Error::bad("poll question must be non-empty"));
    }
    if options.is_empty() || options.contains(&"") {
        return Err(Error::bad("poll options must be non-empty"));
    }
    let choices = if params.flag("allows_multiple_answers") { options.len() } else { 1 };
    let mut body = json!({"question": question, "options": options, "choices": choices});
    let period =
        params.number::<u32>("open_period")?.filter(|it| *it > 0).map(|it| call.now_ms() + u64::from(it) * 1_000);
    let date = params.number::<u32>("close_date")?.filter(|it| *it > 0).map(|it| u64::from(it) * 1_000);
    if let Some(ends_ms) = params.flag("is_closed").then_some(1).or(period).or(date) {
        body["ends_ms"] = ends_ms.into();
    }
    let is_final = !params.optional_flag("allows_revoting").unwrap_or(params.text("type") != "quiz");
    for (key, is_set) in [("anonymous", params.optional_flag("is_anonymous").unwrap_or(true)), ("final", is_final)] {
        if is_set {
            body[key] = true.into();
        }
    }
    post_one(call, &call.chat().await?, of_json(POLL, &body), &[]).await
}

/// Users see the emoji with the number.
pub(super) async fn dice(call: &Call<'_>) -> Result<Value, Error> {
    let given = call.params.text("emoji");
    let (emoji, sides) = match given.trim_end_matches('\u{fe0f}') {
        "" => ("🎲", 6),
        emoji @ ("🎲" | "🎯" | "🎳") => (emoji, 6),
        emoji @ ("🏀" | "⚽") => (emoji, 5),
        emoji @ "🎰" => (emoji, 64),
        _ => return Err(Error::bad("EMOTICON_INVALID")),
    };
    let text = format!("{emoji} {}", 1 + call.handlers.cluster().host().random::<u64>() % sides);
    let send = Send { text, fields: [(DICE.into(), "true".into())].into(), ..Send::default() };
    post_one(call, &call.chat().await?, send, &[]).await
}

pub(super) async fn invoice(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    // The send refuses this too, but with the reason of a block.
    scope::require(&call.bot, BotScope::Payments)?;
    if params.text("provider_token").contains(":TEST:") {
        return Err(refused("a provider_token for tests", "the app's payment provider can take real money"));
    }
    let price = |price: Value| -> Result<Value, Error> {
        let price = Params::of(price);
        Ok(json!({"label": price.required("label")?, "amount": price.required_number::<i64>("amount")?}))
    };
    let prices = params.list("prices", 100)?.into_iter().map(price).collect::<Result<Vec<_>, _>>()?;
    let chat = call.chat().await?;
    let body = json!({
        "title": params.required("title")?,
        "description": params.text("description"),
        "currency": params.required("currency")?.to_ascii_uppercase(),
        "prices": prices,
        "payload": params.required("payload")?,
        // Without an inbox, the bot could not answer a checkout.
        "confirm": scope::has(&call.bot, BotScope::Receive),
        "repeatable": !chat.is_direct,
    });
    post_one(call, &chat, of_json(INVOICE, &body), &[]).await
}

/// Writes the coordinates and the `live_period` of a call into the body of a location that was sent at `sent_ms`.
pub(super) fn place(params: &Params, body: &mut Value, sent_ms: u64) -> Result<(), Error> {
    let (latitude, longitude): (f64, f64) = (params.required_number("latitude")?, params.required_number("longitude")?);
    if !(-90.0..=90.0).contains(&latitude) || !(-180.0..=180.0).contains(&longitude) {
        return Err(Error::bad("invalid location specified"));
    }
    (body["latitude"], body["longitude"]) = (latitude.into(), longitude.into());
    if let Some(period_s) = params.number::<u32>("live_period")?.filter(|period_s| *period_s > 0) {
        body["live_until_ms"] = (sent_ms + u64::from(period_s) * 1_000).into();
    }
    Ok(())
}

pub(super) async fn location(call: &Call<'_>) -> Result<Value, Error> {
    let (params, mut body) = (&call.params, json!({}));
    place(params, &mut body, call.now_ms())?;
    let name = joined(params, ["title", "address"], ", ");
    if !name.is_empty() {
        body["name"] = name.into();
    }
    post_one(call, &call.chat().await?, of_json(LOCATION, &body), &[]).await
}

pub(super) async fn contact(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    params.required("first_name")?;
    let body =
        json!({"name": joined(params, ["first_name", "last_name"], " "), "phone": params.required("phone_number")?});
    post_one(call, &call.chat().await?, of_json(CONTACT, &body), &[]).await
}

fn joined(params: &Params, names: [&str; 2], separator: &str) -> String {
    names.iter().map(|name| params.text(name)).filter(|text| !text.is_empty()).collect::<Vec<_>>().join(separator)
}
