//! Applies a user's block to a direct conversation, where it stops both users from writing. The blocker's shard is the
//! source of truth; its notifications can arrive out of order, so older ones are ignored.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Actor, Blocked, Command, ConversationRow, DetailsRow, ParticipantRow, command::Op},
    reason::Reason,
    v1::ConversationKind,
};

use super::{load, rtc::Expulsion};
use crate::{
    access,
    apply::Txn,
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_4, Rules},
    state,
};

/// Tells a direct conversation what one of its users has said of the other. `seq` is that of his own stream.
pub fn blocked(app: &AppId, conversation: &ConversationId, user: &UserId, seq: u64, lifted: bool) -> Command {
    let blocked = Blocked { user: bytes(user.as_str()), seq, lifted };
    command::of(app, conversation.as_str(), Op::Blocked(blocked))
}

impl Operation for Blocked {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(UserId::check(&self.user)).map(drop)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.participant(command::text(&self.user)));
        visit(entity.details());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (entity, head) = load(txn)?;
        if head.kind() != ConversationKind::Direct {
            return Err(Reason::BadKind.into());
        }
        let participant = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&self.user)))?;
        if participant.and_then(access::role).is_none() {
            return Err(Reason::NotAParticipant.into());
        }
        let mut row = state::read::<DetailsRow>(txn.rows, &entity.details())?.cloned().unwrap_or_default();
        match row.blocked.iter_mut().find(|told| told.user == self.user) {
            Some(told) if self.seq <= told.seq => return Ok(Outcome::Done),
            Some(told) => (told.seq, told.lifted) = (self.seq, self.lifted),
            None => row.blocked.push(Blocked { user: state::own(&self.user), ..self.clone() }),
        }
        let is_blocked = row.blocked.iter().any(|told| !told.lifted);
        // The event names no sender, so that it does not reveal who blocks.
        let expulsion = is_blocked.then(|| Expulsion::read(txn, &entity, &head, &Actor::default())).transpose()?;
        txn.rows.put(entity.details(), row.into());
        let head = state::change::<ConversationRow>(txn.rows, &entity.head())?;
        (head.details, head.blocked) = (true, is_blocked);
        expulsion.unwrap_or_default().write(txn, &entity)?;
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        ids::Seq,
        internal::{ChangeDetails, Create, Position, Relate, Send},
        v1::{Details, Relation},
    };

    use super::*;
    use crate::{
        apply::LEVEL,
        conversation::{read_state::receive::receive, relate::relate},
        rows::MemoryRows,
        samples::{app, user},
    };

    struct Talk(MemoryRows, ConversationId);

    impl Talk {
        /// Of ann and bob, who has written event 3.
        fn new(kind: ConversationKind) -> Self {
            let id = match kind {
                ConversationKind::Direct => ConversationId::direct(&user("ann"), &user("bob")),
                _ => ConversationId::new("tea").unwrap(),
            };
            let mut talk = Self(MemoryRows::default(), id);
            let (actor, participants) = (Some(command::actor(&user("ann"), None, false)), vec!["bob".into()]);
            let create = Create { actor, kind: kind.into(), participants, ..Create::default() };
            talk.apply(&command::create(&app(), &talk.1, create));
            assert!(talk.writes("bob", false));
            talk
        }

        fn apply(&mut self, command: &Command) -> Outcome {
            self.0.outcome(5, LEVEL, command)
        }

        fn told(&mut self, by: &str, seq: u64, lifted: bool) -> Outcome {
            self.apply(&blocked(&app(), &self.1.clone(), &user(by), seq, lifted))
        }

        fn writes(&mut self, by: &str, admin: bool) -> bool {
            let actor = Some(command::actor(&user(by), None, admin));
            let send = Send { actor, body: "hi".into(), ..Send::default() };
            match self.apply(&command::send(&app(), &self.1.clone(), send)) {
                Outcome::Accepted { .. } => true,
                refused => {
                    assert_eq!(refused, Outcome::refused(Reason::PermissionDenied));
                    false
                }
            }
        }

        fn relates(&mut self, relation: Relation) -> bool {
            let (actor, relation) = (Some(command::actor(&user("bob"), None, false)), relation.into());
            let about =
                Relate { actor, seq: 3, relation, reaction: "x".into(), author: "bob".into(), ..Relate::default() };
            let done = self.apply(&relate(&app(), &self.1.clone(), about));
            matches!(done, Outcome::Accepted { .. })
        }
    }

    #[test]
    fn nobody_writes_while_one_blocks_the_other() {
        let mut talk = Talk::new(ConversationKind::Direct);
        assert!(talk.relates(Relation::ReactionAdded));
        assert_eq!(talk.told("ann", 7, false), Outcome::Done);
        assert_eq!(["ann", "bob"].map(|by| talk.writes(by, false)), [false, false]);
        assert!(talk.writes("ann", true), "with an admin token");
        assert!(!talk.relates(Relation::ReactionAdded) && !talk.relates(Relation::ReactionRemoved));
        let (actor, details) = (
            Some(command::actor(&user("bob"), None, false)),
            Details { title: Some("x".into()), ..Details::default() },
        );
        let titled = ChangeDetails { actor, details: Some(details), ..ChangeDetails::default() };
        let titled = command::change_details(&app(), &talk.1, titled);
        assert_eq!(talk.apply(&titled), Outcome::refused(Reason::PermissionDenied));
        let read = receive(&app(), &talk.1, vec![Position { user: "bob".into(), delivered: 3, read: 3 }]);
        let before = talk.0.clone();
        assert!(talk.apply(&read) == Outcome::Done && talk.0 == before, "it tells nobody when the other is here");
        assert!(talk.relates(Relation::Deleted), "what he said is his");
        talk.told("bob", 2, false);
        talk.told("ann", 8, true);
        assert!(!talk.writes("ann", false), "bob still blocks her");
        talk.told("bob", 3, true);
        assert!(talk.writes("ann", false) && talk.writes("bob", false));
        talk.told("ann", 7, false);
        assert!(talk.writes("bob", false), "old news");
    }

    #[test]
    fn only_the_two_of_a_direct_conversation_block_each_other_there() {
        let mut group = Talk::new(ConversationKind::Group);
        assert_eq!(group.told("ann", 7, false), Outcome::refused(Reason::BadKind));
        let mut talk = Talk::new(ConversationKind::Direct);
        assert_eq!(talk.told("eve", 7, false), Outcome::refused(Reason::NotAParticipant));
        talk.1 = ConversationId::direct(&user("ann"), &user("eve"));
        assert_eq!(talk.told("ann", 7, false), Outcome::refused(Reason::UnknownConversation));
        assert!(!talk.0.events.contains_key(&(Entity::conversation("app", talk.1.as_str()), Seq(1))));
    }
}
