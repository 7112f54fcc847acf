//! Hands the upper half of a shard's state to the child of a split. The parent then passes on whatever still reaches it for
//! that half: sessions keep their places, and may have chosen the shard by an older placement.
//!
//! A shard locks its children while it is locked, never the other way round. A child has a higher id than its parent.

use std::sync::Arc;

use parking_lot::Mutex;
use stentor_engine::slots;
use stentor_proto::{Bytes, ids::AppId, reason::Reason};

use super::{Around, Query, Shard};
use crate::fanout::{Slot, Topic};

/// A shard that was split off at this gateway.
pub(super) struct Child {
    first_slot: u16,
    shard: Arc<Mutex<Shard>>,
}

impl Shard {
    /// Gives everything from `first_slot` on to a new shard, which sends it once it is placed. Several children of one
    /// placement come in descending order.
    pub(crate) fn split(&mut self, first_slot: u16, shard: &Arc<Mutex<Shard>>) {
        let mut child = shard.lock();
        // The parent's leader elects itself in the child.
        child.route = self.route.clone();
        child.route.confirmed();
        let is_upper = |command: &Bytes| slots::of_command(command).is_some_and(|slots| slots.start >= first_slot);
        self.pipe.split_off(is_upper, &mut child.pipe);

        let is_affected = |query: &Query| query.slots.as_ref().is_some_and(|slots| slots.end > first_slot);
        let ids: Vec<u64> = self.asked.iter().filter(|(_, query)| is_affected(query)).map(|(id, _)| *id).collect();
        let mut queries: Vec<Query> = ids.iter().filter_map(|id| self.asked.remove(id)).collect();
        queries.extend(self.parked.extract_if(.., |query| is_affected(query)));
        let (upper, lower): (Vec<_>, Vec<_>) = self.waiting.drain(..).partition(is_affected);
        queries.extend(upper);
        self.waiting.extend(lower);
        queries.sort_by_key(|query| query.since_ms);
        for query in queries {
            match query.slots.as_ref().is_some_and(|slots| slots.start >= first_slot && slots.end <= child.end_slot) {
                true => child.waiting.push_back(query),
                false => self.divided.push(query.ticket),
            }
        }

        let at = self.children.len() as u32;
        let moved = self.fanout.split_off(first_slot, &mut child.fanout);
        child.rooms.extend(moved.iter().filter_map(|(here, there)| Some((*there, self.rooms.remove(here)?))));
        self.moved.extend(moved.into_iter().map(|(here, there)| (here, (at, there))));
        self.end_slot = self.end_slot.min(first_slot);
        self.children.push(Child { first_slot, shard: shard.clone() });
    }

    /// Sends nothing more, since a rescue has undone a split of its slots. What waits here expires.
    pub(crate) fn retire(&mut self, around: &Around<'_>) {
        self.route = Default::default();
        self.detach(0, around);
    }

    /// Refuses the queries whose slots a split has divided. Their senders must see the new placement by now.
    pub(super) fn refuse_divided(&mut self) {
        self.divided.drain(..).for_each(|ticket| ticket.answer(Err(Reason::WrongShard.refusal())));
    }

    /// The child that has been given a hash slot. `slot` is called only if there are children.
    pub(super) fn child_for(&self, slot: impl FnOnce() -> Option<u16>) -> Option<&Mutex<Shard>> {
        if self.children.is_empty() {
            return None;
        }
        let slot = slot()?;
        self.children.iter().find(|child| child.first_slot <= slot).map(|child| &*child.shard)
    }

    /// The child that has been given a topic.
    pub(super) fn child_of(&self, app: &AppId, topic: Topic<'_>) -> Option<&Mutex<Shard>> {
        let (Topic::Conversation(id) | Topic::User(id)) = topic;
        self.child_for(|| Some(slots::of_id(app.as_str(), id).start))
    }

    /// The child to which a watched topic has moved, and its slot there.
    pub(super) fn moved_to(&self, slot: Slot) -> Option<(&Mutex<Shard>, Slot)> {
        let &(at, there) = self.moved.get(&slot)?;
        Some((&*self.children.get(at as usize)?.shard, there))
    }

    /// Calls `what` with the shard that now has a watched topic, and with its slot there.
    pub(crate) fn at<T>(&mut self, slot: Slot, what: impl FnOnce(&mut Self, Slot) -> T) -> T {
        if let Some((child, there)) = self.moved_to(slot) {
            return child.lock().at(there, what);
        }
        what(self, slot)
    }

    /// Queues a query here or in the child that has its slots.
    pub(super) fn route_query(&mut self, query: Query, around: &Around<'_>) {
        if let Some(child) = self.child_for(|| query.slots.as_ref().map(|slots| slots.start)) {
            return child.lock().route_query(query, around);
        }
        if query.slots.as_ref().is_some_and(|slots| slots.end > self.end_slot) {
            return query.ticket.answer(Err(Reason::WrongShard.refusal()));
        }
        self.waiting.push_back(query);
        self.flush(around);
    }
}
