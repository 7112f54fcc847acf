//! The invariant Meaning: votes keep their meaning, a client id covers its request, scheduled messages keep their order and
//! never disappear, and counts equal a recount. The checks compare the rows with the events and with what callers asked for.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_engine::{
    conversation::read_state::tally,
    effect::Outcome,
    key::Kind,
    rows::{MOST, Row},
};
use stentor_proto::{
    internal::{Schedule, command::Op},
    v1::{EventKind, ReceiptCount, Relation, Role},
};

use super::{
    churn::{self, Invariant, Transition},
    naive::text,
    sandbox::{Sandbox, actor, is_refused, options},
};

#[derive(Default)]
struct Meaning {
    /// By poll and voter: the options that the voter read and chose.
    chosen: BTreeMap<(u64, Bytes), Vec<String>>,
    /// By user and client id: the request that was accepted.
    requests: BTreeMap<(Bytes, Bytes), Op>,
    /// By text: the time of a scheduled message and its place among all of them.
    ranks: BTreeMap<Bytes, (u64, usize)>,
    /// By author: the rank of the scheduled message that was sent last.
    last_sent: BTreeMap<Bytes, (u64, usize)>,
    /// By link: how many users it has admitted, and those of them who were not erased since.
    admitted: BTreeMap<Bytes, (u32, BTreeSet<Bytes>)>,
    /// By message: who took part when it was sent. By user: the read position.
    audience: BTreeMap<u64, BTreeSet<String>>,
    read: BTreeMap<String, u64>,
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, stored: T, recounted: T) -> Result<(), String> {
    if stored == recounted {
        Ok(())
    } else {
        Err(format!("{what}: {stored:?} is stored, but a recount gives {recounted:?}"))
    }
}

impl Invariant for Meaning {
    fn check(&mut self, step: &Transition<'_>) -> Result<(), String> {
        if let (Op::Forget(forget), Outcome::Done) = (step.op, step.outcome) {
            self.forget(&forget.user);
        }
        self.votes(step)?;
        self.client_ids(step)?;
        self.order(step)?;
        stays(step)?;
        self.link_uses(step)?;
        self.receipts(step)?;
        totals(step.after)?;
        relations(step.after)
    }
}

impl Meaning {
    /// The next user of the id is somebody else.
    fn forget(&mut self, user: &Bytes) {
        self.requests.retain(|(of, _), _| of != user);
        self.read.remove(&text(user));
        for (_, users) in self.admitted.values_mut() {
            users.remove(user);
        }
        for users in self.audience.values_mut() {
            users.remove(&text(user));
        }
    }

    fn votes(&mut self, step: &Transition<'_>) -> Result<(), String> {
        if let (Op::Relate(vote), Outcome::Accepted { repeat: false, .. }) = (step.op, step.outcome)
            && !vote.choices.is_empty()
        {
            let version = vote.edited_seq.filter(|&seq| seq > 0).unwrap_or(vote.seq);
            let read = options(&step.after.event(version).body).unwrap_or_default();
            let chosen = vote.choices.iter().filter_map(|&choice| read.get(choice as usize).cloned()).collect();
            self.chosen.insert((vote.seq, vote.actor.clone().unwrap().user), chosen);
        }
        for (seq, row) in step.after.related().into_iter().filter(|(_, row)| !row.votes.is_empty()) {
            let shown = options(&step.after.current(seq).body).unwrap_or_default();
            for (place, user) in
                row.votes.iter().enumerate().flat_map(|(at, it)| it.users.iter().map(move |user| (at, user)))
            {
                let chosen = &self.chosen[&(seq, user.clone())];
                if shown.get(place).is_none_or(|option| !chosen.contains(option)) {
                    return Err(format!("the vote of {user:?} for {chosen:?} now means {:?}", shown.get(place)));
                }
            }
        }
        Ok(())
    }

    fn client_ids(&mut self, step: &Transition<'_>) -> Result<(), String> {
        let (by, key) = match step.op {
            Op::SendRun(op) => (&op.actor, &op.items[0].client_key),
            Op::Relate(op) => (&op.actor, &op.client_key),
            Op::ChangeParticipant(op) => (&op.actor, &op.client_key),
            Op::ChangeDetails(op) => (&op.actor, &op.client_key),
            Op::SetPermissions(op) => (&op.actor, &op.client_key),
            Op::Restrict(op) => (&op.actor, &op.client_key),
            Op::ChangeLink(op) => (&op.actor, &op.client_key),
            Op::Join(op) => (&op.actor, &op.client_key),
            Op::Clear(op) => (&op.actor, &op.client_key),
            _ => return Ok(()),
        };
        let key = (by.clone().unwrap().user, key.clone().unwrap().client_id);
        let has_events = step.after.events.len() > step.before.events.len();
        match self.requests.get(&key) {
            Some(_) if has_events => return Err("a client id took effect twice".into()),
            Some(first) if (first == step.op) == is_refused(step.outcome) => {
                return Err(format!("a client id does not stand for its request {first:?}"));
            }
            None if has_events => drop(self.requests.insert(key, step.op.clone())),
            _ => {}
        }
        Ok(())
    }

