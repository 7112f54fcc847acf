//! Compares a device's cursor with its conversation's head.

use stentor_proto::{
    ids::Seq,
    reason::Reason,
    v1::{ConversationState, Refusal},
};

/// Whether `seq` can be that of an event which a rescue has lost. A conversation moves up to the seq floor only with its
/// next command, and in a broker's response `after_seq` is the seq below that floor.
pub fn is_lost(state: &ConversationState, seq: Seq) -> bool {
    state.head < seq.0 && seq.0 <= state.after_seq
}

/// The seq that a move to `seq` stores. A move to a lost event stops at the head.
///
/// # Errors
/// The refusal in `state`, or `CURSOR_BEYOND_HEAD`.
pub fn move_target(state: &ConversationState, seq: Seq) -> Result<Seq, Refusal> {
    match &state.refusal {
        Some(refusal) => Err(refusal.clone()),
        None if seq.0 <= state.head || is_lost(state, seq) => Ok(seq.min(Seq(state.head))),
        None => Err(Reason::CursorBeyondHead.invalid("seq", seq, format!("at most {}", state.head))),
    }
}
