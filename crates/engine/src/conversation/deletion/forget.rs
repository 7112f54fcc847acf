//! Erases a user from one conversation in steps: leave, strip content and user id from events, remove the user's rows.
//! Other users' content is untouched. A legal hold refuses it below level 5; since then it only keeps the events on disk.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use bytes::Bytes;
use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel, ConversationId, Seq, UserId},
    internal::{
        Actor, ChangeParticipant, ClientScopeRow, Command, ConversationRow, DetailsRow, Forget, ForgetEvents, LinksRow,
        ReplyRow, RowName, change_participant::Change, command::Op, forget::Step,
    },
    reason::Reason,
    record::Event,
    v1::{self, AccessChange, EventHeader, EventKind, Relation, Role},
};

use super::erase;
use crate::{
    access,
    apply::{ApplyError, Txn},
    command,
    conversation::{
        change_participant::{self, Subject, judge_remove},
        load, next_header, outbox_key,
        relate::is_empty,
        rtc::Expulsion,
        send::crc_of,
    },
    effect::Outcome,
    key::{Entity, Kind, Parts, RowKey},
    kinds::{Erasure, Sub},
    operation::{Operation, Scope, Stop, id},
    rows::{Row, Rows},
    rules::{LEVEL_5, Rules},
    state,
};

/// Events or rows of one command. Frozen: another value needs a new apply level.
pub const AT_ONCE: usize = 1_024;
/// The kinds of a conversation's rows that an erasure visits, in the order of their steps.
pub static KINDS: LazyLock<Vec<Kind>> = LazyLock::new(|| {
    let steps = Kind::ALL.iter().filter_map(|&kind| match kind.policy().erasure {
        Erasure::ByKey(step) | Erasure::Scan(step) => Some((step, kind)),
        _ => None,
    });
    steps.collect::<BTreeSet<_>>().into_iter().map(|(_, kind)| kind).collect()
});

/// One step of a user's erasure.
pub fn forget(app: &AppId, conversation: &ConversationId, user: &UserId, step: Step) -> Command {
    command::of(
        app,
        conversation.as_str(),
        Op::Forget(Forget { user: command::bytes(user.as_str()), step: Some(step) }),
    )
}

/// How the keys of one kind begin whose rows may name a user.
pub fn prefix(entity: &Entity, kind: Kind, user: &str) -> RowKey {
    match (kind.policy().erasure, kind.policy().sub) {
        (Erasure::ByKey(_), Sub::UserAnd) => entity.key(kind, &[&[user.len() as u8], user.as_bytes()]),
        (Erasure::ByKey(_), _) => entity.key(kind, &[user.as_bytes()]),
        _ => entity.key(kind, &[]),
    }
}

/// Notes what an event has of a user. What he has set for the conversation, such as its title, is the conversation's.
pub fn note(found: &mut ForgetEvents, Event { header, body }: &Event, user: &str) {
    use Relation::{Edit, Encrypted, ReactionAdded, ReactionRemoved, Voted};
    if header.sender == user.as_bytes() {
        found.senders.push(header.seq);
        let is_message = matches!(header.kind(), EventKind::Message | EventKind::Action);
        let is_own = header.subject.is_empty();
        if is_message
            || is_own && matches!(header.relation(), Edit | Encrypted | ReactionAdded | ReactionRemoved | Voted)
        {
            found.contents.push(header.seq);
        }
        if header.relation() == Relation::Reply {
            found.replies.push(ReplyRow { seq: header.seq, to: header.about_seq });
        }
    }
    // A moderator's removal has the content of the user whose reaction or vote it was.
    if header.subject == user.as_bytes() && matches!(header.relation(), ReactionRemoved | Voted) {
        found.contents.push(header.seq);
    }
    let link = || AccessChange::decode(body.clone()).ok()?.link.filter(|link| link.created_by == user);
    if header.subject == user.as_bytes() || header.relation() == Relation::Link && link().is_some() {
        found.subjects.push(header.seq);
    }
}

