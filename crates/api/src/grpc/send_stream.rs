//! `Messages/SendStream`: batches the sends that have arrived and proposes them as runs.
//!
//! Sends of one conversation keep their order: a run is proposed only after the previous one has its response. Unnumbered
//! sends in a row are pipelined instead (`handlers/messages/pipeline.rs`).

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{FutureExt, StreamExt, stream};
use stentor_content::fields;
use stentor_engine::effect::Outcome;
use stentor_flow::limits;
use stentor_proto::{
    Message,
    reason::Reason,
    v1::{Refusal, Send, SendAnswer, SendRefused, Sent, send_answer::Answer},
};
use stentor_transport::{
    lists::ITEM_BYTES,
    memory::Reservation,
    token::{Caller, Claims},
};
use tonic::Status;

use super::Answers;
use crate::{Handlers, handlers::explained, rates::charge_stranger};

/// Sends that are taken from a stream at a time.
const SENDS_AT_ONCE: usize = 2 * limits::RUN_SENDS;

/// The estimated memory of a send in flight, without its content.
const SEND_BYTES: usize = 1024;
/// No more are taken once they have so many bytes.
const BYTES_AT_ONCE: usize = 1024 * 1024;
/// Conversations of one stream that are proposed to at the same time.
const CONVERSATIONS_AT_ONCE: usize = 64;

/// The answers to a caller's sends, in their order. An error ends the stream; what of the sends that were taken with it
/// has no answer then may have been accepted.
pub(super) fn answers(handlers: Handlers, caller: &Caller, sends: Answers<Send>) -> Answers<SendAnswer> {
    let memory = handlers.cluster.services().memory.of_user(caller.owner());
    let state = Box::new((handlers, caller.claims.clone(), sends, memory));
    let batches = stream::unfold(Some(state), async |state| {
        let mut state = state?;
        let (handlers, claims, sends, memory) = &mut *state;
        let (taken, ended) = take(sends, memory).await;
        let answers = answer_all(handlers, claims, taken).await.into_iter().map(Ok);
        memory.release();
        let next = ended.is_none().then_some(state);
        Some((answers.chain(ended.filter(|status| !is_end(status)).map(Err)), next))
    });
    Box::pin(batches.flat_map(stream::iter))
}

/// Stands for the end of the caller's sends.
fn end() -> Status {
    Status::ok("")
}

fn is_end(status: &Status) -> bool {
    status.code() == tonic::Code::Ok
}

/// At least one send, and what has come with it; why no more will come. A caller near its share of memory gets smaller batches.
async fn take(sends: &mut Answers<Send>, memory: &mut Reservation) -> (Vec<Send>, Option<Status>) {
    let mut next = Some(sends.next().await);
    let (mut taken, mut bytes) = (Vec::with_capacity(1), 0);
    while let Some(message) = next {
        match message.transpose() {
            Ok(Some(send)) => {
                bytes += send.encoded_len() + (send.entities.len() + send.fields.len() + send.files.len()) * ITEM_BYTES;
                taken.push(send);
            }
            Ok(None) => return (taken, Some(end())),
            Err(status) => return (taken, Some(status)),
        }
        let has_memory = memory.grow_to_if_spare((bytes + taken.len() * SEND_BYTES).next_power_of_two());
        next = if has_memory && taken.len() < SENDS_AT_ONCE && bytes < BYTES_AT_ONCE {
            sends.next().now_or_never()
        } else {
            None
        };
    }
    (taken, None)
}

fn content_bytes(send: &Send) -> usize {
    send.body.len() + send.text.len() + fields::header_bytes(&send.fields)
}

/// Answers in the order of the sends.
async fn answer_all(handlers: &Handlers, claims: &Claims, sends: Vec<Send>) -> Vec<SendAnswer> {
    if let [first, rest @ ..] = &sends[..]
        && rest.iter().all(|send| send.conversation == first.conversation)
    {
        return of_conversation(handlers, claims, &first.conversation, &sends).await;
    }
    let mut answers = vec![SendAnswer::default(); sends.len()];
    let mut by_conversation: BTreeMap<String, (Vec<usize>, Vec<Send>)> = BTreeMap::new();
    for (place, send) in sends.into_iter().enumerate() {
        let (places, sends) = by_conversation.entry(send.conversation.clone()).or_default();
        places.push(place);
        sends.push(send);
    }
    let all = by_conversation.into_iter().map(|(id, (places, sends))| async move {
        places.into_iter().zip(of_conversation(handlers, claims, &id, &sends).await)
    });
    let mut all = stream::iter(all).buffer_unordered(CONVERSATIONS_AT_ONCE);
    while let Some(placed) = all.next().await {
        for (place, answer) in placed {
            if let Some(slot) = answers.get_mut(place) {
                *slot = answer;
            }
        }
    }
    answers
}

