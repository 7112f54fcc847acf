//! Validates signals, and holds them back while a gateway looks up what their user may do in the conversation.

use stentor_flow::limits;
use stentor_proto::{
    ids::{ConversationId, DIRECT_PREFIX, DeviceId, UserId},
    reason::Reason,
    v1::{Refusal, Signal},
};

/// The content type of a typing indicator.
pub const TYPING: &str = "application/x-typing";

/// The bytes of a signal that count for its limit and for the rates.
pub fn size(signal: &Signal) -> usize {
    signal.content_type.len() + signal.body.len()
}

/// Checks a signal's ids, address and size.
///
/// # Errors
/// `BAD_ID`, `MALFORMED` or `BODY_TOO_LARGE`.
pub fn check(signal: &Signal) -> Result<(), Refusal> {
    ConversationId::check_field("conversation", signal.conversation.as_bytes())?;
    if !signal.to_user.is_empty() {
        UserId::check_field("toUser", signal.to_user.as_bytes())?;
    }
    if !signal.to_device.is_empty() {
        if signal.to_user.is_empty() {
            return Err(Reason::Malformed.with("`toDevice` needs `toUser`"));
        }
        DeviceId::check_field("toDevice", signal.to_device.as_bytes())?;
    }
    Reason::BodyTooLarge.at_most("contentType` with `body", size(signal), limits::SIGNAL_BYTES, "bytes")
}

/// What a participant may do with signals. Who may send may also receive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Right {
    /// Receive those that are addressed to the user.
    Receive,
    /// Send them.
    Send,
}

/// What a signal needs to pass a [`Gate`].
#[derive(Debug, Clone, Copy)]
pub struct Need<'a> {
    /// The signal's conversation.
    pub conversation: &'a str,
    /// The right of the session's user.
    pub right: Right,
    /// The session follows the conversation at its head as a participant, so that it would learn of a removal.
    pub is_live: bool,
    /// The signal's size.
    pub bytes: usize,
}

/// What happens to a signal at a [`Gate`].
#[derive(Debug, PartialEq, Eq)]
pub enum Admission<T> {
    /// It passes now.
    Pass(T),
    /// It waits: look up the user's rights, and call [`Gate::looked_up`] with any result.
    LookUp,
    /// It waits for a lookup that is under way.
    Wait,
    /// Too many wait.
    Full(T),
}

/// The cached rights of one session, and the signals `T` that wait for a lookup. Each conversation has its own lookup, and its
/// signals keep their order.
#[derive(Debug)]
pub struct Gate<T> {
    /// With the time of the lookup, the oldest first.
    rights: Vec<(Box<str>, Right, u64)>,
    /// With their sizes.
    waiting: Vec<(Box<str>, T, usize)>,
}

impl<T> Default for Gate<T> {
    fn default() -> Self {
        Self { rights: Vec::new(), waiting: Vec::new() }
    }
}

impl<T> Gate<T> {
    /// Whether no signal waits.
    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Lets a signal pass, or keeps it.
    pub fn admit(&mut self, need: Need<'_>, signal: T, now_ms: u64) -> Admission<T> {
        let is_behind_others = self.waiting.iter().any(|(of, ..)| **of == *need.conversation);
        if !is_behind_others && self.has(need, now_ms) {
            return Admission::Pass(signal);
        }
        let bytes: usize = self.waiting.iter().map(|(.., bytes)| bytes).sum();
        if self.waiting.len() >= limits::SIGNALS_WAITING || bytes + need.bytes > limits::SIGNALS_WAITING_BYTES {
            return Admission::Full(signal);
        }
        self.waiting.push((need.conversation.into(), signal, need.bytes));
        if is_behind_others { Admission::Wait } else { Admission::LookUp }
    }

    /// Takes the result of a lookup, and returns the signals that waited for it. `None`: it has failed or shown no right.
    pub fn looked_up(&mut self, conversation: &str, right: Option<Right>, now_ms: u64) -> Vec<T> {
        self.forget(conversation);
        if let Some(right) = right {
            if self.rights.len() >= limits::SIGNAL_RIGHTS {
                self.rights.remove(0);
            }
            self.rights.push((conversation.into(), right, now_ms));
        }
        let released = self.waiting.extract_if(.., |(of, ..)| **of == *conversation).map(|(_, it, _)| it).collect();
        self.waiting.shrink_to_fit();
        released
    }