/// The users whom events name, for who brings a conversation back without its rows.
#[derive(Debug, Default)]
pub struct Named(BTreeSet<Bytes>);

impl Named {
    /// Adds those of one more event.
    pub fn note(&mut self, event: &EventHeader) {
        for user in [&event.sender, &event.subject] {
            if !user.is_empty() && !self.0.contains(user) {
                self.0.insert(state::own(user));
            }
        }
    }

    /// An empty row for each of them who has no participant's row: an erasure finds conversations by rows.
    pub fn rows(&self, has_row: impl Fn(&str) -> bool) -> Vec<(Kind, Bytes, Row)> {
        let others = self.0.iter().filter(|user| !has_row(command::text(user)));
        others.map(|user| (Kind::ClientScope, user.clone(), ClientScopeRow::default().into())).collect()
    }
}

/// A row without what it has of a user; `None`: nothing is left of it.
pub fn without(key: &RowKey, mut row: Row, user: &str) -> Option<Row> {
    let (Parts { kind, sub, .. }, user) = (Parts::of(key.as_bytes())?, user.as_bytes());
    let has_key = match kind.policy().sub {
        Sub::User | Sub::UserOrAll | Sub::Scope => sub == user,
        Sub::UserAnd => sub.split_first().is_some_and(|(&length, rest)| rest.get(..length.into()) == Some(user)),
        Sub::Empty | Sub::Seq | Sub::SeqAnd | Sub::Time | Sub::File | Sub::Id => false,
    };
    let unname = |name: &mut Bytes| {
        if name == user {
            name.clear()
        }
    };
    let goes = match &mut row {
        // The user may have been added again since leaving.
        Row::Participant(row) => has_key && access::role(row).is_none(),
        _ if matches!(kind.policy().erasure, Erasure::ByKey(_)) => has_key,
        Row::File(row) => crate::conversation::files::is_upload_of(row, user),
        Row::Outbox(row) => row.user == user,
        Row::Payments(row) => {
            if row.seller.as_bytes() == user {
                row.seller.clear();
            }
            row.payer.as_bytes() == user
        }
        Row::Due(row) => row.actor.as_ref().is_some_and(|actor| actor.user == user),
        Row::Ban(row) => {
            unname(&mut row.by);
            has_key
        }
        Row::ResendRequests(row) => {
            for request in &mut row.devices {
                request.wanted.retain(|wanted| wanted.sender.as_bytes() != user);
                request.batches.retain(|batch| batch.sender.as_bytes() != user);
            }
            has_key
        }
        Row::Copies(row) => row.user.as_bytes() == user || row.sender.as_bytes() == user,
        Row::Invitation(row) => has_key || row.by == user,
        Row::Links(row) => {
            row.links.iter_mut().for_each(|link| unname(&mut link.by));
            false
        }
        Row::Unopened(row) => {
            row.parts.retain(|part| part.sender != user);
            row.parts.is_empty()
        }
        Row::Related(row) => {
            row.reactions.iter_mut().for_each(|reaction| reaction.users.retain(|name| name != user));
            row.reactions.retain(|reaction| !reaction.users.is_empty());
            if row.anonymous {
                crate::conversation::relate::poll::unname(row, user);
            }
            row.votes.iter_mut().for_each(|votes| votes.users.retain(|name| name != user));
            while row.votes.pop_if(|votes| votes.users.is_empty()).is_some() {}
            row.readers.retain(|reader| reader.user != user);
            row.card.iter_mut().for_each(|card| crate::conversation::relate::card::forget(card, user));
            is_empty(row)
        }
        _ => false,
    };
    (!goes).then_some(row)
}

fn seqs(events: &ForgetEvents) -> [&Vec<u64>; 3] {
    [&events.contents, &events.senders, &events.subjects]
}

impl Operation for Forget {
    const SCOPE: Scope = Scope::Conversation;

