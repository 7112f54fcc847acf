//! Erases a user from the rows of one backed-up conversation. It applies the commands that a cluster would, except that
//! it adds no events: their seqs may have been given since.

use bytes::{Bytes, BytesMut};
use stentor_engine::{
    access,
    apply::{Context, LEVEL, apply_command},
    command,
    conversation::deletion::forget::{self, AT_ONCE, KINDS},
    effect::{Applied, Outcome},
    key::{Entity, Kind, RowKey},
    rows::{MemoryRows, Row},
};
use stentor_proto::{
    ids::{AppId, ConversationId, StampMs, UserId},
    internal::{ForgetEvents, ForgetParticipant, ForgetRows, forget::Step},
};

/// Whether a row of a conversation names the user.
pub(crate) fn names(key: &RowKey, row: &Row, user: &str) -> bool {
    match key.kind() {
        Some(Kind::Participant) => key.name().sub == user,
        Some(kind) => KINDS.contains(&kind) && forget::without(key, row.clone(), user).as_ref() != Some(row),
        None => false,
    }
}

/// Takes a user out of a conversation's rows, and marks these events as erased.
pub(crate) fn user(
    rows: &mut MemoryRows,
    (app, conversation, user): (&AppId, &ConversationId, &UserId),
    events: &ForgetEvents,
) -> Result<(), String> {
    let head_key = Entity::conversation(app.as_str(), conversation.as_str()).head();
    let Some(Row::Conversation(before)) = rows.rows.get(&head_key).cloned() else {
        return Err(format!("`{conversation}` has no head"));
    };
    let apply = |rows: &mut MemoryRows, step| {
        let (ctx, mut out) =
            (Context { stamp: StampMs(before.created_ms), level: LEVEL, time_ms: 0 }, Applied::default());
        let command = command::encode(&command::forget(app, conversation, user, step));
        apply_command(rows, &ctx, &command, &mut BytesMut::new(), &mut out).map_err(|error| error.to_string())?;
        match &out.outcomes[..] {
            [Outcome::Done] => Ok(()),
            other => Err(format!("cannot erase in `{conversation}`: {other:?}")),
        }
    };
    let heir = heir(rows, user.as_str());
    apply(rows, Step::Leave(ForgetParticipant { heir }))?;
    let longest = events.senders.len().max(events.subjects.len()).max(events.contents.len());
    for at in (0..longest).step_by(AT_ONCE) {
        let [contents, senders, subjects] =
            [&events.contents, &events.senders, &events.subjects].map(|all| page(all, at));
        apply(rows, Step::Events(ForgetEvents { contents, senders, subjects, replies: page(&events.replies, at) }))?;
    }
    let named: Vec<_> =
        rows.rows.iter().filter(|(key, row)| names(key, row, user.as_str())).map(|(key, _)| key.name()).collect();
    for named in named.chunks(AT_ONCE) {
        apply(rows, Step::Rows(ForgetRows { rows: named.to_vec() }))?;
    }
    if let Some(Row::Conversation(head)) = rows.rows.get_mut(&head_key) {
        (head.next_seq, head.event_bytes) = (before.next_seq, before.event_bytes);
    }
    Ok(())
}

fn page<T: Clone>(all: &[T], at: usize) -> Vec<T> {
    all.iter().skip(at).take(AT_ONCE).cloned().collect()
}

/// Of the other participants with the highest role, the one who joined first.
fn heir(rows: &MemoryRows, user: &str) -> Bytes {
    let others = rows.rows.iter().filter_map(|(key, row)| {
        let Row::Participant(row) = row else { return None };
        let name = Some(key.name().sub).filter(|name| name != user)?;
        Some((std::cmp::Reverse(access::role(row)?), row.stays.last()?.from, name))
    });
    others.min().map(|(.., name)| name).unwrap_or_default()
}
