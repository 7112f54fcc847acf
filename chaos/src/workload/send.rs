//! Pipelined sends, numbered and retried by the SDK. Several are in flight at once, to test their order.

use std::sync::Arc;

use stentor_client::Message;
use tokio::time::{Instant, timeout_at};

use super::{
    Connect, Dice, TimedSend,
    actor::{Actor, Asked},
    answers, said,
};

/// Of a poll, all of which one may choose.
pub(super) const OPTIONS: u32 = 16;

/// So many messages in one go to one conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Send {
    burst: u64,
    action: bool,
    is_poll: bool,
}

impl Send {
    pub(super) fn sample(dice: &mut Dice) -> Self {
        let burst = if dice.chance(1, 8) { 2 + dice.below(12) } else { 1 };
        Self { burst, action: dice.chance(1, 10), is_poll: dice.chance(1, 10) }
    }

    pub(super) async fn execute<C: Connect>(self, actor: &mut Actor<C>) {
        let Some(place) = actor.place() else { return };
        for _ in 0..self.burst {
            let message = match self.is_poll {
                true => Message::bytes("application/vnd.stentor.poll+json", poll(&actor.words())),
                false => Message::bytes("application/octet-stream", actor.body()),
            };
            let message = Message { sent_at_ms: 1, ..message };
            let kind = if self.action { stentor_client::EventKind::Action } else { message.kind };
            let began = Instant::now();
            let Some(asked) = actor.say(&place, Message { kind, ..message }).await else { return };
            let (stage, until) = (Arc::clone(&actor.stage), Instant::now() + actor.stage.plan.patience);
            let (conversation, by) = (place.name.clone(), actor.who.user.clone());
            actor.waiting.spawn(async move {
                let Asked { operation, answer } = asked;
                let answer = timeout_at(until, answer).await;
                let is_acknowledged = matches!(answer, Ok(Ok(_)));
                stage.sends.lock().push(TimedSend { began, latency: began.elapsed(), is_acknowledged });
                if let Ok(answer) = answer {
                    if let Ok(sent) = &answer {
                        let message = said::Message { seq: sent.seq.0, by, is_poll: self.is_poll };
                        stage.said.add(&conversation, message);
                    }
                    stage.recorder.answer(operation, answers::sent(&answer));
                }
            });
        }
    }
}

fn poll(question: &[u8]) -> String {
    let options: Vec<String> = (0..OPTIONS).map(|option| option.to_string()).collect();
    format!(r#"{{"question":"{}","options":{options:?},"choices":{OPTIONS}}}"#, question.escape_ascii())
}