    fn since(&self) -> ApplyLevel {
        let rows = if let Some(Step::Rows(named)) = &self.step { &named.rows[..] } else { &[] };
        Kind::level_of(rows.iter().map(|row| row.kind))
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(UserId::check(&self.user))?;
        let may_name_him = |row: &RowName| KINDS.iter().any(|&kind| kind as u32 == row.kind);
        let is_sound = match self.step.as_ref().ok_or(Reason::Malformed)? {
            Step::Leave(leave) => leave.heir != self.user,
            Step::Events(events) => {
                events.replies.len() <= AT_ONCE && seqs(events).iter().all(|seqs| seqs.len() <= AT_ONCE)
            }
            Step::Rows(named) => named.rows.len() <= AT_ONCE && named.rows.iter().all(may_name_him),
        };
        if is_sound { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.hold());
        if let Some(Step::Rows(named)) = &self.step {
            named.rows.iter().filter_map(|row| entity.named(row)).for_each(visit);
        }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::conversation(txn.app(), txn.target());
        if let (Some(Step::Rows(named)), true) = (&self.step, txn.ctx.level >= LEVEL_5) {
            // A send to a conversation that does not exist leaves its number, too.
            rows(txn, &entity, command::text(&self.user), &named.rows)?;
            txn.rows.scrub(&entity);
            return Ok(Outcome::Done);
        }
        if super::delete::deleted(txn)?.is_some() {
            // Until its purge ends, it still has participants.
            if let Some(Step::Leave(_)) = &self.step {
                txn.rows.remove(&entity.participant(command::text(&self.user)));
                txn.rows.scrub(&entity);
            }
            return Ok(Outcome::Done);
        }
        let (_, head) = load(txn)?;
        if txn.ctx.level < LEVEL_5 && txn.rows.get(&entity.hold())?.is_some() {
            return Err(Reason::LegalHold.into());
        }
        match &self.step {
            Some(Step::Leave(step)) => {
                let links = links_of_others(txn, &entity, &self.user)?;
                let expulsion = Expulsion::read(txn, &entity, &head, &Actor::default())?;
                leave(txn, &entity, head, (&self.user, &step.heir))?;
                expulsion.of_erased(command::text(&self.user)).write(txn, &entity)?;
                links.into_iter().for_each(|row| txn.rows.put(entity.links(), row.into()));
            }
            Some(Step::Events(events)) if seqs(events).into_iter().flatten().all(|&seq| seq < head.next_seq) => {
                erase::many(txn, &entity, &head, events)?;
                announce(txn, &entity, events)?;
            }
            Some(Step::Rows(named)) => rows(txn, &entity, command::text(&self.user), &named.rows)?,
            _ => return Err(Reason::Malformed.into()),
        }
        txn.rows.scrub(&entity);
        Ok(Outcome::Done)
    }
}

/// The join links without those that the user has created; `None` if there are no such links.
fn links_of_others<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &Bytes,
) -> Result<Option<LinksRow>, ApplyError> {
    #[cfg(feature = "planted")]
    if crate::planted::is_planted(crate::planted::Bug::ErasedUserKeepsLinks) {
        return Ok(None);
    }
    if txn.ctx.level < LEVEL_5 {
        return Ok(None);
    }
    let row = state::read::<LinksRow>(txn.rows, &entity.links())?;
    let mut row = row.filter(|row| row.links.iter().any(|link| link.by == user)).cloned();
    row.iter_mut().for_each(|row| row.links.retain(|link| link.by != user));
    Ok(row)
}