/// The sends of one conversation, one after the other, what may go together as one.
async fn of_conversation(handlers: &Handlers, claims: &Claims, id: &str, mut sends: &[Send]) -> Vec<SendAnswer> {
    let mut answers = Vec::with_capacity(sends.len());
    while !sends.is_empty() {
        let (run, rest) = sends.split_at(run_length(handlers, claims, sends));
        sends = rest;
        let results = match run {
            [Send { send_no: 0, .. }, ..] => Box::pin(handlers.send_unnumbered(claims, id, run.to_vec())).await,
            [send] => vec![handlers.send(claims, send.clone()).await],
            run => {
                let outcomes = handlers.send_run(claims, id, run.to_vec()).await;
                let refused = outcomes.as_ref().map(|(_, refused)| refused.clone()).unwrap_or_default();
                let mut results = of_run(id, run, outcomes.map(|(outcomes, _)| outcomes));
                for (place, detailed) in refused {
                    if let Some(Err(refusal)) = results.get_mut(place) {
                        *refusal = explained(refusal.clone(), Some(detailed));
                    }
                }
                results
            }
        };
        for (send, result) in run.iter().zip(results) {
            charge_stranger(handlers, claims, send.send_no, &result);
            let result = result.map_err(|refusal| explained(refusal, handlers.item(claims, send.clone(), None).1));
            answers.push(SendAnswer { answer: Some(answer(send, result)) });
        }
    }
    answers
}

fn answer(send: &Send, result: Result<Sent, Refusal>) -> Answer {
    match result {
        Ok(sent) => Answer::Sent(sent),
        Err(refusal) => {
            let (conversation, send_no) = (send.conversation.clone(), send.send_no);
            Answer::Refused(SendRefused { conversation, send_no, refusal: Some(refusal) })
        }
    }
}

/// How many of these, at least one, may go as one run.
fn run_length(handlers: &Handlers, claims: &Claims, sends: &[Send]) -> usize {
    let Some(first) = sends.first() else { return 0 };
    if first.send_no == 0 {
        let mut ids = BTreeSet::new();
        let sends = sends.iter().take(handlers.pipeline_depth(claims));
        return sends
            .take_while(|it| it.send_no == 0 && (it.client_id.is_empty() || ids.insert(&it.client_id)))
            .count();
    }
    if claims.device.is_none() {
        return 1;
    }
    let mut bytes = 0;
    let fits = |(next, send): &(u64, &Send)| {
        bytes += content_bytes(send);
        let plain = send.client_id.is_empty() && send.first_try_ms == 0 && send.entities.is_empty();
        let unconditional = send.expect_version.is_none() && send.expect_epoch.is_none();
        // What is told to be done with the last of them is so for all.
        let open = send.done_no < first.send_no;
        send.send_no == *next && open && plain && unconditional && bytes <= limits::RUN_BYTES
    };
    (first.send_no..).zip(sends.iter().take(limits::RUN_SENDS)).take_while(fits).count().max(1)
}

/// An answer for each send of a run.
fn of_run(id: &str, sends: &[Send], outcomes: Result<Vec<Outcome>, Refusal>) -> Vec<Result<Sent, Refusal>> {
    let mut outcomes = match outcomes {
        Ok(outcomes) => outcomes.into_iter(),
        Err(refusal) => return vec![Err(refusal); sends.len()],
    };
    let answer = |send: &Send| match outcomes.next() {
        Some(Outcome::Accepted { seq, stamp, repeat, .. }) => {
            let (conversation, send_no) = (id.to_owned(), send.send_no);
            Ok(Sent { conversation, send_no, seq: seq.0, stamp_ms: stamp.0, repeat, more: 0 })
        }
        Some(other) => Err(other.refusal().unwrap_or_else(|| Reason::Internal.refusal())),
        None => Err(Reason::OutcomeUnknown.refusal()),
    };
    sends.iter().map(answer).collect()
}
