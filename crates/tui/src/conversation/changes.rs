//! Applies later events and expiry to rows. Counts come from the server, and deleted content never reappears.

use stentor_client::About;

use super::{Conversation, Row};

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
            _ => {}
        }
    }

    /// A row is to be asked for again.
    pub(crate) fn mark_stale(&mut self, seq: u64) {
        self.stale.insert(seq);
        self.stale.retain(|seq| (self.first..=self.last).contains(seq));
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
