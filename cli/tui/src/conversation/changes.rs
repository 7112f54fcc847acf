//! Applies later events and expiry to rows. Counts come from the server, and deleted content never reappears.

use stentor_client::{About, Erasure, Seq};

use super::{Conversation, Row, Said};

/// Rows that are asked for again at a time.
const AT_ONCE: usize = 4;

impl Conversation {
    /// An event of the stream is about earlier ones.
    pub(crate) fn changed(&mut self, about: &About) {
        match *about {
            About::Reply(seq)
            | About::Edit(seq)
            | About::Reaction(seq, _)
            | About::ReactionRemoved(seq, _)
            | About::Pin(seq)
            | About::Unpin(seq)
            | About::Vote(seq, _)
            | About::PollEnd(seq) => self.mark_stale(seq.0),
            About::Erasure(ref erasure) => self.erased(erasure),
            _ => {}
        }
    }

    /// Rows lose what an erased user wrote at once. Those that name or count the user are asked for again.
    fn erased(&mut self, erasure: &Erasure) {
        for row in self.rows.iter_mut().chain(&mut self.preview) {
            if erasure.senders.binary_search(&Seq(row.from)).is_ok() {
                row.sender = stentor_cli_core::event_line::words::name("").to_owned();
            }
            if erasure.contents.binary_search(&Seq(row.from)).is_ok() {
                row.vanishes_ms = Some(0);
            }
        }
        self.bytes = self.rows.iter().map(Row::bytes).sum();
        self.vanish(0);
        self.stale.extend(self.rows.iter().map(|row| row.from));
    }

    /// Retention has removed the events before `first`.
    pub(crate) fn expired(&mut self, first: Seq) {
        for row in self.rows.iter_mut().chain(&mut self.preview).filter(|row| row.to < first.0) {
            row.vanishes_ms = Some(0);
        }
        self.vanish(0);
    }

    /// A row is to be asked for again.
    pub(crate) fn mark_stale(&mut self, seq: u64) {
        self.stale.insert(seq);
        self.stale.retain(|seq| (self.first..=self.last).contains(seq));
    }

    /// Messages that were not text are to be asked for again, since they may have become decryptable.
    pub(crate) fn mark_unreadable_stale(&mut self) {
        self.stale.extend(self.rows.iter().filter(|row| matches!(row.said, Said::Bytes(_))).map(|row| row.from));
    }

    /// Tells rows when they vanish, as later ones say it.
    pub(super) fn end(&mut self, ends: Vec<(u64, u64, u64)>) {
        for (from, to, at_ms) in ends {
            let first = self.rows.partition_point(|row| row.from < from);
            for row in self.rows.range_mut(first..).take_while(|row| row.from <= to) {
                row.vanishes_ms = Some(row.vanishes_ms.map_or(at_ms, |known_ms| known_ms.min(at_ms)));
            }
        }
        self.vanish(0);
    }

    /// Rows whose time has come lose their content.
    pub(crate) fn vanish(&mut self, now_ms: u64) {
        for row in self.rows.iter_mut().filter(|row| row.vanishes_ms.is_some()) {
            self.bytes -= row.bytes();
            row.vanish(now_ms);
            self.bytes += row.bytes();
        }
        self.preview.iter_mut().for_each(|row| row.vanish(now_ms));
    }

    /// Some rows that are to be asked for again, the newest first.
    pub(crate) fn take_stale(&mut self) -> Vec<u64> {
        (0..AT_ONCE).map_while(|_| self.stale.pop_last()).collect()
    }

    /// A row as the server has it now.
    pub(crate) fn refreshed(&mut self, new: Row, now_ms: u64) {
        if let Some(row) = self.rows.iter_mut().rfind(|row| (row.from, row.to) == (new.from, new.to)) {
            self.bytes -= row.bytes();
            row.said = new.said;
            row.vanish(now_ms);
            self.bytes += row.bytes();
        }
    }
}
