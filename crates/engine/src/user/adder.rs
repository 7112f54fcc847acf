//! Who added a user to a conversation, and the overflow of a full list. Both keep one user from crowding out the
//! conversations of others.

use stentor_proto::{
    internal::{Command, UserLimitsRow, command::Op},
    reason::Reason,
};

/// The addition is older than apply level 5, or was imported.
pub const UNKNOWN: u32 = 0;
/// The user, or an admin.
pub const OWN: u32 = 1;

/// Conversations that a full list takes from each other user.
const OVERFLOW_SHARE: u32 = 100;
/// Other users from whom it takes them.
const OVERFLOW_ADDERS: usize = 256;
/// Conversations that it takes in all. The other users' shares leave about half of it to the user and the backend.
const OVERFLOW: u32 = 50_000;

/// Who adds `user` by this command. Another user is a 16-bit hash, which is too short to identify them.
pub(crate) fn of(command: &Command, user: &[u8]) -> u32 {
    let actor = match &command.op {
        Some(Op::Create(create)) => create.actor.as_ref(),
        Some(Op::ChangeParticipant(change)) => change.actor.as_ref(),
        // The user has asked to join.
        _ => None,
    };
    let other = actor.filter(|actor| !actor.admin && actor.user != user);
    other.map_or(OWN, |actor| OWN + 1 + (crc32fast::hash(&actor.user) & 0xffff))
}

/// Counts one more conversation for a list that is already `beyond` its limit by so many.
pub(super) fn overflow(limits: &mut UserLimitsRow, adder: u32, beyond: u32) -> Result<(), Reason> {
    if beyond >= OVERFLOW {
        return Err(Reason::TooManyConversations);
    }
    if beyond == 0 {
        // The list has just become full, perhaps again.
        limits.overflow.clear();
    }
    if adder == OWN {
        return Ok(());
    }
    let taken = limits.overflow.get(&adder).copied().unwrap_or(0);
    if taken >= OVERFLOW_SHARE || taken == 0 && limits.overflow.len() >= OVERFLOW_ADDERS {
        return Err(Reason::TooManyConversations);
    }
    limits.overflow.insert(adder, taken + 1);
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        ids::{AppId, ConversationId, DeviceId, Seq, UserId},
        internal::{Create, CursorRow, UserRow},
        v1::ConversationKind,
    };

    use super::*;
    use crate::{
        apply::LEVEL,
        command,
        effect::Outcome,
        key::Entity,
        rows::{MemoryRows, Row, Rows},
        rules::Rules,
        user::{conversation_key, user_key},
    };

    #[test]
    fn a_list_that_a_stranger_has_filled_still_takes_the_conversations_of_others() {
        let (mut rows, mut next) = (MemoryRows::default(), 0);
        let full = UserRow { conversations: Rules::at(LEVEL).conversations, ..UserRow::default() };
        rows.put(user_key(&Entity::user("app", "ann")), full.into());
        let mut add = |adder| {
            next += 1;
            let (app, ann) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap());
            let id = ConversationId::new(format!("c{next}")).unwrap();
            let made = command::user_conversation_by(&app, &ann, &id, (Seq(1), false), adder);
            rows.applied(5, LEVEL, &made).outcomes == [Outcome::Done]
        };
        assert_eq!((0..500).filter(|_| add(7)).count(), OVERFLOW_SHARE as usize);
        assert!(add(8), "a friend");
        assert_eq!((100..1_000).filter(|&adder| add(adder)).count(), OVERFLOW_ADDERS - 2);
        assert!(add(8) && add(OWN) && !add(UNKNOWN));
    }

    fn apply(rows: &mut MemoryRows, made: &Command) {
        let out = rows.applied(5, LEVEL, made);
        assert!(out.outcomes[0].refusal().is_none(), "{:?}", out.outcomes);
    }

    #[test]
    fn an_outbox_item_says_who_added_the_user() {
        let adders = |creator: &str, admin: bool| {
            let (app, id) = (AppId::new("app").unwrap(), ConversationId::new("tea").unwrap());
            let actor = Some(command::actor(&UserId::new(creator).unwrap(), None, admin));
            let kind = ConversationKind::Group as i32;
            let create = Create { actor, kind, participants: vec!["ann".into()], ..Create::default() };
            let mut rows = MemoryRows::default();
            apply(&mut rows, &command::create(&app, &id, create));
            let adder = |row: &Row| if let Row::Outbox(item) = row { Some(item.adder) } else { None };
            rows.rows.values().filter_map(adder).collect::<Vec<_>>()
        };
        let (bob, eve) = (adders("bob", false), adders("eve", false));
        assert!(bob[0] == OWN && bob[1] > OWN && eve[1] > OWN && bob[1] != eve[1], "{bob:?} {eve:?}");
        assert_eq!(adders("backend", true), [OWN, OWN]);
    }

    #[test]
    fn cursors_go_from_a_conversation_that_was_just_left_and_stay_in_a_present_one() {
        let (app, ann, phone) = (AppId::new("app").unwrap(), UserId::new("ann").unwrap(), DeviceId::new("p").unwrap());
        let (mut rows, entity) = (MemoryRows::default(), Entity::user("app", "ann"));
        for (name, removed) in [("left", true), ("present", false)] {
            let id = ConversationId::new(name).unwrap();
            apply(&mut rows, &command::user_conversation(&app, &ann, &id, Seq(1), removed));
            rows.put(entity.delivered("p", name), CursorRow { seq: 1 }.into());
            apply(&mut rows, &command::forget_cursors(&app, &ann, &id, std::slice::from_ref(&phone)));
            assert_eq!(rows.rows.contains_key(&entity.delivered("p", name)), !removed);
            assert!(rows.rows.contains_key(&conversation_key(&entity, name)), "it stops a late outbox item");
        }
    }
}
