//! What the client has confirmed of the stanzas that it was sent: by `<a/>` with stream management (XEP-0198), otherwise by
//! answering a ping. A delivered cursor is released only when every message before it is confirmed.

use std::collections::{HashSet, VecDeque};

use stentor_proto::ids::{ConversationId, Seq};

use super::{
    SM,
    error::{StreamCondition, StreamError},
};
use crate::xml::Element;

/// Unconfirmed stanzas that are kept for a resumption. Beyond it the oldest are dropped, and a resumption that needs them
/// fails.
pub(super) const MAX_KEPT_BYTES: usize = 1024 * 1024;
/// From this many waiting cursors on, only the latest of each conversation is kept.
const MIN_COMPACTED: usize = 1_024;

#[derive(Debug, Default)]
pub(super) struct Acks {
    sent: u64,
    confirmed: u64,
    /// The value of `sent` after the last message. A new session repeats presence and the roster without a cursor.
    last_message: u64,
    /// The value of `sent` when stream management was enabled.
    base: u64,
    /// The latest unconfirmed stanzas.
    kept: VecDeque<Box<str>>,
    kept_bytes: usize,
    /// Each with the number of stanzas that it waits for.
    cursors: VecDeque<(u64, ConversationId, Seq)>,
    compact_at: usize,
}

impl Acks {
    /// The client counts stanzas from here on.
    pub(super) fn enable(&mut self) {
        self.base = self.sent;
    }

    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    pub(super) fn kept_bytes(&self) -> usize {
        self.kept_bytes
    }

    /// Whether a confirmation would release anything.
    pub(super) fn is_waiting(&self) -> bool {
        !self.cursors.is_empty() || !self.kept.is_empty()
    }

    /// Counts a stanza. A resumable session passes the text of each.
    pub(super) fn push(&mut self, text: Option<Box<str>>, is_message: bool) {
        self.sent += 1;
        if is_message {
            self.last_message = self.sent;
        }
        self.kept_bytes += text.as_ref().map_or(0, |text| text.len());
        self.kept.extend(text);
        while self.kept_bytes > MAX_KEPT_BYTES {
            self.drop_oldest();
        }
    }

    fn drop_oldest(&mut self) {
        self.kept_bytes -= self.kept.pop_front().map_or(0, |text| text.len());
    }

    /// Queues a cursor behind the messages so far.
    pub(super) fn push_cursor(&mut self, conversation: ConversationId, seq: Seq) {
        self.cursors.push_back((self.last_message, conversation, seq));
        if self.cursors.len() >= self.compact_at.max(MIN_COMPACTED) {
            let mut seen = HashSet::new();
            let latest = self.cursors.drain(..).rev().filter(|(_, conversation, _)| seen.insert(conversation.clone()));
            self.cursors = latest.collect::<Vec<_>>().into_iter().rev().collect();
            self.compact_at = 2 * self.cursors.len();
        }
    }

    /// The next cursor that may move.
    pub(super) fn released(&mut self) -> Option<(ConversationId, Seq)> {
        if self.cursors.front()?.0 > self.confirmed {
            return None;
        }
        let (_, conversation, seq) = self.cursors.pop_front()?;
        if self.cursors.is_empty() {
            (self.cursors, self.compact_at) = (VecDeque::new(), 0);
        }
        Some((conversation, seq))
    }

    /// The client has the first `count` stanzas of the session.
    pub(super) fn confirm(&mut self, count: u64) {
        self.confirmed = self.confirmed.max(count.min(self.sent));
        while self.kept.len() as u64 > self.sent - self.confirmed {
            self.drop_oldest();
        }
        if self.kept.is_empty() {
            self.kept = VecDeque::new();
        }
    }

