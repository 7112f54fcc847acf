//! `stentor message`: replies, reactions, edits, deletions, pins, votes and scheduled messages.

pub(crate) mod args;
pub(crate) mod content;
mod read;

use std::time::Duration;

use serde_json::json;
use stentor_cli_core::{
    api::{Api, checked, own_key},
    context,
    event_line::moment,
    failure::Failure,
    output::Output,
    text::one_line,
    unix_time,
};
use stentor_proto::{
    ids::ConversationId,
    v1::{
        DeleteRequest, EditRequest, EndPollRequest, ListScheduledRequest, PinRequest, ReactRequest, ScheduleRequest,
        ScheduledMessage, Send, UnscheduleRequest, VoteRequest, messages_client::MessagesClient,
    },
};

use crate::message::args::MessageVerb;

/// Calls the verb.
pub(crate) async fn run(verb: MessageVerb, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(verb.context())?)?;
    match verb {
        MessageVerb::Reply { conversation, seq, text, entities, .. } => {
            ConversationId::new(&conversation)?;
            let (client_id, entities) = (own_key(), content::entities(&text, entities)?);
            let send = Send { entities, conversation, reply_to: existing(seq)?, text, client_id, ..Send::default() };
            let reply = |channel| async { MessagesClient::new(channel).send(api.request(send.clone())).await };
            let sent = api.call(reply).await?;
            if output.json() {
                return output.value(&json!({ "seq": sent.seq, "stamp_ms": sent.stamp_ms, "reply_to": seq }));
            }
            output.text(&sent.seq.to_string())
        }
        MessageVerb::React { conversation, seq, reaction, remove, .. } => {
            ConversationId::new(&conversation)?;
            let (seq, client_id) = (existing(seq)?, own_key());
            let request = ReactRequest { conversation, seq, reaction, remove, client_id };
            let react = |channel| async { MessagesClient::new(channel).react(api.request(request.clone())).await };
            tell(output, api.call(react).await?.seq)
        }
        MessageVerb::Edit { conversation, seq, text, entities, .. } => {
            let entities = content::entities(&text, entities)?;
            ConversationId::new(&conversation)?;
            let (seq, client_id) = (existing(seq)?, own_key());
            let request = EditRequest { conversation, seq, text, client_id, entities, ..EditRequest::default() };
            let edit = |channel| async { MessagesClient::new(channel).edit(api.request(request.clone())).await };
            tell(output, api.call(edit).await?.seq)
        }
        MessageVerb::Delete { conversation, seq, .. } => {
            let (conversation, client_id) = (checked(conversation)?, own_key());
            let request = DeleteRequest { conversation, seq: existing(seq)?, client_id };
            let delete = |channel| async { MessagesClient::new(channel).delete(api.request(request.clone())).await };
            tell(output, api.call(delete).await?.seq)
        }
        MessageVerb::Pin { conversation, seq, remove, .. } => {
            let (conversation, client_id) = (checked(conversation)?, own_key());
            let request = PinRequest { conversation, seq: existing(seq)?, remove, client_id };
            let pin = |channel| async { MessagesClient::new(channel).pin(api.request(request.clone())).await };
            tell(output, api.call(pin).await?.seq)
        }
        MessageVerb::Schedule { .. } | MessageVerb::Scheduled { .. } | MessageVerb::Unschedule { .. } => {
            later(&api, verb, output).await
        }
        MessageVerb::Content(verb) => content::send(&api, verb, output).await,
        MessageVerb::Read(verb) => Box::pin(read::run(verb, output)).await,
        MessageVerb::Saved(context) => Box::pin(read::saved(&api, &context, output)).await,
        verb => polls(&api, verb, output).await,
    }
}

