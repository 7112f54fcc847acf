//! The seq floor of a rescued shard. Lost entries may have assigned any number below it, so a conversation, a user's
//! stream and a user's session numbers each move up to it when they are next used.

use stentor_proto::{
    ids::{AppId, ApplyLevel, Seq},
    internal::{Command, ConversationRow, GapsRow, RaiseSeqFloor, Stay, UserRow, command::Op},
    reason::Reason,
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{encryption, restore::is_under_way},
    effect::Outcome,
    key::Entity,
    operation::{self, Operation, Scope, Stop},
    rows::{MOST, Rows},
    rules::{LEVEL_6, Rules},
    seq_floor, state,
};

/// A wrong clock or an imported seq must leave numbers to count on with.
const HIGHEST: u64 = MOST - (1 << 44);

/// The floor for a restore at this time. It is not rounded to an era, so that a restore one second later has a higher
/// one, and it is more than an era ahead of the clock, so that it also lies above the floor of an earlier rescue.
pub fn for_restore(now_ms: u64) -> u64 {
    const AHEAD_MS: u64 = 257_000;
    seq_floor::at(now_ms.saturating_add(AHEAD_MS)).clamp(Seq(0).next_era().0, HIGHEST)
}

/// The floor for a rescue at this time, in a shard whose seqs have reached the era of `highest_seq`.
pub fn choose(now_ms: u64, highest_seq: u64) -> u64 {
    Seq(seq_floor::at(now_ms).max(highest_seq).min(HIGHEST)).next_era().0
}

/// Raises the floor of the shard in whose log it stands. A rescue writes it into the log directly, and a restore
/// proposes it to each shard.
pub fn raise_seq_floor(floor: u64) -> Command {
    command::of_meta(Op::RaiseSeqFloor(RaiseSeqFloor { floor, app: String::new() }))
}

/// Raises the floor of one app in the shard in whose log it stands.
pub fn raise_app_floor(app: &AppId, floor: u64) -> Command {
    command::of_meta(Op::RaiseSeqFloor(RaiseSeqFloor { floor, app: app.as_str().to_owned() }))
}

impl<R: Rows> Txn<'_, R> {
    /// The lowest seq that the command's app may assign in this shard.
    pub(crate) fn seq_floor(&self) -> u64 {
        self.rows.seq_floor().max(self.rows.app_floor(self.app()))
    }
}

impl Operation for RaiseSeqFloor {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = super::SINCE;

    fn since(&self) -> ApplyLevel {
        if self.app.is_empty() { Self::SINCE } else { command::APP_RESTORES }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if !self.app.is_empty() {
            operation::id(AppId::check(self.app.as_bytes()))?;
        }
        let is_floor = (Seq(0).next_era().0..MOST).contains(&self.floor) && Seq(self.floor).follows(Seq(0));
        if is_floor { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        match self.app.as_str() {
            "" => txn.rows.raise_seq_floor(self.floor),
            app => {
                // Rescues can put the floor ahead of the clock, and the app has used seqs above it.
                let known = txn.rows.seq_floor().max(txn.rows.app_floor(app));
                let floor = if self.floor < known { (known + (1 << 24)).min(HIGHEST) } else { self.floor };
                txn.rows.raise_app_floor(app, floor);
            }
        }
        Ok(Outcome::Done)
    }
}

/// Moves the command's conversation up to the floor. This is complete in itself, so the command may still wait for rows.
pub(crate) fn skip_lost_seqs<R: Rows>(op: &Op, txn: &mut Txn<'_, R>) -> Result<(), ApplyError> {
    let floor = txn.seq_floor();
    // A restore recognizes a repeated part by the unchanged head, and a removal has listed its rows already.
    if floor == 0
        || operation::kind(op).0 != Scope::Conversation
        || matches!(op, Op::Restore(_) | Op::RemoveConversation(_))
    {
        return Ok(());
    }
    let entity = Entity::conversation(txn.app(), txn.target());
    let head = state::read::<ConversationRow>(txn.rows, &entity.head())?.copied();
    let Some(before) = head.filter(|head| !is_under_way(head)) else { return Ok(()) };
    let mut head = ConversationRow { version: version(&before, floor, txn.ctx.level), ..before };
    if head.next_seq < floor {
        let mut gaps = state::read::<GapsRow>(txn.rows, &entity.gaps())?.cloned().unwrap_or_default();
        leap(&mut head, &mut gaps.gaps, floor);
        txn.rows.put(entity.gaps(), gaps.into());
    }
    if head != before {
        txn.rows.put(entity.head(), head.into());
    }
    Ok(())
}

/// A conversation's version for readers and for its next command. Each change of a version takes a seq, so the result
/// exceeds all lost versions.
pub fn version(head: &ConversationRow, floor: u64, level: ApplyLevel) -> u64 {
    if floor == 0 || level < LEVEL_6 {
        return head.version;
    }
    // A conversation that was already above the floor is restored into its next era.
    let era_start = head.next_seq - head.next_seq % Seq(0).next_era().0;
    head.version.max(floor).max(era_start)
}

/// Records the seqs between the head and the floor as a gap.
pub(crate) fn leap(head: &mut ConversationRow, gaps: &mut Vec<Stay>, floor: u64) {
    if head.next_seq >= floor {
        return;
    }
    match gaps.last_mut().filter(|last| last.to + 1 == head.next_seq) {
        Some(last) => last.to = floor - 1,
        None => gaps.push(Stay { from: head.next_seq, to: floor - 1 }),
    }
    head.next_seq = floor;
    encryption::skip_lost_epochs(head);
}

/// The head of a user's own stream as readers get it. It covers the lost changes that gateways may have heard of.
pub fn user_head(user: &UserRow, floor: u64) -> Seq {
    crate::user::head(user).max(Seq(floor.saturating_sub(1)))
}

/// The session numbers that entries lost in the latest rescue may have given to a user's devices.
pub fn lost_sessions(user: &UserRow, floor: u64) -> Option<Stay> {
    let from = user.next_session_no.max(1);
    if from < floor { Some(Stay { from, to: floor - 1 }) } else { user.lost_sessions }
}

/// Whether a session's number is one of [`lost_sessions`]. Such a session must be opened again.
pub fn is_lost(lost: Option<Stay>, session_no: u64) -> bool {
    lost.is_some_and(|lost| (lost.from..=lost.to).contains(&session_no))
}
