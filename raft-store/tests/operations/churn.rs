//! Random sequences of the operations of a group, drawn from its real state, for the checks in `meaning` and `dead_ends`.
//! Some commands arrive late, so that what their proposer looked up is outdated. From time to time everybody leaves.

use std::ops::Range;

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{command, conversation::deletion::forget, effect::Outcome, key::Kind, rows::MOST};
use stentor_proto::{
    internal::{change_participant::Change, command::Op, forget::Step, *},
    v1::{ConversationKind, Details, Permissions, Relation, Restriction, Role},
};

use super::{
    draw::Then,
    naive::{bytes, text},
    replicas::Replicas,
    sandbox::{BACKEND, Sandbox, actor, is_refused, options, wrapped},
};
use crate::support::{Place, simulate};

pub(super) const SEEDS: Range<u64> = 0..24;
const STEPS: u64 = 300;
const USERS: [&str; 4] = ["ann", "bob", "cem", "dea"];
const POLLS: [&str; 3] = ["poll yes no", "poll no yes", "poll yes no maybe"];

/// A command with the state before and after it. The steps of an erasure count as one `Forget`.
pub(super) struct Transition<'a> {
    pub(super) before: &'a Sandbox,
    pub(super) op: &'a Op,
    pub(super) outcome: &'a Outcome,
    pub(super) after: &'a Sandbox,
}

/// A check that sees every command of a sequence.
pub(super) trait Invariant: Default {
    fn check(&mut self, step: &Transition<'_>) -> Result<(), String>;
}

struct Churn {
    world: Sandbox,
    random: StdRng,
    /// Every command that was applied, with its time and outcome.
    log: Vec<(Op, u64, Outcome)>,
    /// Commands that can be repeated, and those that are still on their way.
    asked: Vec<Op>,
    late: Vec<Op>,
    count: u64,
}

/// Plays one seed; the log, or the first violation.
pub(super) fn play<I: Invariant>(seed: u64) -> Result<Vec<(Op, u64, Outcome)>, String> {
    let (world, random) = (Sandbox::default(), StdRng::seed_from_u64(seed));
    let (mut churn, mut invariant) =
        (Churn { world, random, log: vec![], asked: vec![], late: vec![], count: 0 }, I::default());
    let (kind, participants) = (ConversationKind::Group.into(), vec![bytes("bob"), bytes("cem")]);
    churn.apply(Op::Create(Create { actor: actor("ann"), kind, participants, ..Create::default() }));
    for step in 0..STEPS {
        churn.world.now_ms += churn.below(400);
        let before = churn.world.clone();
        let Some((op, outcome)) = churn.step(step % 100 >= 88) else { continue };
        let checked = invariant.check(&Transition { before: &before, op: &op, outcome: &outcome, after: &churn.world });
        checked.map_err(|what| format!("seed {seed}, step {step}: {what}\n  after {op:?}\n  with {outcome:?}"))?;
    }
    Ok(churn.log)
}

/// Asserts that the invariant fails with these words once the bug is planted on this thread.
#[cfg(feature = "planted")]
pub(super) fn finds<I: Invariant>(bug: stentor_engine::planted::Bug, words: &str) {
    stentor_engine::planted::plant(Some(bug));
    let found = SEEDS.into_iter().find_map(|seed| play::<I>(seed).err());
    stentor_engine::planted::plant(None);
    assert!(found.as_ref().is_some_and(|what| what.contains(words)), "{bug:?}: {found:?}");
}

impl Churn {
    fn below(&mut self, bound: u64) -> u64 {
        self.random.random_range(0..bound)
    }