    fn order(&mut self, step: &Transition<'_>) -> Result<(), String> {
        if let (Op::Schedule(Schedule { item: Some(item), at_ms, .. }), Outcome::Done) = (step.op, step.outcome) {
            let rank = (*at_ms, self.ranks.len());
            self.ranks.entry(item.body.clone()).or_insert(rank);
        }
        for event in &step.after.events[step.before.events.len()..] {
            let Some(&rank) = self.ranks.get(&event.body) else { continue };
            if rank.0 > step.after.now_ms || self.last_sent.insert(event.header.sender.clone(), rank) >= Some(rank) {
                return Err(format!("{:?} was sent out of order", event.body));
            }
        }
        Ok(())
    }

    fn link_uses(&mut self, step: &Transition<'_>) -> Result<(), String> {
        if let (Op::Join(join), true) = (step.op, step.after.head().participants > step.before.head().participants) {
            let user = if join.user.is_empty() { join.actor.clone().unwrap().user } else { join.user.clone() };
            let name =
                match step.before.rows(Kind::Applicant).into_iter().find(|(applicant, _)| *applicant == join.user) {
                    Some((_, Row::Applicant(row))) => row.link.clone(),
                    _ => join.hash.slice(..join.hash.len().min(8)),
                };
            let (count, users) = self.admitted.entry(name).or_default();
            *count += u32::from(users.insert(user));
        }
        step.after.links().iter().try_for_each(|link| {
            let count = self.admitted.get(&link.hash.slice(..8)).map_or(0, |admitted| admitted.0);
            same("uses of a link", link.uses, count)?;
            if link.max_uses > 0 && count > link.max_uses { Err("a link has admitted too many".into()) } else { Ok(()) }
        })
    }

    fn receipts(&mut self, step: &Transition<'_>) -> Result<(), String> {
        let present = step.after.participants();
        for event in &step.after.events[step.before.events.len()..] {
            if event.header.kind() == EventKind::Message {
                self.audience.insert(event.header.seq, present.keys().cloned().collect());
            }
        }
        let positions = if let Op::Receive(receive) = step.op { &receive.positions[..] } else { &[] };
        for position in positions {
            // A receipt begins at the participant's latest addition.
            if present.get(&text(&position.user)).is_some_and(|row| position.read > row.stays.last().unwrap().from) {
                let read = self.read.entry(text(&position.user)).or_default();
                *read = position.read.max(*read);
            }
        }
        self.audience.iter().try_for_each(|(&seq, audience)| {
            let mut count = ReceiptCount { seq, ..ReceiptCount::default() };
            present.values().for_each(|row| tally::add(&mut count, row));
            let readers =
                audience.iter().filter(|user| present.contains_key(*user) && self.read.get(*user) >= Some(&seq));
            same(&format!("readers of {seq}"), count.read as usize, readers.count())
        })
    }
}

/// A scheduled message leaves only by being sent, by its author's erasure, or when its author or the backend cancels it.
fn stays(step: &Transition<'_>) -> Result<(), String> {
    let (timers, sent) = (step.after.timers(), &step.after.events[step.before.events.len()..]);
    for (.., row) in step.before.timers() {
        let (Some(item), Some(author)) = (&row.item, &row.actor) else { continue };
        let is_withdrawn = match step.op {
            Op::Forget(forget) => forget.user == author.user,
            Op::Schedule(Schedule { cancel: true, no, user, actor: Some(by), .. }) => {
                [0, row.id].contains(no) && *user == author.user && (by.admin || by.user == author.user)
            }
            _ => false,
        };
        let is_there = timers.iter().any(|(.., other)| other.item == row.item);
        if !is_there && !is_withdrawn && !sent.iter().any(|event| event.body == item.body) {
            return Err(format!("{:?} has disappeared", item.body));
        }
    }
    let (mut probe, mut cancelled) = (step.after.probe(), 0);
    for (at_ms, _, row) in &timers {
        let Some(author) = &row.actor else { continue };
        if *at_ms == MOST && row.refused == 0 {
            return Err(format!("{row:?} has failed without a reason"));
        }
        let cancel = Schedule { actor: actor(&text(&author.user)), no: row.id, cancel: true, ..Schedule::default() };
        cancelled += usize::from(probe.apply(Op::Schedule(cancel)) == Outcome::Done);
    }
    let left = probe.timers().iter().filter(|(.., row)| row.item.is_some()).count();
    if left > 0 {
        return Err(format!("authors could cancel {cancelled} messages by their ids, and {left} not"));
    }
    same("scheduled messages once all are cancelled", probe.details().scheduled, 0)
}

