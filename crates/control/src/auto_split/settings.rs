//! The settings of automatic splits, which the cluster's row stores.

use stentor_flow::limits;
use stentor_proto::{
    internal::AutoSplitState,
    reason::Reason,
    v1::{Refusal, SetAutoSplitRequest},
};

const MIN_BYTES: u64 = 1_000_000;
const MIN_WRITES_PER_S: u32 = 10;
const MAX_SHARDS_PER_BROKER: u32 = 64;
const MIN_DELAY_MS: u32 = 100;
const MAX_DELAY_MS: u32 = 24 * 60 * 60 * 1_000;

/// What the operator has chosen, with the defaults. A threshold of 0 switches its cause off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    /// Whether the cluster splits shards by itself.
    pub enabled: bool,
    /// A larger shard is split.
    pub max_bytes: u64,
    /// A busier shard is split.
    pub max_writes_per_s: u32,
    /// Shards are split up to this number.
    pub shards_per_broker: u32,
    /// How long a cause must last.
    pub delay_ms: u32,
    /// Up to so many brokers, `shards_per_broker` does not apply.
    pub founders: u32,
}

impl From<AutoSplitState> for Settings {
    fn from(state: AutoSplitState) -> Self {
        let chosen = state.chosen.unwrap_or_default();
        Self {
            enabled: chosen.enabled.unwrap_or(false),
            max_bytes: chosen.max_bytes.unwrap_or(limits::SPLIT_BYTES),
            max_writes_per_s: chosen.max_writes_per_s.unwrap_or(limits::SPLIT_WRITES_PER_S),
            shards_per_broker: chosen.shards_per_broker.unwrap_or(limits::SHARDS_PER_BROKER),
            delay_ms: chosen.delay_ms.unwrap_or(limits::SPLIT_DELAY_MS),
            founders: if chosen.shards_per_broker.is_some() { 0 } else { state.founders },
        }
    }
}

/// Checks the ranges of the fields that are set.
///
/// # Errors
/// `MALFORMED` names the field.
pub fn check_change(change: &SetAutoSplitRequest) -> Result<(), Refusal> {
    let invalid = |field: &str, value: u64, expected: String| Err(Reason::Malformed.invalid(field, value, expected));
    if let Some(bytes) = change.max_bytes.filter(|bytes| (1..MIN_BYTES).contains(bytes)) {
        return invalid("maxBytes", bytes, format!("0, or at least {MIN_BYTES}"));
    }
    if let Some(rate) = change.max_writes_per_s.filter(|rate| (1..MIN_WRITES_PER_S).contains(rate)) {
        return invalid("maxWritesPerS", rate.into(), format!("0, or at least {MIN_WRITES_PER_S}"));
    }
    if let Some(shards) = change.shards_per_broker.filter(|shards| *shards > MAX_SHARDS_PER_BROKER) {
        return invalid("shardsPerBroker", shards.into(), format!("at most {MAX_SHARDS_PER_BROKER}"));
    }
    if let Some(ms) = change.delay_ms.filter(|ms| !(MIN_DELAY_MS..=MAX_DELAY_MS).contains(ms)) {
        return invalid("delayMs", ms.into(), format!("{MIN_DELAY_MS} to {MAX_DELAY_MS}"));
    }
    Ok(())
}
