//! The invariant No dead ends: a group has an owner who can act, a moderator can remove whatever fills a shared limit, and a
//! link admits users only while its creator may. The checks try the way out on a copy of the real state.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_engine::{effect::Outcome, key::Kind, rows::Row};
use stentor_proto::{
    internal::{change_participant::Change, command::Op, *},
    v1::{Permissions, Relation, Restriction, Role},
};

use super::{
    churn::{self, Invariant, Transition},
    naive::{bytes, text},
    sandbox::{BACKEND, Sandbox, actor, is_refused},
};

#[derive(Default)]
struct NoDeadEnds {
    /// By the hash of a link.
    creators: BTreeMap<Bytes, Actor>,
    is_opened_by_backend: bool,
    /// The backend let the first user into the empty group, and has not named an owner since.
    is_run_by_backend: bool,
    steps: u32,
}

impl Invariant for NoDeadEnds {
    fn check(&mut self, step: &Transition<'_>) -> Result<(), String> {
        let is_new = matches!(step.outcome, Outcome::Accepted { repeat: false, .. });
        let is_backend = |by: &Option<Actor>| by.as_ref().is_some_and(|by| by.admin);
        let by_backend = match step.op {
            Op::ChangeLink(link) if is_new => {
                self.creators.insert(link.hash.clone(), link.actor.clone().unwrap());
                false
            }
            Op::ChangeDetails(change) if is_new => {
                self.is_opened_by_backend = is_backend(&change.actor);
                false
            }
            Op::Join(join) if !join.hash.is_empty() => self.link(step, join)?,
            Op::Join(join) if !join.space.is_empty() => self.is_opened_by_backend,
            Op::Join(Join { actor: by, .. }) | Op::ChangeParticipant(ChangeParticipant { actor: by, .. }) => {
                is_backend(by)
            }
            _ => false,
        };
        if step.before.participants().is_empty() {
            self.is_run_by_backend = by_backend;
        }
        self.is_run_by_backend &= owners(step.after).is_empty();
        if !self.is_run_by_backend && !step.after.participants().is_empty() && !has_way_out(step.after) {
            return Err("the group has no owner who can act".into());
        }
        self.steps += 1;
        if self.steps.is_multiple_of(4) {
            clear_limits(step.after).and_then(|()| clear_events(step.after))
        } else {
            Ok(())
        }
    }
}

impl NoDeadEnds {
    /// Checks the use of a link; whether the backend made it.
    fn link(&self, step: &Transition<'_>, join: &Join) -> Result<bool, String> {
        let creator = &self.creators[&join.hash];
        let needed = match step.before.rows(Kind::Access)[..] {
            [(_, Row::Access(row))] => row.permissions.and_then(|set| set.invite),
            _ => None,
        };
        let role = step.before.participants().get(&text(&creator.user)).map(|row| row.role);
        let may_invite = creator.admin || role >= Some(needed.unwrap_or(Role::Admin.into()));
        match step.after.events.len() > step.before.events.len() && !may_invite {
            true => Err(format!("the link of {:?} works although its creator may not invite", creator.user)),
            false => Ok(creator.admin),
        }
    }
}

fn owners(world: &Sandbox) -> Vec<String> {
    world.participants().into_iter().filter(|(_, row)| row.role() == Role::Owner).map(|(user, _)| user).collect()
}

fn change(by: &str, user: &str, change: Change) -> Op {
    let (actor, user, change, role) = (actor(by), bytes(user), change.into(), Role::Owner.into());
    Op::ChangeParticipant(ChangeParticipant { actor, user, change, role, ..ChangeParticipant::default() })
}

fn lift(by: &str, user: &str, restriction: Restriction) -> Op {
    let restriction = restriction.into();
    Op::Restrict(Restrict { actor: actor(by), user: bytes(user), restriction, lift: true, ..Restrict::default() })
}

/// Whether the user can do what only an owner can.
fn can_act(world: &Sandbox, user: &str) -> bool {
    let permissions = Some(Permissions { delete_messages: Some(Role::Owner.into()), ..Permissions::default() });
    let set = SetPermissions { actor: actor(user), permissions, ..SetPermissions::default() };
    matches!(world.probe().apply(Op::SetPermissions(set)), Outcome::Accepted { .. })
}

/// Whether an owner can act, can hand the group to somebody who then can, or is alone and can leave. The backend has no part.
fn has_way_out(world: &Sandbox) -> bool {
    owners(world).iter().any(|owner| {
        if can_act(world, owner) {
            return true;
        }
        let mut probe = world.probe();
        let Some(other) = world.participants().into_keys().find(|user| user != owner) else {
            return !is_refused(&probe.apply(change(owner, owner, Change::Remove)));
        };
        probe.apply(lift(owner, &other, Restriction::Mute));
        probe.apply(change(owner, &other, Change::Role));
        can_act(&probe, &other)
    })
}

