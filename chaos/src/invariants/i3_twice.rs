//! I3: a send, edit or vote gets one `seq`, however often it is retried. Attempts with the same key are one message.

use std::collections::{BTreeMap, BTreeSet};

use stentor_client::EventKind;
use stentor_proto::v1::Relation;

use crate::oracle::{About, Answer, Case, Content, Conversation, Event, Outcome, Violations};

pub(super) fn check(case: &Case<'_>, out: &mut Violations) {
    for (name, conversation) in &case.conversations {
        answers(name, conversation, out);
        events(name, conversation, out);
        relations(name, conversation, out);
    }
}

/// Attempts of one message that were told different seqs.
fn answers(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    for ((user, key), attempts) in conversation.messages() {
        let seqs: BTreeSet<u64> = attempts.iter().filter_map(|attempt| Some(attempt.event()?.0)).collect();
        if seqs.len() > 1 {
            out.add(name, || format!("attempts of {user}'s message {key:?} were acknowledged as {seqs:?}"));
        }
    }
}

/// One message as two events, by its sender's key or by its content.
fn events(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    let said = |event: &&Event| matches!(event.kind, EventKind::Message | EventKind::Action);
    let mut by_key = BTreeMap::<(&str, &str), u64>::new();
    let mut by_body = BTreeMap::<(&str, &[u8]), u64>::new();
    for event in conversation.events.values().copied().filter(said) {
        let sender = &*event.sender;
        let is_as_sent = event.content == Content::AsSent;
        let earlier = if is_as_sent { by_body.insert((sender, &event.body), event.seq) } else { None };
        let same_key = Some(&*event.client_id).filter(|id| !id.is_empty());
        let earlier = same_key.and_then(|id| by_key.insert((sender, id), event.seq)).or(earlier);
        if let Some(first) = earlier {
            out.add(name, || format!("{sender}'s message stands at {first} and again at {}: {event:?}", event.seq));
        }
    }
}

/// What was done about earlier events, as more events than there were calls for it. The SDK repeats such a call by itself.
fn relations(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    let mut asked = BTreeMap::<(&str, &About), usize>::new();
    for (operation, about) in conversation.relations() {
        let is_none = operation.outcome == Outcome::Acknowledged(Answer::Nothing);
        *asked.entry((&*operation.by.user, about)).or_default() += usize::from(!is_none);
    }
    for event in conversation.events.values().filter(|event| event.content == Content::AsSent) {
        let Some(about) = event.about.as_deref().filter(|about| about.relation != Relation::Reply) else { continue };
        let left = asked.entry((&*event.sender, about)).or_default();
        if *left == 0 {
            out.add(name, || format!("{} asked for it less often than it stands there: {event:?}", event.sender));
        }
        *left = left.saturating_sub(1);
    }
}
