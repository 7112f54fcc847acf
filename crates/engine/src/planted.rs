//! Deliberate bugs, to prove that the checkers find them. Compiled only with the `planted` feature, which shipped
//! builds never enable. Behaviour is unchanged until a bug is planted.

use std::cell::Cell;

use stentor_proto::{
    internal::{Command, command::Op},
    reason::Reason,
};

use crate::{command::text, effect::Outcome, key::Entity, rows::Rows};

/// A bug that a careless hand might have made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// Entries are acknowledged when they are written, not when they are fsynced.
    AcknowledgeBeforeFsync,
    /// A repeated send is a new one, by its number and by its client id.
    NoDeduplication,
    /// A send is accepted although one before it is missing.
    LostSendOrder,
    /// A linearizable read is answered by whoever believes that it leads, without asking a quorum.
    StaleRead,
    /// Timers, blocks, expiry and erasure are answered, but change no conversation.
    DroppedBackgroundWork,
    /// The feed lacks the events that add or remove a participant.
    FeedSkipsMembership,
    /// Edits and other changes reach readers from whom the message is hidden.
    EditReachesLateJoiner,
    /// An erasure leaves the join links of the user in force.
    ErasedUserKeepsLinks,
    /// A second user's payment of a paid invoice is accepted.
    InvoicePaidTwice,
    /// A retried creation makes a used sign-in code valid again.
    RetryRevivesCode,
    /// A replay of the feed queues a conversation's last event for a bot again.
    ReplayQueuesUpdateTwice,
    /// The files of a deleted message are removed despite a legal hold.
    HoldIgnoresFiles,
    /// An edit changes a poll that has votes.
    EditIgnoresVotes,
    /// A scheduled message overtakes an earlier one of its author.
    ScheduledOutOfOrder,
    /// A join link keeps working after its creator has lost the right to invite.
    LinkOutlivesCreator,
    /// The first user who joins an empty group from a space does not become its owner.
    NoOwnerForEmptyGroup,
    /// The parent of a split applies the commands for its child's slots that it had accepted before.
    ParentKeepsWriting,
    /// A start does not join the running call, but replaces it.
    SecondStartStartsAnotherCall,
    /// A parked leader reads without checking when its lease ends, and relies on its timers to wake it.
    IgnoredLease,
    /// A gateway that was ready once stays ready.
    LatchedReadiness,
    /// A leader never steps down.
    StubbornLeader,
    /// The journal counts a changed revocation, but does not say whose it is.
    JournalOmitsKey,
    /// The migration to apply level 6 loses the lists of revocations.
    MigrationDropsRevocations,
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Plants a bug in everything that runs on this thread from now on, or takes it out. A simulation runs on one thread.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

/// The outcome of a command that [`Bug::DroppedBackgroundWork`] drops.
pub(crate) fn dropped(rows: &mut impl Rows, command: &Command) -> Option<Outcome> {
    match command.op.as_ref().filter(|_| is_planted(Bug::DroppedBackgroundWork))? {
        Op::Blocked(_) | Op::Forget(_) => {}
        Op::Due(due) => {
            rows.remove(&Entity::conversation(text(&command.app), text(&command.target)).due(due.at_ms, due.no))
        }
        // After `Done`, the leader would propose it again at once.
        Op::Expire(_) => return Some(Outcome::refused(Reason::LegalHold)),
        _ => return None,
    }
    Some(Outcome::Done)
}

/// Whether this bug is there.
pub fn is_planted(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}