/// A moderator who joins only now, and so sees no message, empties the conversation's limits.
fn clear_limits(world: &Sandbox) -> Result<(), String> {
    let (mut probe, by) = (world.probe(), || actor("moderator"));
    let mut ops = vec![change(BACKEND, "moderator", Change::Add)];
    for seq in world.details().pinned {
        ops.push(Op::Relate(Relate { actor: by(), seq, relation: Relation::Unpinned.into(), ..Relate::default() }));
    }
    let authors: BTreeSet<_> = world.timers().iter().filter_map(|(.., row)| Some(row.actor.clone()?.user)).collect();
    ops.extend(
        authors
            .into_iter()
            .map(|user| Op::Schedule(Schedule { actor: by(), cancel: true, user, ..Schedule::default() })),
    );
    for link in world.links() {
        ops.push(Op::ChangeLink(ChangeLink {
            actor: by(),
            hash: link.hash.slice(..8),
            revoke: true,
            ..ChangeLink::default()
        }));
    }
    for (user, _) in world.rows(Kind::Applicant) {
        ops.push(Op::Join(Join { actor: by(), user, refuse: true, ..Join::default() }));
    }
    ops.extend(world.rows(Kind::Ban).iter().map(|(user, _)| lift("moderator", &text(user), Restriction::Ban)));
    ops.extend(world.participants().keys().map(|user| change("moderator", user, Change::Remove)));
    for op in ops {
        probe.apply(op);
    }
    let bans = probe
        .rows(Kind::Ban)
        .iter()
        .filter(|(_, row)| matches!(row, Row::Ban(ban) if ban.until_ms > world.now_ms))
        .count();
    let left = [
        ("pins", probe.details().pinned.len()),
        ("scheduled messages", probe.details().scheduled as usize),
        ("links", probe.links().len()),
        ("applicants", probe.rows(Kind::Applicant).len()),
        ("bans", bans),
        ("participants", probe.participants().len() - 1),
    ];
    left.iter().find(|(_, count)| *count > 0).map_or(Ok(()), |left| Err(format!("a moderator cannot remove {left:?}")))
}

/// An owner empties the limits of each message that they can read: reactions, votes and replies.
fn clear_events(world: &Sandbox) -> Result<(), String> {
    let Some(owner) = owners(world).into_iter().find(|owner| can_act(world, owner)) else { return Ok(()) };
    let row = world.participants()[&owner];
    let own =
        row.own.iter().flat_map(|own| own.deleted.iter().chain([&own.cleared_seq])).max().map_or(0, |seq| seq + 1);
    let since = row.stays.last().unwrap().from.max(world.head().first_seq).max(own);
    let mut probe = world.probe();
    for (&seq, row) in world.related().range(since..) {
        let about =
            |relation: Relation| Relate { actor: actor(&owner), seq, relation: relation.into(), ..Relate::default() };
        for (reaction, user) in
            row.reactions.iter().flat_map(|it| it.users.iter().map(move |user| (&it.reaction, user)))
        {
            probe.apply(Op::Relate(Relate {
                reaction: reaction.clone(),
                user: user.clone(),
                ..about(Relation::ReactionRemoved)
            }));
        }
        for user in row.votes.iter().flat_map(|vote| &vote.users) {
            probe.apply(Op::Relate(Relate {
                poll: Some(PollRules::default()),
                user: user.clone(),
                ..about(Relation::Voted)
            }));
        }
        let related = probe.related();
        // The result of a poll that has ended is final.
        if related
            .get(&seq)
            .is_some_and(|row| !row.reactions.is_empty() || !row.votes.is_empty() && row.poll_ended_seq == 0)
        {
            return Err(format!("{owner} cannot remove the reactions or votes of {seq}"));
        }
    }
    for (&seq, row) in world.related().range(since..) {
        for &reply in &row.replies {
            let (author, relation) = (world.event(reply).header.sender.clone(), Relation::Deleted.into());
            probe.apply(Op::Relate(Relate {
                actor: actor(&owner),
                seq: reply,
                relation,
                author,
                answers: seq,
                ..Relate::default()
            }));
        }
        if probe.related().get(&seq).is_some_and(|row| !row.replies.is_empty()) {
            return Err(format!("{owner} cannot remove the replies to {seq}"));
        }
    }
    Ok(())
}

#[test]
fn random_sequences_reach_no_dead_end() {
    let mut reasons = BTreeSet::new();
    for seed in churn::SEEDS {
        let log = churn::play::<NoDeadEnds>(seed).unwrap_or_else(|what| panic!("{what}"));
        reasons.extend(log.iter().filter_map(|(.., outcome)| Some(outcome.refusal()?.reason)));
    }
    for reason in ["LAST_OWNER", "LINK_ENDED", "MUTED", "BANNED"] {
        assert!(reasons.contains(reason), "no sequence reaches {reason}: {reasons:?}");
    }
}

#[cfg(feature = "planted")]
#[test]
fn no_dead_ends_finds_planted_bugs() {
    use stentor_engine::planted::Bug;
    churn::finds::<NoDeadEnds>(Bug::NoOwnerForEmptyGroup, "no owner who can act");
    churn::finds::<NoDeadEnds>(Bug::LinkOutlivesCreator, "may not invite");
}
