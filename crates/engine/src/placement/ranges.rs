//! The slot ranges of a placement. A split moves only the end of a shard's range, so passes over all shards go by slot.

use stentor_proto::ids::{SLOTS, ShardId, Slot};

use super::SlotMap;
use crate::slots::Slots;

impl SlotMap {
    /// The slots of a data shard.
    pub fn slots_of(&self, shard: ShardId) -> Option<Slots> {
        self.shard(shard).map(|info| info.slots.clone()).filter(|slots| !slots.is_empty())
    }

    /// The shards that have some of these slots, each with its part of them, in the order of the slots.
    pub fn cover(&self, slots: Slots) -> Vec<(ShardId, Slots)> {
        let from = self.ranges.partition_point(|&(first, _)| first <= slots.start).saturating_sub(1);
        let ends = self.ranges.iter().skip(from + 1).map(|&(first, _)| first).chain([SLOTS]);
        let part = |(&(first, shard), end): (&(u16, ShardId), u16)| (shard, first.max(slots.start)..end.min(slots.end));
        self.ranges.iter().skip(from).zip(ends).map(part).take_while(|(_, part)| !part.is_empty()).collect()
    }

    /// The slots that a slot's shard had at the cluster's creation. No split changes them.
    pub fn origin(&self, slot: u16) -> Slots {
        let next = self.origins.partition_point(|&first| first <= slot);
        let first = self.origins[..next].last().copied().unwrap_or_default();
        first..self.origins.get(next).copied().unwrap_or(SLOTS)
    }

    /// The shard that has a slot now, if a cursor can name `shard` for it: the same one, or one that a split may have given
    /// the slot to.
    pub fn follow(&self, shard: ShardId, slot: Slot) -> Option<ShardId> {
        let first = self.slots_of(shard)?.start;
        self.shard_of(slot).filter(|_| (first..self.origin(first).end).contains(&slot.0))
    }

    /// Whether any shard has been split.
    pub fn has_splits(&self) -> bool {
        self.origins.len() < self.ranges.len()
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{ids::PlacementVersion, internal::ShardPlacement};

    use super::*;
    use crate::slots::ALL;

    /// Shard 1 was split into 1 and 3, and 3 into 3 and 4.
    fn split_twice() -> SlotMap {
        let shards = [(0, 0, 0, 0), (1, 0, 40, 0), (2, 80, 16_384, 0), (3, 40, 60, 1), (4, 60, 80, 3)];
        let shards = shards.map(|(shard, first_slot, end_slot, parent)| ShardPlacement {
            shard,
            replicas: vec![1 << 32 | 1],
            first_slot,
            end_slot,
            parent,
            ..ShardPlacement::default()
        });
        SlotMap::new(PlacementVersion(3), &shards).unwrap()
    }

    #[test]
    fn shards_cover_slots_in_the_order_of_the_slots() {
        let (map, id) = (split_twice(), ShardId);
        assert_eq!(map.cover(ALL), [(id(1), 0..40), (id(3), 40..60), (id(4), 60..80), (id(2), 80..SLOTS)]);
        assert_eq!(map.cover(50..61), [(id(3), 50..60), (id(4), 60..61)]);
        assert_eq!((map.slots_of(id(3)), map.slots_of(id(0)), map.slots_of(id(9))), (Some(40..60), None, None));
        assert!(map.cover(SLOTS..SLOTS).is_empty() && SlotMap::default().cover(ALL).is_empty());
    }

    #[test]
    fn a_cursor_follows_its_slot_into_a_child() {
        let map = split_twice();
        assert!(map.has_splits() && !SlotMap::default().has_splits());
        assert_eq!([0, 79, 80].map(|slot| map.origin(slot)), [0..80, 0..80, 80..SLOTS]);
        let follow = |shard, slot| map.follow(ShardId(shard), Slot(slot)).map(|shard| shard.0);
        assert_eq!([follow(1, 39), follow(1, 70), follow(3, 70)], [Some(1), Some(4), Some(4)]);
        assert_eq!([follow(1, 80), follow(3, 39), follow(0, 0), follow(9, 0)], [None; 4]);
    }
}