async fn polls(api: &Api, verb: MessageVerb, output: Output) -> Result<(), Failure> {
    match verb {
        MessageVerb::Vote { conversation, seq, options, .. } => {
            let from_zero = |option: u32| option.checked_sub(1).ok_or_else(|| Failure::misuse("options count from 1"));
            let choices = options.into_iter().map(from_zero).collect::<Result<_, _>>()?;
            let (conversation, client_id) = (checked(conversation)?, own_key());
            let request = VoteRequest { conversation, seq: existing(seq)?, choices, client_id };
            let vote = |channel| async { MessagesClient::new(channel).vote(api.request(request.clone())).await };
            tell(output, api.call(vote).await?.seq)
        }
        MessageVerb::EndPoll { conversation, seq, .. } => {
            let (conversation, client_id) = (checked(conversation)?, own_key());
            let request = EndPollRequest { conversation, seq: existing(seq)?, client_id };
            let end = |channel| async { MessagesClient::new(channel).end_poll(api.request(request.clone())).await };
            tell(output, api.call(end).await?.seq)
        }
        _ => Ok(()),
    }
}

async fn later(api: &Api, verb: MessageVerb, output: Output) -> Result<(), Failure> {
    match verb {
        MessageVerb::Schedule { conversation, text, after, .. } => {
            let message = Some(Send { conversation: checked(conversation)?, text, ..Send::default() });
            let request = ScheduleRequest { message, at_ms: from_now(after), ..Default::default() };
            let schedule =
                |channel| async { MessagesClient::new(channel).schedule(api.request(request.clone())).await };
            let id = api.change(schedule).await?.id;
            if output.json() {
                return output.value(&json!({ "id": id, "at_ms": request.at_ms }));
            }
            output.text(&id.to_string())
        }
        MessageVerb::Scheduled { conversation, .. } => {
            let waiting = scheduled(api, &checked(conversation)?).await?;
            waiting.into_iter().try_for_each(|message| {
                let text = String::from_utf8_lossy(&message.body);
                if output.json() {
                    let ScheduledMessage { id, at_ms, refusal, .. } = &message;
                    return output.value(&json!({ "id": id, "at_ms": at_ms, "body": text, "refusal": refusal }));
                }
                let when = if message.refusal.is_empty() { moment(message.at_ms) } else { message.refusal.clone() };
                output.text(&format!("{}  {when}  {}", message.id, one_line(&text)))
            })
        }
        MessageVerb::Unschedule { conversation, id, .. } => {
            let conversation = checked(conversation)?;
            let waiting = scheduled(api, &conversation).await?;
            let at_ms = waiting.iter().find(|message| message.id == id).map_or(1, |message| message.at_ms);
            let request = UnscheduleRequest { conversation, at_ms, id, ..Default::default() };
            let take_back =
                |channel| async { MessagesClient::new(channel).unschedule(api.request(request.clone())).await };
            api.change(take_back).await?;
            if output.json() { output.value(&json!({ "id": id })) } else { output.text("it is not sent") }
        }
        _ => Ok(()),
    }
}

async fn scheduled(api: &Api, conversation: &str) -> Result<Vec<ScheduledMessage>, Failure> {
    let (mut messages, mut after) = (Vec::new(), String::new());
    loop {
        let request = ListScheduledRequest { conversation: conversation.to_owned(), after };
        let list = |channel| async { MessagesClient::new(channel).list_scheduled(api.request(request.clone())).await };
        let told = api.call(list).await?;
        messages.extend(told.messages);
        if told.next.is_empty() {
            return Ok(messages);
        }
        after = told.next;
    }
}

/// The time in ms that it is after this one.
fn from_now(after: Duration) -> u64 {
    (unix_time() + after).as_millis() as u64
}

/// Which event has come of it, if any.
pub(crate) fn tell(output: Output, seq: u64) -> Result<(), Failure> {
    let changed = seq > 0;
    if output.json() {
        return output.value(&json!({ "seq": changed.then_some(seq), "changed": changed }));
    }
    output.text(&if changed { seq.to_string() } else { "nothing has changed".to_owned() })
}

/// The first event of a conversation is 1.
fn existing(seq: u64) -> Result<u64, Failure> {
    if seq > 0 { Ok(seq) } else { Err(Failure::misuse("events are counted from 1")) }
}
