//! A device's delivered and read cursors in one conversation. Moves are coalesced to the highest. No cursor moves back,
//! and the delivered cursor never passes what the stream has delivered.

use stentor_proto::ids::Seq;

/// One cursor: where it is, what was sent, what the server confirmed.
#[derive(Debug, Clone, Copy, Default)]
struct Mark {
    at: u64,
    sent: u64,
    confirmed: u64,
}

impl Mark {
    fn raise(&mut self, seq: u64) -> bool {
        let moved = seq > self.at;
        self.at = self.at.max(seq);
        moved
    }

    fn due(&mut self) -> Option<Seq> {
        (self.at > self.sent.max(self.confirmed)).then(|| {
            self.sent = self.at;
            Seq(self.at)
        })
    }
}

/// Both cursors of one conversation.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cursors {
    delivered: Mark,
    read: Mark,
    /// Reading ends the user's mark, also where there is nothing new.
    is_marked: bool,
}

impl Cursors {
    /// Raises them; `received` bounds the delivered one. True when one moved.
    pub(super) fn raise(&mut self, delivered: Seq, read: Seq, received: Option<Seq>) -> bool {
        let delivered = received.map_or(delivered, |r| delivered.min(r));
        let ends_mark = read > Seq(0) && std::mem::take(&mut self.is_marked);
        if ends_mark {
            (self.read.sent, self.read.confirmed) = (0, 0);
        }
        // All must be tried: no short circuit.
        self.delivered.raise(delivered.0) | self.read.raise(read.0) | ends_mark
    }

    /// The server has these.
    pub(super) fn confirmed(&mut self, delivered: Seq, read: Seq) {
        self.delivered.confirmed = self.delivered.confirmed.max(delivered.0);
        self.read.confirmed = self.read.confirmed.max(read.0);
    }

    /// Others are told only so much: what they lack goes again. True when there is such.
    pub(super) fn told(&mut self, delivered: Seq, read: Seq) -> bool {
        // A repeated read would clear the unread mark.
        let read = if self.is_marked { self.read.at } else { read.0 };
        for (mark, told) in [(&mut self.delivered, delivered.0), (&mut self.read, read)] {
            if mark.at > told {
                (mark.sent, mark.confirmed) = (mark.sent.min(told), mark.confirmed.min(told));
            }
        }
        self.is_due()
    }

    /// The user has marked the conversation as unread: the next read cursor goes to the server, wherever it is.
    pub(super) fn read_again(&mut self) {
        self.is_marked = true;
    }

    /// What was sent may be lost: what is not confirmed goes again. True when there is such.
    pub(super) fn disconnected(&mut self) -> bool {
        (self.delivered.sent, self.read.sent) = (0, 0);
        self.is_due()
    }

    pub(super) fn is_due(&self) -> bool {
        [self.delivered, self.read].iter().any(|m| m.at > m.sent.max(m.confirmed))
    }

    /// What to send now: (delivered, read).
    pub(super) fn take_due(&mut self) -> (Option<Seq>, Option<Seq>) {
        (self.delivered.due(), self.read.due())
    }

    pub(super) fn delivered(&self) -> Seq {
        Seq(self.delivered.at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_highest_is_sent_and_again_when_it_may_be_lost() {
        let mut cursors = Cursors::default();
        assert!(cursors.raise(Seq(5), Seq(0), Some(Seq(9))));
        assert!(cursors.raise(Seq(12), Seq(3), Some(Seq(9))), "no further than what came");
        assert!(!cursors.raise(Seq(4), Seq(1), Some(Seq(9))), "never back");
        assert_eq!(cursors.take_due(), (Some(Seq(9)), Some(Seq(3))));
        assert_eq!(cursors.take_due(), (None, None));
        cursors.confirmed(Seq(9), Seq(0));
        assert!(cursors.disconnected());
        assert_eq!(cursors.take_due(), (None, Some(Seq(3))), "what the server has does not go again");
    }

    #[test]
    fn a_late_receipt_does_not_clear_an_unread_mark() {
        let mut cursors = Cursors::default();
        cursors.raise(Seq(9), Seq(9), None);
        cursors.confirmed(Seq(9), Seq(9));
        cursors.read_again();
        cursors.told(Seq(8), Seq(8));
        assert_eq!(cursors.take_due(), (Some(Seq(9)), None));
    }

    #[test]
    fn what_was_marked_as_unread_is_read_again() {
        let mut cursors = Cursors::default();
        cursors.raise(Seq(9), Seq(7), None);
        cursors.take_due();
        cursors.confirmed(Seq(9), Seq(7));
        assert!(!cursors.raise(Seq(0), Seq(7), None));
        cursors.read_again();
        cursors.confirmed(Seq(9), Seq(7));
        assert!(!cursors.raise(Seq(9), Seq(0), None) && !cursors.is_due(), "not by itself");
        assert!(cursors.raise(Seq(0), Seq(7), None));
        assert_eq!(cursors.take_due(), (None, Some(Seq(7))));
        assert!(!cursors.raise(Seq(0), Seq(7), None), "once");
    }

    #[test]
    fn what_others_were_not_told_goes_again() {
        let mut cursors = Cursors::default();
        cursors.raise(Seq(9), Seq(7), None);
        cursors.take_due();
        cursors.confirmed(Seq(9), Seq(7));
        assert!(!cursors.told(Seq(9), Seq(8)));
        assert!(cursors.told(Seq(9), Seq(4)));
        assert_eq!(cursors.take_due(), (None, Some(Seq(7))));
        assert!(!Cursors::default().told(Seq(2), Seq(2)), "a device that has moved none");
    }
}