    /// Takes the client's count, which wraps at 2^32. False for one below an earlier count, which changes nothing.
    pub(super) fn acknowledge(&mut self, count: u32) -> Result<bool, StreamError> {
        let known = self.confirmed.max(self.base);
        let more = count.wrapping_sub((known - self.base) as u32);
        if u64::from(more) <= self.sent - known {
            self.confirm(known + u64::from(more));
            return Ok(true);
        }
        if u64::from(more.wrapping_neg()) <= (known - self.base).min(1 << 31) {
            return Ok(false);
        }
        let sent = ((self.sent - self.base) as u32).to_string();
        let detail = Element::new("handled-count-too-high", SM).with("h", count.to_string()).with("send-count", sent);
        let error = StreamCondition::UndefinedCondition.with("the client acknowledges stanzas that were not sent");
        Err(StreamError { detail: Some(Box::new(detail)), ..error })
    }

    /// The stanzas to repeat after a resumption, if none of them was dropped.
    pub(super) fn unconfirmed(&self) -> Option<impl Iterator<Item = &str>> {
        let is_complete = self.kept.len() as u64 == self.sent - self.confirmed.max(self.base);
        is_complete.then(|| self.kept.iter().map(|text| &**text))
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    fn conversation(number: u64) -> ConversationId {
        ConversationId::new(format!("c{number}")).unwrap()
    }

    #[test]
    fn the_count_wraps() {
        let start = u64::from(u32::MAX) - 1;
        let mut acks = Acks { sent: start, confirmed: start, ..Acks::default() };
        ["a", "b", "c", "d"].into_iter().for_each(|text| acks.push(Some(text.into()), true));
        assert_eq!(acks.acknowledge(1), Ok(true));
        assert_eq!(acks.unconfirmed().unwrap().collect::<Vec<_>>(), ["d"]);
        assert_eq!(acks.acknowledge(u32::MAX), Ok(false));
        assert!(acks.acknowledge(3).is_err());
    }

    #[test]
    fn stanzas_from_before_stream_management_hold_their_cursors_until_the_first_ack() {
        let mut acks = Acks::default();
        acks.push(None, true);
        acks.enable();
        acks.push_cursor(conversation(1), Seq(1));
        assert_eq!(acks.released(), None);
        assert!(acks.acknowledge(u32::MAX).is_err() && acks.acknowledge(1).is_err());
        assert_eq!((acks.acknowledge(0), acks.released()), (Ok(true), Some((conversation(1), Seq(1)))));
    }

    #[test]
    fn a_client_that_never_acknowledges_costs_bounded_memory() {
        let mut acks = Acks::default();
        for number in 1..=20_000 {
            acks.push(Some("x".repeat(200).into()), true);
            acks.push_cursor(conversation(number % 10), Seq(number));
            assert!(acks.kept_bytes <= MAX_KEPT_BYTES && acks.cursors.len() <= MIN_COMPACTED);
        }
        assert!(acks.unconfirmed().is_none());
        assert_eq!(acks.acknowledge(19_998), Ok(true));
        assert_eq!(acks.unconfirmed().map(Iterator::count), Some(2));
        assert_eq!(std::iter::from_fn(|| acks.released()).last(), Some((conversation(8), Seq(19_998))));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(44), cases: 64, ..ProptestConfig::default() })]

        /// Stanza number `n` carries the event with seq `n`.
        #[test]
        fn a_cursor_never_passes_an_unconfirmed_stanza(steps in prop::collection::vec((0..600u64, 0..400u64), 1..12)) {
            let (mut acks, mut handled, mut cursors) = (Acks::default(), 0, [0; 3]);
            for (more_sent, more_handled) in steps.into_iter().chain([(3, u64::MAX)]) {
                for number in acks.sent + 1..=acks.sent + more_sent {
                    acks.push(Some(number.to_string().into()), true);
                    acks.push_cursor(conversation(number % 3), Seq(number));
                }
                handled += more_handled.min(acks.sent - handled);
                prop_assert_eq!(acks.acknowledge(handled as u32), Ok(true));
                while let Some((_, Seq(seq))) = acks.released() {
                    prop_assert!(seq <= handled);
                    cursors[seq as usize % 3] = seq;
                }
                let repeated = acks.unconfirmed().unwrap().map(|text| text.parse::<u64>().unwrap());
                prop_assert!(repeated.eq(handled + 1..=acks.sent));
            }
            cursors.sort_unstable();
            prop_assert_eq!(cursors, [handled - 2, handled - 1, handled]);
            prop_assert!(!acks.is_waiting());
        }
    }
}