/// Appends the event that tells readers what to drop. It names nobody.
fn announce<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, events: &ForgetEvents) -> Result<(), ApplyError> {
    let [contents, senders, subjects] = seqs(events).map(Vec::clone);
    let erasure = v1::Erasure { contents, senders, subjects };
    let Some((from_seq, about_seq)) = erasure.span().filter(|_| txn.ctx.level >= LEVEL_5) else { return Ok(()) };
    let head = *state::change::<ConversationRow>(txn.rows, &entity.head())?;
    let (relation, body) = (Relation::Erased as i32, erasure.encode_to_vec());
    let header = EventHeader { relation, from_seq, about_seq, ..next_header(txn, &head, &Actor::default()) };
    let record_bytes = txn.append(entity, &header, (&body, crc_of(&body)));
    let head = state::change::<ConversationRow>(txn.rows, &entity.head())?;
    head.next_seq += 1;
    head.event_bytes += record_bytes as u64;
    Ok(())
}

/// He leaves as if by himself, a direct conversation too. The last owner hands over first.
fn leave<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    mut head: ConversationRow,
    (user, heir): (&Bytes, &Bytes),
) -> Result<(), Stop> {
    let subject = Subject::read(txn, entity, command::text(user), &head)?;
    let successor = Subject::read(txn, entity, command::text(heir), &head)?;
    let Some(role) = subject.role else {
        subject.gate.invited.end(txn, entity, command::text(user));
        return Ok(());
    };
    if txn.ctx.level >= LEVEL_5 && judge_remove(&head, role).is_err() && successor.role.is_none() {
        // The participants have changed since the heir was chosen. A retry chooses again.
        return Err(Reason::Unavailable.into());
    }
    let details = state::read::<DetailsRow>(txn.rows, &entity.details())?;
    if details.is_some_and(|row| row.blocked.iter().any(|told| told.user == user)) {
        let blocks = &mut state::change::<DetailsRow>(txn.rows, &entity.details())?.blocked;
        blocks.retain(|told| told.user != user);
        let is_blocked = blocks.iter().any(|told| !told.lifted);
        state::change::<ConversationRow>(txn.rows, &entity.head())?.blocked = is_blocked;
    }
    let change = |whom: &Bytes, change: Change| ChangeParticipant {
        actor: Some(Actor { user: user.clone(), ..Actor::default() }),
        user: whom.clone(),
        change: change as i32,
        ..ChangeParticipant::default()
    };
    if judge_remove(&head, role).is_err() && successor.role.is_some() {
        change_participant::write(txn, &change(heir, Change::Role), entity, (&head, &successor), Role::Owner)?;
        head = *state::change::<ConversationRow>(txn.rows, &entity.head())?;
    }
    change_participant::write(txn, &change(user, Change::Remove), entity, (&head, &subject), role)?;
    // His list goes altogether, and must not come back by this news.
    txn.rows.remove(&outbox_key(entity, Seq(head.next_seq), user));
    Ok(())
}

fn rows<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, user: &str, names: &[RowName]) -> Result<(), ApplyError> {
    let (mut left, mut scheduled) = (BTreeMap::new(), 0u32);
    for key in names.iter().filter_map(|name| entity.named(name)) {
        if let Some(row) = txn.rows.get(&key)?.cloned() {
            let counted = crate::conversation::timers::schedule::counted(&row);
            let rest = without(&key, row, user);
            if rest.is_none() && !left.contains_key(&key) {
                scheduled = scheduled.saturating_add(counted);
            }
            left.insert(key, rest);
        }
    }
    let gone = |kind| left.iter().filter(|(key, row)| row.is_none() && key.kind() == Some(kind)).count() as u32;
    if scheduled > 0 && txn.rows.get(&entity.details())?.is_some() {
        let details = state::change::<DetailsRow>(txn.rows, &entity.details())?;
        details.scheduled = details.scheduled.saturating_sub(scheduled);
    }
    if gone(Kind::ClientOrder) > 0 {
        // A scope relies on all of its keys.
        txn.rows.remove(&prefix(entity, Kind::ClientScope, user));
    }
    for (key, row) in left {
        match row {
            Some(row) => txn.rows.put(key, row),
            None => txn.rows.remove(&key),
        }
    }
    Ok(())
}
