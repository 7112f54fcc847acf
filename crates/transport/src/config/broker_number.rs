//! A [`BrokerId`] as a plain number, for `#[serde(with = "broker_number")]`: the id types do not depend on serde.

use serde::{Deserialize, Deserializer, Serializer};
use stentor_proto::ids::BrokerId;

/// Writes the number.
pub fn serialize<S: Serializer>(id: &BrokerId, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u32(id.0)
}

/// Reads the number.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<BrokerId, D::Error> {
    u32::deserialize(from).map(BrokerId)
}
