//! Hashes of the rows of one conversation or user. They do not depend on order or on the division into blocks and
//! chunks. What a restore changes on purpose is normalized first.

use std::collections::BTreeSet;

use stentor_engine::{
    key::{Kind, Parts},
    rows::Row,
};
use stentor_proto::{
    ids::Seq,
    internal::{BlockedRow, ConversationRow, GapsRow, UserRow},
};
use stentor_raft_store::snapshot::events_of;
use twox_hash::XxHash3_64;

#[derive(Debug, Default)]
pub(crate) struct Digest {
    sums: Vec<(Kind, u64)>,
    head: Option<Box<ConversationRow>>,
    gaps: GapsRow,
    /// When a device of the user was last used.
    pub(crate) used_ms: u64,
}

impl Digest {
    /// The hash of the rows of one kind.
    pub(crate) fn of(&self, kind: Kind) -> Option<u64> {
        self.sums.iter().find(|(known, _)| *known == kind).map(|(_, sum)| *sum)
    }

    /// Whether the conversation changes by itself.
    pub(crate) fn has_timers(&self) -> bool {
        self.of(Kind::Due).is_some() || self.head.as_ref().is_some_and(|head| head.expires)
    }

    /// Whether it is a conversation that is not being restored or imported.
    pub(crate) fn is_finished(&self) -> bool {
        self.head.as_ref().is_some_and(|head| head.kind != 0 || head.deletion != 0)
    }

    pub(crate) fn add(&mut self, parts: &Parts<'_>, key: &[u8], value: &[u8]) -> Result<(), String> {
        if parts.kind == Kind::EventBlock {
            let (Seq(first), events) = events_of(key, value)?;
            for (event, seq) in events.iter().zip(first..) {
                self.sum(parts.kind, XxHash3_64::oneshot_with_seed(seq, event));
            }
            return Ok(());
        }
        let row = match Row::decode(key, value).map_err(|error| error.to_string())? {
            Row::Conversation(mut head) => {
                // No call survives a restore, and the next command raises the version, even if it is refused.
                (head.call, head.version) = (0, 0);
                self.head = Some(head);
                return Ok(());
            }
            Row::Gaps(gaps) => {
                self.gaps = gaps;
                return Ok(());
            }
            Row::User(user) => Row::from(lasting(user)),
            // Restored blocks are reported to their conversations again.
            Row::Blocked(row) => BlockedRow { told: false, ..row }.into(),
            Row::Contact(row) => stentor_proto::internal::ContactRow { pending: true, ..row }.into(),
            Row::Device(device) => {
                self.used_ms = self.used_ms.max(device.used_ms).max(device.registered_ms);
                Row::Device(device)
            }
            row => row,
        };
        if row != Row::from(UserRow::default()) {
            self.sum(parts.kind, XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot(parts.sub), &row.message()));
        }
        Ok(())
    }

    fn sum(&mut self, kind: Kind, hash: u64) {
        match self.sums.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, sum)) => *sum = sum.wrapping_add(hash),
            None => self.sums.push((kind, hash)),
        }
    }

    /// The head and the gaps without the seqs that restores have skipped behind the last event.
    fn before_leaps(&self) -> (Option<ConversationRow>, GapsRow) {
        let (mut head, mut gaps) = (self.head.as_deref().copied(), self.gaps.clone());
        while let Some(head) = &mut head
            && let Some(gap) = gaps.gaps.pop_if(|gap| gap.to.saturating_add(1) == head.next_seq)
        {
            head.next_seq = gap.from;
        }
        if let Some(head) = head.as_mut().filter(|head| head.encrypted_seq > 0) {
            // A restore also skips epochs, and ends the MLS group.
            (head.epoch, head.changes, head.group_epoch, head.needs_commit) = (0, 0, 0, true);
        }
        (head, gaps)
    }

    pub(crate) fn differences(&self, other: &Self) -> Vec<Kind> {
        let (ours, theirs) = (self.before_leaps(), other.before_leaps());
        let [a, b] = [self, other].map(|digest| digest.sums.iter().copied().collect::<BTreeSet<_>>());
        let mut kinds: BTreeSet<Kind> = a.symmetric_difference(&b).map(|(kind, _)| *kind).collect();
        kinds.extend((ours.0 != theirs.0).then_some(Kind::Conversation));
        kinds.extend((ours.1 != theirs.1).then_some(Kind::Gaps));
        kinds.into_iter().collect()
    }
}

/// A user's row without the seq that leaps, and without what a restore counts from the user's other rows.
fn lasting(user: UserRow) -> UserRow {
    let status = user.status.map(|mut status| {
        (status.blocks, status.version) = (false, 0);
        status
    });
    let status = status.filter(|status| *status != Box::default());
    UserRow { next_session_no: user.next_session_no, status, ..UserRow::default() }
}
