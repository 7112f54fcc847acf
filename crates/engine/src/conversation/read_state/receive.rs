//! Records participants' delivered and read receipts, which follow the cursors in their own shards. A receipt never
//! moves back or past the head.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Command, ParticipantRow, Position, Receive, RequestSide, TallyRow, command::Op},
    reason::Reason,
    v1::ConversationKind,
};

use super::tally;
use crate::{
    access,
    apply::Txn,
    command,
    conversation::{encryption::waiting, load, timers::opened::Opening},
    effect::{Effect, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// The first level at which a conversation hears of it.
pub const SINCE: ApplyLevel = ApplyLevel(4);
/// Positions of one command. Frozen: another value needs a new apply level.
pub const POSITIONS: usize = 1_024;

/// Tells a conversation how far its participants have come.
pub fn receive(app: &AppId, conversation: &ConversationId, positions: Vec<Position>) -> Command {
    command::of(app, conversation.as_str(), Op::Receive(Receive { positions }))
}

/// What a participant has received, and what he has read. Both begin at the first event that he sees.
pub fn position(row: &ParticipantRow) -> (u64, u64) {
    let first = row.stays.last().map_or(0, |stay| stay.from);
    (row.delivered.max(first), row.read.max(first))
}

impl Operation for Receive {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.positions.len() > POSITIONS {
            return Err(Reason::Malformed);
        }
        self.positions.iter().try_for_each(|told| id(UserId::check(&told.user)).map(drop))
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        self.positions.iter().for_each(|told| visit(entity.participant(command::text(&told.user))));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (entity, head) = load(txn)?;
        if head.blocked {
            // It would tell one of them when the other is here.
            return Ok(Outcome::Done);
        }
        let (last, mut moved, mut held) = (head.next_seq.saturating_sub(1), Vec::new(), Vec::new());
        for told in &self.positions {
            let key = entity.participant(command::text(&told.user));
            let row = state::read::<ParticipantRow>(txn.rows, &key)?;
            // The sender of a message request sees no receipts.
            let row = row.filter(|row| row.request() != RequestSide::Recipient);
            let Some(row) = row.filter(|row| access::role(row).is_some()) else { continue };
            let reported = (told.delivered.min(last), told.read.min(last));
            let (before, (counted, rest)) = (position(row), waiting::hold(row, &head, reported, txn.ctx.stamp.0));
            if rest.as_deref() != waiting::of(row) {
                held.push((key.clone(), rest));
            }
            let read = counted.1.max(before.1);
            // Who has read something has received it, on whichever device.
            let delivered = counted.0.max(before.0).max(read);
            if (delivered, read) != before {
                moved.push((key, before.1, Position { user: told.user.clone(), delivered, read }));
            }
        }
        let readers = moved.iter().map(|(_, before, now)| (&now.user, (*before, now.read)));
        let opening = Opening::read(txn, &entity, &head, readers)?;
        let mut counts = match head.kind() == ConversationKind::Channel && !moved.is_empty() {
            true => Some(state::read::<TallyRow>(txn.rows, &entity.tally())?.cloned().unwrap_or_default()),
            false => None,
        };
        // From here on nothing is read.
        for (key, rest) in held {
            state::change::<ParticipantRow>(txn.rows, &key)?.own.get_or_insert_default().waiting = rest;
        }
        for (key, _, now) in &moved {
            let row = state::change::<ParticipantRow>(txn.rows, key)?;
            // He may stand there twice.
            let before = position(row);
            row.delivered = row.delivered.max(now.delivered);
            // A delivery after a return must not mark the earlier stay as read.
            if txn.ctx.level < LEVEL_5 || now.read > before.1 {
                row.read = row.read.max(now.read);
            }
            counts.iter_mut().for_each(|counts| tally::moved(counts, before, position(row)));
        }
        if let Some(counts) = counts {
            txn.rows.put(entity.tally(), counts.into());
        }
        opening.write(txn, &entity, head);
        if !moved.is_empty() {
            let (app, conversation) = (txn.command.app.clone(), txn.command.target.clone());
            let positions = moved.into_iter().map(|(.., position)| position).collect();
            txn.effects.push(Effect::Received { app, conversation, participants: head.participants, positions });
        }
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        internal::{ConversationRow, Send},
        v1::{ConversationKind, Role},
    };

    use super::*;
    use crate::{
        apply::LEVEL,
        effect::Applied,
        rows::MemoryRows,
        samples::{app, group_with_bob, tea_id, user},
    };

    struct Tea(MemoryRows);

    impl Tea {
        /// A group of ann and bob, with events 1 to 6.
        fn new() -> Self {
            let mut tea = Self(MemoryRows::default());
            let create = group_with_bob(actor("ann"));
            tea.apply(LEVEL, &command::create(&app(), &tea_id(), create));
            (0..4).for_each(|_| tea.send());
            tea
        }

        fn apply(&mut self, level: ApplyLevel, command: &Command) -> Applied {
            self.0.applied(5, level, command)
        }

        fn send(&mut self) {
            let send = Send { actor: Some(actor("ann")), body: "hi".into(), ..Send::default() };
            self.apply(LEVEL, &command::send(&app(), &tea_id(), send));
        }

        /// Who has moved, as the effect tells it.
        fn receive(&mut self, told: &[(&str, u64, u64)]) -> Vec<(String, u64, u64)> {
            let applied = self.apply(LEVEL, &receive(&app(), &tea_id(), positions(told)));
            assert_eq!(applied.outcomes, [Outcome::Done]);
            match &applied.effects[..] {
                [] => Vec::new(),
                [Effect::Received { participants: 2, positions, .. }] => {
                    let text = |position: &Position| String::from_utf8(position.user.to_vec()).unwrap();
                    positions.iter().map(|position| (text(position), position.delivered, position.read)).collect()
                }
                other => panic!("{other:?}"),
            }
        }

        fn position(&mut self, user: &str) -> (u64, u64) {
            let key = Entity::conversation("app", "tea").participant(user);
            position(state::read::<ParticipantRow>(&mut self.0, &key).unwrap().unwrap())
        }
    }

    fn actor(name: &str) -> stentor_proto::internal::Actor {
        command::actor(&user(name), None, false)
    }

    fn positions(told: &[(&str, u64, u64)]) -> Vec<Position> {
        let position =
            |&(user, delivered, read): &(&str, u64, u64)| Position { user: user.to_owned().into(), delivered, read };
        told.iter().map(position).collect()
    }

    #[test]
    fn positions_move_forwards_and_no_further_than_the_head() {
        let mut tea = Tea::new();
        assert_eq!((tea.position("ann"), tea.position("bob")), ((1, 1), (2, 2)), "the first event of each");
        assert_eq!(tea.receive(&[("bob", 4, 3), ("ann", 0, 5)]), [("bob".into(), 4, 3), ("ann".into(), 5, 5)]);
        let before = tea.0.clone();
        assert_eq!(tea.receive(&[("bob", 3, 1), ("ann", 5, 0), ("eve", 3, 3)]), []);
        assert!(tea.0 == before, "backwards, and of a stranger");
        assert_eq!(tea.receive(&[("bob", 99, 4)]), [("bob".into(), 6, 4)]);
        tea.receive(&[("bob", 0, 6), ("bob", 0, 5)]);
        assert_eq!(tea.position("bob"), (6, 6), "the highest counts, whatever their order");
        assert_eq!(tea.0.events.len(), 6, "it is no event");
    }

    #[test]
    fn who_comes_back_begins_anew() {
        let mut tea = Tea::new();
        tea.receive(&[("bob", 3, 3)]);
        tea.apply(LEVEL, &command::remove(&app(), &tea_id(), actor("ann"), &user("bob")));
        assert_eq!(tea.receive(&[("bob", 6, 6)]), [], "he is away");
        tea.send();
        tea.apply(LEVEL, &command::add(&app(), &tea_id(), actor("ann"), &user("bob"), Role::Writer));
        assert_eq!(tea.position("bob"), (9, 9));
    }

    #[test]
    fn what_is_too_much_or_too_early_is_refused() {
        let mut tea = Tea::new();
        let mut told = |level, conversation: &str, many| {
            let conversation = ConversationId::new(conversation).unwrap();
            let command = receive(&app(), &conversation, positions(&vec![("bob", 3, 3); many]));
            tea.apply(level, &command).outcomes.remove(0)
        };
        assert_eq!(told(ApplyLevel(3), "tea", 1), Outcome::refused(Reason::Malformed));
        assert_eq!(told(LEVEL, "tea", POSITIONS + 1), Outcome::refused(Reason::Malformed));
        assert_eq!(told(LEVEL, "coffee", 1), Outcome::refused(Reason::UnknownConversation));
    }

    #[test]
    fn a_channel_counts_everybody_once() {
        let mut tea = Tea::new();
        let key = Entity::conversation("app", "tea").head();
        state::read::<ConversationRow>(&mut tea.0, &key).unwrap();
        state::change::<ConversationRow>(&mut tea.0, &key).unwrap().set_kind(ConversationKind::Channel);
        let command = receive(&app(), &tea_id(), positions(&[("bob", 3, 3), ("bob", 5, 4), ("ann", 4, 0)]));
        (0..2).for_each(|_| assert_eq!(tea.apply(LEVEL, &command).outcomes, [Outcome::Done]));
        let row = state::read::<TallyRow>(&mut tea.0, &Entity::conversation("app", "tea").tally()).unwrap().unwrap();
        let counts = [3, 4, 5, 6].map(|seq| tally::count(row, seq)).map(|count| (count.delivered, count.read));
        assert_eq!(counts, [(2, 1), (2, 1), (1, 0), (0, 0)]);
    }
}