    fn of<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.random.random_range(0..all.len().max(1))).cloned()
    }

    fn user(&mut self) -> &'static str {
        USERS[self.below(4) as usize]
    }

    /// Mostly a participant of at least this role, and sometimes any user or the backend.
    fn somebody(&mut self, role: Role) -> String {
        let able = self.world.participants().into_iter().filter(|(_, row)| row.role() >= role).map(|(user, _)| user);
        let able: Vec<_> = able.collect();
        match self.below(10) {
            0 => BACKEND.into(),
            1 => self.user().into(),
            _ => self.of(&able).unwrap_or_else(|| BACKEND.into()),
        }
    }

    fn key(&mut self) -> Option<ClientKey> {
        self.count += 1;
        Some(ClientKey { client_id: format!("key-{}", self.count).into(), first_try_ms: 0 })
    }

    fn apply(&mut self, op: Op) -> Outcome {
        let outcome = self.world.apply(op.clone());
        self.log.push((op, self.world.now_ms, outcome.clone()));
        outcome
    }

    fn step(&mut self, is_exodus: bool) -> Option<(Op, Outcome)> {
        let is_empty = self.world.head().participants == 0;
        let op = match self.below(100) {
            _ if is_exodus && !is_empty => self.leave()?,
            _ if is_empty => self.enter()?,
            0 => return Some(self.erase()),
            1..12 if !self.late.is_empty() => self.late.remove(0),
            1..18 => self.again()?,
            18..30 => self.send(),
            30..52 => self.relate()?,
            52..62 => self.schedule(),
            62..74 => self.fire()?,
            74..82 => self.enter()?,
            82..93 => self.govern(),
            _ => self.maintain(),
        };
        if self.below(8) == 0 {
            self.late.push(op);
            return None;
        }
        self.asked.push(op.clone());
        Some((op.clone(), self.apply(op)))
    }

    /// An earlier command under its key, unchanged or with another value in one field.
    fn again(&mut self) -> Option<Op> {
        let recent = self.asked[self.asked.len().saturating_sub(20)..].to_vec();
        let (mut op, version) = (self.of(&recent)?, Some(self.world.head().version));
        match (&mut op, self.below(6)) {
            (Op::SendRun(run), 0) => run.items[0].reply_to += 1,
            (Op::SendRun(run), 1) => run.items[0].vanish_after_ms += 60_000,
            (Op::SendRun(run), 2) => run.items[0].expect_version = version,
            (Op::ChangeParticipant(change), 0..3) => change.expect_version = version,
            (Op::SetPermissions(set), 0..3) => set.expect_version = version,
            (Op::ChangeDetails(change), 0..3) => change.expect_version = version,
            (Op::Relate(vote), 0..3) if vote.relation() == Relation::Voted => vote.expect_edited_seq = vote.edited_seq,
            _ => {}
        }
        Some(op)
    }

    /// One of the latest messages.
    fn message(&mut self) -> Option<u64> {
        let latest: Vec<_> = self.world.messages().iter().rev().take(3).map(|event| event.header.seq).collect();
        self.of(&latest)
    }

    fn content(&mut self) -> String {
        if self.below(3) == 0 { format!("text {}", self.count) } else { POLLS[self.below(3) as usize].into() }
    }

    fn send(&mut self) -> Op {
        let item = RunItem {
            body: self.content().into(),
            reply_to: if self.below(3) == 0 { self.message().unwrap_or_default() } else { 0 },
            vanish_after_ms: if self.below(6) == 0 { 5_000 } else { 0 },
            client_key: self.key(),
            ..RunItem::default()
        };
        let items = vec![command::checked_item(item, usize::MAX)];
        Op::SendRun(SendRun { actor: actor(&self.somebody(Role::Writer)), items, ..SendRun::default() })
    }

    /// As a node proposes it, after reading the message.
    fn relate(&mut self) -> Option<Op> {
        use Relation::{Deleted, Edit, Pinned, PollEnded, ReactionAdded, ReactionRemoved, Unpinned, Voted};
        let seq = self.message()?;
        let relation = match self.below(20) {
            0..7 => Voted,
            7..11 => Edit,
            11..14 => ReactionAdded,
            _ => self.of(&[ReactionRemoved, ReactionRemoved, Pinned, Pinned, Unpinned, Deleted, PollEnded])?,
        };
        let (message, current) = (self.world.event(seq).header.clone(), self.world.current(seq).clone());
        let shown = options(&current.body);
        let mut relate = Relate {
            actor: actor(&self.somebody(Role::Reader)),
            seq,
            relation: relation.into(),
            client_key: self.key(),
            author: message.sender.clone(),
            answers: message.about_seq,
            poll: shown.as_ref().map(|shown| PollRules {
                options: shown.len() as u32,
                choices: 1,
                ..PollRules::default()
            }),
            edited_seq: Some(if current.header.seq == seq { 0 } else { current.header.seq }),
            ..Relate::default()
        };
        match relation {
            Edit => {
                (relate.actor, relate.body) = (actor(&text(&message.sender)), self.content().into());
                relate.keeps_poll = options(&relate.body) == shown;
            }
            Voted if self.below(5) > 0 => relate.choices = vec![self.below(3) as u32],
            Voted => relate.user = bytes(self.user()),
            ReactionAdded => relate.reaction = bytes("ok"),
            ReactionRemoved => (relate.reaction, relate.user) = (bytes("ok"), bytes(self.user())),
            _ => {}
        }
        Some(Op::Relate(relate))
    }

    fn schedule(&mut self) -> Op {
        let schedule =
            Schedule { actor: actor(&self.somebody(Role::Writer)), client_key: self.key(), ..Schedule::default() };
        let ids: Vec<_> =
            self.world.timers().iter().filter_map(|(.., row)| Some((row.id, row.actor.clone()?.user))).collect();
        let (is_cancelled, is_all) = (self.below(5) == 0, self.below(4) == 0);
        Op::Schedule(match self.of(&ids).filter(|_| is_cancelled) {
            Some((id, user)) => Schedule { cancel: true, no: if is_all { 0 } else { id }, user, ..schedule },
            None => {
                let item = RunItem { body: format!("later {}", self.count).into(), ..RunItem::default() };
                // Ids say nothing about the order, and times coincide often.
                let (no, at_ms) = (1 + self.below(MOST - 1), (self.world.now_ms / 6_000 + 1 + self.below(2)) * 6_000);
                Schedule { item: Some(command::checked_item(item, usize::MAX)), no, at_ms, ..schedule }
            }
        })
    }

    /// Any timer that is due, since their commands can overtake each other.
    fn fire(&mut self) -> Option<Op> {
        let due = self.world.timers().into_iter().filter(|timer| timer.0 <= self.world.now_ms);
        let due: Vec<_> = due.map(|(at_ms, no, _)| Due { at_ms, no, ..Due::default() }).collect();
        let suspended = self.below(20) == 0;
        self.of(&due).map(|due| Op::Due(Due { suspended, ..due }))
    }

    fn change(&mut self, by: &str, user: &str, change: Change, role: Role) -> Op {
        let (actor, user, client_key) = (actor(by), bytes(user), self.key());
        let (change, role) = (change.into(), role.into());
        Op::ChangeParticipant(ChangeParticipant {
            actor,
            user,
            change,
            role,
            client_key,
            ..ChangeParticipant::default()
        })
    }

    /// The lowest roles first.
    fn leave(&mut self) -> Option<Op> {
        let (user, _) = self.world.participants().into_iter().min_by_key(|(_, row)| row.role)?;
        Some(self.change(&user, &user, Change::Remove, Role::Unspecified))
    }

    fn enter(&mut self) -> Option<Op> {
        let (user, by, links) = (self.user(), self.somebody(Role::Admin), self.world.links());
        let join = Join { actor: actor(user), client_key: self.key(), ..Join::default() };
        let applicants: Vec<_> = self.world.rows(Kind::Applicant).into_iter().map(|(user, _)| user).collect();
        Some(match self.below(12) {
            10 => Op::ChangeInvitation(ChangeInvitation { actor: actor(user), user: bytes(user), accept: true }),
            11 => {
                let Op::ChangeParticipant(add) = self.change(&by, user, Change::Add, Role::Unspecified) else {
                    return None;
                };
                Op::ChangeParticipant(ChangeParticipant { admission: Admission::Invite.into(), ..add })
            }
            0..5 => Op::Join(Join { hash: self.of(&links)?.hash, ..join }),
            5..7 => Op::Join(Join { space: bytes("space"), ..join }),
            7 => Op::Join(Join { actor: actor(&by), user: self.of(&applicants)?, refuse: self.below(4) == 0, ..join }),
            _ => {
                let role = self.of(&[Role::Unspecified, Role::Admin, Role::Owner])?;
                self.change(&by, user, Change::Add, role)
            }
        })
    }

    fn govern(&mut self) -> Op {
        let (by, user, client_key) = (self.somebody(Role::Admin), self.user(), self.key());
        let role = [Role::Reader, Role::Writer, Role::Admin, Role::Admin, Role::Owner][self.below(5) as usize];
        match self.below(12) {
            0..3 => self.change(&by, user, Change::Role, role),
            3 => self.change(&by, user, Change::Remove, Role::Unspecified),
            4..7 => {
                let restriction = if self.below(3) == 0 { Restriction::Ban } else { Restriction::Mute }.into();
                let (lift, for_ms) = (self.below(3) == 0, self.below(3) * 4_000);
                Op::Restrict(Restrict { actor: actor(&by), user: bytes(user), restriction, lift, for_ms, client_key })
            }
            7 => {
                let permissions = Permissions {
                    invite: Some(role.into()),
                    slow_mode_s: Some(self.below(2) as u32),
                    ..Permissions::default()
                };
                Op::SetPermissions(SetPermissions {
                    actor: actor(&by),
                    permissions: Some(permissions),
                    client_key,
                    ..SetPermissions::default()
                })
            }
            8 | 9 => {
                let details = Some(Details { open_to: Some("space".into()), ..Details::default() });
                Op::ChangeDetails(ChangeDetails { actor: actor(&by), details, client_key, ..ChangeDetails::default() })
            }
            _ => {
                let (hash, max_uses) = (self.count.to_be_bytes().repeat(4).into(), self.below(3) as u32);
                let approval = self.below(3) == 0;
                Op::ChangeLink(ChangeLink {
                    actor: actor(&by),
                    hash,
                    max_uses,
                    approval,
                    client_key,
                    ..ChangeLink::default()
                })
            }
        }
    }

    /// Receipts, thread positions, holds, retention, and what users clear or delete for themselves.
    fn maintain(&mut self) -> Op {
        let (user, last) = (self.user(), self.world.head().next_seq - 1);
        match self.below(14) {
            12 => Op::Clear(Clear { actor: actor(user), for_everybody: self.below(2) == 0, client_key: self.key() }),
            13 => Op::DeleteForMe(DeleteForMe { actor: actor(user), seq: self.message().unwrap_or(1) }),
            0 => Op::Hold(Hold { actor: actor(BACKEND), release: self.below(3) > 0 }),
            1 => Op::Expire(Expire {
                first_seq: 1 + last / 2,
                rows: self.names(&[Kind::Related, Kind::Erased]),
                commits: Vec::new(),
            }),
            2 => {
                let seq = self.message().unwrap_or(1);
                Op::ReadThread(ReadThread { actor: actor(user), seq, upto_seq: 0 })
            }
            _ => {
                let read = last.saturating_sub(self.below(2) * self.below(30));
                Op::Receive(Receive { positions: vec![Position { user: bytes(user), delivered: last, read }] })
            }
        }
    }

    fn names(&self, kinds: &[Kind]) -> Vec<RowName> {
        let of = |kind: Kind| self.world.rows(kind).into_iter().map(move |(sub, _)| RowName { kind: kind as u32, sub });
        kinds.iter().flat_map(|&kind| of(kind)).collect()
    }

    /// The heir may have left since the proposer chose them.
    fn erase(&mut self) -> (Op, Outcome) {
        let (user, heir) = (self.user(), self.user());
        let op = |step| Op::Forget(Forget { user: bytes(user), step: Some(step) });
        let leave = op(Step::Leave(ForgetParticipant { heir: bytes(heir) }));
        let outcome = self.apply(leave.clone());
        if !is_refused(&outcome) {
            let (mut events, first) = (ForgetEvents::default(), self.world.head().first_seq as usize);
            self.world.events[first - 1..].iter().for_each(|event| forget::note(&mut events, event, user));
            assert_eq!(self.apply(op(Step::Events(events))), Outcome::Done);
            let rows = self.names(&forget::KINDS);
            assert_eq!(self.apply(op(Step::Rows(ForgetRows { rows }))), Outcome::Done);
            (self.asked, self.late) = (Vec::new(), Vec::new());
        }
        (leave, outcome)
    }
}

#[derive(Default)]
pub(super) struct Unchecked;

impl Invariant for Unchecked {
    fn check(&mut self, _: &Transition<'_>) -> Result<(), String> {
        Ok(())
    }
}

/// On a real store rows leave the memory, which exposes a command that reads after it has written.
#[test]
fn replicas_give_the_outcomes_that_the_checks_have_seen() {
    for seed in 0..3 {
        let log = play::<Unchecked>(seed).unwrap();
        let replay = async {
            let mut replicas = Replicas::new(Place::twin).await;
            for (at, (op, now_ms, outcome)) in log.into_iter().enumerate() {
                let then = [Then::Nothing, Then::Checkpoint, Then::Nothing, Then::Restart(2), Then::Nothing][at % 5];
                assert_eq!(
                    replicas.apply(&[wrapped(op.clone())], now_ms, then).await,
                    [outcome],
                    "seed {seed}: {op:?}"
                );
            }
            replicas.compare().await.unwrap();
        };
        simulate(seed, Box::pin(replay));
    }
}
