//! Keeps each Welcome until all its devices have confirmed it. Beyond the limits the oldest ones are dropped, and their
//! devices join by an external commit. The `GroupRow` lists exactly the `WelcomeRow`s that exist.

use bytes::Bytes;
use stentor_proto::{
    encryption::MEMBER_ID_BYTES,
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Command, ConfirmWelcome, GroupRow, ParticipantRow, PendingWelcome, WelcomeRow, command::Op},
    reason::Reason,
};

use crate::{
    access,
    apply::{ApplyError, Txn},
    command,
    conversation::{load, prefetch_actor},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Bytes of a conversation's Welcomes. This and the next are frozen: another value needs a new apply level.
pub(super) const BYTES: u64 = 16 * 1024 * 1024;
/// Devices that they wait for, counted once per Welcome. It bounds the `GroupRow`.
pub(super) const WAITING: usize = 2_000;

/// Reports that a device needs no Welcome up to an epoch.
pub fn confirm_welcome(app: &AppId, conversation: &ConversationId, confirm: ConfirmWelcome) -> Command {
    command::of(app, conversation.as_str(), Op::ConfirmWelcome(confirm))
}

/// The Welcomes that wait for a device, the earliest first.
pub fn pending<'g>(group: &'g GroupRow, member: &'g [u8]) -> impl Iterator<Item = &'g PendingWelcome> {
    group.welcomes.iter().filter(move |welcome| welcome.members.chunks(MEMBER_ID_BYTES).any(|id| id == member))
}

/// Stores the Welcome of a commit, if it has one. The caller writes the `GroupRow`.
pub(super) fn add<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    group: &mut GroupRow,
    (epoch, Seq(seq)): (u64, Seq),
    (welcome, added): (&Bytes, &[Bytes]),
) {
    if added.is_empty() {
        return;
    }
    txn.rows.put(entity.welcome(epoch), WelcomeRow { welcome: state::own(welcome) }.into());
    group.welcomes.push(PendingWelcome { epoch, seq, bytes: welcome.len() as u64, members: added.concat().into() });
    let (mut bytes, mut waiting) = (0, 0);
    let fitting = group.welcomes.iter().rev().take_while(|welcome| {
        (bytes, waiting) = (bytes + welcome.bytes, waiting + welcome.members.len() / MEMBER_ID_BYTES);
        bytes <= BYTES && waiting <= WAITING
    });
    let dropped = group.welcomes.len() - fitting.count();
    group.welcomes.drain(..dropped).for_each(|welcome| txn.rows.remove(&entity.welcome(welcome.epoch)));
}

/// The keys of all rows of the group, for its removal.
pub(in crate::conversation) fn all_rows<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
) -> Result<Vec<RowKey>, ApplyError> {
    let Some(group) = state::read::<GroupRow>(txn.rows, &entity.group())? else { return Ok(Vec::new()) };
    let welcomes = group.welcomes.iter().map(|welcome| entity.welcome(welcome.epoch));
    let commits = group.expired.iter().map(|commit| entity.expired_commit(commit.epoch));
    Ok(welcomes.chain(commits).chain([entity.group(), entity.group_info()]).collect())
}

impl Operation for ConfirmWelcome {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        check_actor(self.actor.as_ref())?;
        if self.member.len() == MEMBER_ID_BYTES { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.group());
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, _) = load(txn)?;
        let participant = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&actor.user)))?;
        participant.and_then(access::role).ok_or(Reason::NotAParticipant)?;
        let group = state::read::<GroupRow>(txn.rows, &entity.group())?;
        let is_waiting = |group: &&GroupRow| pending(group, &self.member).any(|welcome| welcome.epoch <= self.epoch);
        let Some(mut group) = group.filter(is_waiting).cloned() else { return Ok(Outcome::Done) };
        for welcome in group.welcomes.iter_mut().filter(|welcome| welcome.epoch <= self.epoch) {
            let others = welcome.members.chunks(MEMBER_ID_BYTES).filter(|id| *id != &self.member[..]);
            welcome.members = others.flatten().copied().collect();
            if welcome.members.is_empty() {
                txn.rows.remove(&entity.welcome(welcome.epoch));
            }
        }
        group.welcomes.retain(|welcome| !welcome.members.is_empty());
        txn.rows.put(entity.group(), group.into());
        Ok(Outcome::Done)
    }
}
