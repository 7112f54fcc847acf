//! The commands of task lists and calendar events.

use stentor_proto::{
    Message,
    internal::{CardRules, Create, Relate, Remind, Send, command::Op},
    v1,
};

use super::actor;

/// A task list with seq 3, and a calendar event with seq 4.
#[rustfmt::skip]
pub(super) fn commands() -> Vec<Op> {
    let send = |send_no| op!(Send { actor: actor("ann"), send_no: send_no, kind: v1::EventKind::Message as i32, body: "{}".into() });
    let change = |seq, change: v1::CardChange, rules| op!(Relate {
        actor: actor("bob"), seq: seq, relation: v1::Relation::Card as i32, author: "ann".into(), edited_seq: Some(0),
        body: change.encode_to_vec().into(), card: Some(Box::new(rules))
    });
    vec![
        op!(Create { actor: actor("ann"), kind: v1::ConversationKind::Group as i32, participants: vec!["bob".into()] }),
        send(1),
        send(2),
        change(3, message!(v1::CardChange { task: "a".into(), done: Some(true), assigned: true }), message!(CardRules { tasks: vec!["a".into()], assignee: "ann".into() })),
        change(4, message!(v1::CardChange { attendance: Some(1) }), message!(CardRules { start_ms: 9_000, remind_ms: 5_500 })),
        Op::Remind(Remind { at_ms: 5_500, seq: 4 }),
    ]
}