    /// Drops the cached right of a conversation from which the user may have been removed.
    pub fn forget(&mut self, conversation: &str) {
        self.rights.retain(|(of, ..)| **of != *conversation);
    }

    fn has(&self, need: Need<'_>, now_ms: u64) -> bool {
        if need.is_live && need.right == Right::Receive {
            return true;
        }
        // No event tells of a block, and a session that is not live hears late of a removal.
        let is_watched = need.is_live && !need.conversation.starts_with(DIRECT_PREFIX);
        let lasts_ms = if is_watched { limits::SIGNAL_RIGHT_MS } else { limits::SHORT_SIGNAL_RIGHT_MS };
        let cached = self.rights.iter().find(|(of, ..)| **of == *need.conversation);
        cached.is_some_and(|&(_, right, at_ms)| right >= need.right && now_ms < at_ms + lasts_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::{Admission::*, *};

    fn sending(conversation: &str) -> Need<'_> {
        Need { conversation, right: Right::Send, is_live: true, bytes: 1 }
    }

    fn granted(conversation: &str, right: Right) -> Gate<u32> {
        let mut gate = Gate::default();
        gate.looked_up(conversation, Some(right), 0);
        gate
    }

    #[test]
    fn each_conversation_has_one_lookup_and_keeps_its_order() {
        let mut gate = Gate::default();
        let admitted = [("a", 1), ("b", 2), ("a", 3), ("b", 4)].map(|(of, n)| gate.admit(sending(of), n, 0));
        assert_eq!(admitted, [LookUp, LookUp, Wait, Wait]);
        assert_eq!(gate.looked_up("b", Some(Right::Send), 5), [2, 4]);
        assert_eq!((gate.admit(sending("b"), 5, 6), gate.admit(sending("a"), 6, 6)), (Pass(5), Wait));
        assert_eq!(gate.looked_up("a", None, 7), [1, 3, 6]);
        assert!(gate.is_idle());
        assert_eq!(gate.admit(sending("a"), 7, 8), LookUp, "a refusal is not cached");
    }

    #[test]
    fn waiting_signals_are_bounded_by_count_and_size() {
        let mut gate = Gate::default();
        (0..limits::SIGNALS_WAITING).for_each(|n| assert_eq!(gate.admit(sending(&format!("c{n}")), 0, 0), LookUp));
        assert_eq!(gate.admit(sending("c0"), 1, 0), Full(1));
        let mut gate = Gate::default();
        assert_eq!(gate.admit(Need { bytes: limits::SIGNALS_WAITING_BYTES, ..sending("a") }, 0, 0), LookUp);
        assert_eq!(gate.admit(sending("b"), 1, 0), Full(1));
    }

    #[test]
    fn a_right_lasts_long_only_where_the_session_would_hear_of_a_removal() {
        let direct = format!("{DIRECT_PREFIX}ann/bob");
        let (long, short) = (limits::SIGNAL_RIGHT_MS, limits::SHORT_SIGNAL_RIGHT_MS);
        for (conversation, is_live, lasts_ms) in
            [("a", true, long), ("a", false, short), (direct.as_str(), true, short)]
        {
            let (mut gate, need) = (granted(conversation, Right::Send), Need { is_live, ..sending(conversation) });
            assert_eq!((gate.admit(need, 1, lasts_ms - 1), gate.admit(need, 2, lasts_ms)), (Pass(1), LookUp));
        }
        let mut gate = granted("a", Right::Send);
        gate.forget("a");
        assert_eq!(gate.admit(sending("a"), 1, 0), LookUp);
    }

    #[test]
    fn a_reader_receives_and_does_not_send() {
        let receiving = |is_live| Need { right: Right::Receive, is_live, ..sending("a") };
        let mut gate = Gate::default();
        assert_eq!((gate.admit(receiving(true), 1, 0), gate.admit(receiving(false), 2, 0)), (Pass(1), LookUp));
        let mut gate = granted("a", Right::Receive);
        assert_eq!((gate.admit(receiving(false), 1, 0), gate.admit(sending("a"), 2, 0)), (Pass(1), LookUp));
    }

    #[test]
    fn the_oldest_right_makes_room() {
        let mut gate = Gate::default();
        (0..=limits::SIGNAL_RIGHTS).for_each(|n| drop(gate.looked_up(&format!("c{n}"), Some(Right::Send), 0)));
        assert_eq!((gate.admit(sending("c0"), 1, 0), gate.admit(sending("c1"), 2, 0)), (LookUp, Pass(2)));
    }
}
