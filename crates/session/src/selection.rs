//! Chooses the conversations that a session follows when its user has more than it can hold. Whoever added the user
//! to the most conversations loses first, so that nobody can crowd out the others (docs/limits.md).

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::user::adder;
use stentor_proto::{ids::ConversationId, internal::UserConversationState};

/// Up to this many conversations of one adder compete by age alone.
const SHARE: usize = 100;
/// The same for those that the user has read or customized.
const USED_SHARE: usize = 1_000;

/// The conversations that one other user has added the user to, or all that need no such caution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Own,
    Used(u32),
    Unused(u32),
}

/// The greatest is dropped first: by another user, by how far its group exceeds the share, unused, and newest.
type Excess = (bool, usize, bool, u64);

/// A set of at most `capacity` conversations.
#[derive(Debug)]
pub struct Selection {
    capacity: usize,
    /// Each one's group, and its position in the user's own stream. Position 0 is never changed.
    members: BTreeMap<ConversationId, (Group, u64)>,
    groups: BTreeMap<Group, BTreeSet<(u64, ConversationId)>>,
    /// Each group, by its newest member.
    order: BTreeSet<(Excess, Group)>,
}

impl Selection {
    /// An empty selection.
    pub fn new(capacity: usize) -> Self {
        Self { capacity, members: BTreeMap::new(), groups: BTreeMap::new(), order: BTreeSet::new() }
    }

    /// Adds or updates an entry of the user's list. Returns the conversation that has no room now, which can be this one.
    pub fn offer(&mut self, id: &ConversationId, listed: &UserConversationState) -> Option<ConversationId> {
        if self.members.get(id) == Some(&(Group::Own, 0)) {
            return None;
        }
        // A pending message request has a view without the user's doing.
        let is_used = listed.read > 0 || listed.view.as_ref().is_some_and(|view| !view.request);
        let group = match listed.adder {
            adder::UNKNOWN | adder::OWN => Group::Own,
            other if is_used => Group::Used(other),
            other => Group::Unused(other),
        };
        self.insert(id, group, listed.user_seq)
    }

    /// Adds a conversation that the device has asked for by name. Returns the one that makes room.
    pub fn pin(&mut self, id: &ConversationId) -> Option<ConversationId> {
        self.insert(id, Group::Own, 0)
    }

    /// Removes a conversation.
    pub fn remove(&mut self, id: &ConversationId) {
        if let Some((group, position)) = self.members.remove(id) {
            self.change(group, |members| members.remove(&(position, id.clone())));
        }
    }

    /// Removes and returns the conversation that is dropped first.
    pub fn pop(&mut self) -> Option<ConversationId> {
        let (_, id) = self.groups.get(&self.order.last()?.1)?.last()?.clone();
        self.remove(&id);
        Some(id)
    }

    /// A sort key by which small groups start streaming before large ones.
    pub fn start_order(&self, id: &ConversationId) -> Option<(usize, u64)> {
        let (group, position) = self.members.get(id)?;
        Some((if *group == Group::Own { 0 } else { self.groups.get(group)?.len() }, *position))
    }

    /// Whether a conversation's adder is within the share. Such conversations catch up before the others.
    pub fn is_within_share(&self, id: &ConversationId) -> bool {
        let of_group = |(group, _): &(Group, u64)| excess(*group, self.groups.get(group)?);
        self.members.get(id).and_then(of_group).is_none_or(|(_, beyond, ..)| beyond == 0)
    }

    fn insert(&mut self, id: &ConversationId, group: Group, position: u64) -> Option<ConversationId> {
        self.remove(id);
        self.members.insert(id.clone(), (group, position));
        self.change(group, |members| members.insert((position, id.clone())));
        if self.members.len() > self.capacity { self.pop() } else { None }
    }

    fn change(&mut self, group: Group, change: impl FnOnce(&mut BTreeSet<(u64, ConversationId)>) -> bool) {
        let members = self.groups.entry(group).or_default();
        if let Some(before) = excess(group, members) {
            self.order.remove(&(before, group));
        }
        change(members);
        if let Some(after) = excess(group, members) {
            self.order.insert((after, group));
        } else {
            self.groups.remove(&group);
        }
    }
}

fn excess(group: Group, members: &BTreeSet<(u64, ConversationId)>) -> Option<Excess> {
    let newest = members.last()?.0;
    Some(match group {
        Group::Own => (false, 0, false, newest),
        Group::Used(_) => (true, members.len().saturating_sub(USED_SHARE), false, newest),
        Group::Unused(_) => (true, members.len().saturating_sub(SHARE), true, newest),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOB: u32 = 2;
    const EVE: u32 = 3;

    struct List(Selection, u64);

    impl List {
        fn add(&mut self, name: &str, adder: u32, read: u64) -> Option<String> {
            self.1 += 1;
            let listed = UserConversationState { adder, read, user_seq: self.1, ..Default::default() };
            self.0.offer(&ConversationId::new(name).unwrap(), &listed).map(|id| id.to_string())
        }
    }

    #[test]
    fn a_stranger_displaces_only_the_strangers_own_conversations() {
        // Also where the user's client marks everything as read.
        for read in [0, 1] {
            let mut list = List(Selection::new(2_000), 0);
            list.add("old friend", BOB, 0);
            let mut dropped: Vec<_> = (0..5_000).filter_map(|n| list.add(&format!("a{n}"), EVE, read)).collect();
            dropped.extend(list.add("new friend", BOB + 10, 0));
            dropped.extend(list.add("own", adder::OWN, 0));
            assert!(dropped.len() == 3_003 && dropped.iter().all(|name| name.starts_with('a')));
        }
    }

    #[test]
    fn many_strangers_displace_nothing_that_was_there_before() {
        let mut list = List(Selection::new(1_000), 0);
        for n in 0..500 {
            list.add(&format!("work{n}"), adder::OWN, 0);
            list.add(&format!("friend{}", n % 100), BOB, 0);
        }
        let dropped: Vec<_> = (0..3_000).filter_map(|n| list.add(&format!("a{n}"), 100 + n, 0)).collect();
        assert!(dropped.len() == 2_600 && dropped.iter().all(|name| name.starts_with('a')));
        assert!(list.add("new friend", BOB + 10, 1).unwrap().starts_with('a'), "once the user has read it");
    }

    #[test]
    fn a_pinned_conversation_stays_and_a_removed_one_makes_room() {
        let (mut list, id) = (List(Selection::new(2), 0), |name| ConversationId::new(name).unwrap());
        let dropped = ["a", "b", "c"].map(|name| list.add(name, EVE, 0));
        assert_eq!(dropped, [None, None, Some("c".into())]);
        assert_eq!((list.0.pin(&id("c")), list.add("c", EVE, 0)), (Some(id("b")), None));
        list.0.remove(&id("a"));
        assert_eq!(list.add("d", EVE, 0), None);
        assert_eq!([list.0.pop(), list.0.pop(), list.0.pop()], [Some(id("d")), Some(id("c")), None]);
        assert!(list.0.groups.is_empty() && list.0.order.is_empty());
    }
}