fn totals(world: &Sandbox) -> Result<(), String> {
    let (head, present) = (world.head(), world.participants());
    same("participants", head.participants as usize, present.len())?;
    same("owners", head.owners as usize, present.values().filter(|row| row.role() == Role::Owner).count())?;
    let messages = world.events.iter().filter(|event| event.header.kind() == EventKind::Message);
    same("messages", head.messages as usize, messages.count())?;
    let queues = world.rows(Kind::Scheduled).into_iter();
    let entries: Vec<_> =
        queues.flat_map(|(_, row)| if let Row::Scheduled(row) = row { row.entries.clone() } else { vec![] }).collect();
    same("scheduled messages", entries.len(), world.timers().iter().filter(|(.., row)| row.item.is_some()).count())?;
    same(
        "waiting messages",
        world.details().scheduled as usize,
        entries.iter().filter(|entry| entry.refused == 0).count(),
    )
}

/// Each with the seq of its message: replies, users who reacted, and users with a choice.
type Relations = (BTreeSet<(u64, u64)>, BTreeSet<(u64, Bytes)>, BTreeSet<(u64, Bytes, u32)>);

/// Replies, reactions and votes, replayed from the events that have their content.
fn relations(world: &Sandbox) -> Result<(), String> {
    let (intact, first) = (world.intact(), world.head().first_seq);
    let seqs: BTreeSet<_> = intact.iter().map(|event| event.header.seq).collect();
    let (mut replies, mut reactions, mut votes) = Relations::default();
    for event in intact.iter().map(|event| &event.header).filter(|event| event.about_seq >= first) {
        let (about, user) = (event.about_seq, if event.subject.is_empty() { &event.sender } else { &event.subject });
        match event.relation() {
            Relation::Reply => replies.extend([(about, event.seq)]),
            _ if !seqs.contains(&about) => {}
            Relation::ReactionAdded => reactions.extend([(about, user.clone())]),
            Relation::ReactionRemoved => reactions.retain(|reaction| *reaction != (about, user.clone())),
            Relation::Voted => {
                votes.retain(|vote| (vote.0, &vote.1) != (about, user));
                votes.extend(event.choices.iter().map(|&choice| (about, user.clone(), choice)));
            }
            _ => {}
        }
    }
    let mut stored = Relations::default();
    for (seq, row) in world.related().into_iter().filter(|(seq, _)| *seq >= first) {
        stored.0.extend(row.replies.iter().map(|&reply| (seq, reply)));
        stored.1.extend(row.reactions.iter().flat_map(|reaction| &reaction.users).map(|user| (seq, user.clone())));
        for (choice, vote) in (0..).zip(&row.votes) {
            stored.2.extend(vote.users.iter().map(|user| (seq, user.clone(), choice)));
        }
    }
    same("replies, reactions and votes", stored, (replies, reactions, votes))
}

#[test]
fn meaning_holds_in_random_sequences() {
    let mut reasons = BTreeSet::new();
    for seed in churn::SEEDS {
        let log = churn::play::<Meaning>(seed).unwrap_or_else(|what| panic!("{what}"));
        reasons.extend(log.iter().filter_map(|(.., outcome)| Some(outcome.refusal()?.reason)));
    }
    for reason in ["POLL_HAS_VOTES", "POLL_CHANGED", "CLIENT_ID_REUSED", "LINK_ENDED"] {
        assert!(reasons.contains(reason), "no sequence reaches {reason}: {reasons:?}");
    }
}

#[cfg(feature = "planted")]
#[test]
fn meaning_finds_planted_bugs() {
    use stentor_engine::planted::Bug;
    churn::finds::<Meaning>(Bug::EditIgnoresVotes, "now means");
    churn::finds::<Meaning>(Bug::ScheduledOutOfOrder, "out of order");
    churn::finds::<Meaning>(Bug::NoDeduplication, "a client id");
}
