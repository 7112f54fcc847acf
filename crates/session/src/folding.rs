//! Sorts events by what a screen shows of them, for the filters of history pages.

use stentor_proto::v1::{EventHeader, EventKind, Relation};

/// The field that keeps a reply in its thread. A deletion removes the fields, so the client id has a mark too.
const THREAD_FIELD: &str = "stentor.thread";
const THREAD_ID_PREFIX: &[u8] = b"thread:";

/// What a screen shows of an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// A message or an action.
    Message,
    /// Nothing of its own: an earlier message shows its effect.
    Change,
    /// At most a line, such as for a user who has joined.
    Other,
}

/// The class of an event. With `without_thread_replies`, a reply that stays in its thread only changes the thread's root.
pub fn class(event: &EventHeader, without_thread_replies: bool) -> Class {
    use Relation::{Deleted, Edit, Pinned, PollEnded, ReactionAdded, ReactionRemoved, Reply, Unpinned, Voted};
    let stays_in_thread = || {
        event.fields.get(THREAD_FIELD).is_some_and(|value| value == "only")
            || event.client_id.starts_with(THREAD_ID_PREFIX)
    };
    match event.relation() {
        Reply if without_thread_replies && stays_in_thread() => Class::Change,
        _ if matches!(event.kind(), EventKind::Message | EventKind::Action) => Class::Message,
        ReactionAdded | ReactionRemoved | Edit | Deleted | Pinned | Unpinned | Voted | PollEnded => Class::Change,
        _ => Class::Other,
    }
}
