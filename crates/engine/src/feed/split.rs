//! The feeds that the child of a split starts with.

use stentor_proto::ids::ShardId;

use super::Keys;
use crate::{
    key::{Parts, RowKey},
    rows::Row,
};

/// A split, as the feeds need it.
#[derive(Debug, Clone, Copy)]
pub struct Origin {
    /// The shard that was split.
    pub parent: ShardId,
    /// The child's first slot.
    pub first_slot: u16,
    /// The seq floor of both.
    pub seq_floor: u64,
}

/// Returns the child's copy of a feed's head, list of consumers or note. Closed pages stay with the parent.
pub fn inherit(origin: Origin, key: &[u8], row: Row) -> Option<(RowKey, Row)> {
    let parts = Parts::of(key)?;
    let keys = Keys::new(origin.first_slot, std::str::from_utf8(parts.app).ok()?);
    Some((keys.0.key(parts.kind, &[parts.sub]), row))
}
