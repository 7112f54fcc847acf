//! `stentor admin split` and `auto-split`. Interrupting the command does not cancel a split.

use std::time::Duration;

use clap::{Args, builder::BoolishValueParser};
use serde_json::{Value, json};
use stentor_cli_core::{args::ContextArgs, failure::Failure, files::size, output::Output};
use stentor_proto::{
    ids::SLOTS,
    method::admin,
    v1::{AutoSplit, GetAutoSplitRequest, SetAutoSplitRequest, ShardHalf, SplitShardRequest, SplitShardResponse},
};
use tokio::time::Instant;

use crate::words;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A split takes well under a second while the shard and the meta shard have leaders.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Options of `split`.
#[derive(Debug, Args)]
pub struct SplitArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// The shard's number
    shard: u32,
    /// Only show both halves
    #[arg(long)]
    dry_run: bool,
}

/// Options of `auto-split`.
#[derive(Debug, Args)]
pub struct AutoSplitArgs {
    #[command(flatten)]
    context: ContextArgs,
    /// Switch automatic splits on or off
    #[arg(value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(action = clap::ArgAction::Set)]
    enabled: Option<bool>,
    /// Split a shard that is larger, such as 10GB; 0: never for its size
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    max_size: Option<u64>,
    /// Split a shard with more writes per second; 0: never for its load
    #[arg(long, value_name = "N")]
    max_writes: Option<u32>,
    /// Split until there are so many shards per broker; 0: never for added brokers
    #[arg(long, value_name = "N")]
    shards_per_broker: Option<u32>,
    /// How long a cause must last, such as 5m
    #[arg(long, value_name = "TIME", value_parser = parse_delay)]
    delay: Option<u32>,
}

/// Requires a unit: splits that a forgotten one has caused cannot be undone.
fn parse_size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let bytes = number.parse::<u64>().ok().and_then(|number| match unit.trim() {
        "" if number == 0 => Some(0),
        "MB" => number.checked_mul(1_000_000),
        "GB" => number.checked_mul(1_000_000_000),
        "MiB" => number.checked_mul(1 << 20),
        "GiB" => number.checked_mul(1 << 30),
        _ => None,
    });
    bytes.ok_or_else(|| "expected 0, or a whole number with MB, GB, MiB or GiB".to_owned())
}

fn parse_delay(text: &str) -> Result<u32, String> {
    let delay = stentor_cli_core::args::duration(text)?;
    u32::try_from(delay.as_millis()).map_err(|_| "expected at most 24 hours".to_owned())
}

/// Splits a shard, and waits until both halves have a leader.
pub(crate) async fn split(args: SplitArgs, output: Output) -> Result<(), Failure> {
    let (api, shard) = (crate::api(&args.context)?, args.shard);
    let preview = api.call::<admin::SplitShard>(SplitShardRequest { shard, end_slot: 0, dry_run: true }).await?;
    if args.dry_run {
        return print(&preview, true, output);
    }
    let end_slot = preview.child.unwrap_or_default().end_slot;
    let begun = api.call::<admin::SplitShard>(SplitShardRequest { shard, end_slot, dry_run: false }).await?;
    let child = begun.child.unwrap_or_default().shard;
    let (deadline, mut pause) = (Instant::now() + WAIT_TIMEOUT, POLL_INTERVAL);
    loop {
        // A replica reports the child before the placement lists it, but without its parent.
        let shards = crate::ask(&api).await?.shards;
        if shards.iter().any(|it| it.shard == child && it.parent == shard && it.quorum) {
            return print(&begun, false, output);
        }
        if Instant::now() >= deadline {
            return Err(Failure::failed(format_args!(
                "the split of shard {shard} has begun, but shard {child} has no leader yet: see `admin status`"
            )));
        }
        tokio::time::sleep(pause).await;
        pause = (pause + POLL_INTERVAL).min(MAX_POLL_INTERVAL);
    }
}

fn print(split: &SplitShardResponse, dry_run: bool, output: Output) -> Result<(), Failure> {
    let halves = [split.parent, split.child].map(Option::unwrap_or_default);
    let [shard, child] = halves.map(|half| half.shard);
    if output.json() {
        let value = |half: ShardHalf| -> Value {
            json!({ "shard": half.shard, "first_slot": half.first_slot, "end_slot": half.end_slot, "bytes": half.bytes })
        };
        return output.value(&json!({
            "shard": shard, "child": child, "dry_run": dry_run, "halves": halves.map(value), "brokers": split.brokers,
        }));
    }
    let row = |half: ShardHalf| {
        vec![half.shard.to_string(), slots(half.first_slot, half.end_slot), size(half.bytes), split.brokers.join(" ")]
    };
    output.table(&["shard", "slots", "size", "brokers"], halves.map(row))?;
    let verb = if dry_run { "would give" } else { "has given" };
    output.text(&format!("shard {shard} {verb} its upper slots to the new shard {child}"))
}

/// The first and the last slot of a shard; empty for the meta shard.
pub(crate) fn slots(first_slot: u32, end_slot: u32) -> String {
    if first_slot < end_slot.min(SLOTS.into()) { format!("{first_slot}-{}", end_slot - 1) } else { String::new() }
}

/// Changes the settings that are given, and prints all.
pub(crate) async fn auto_split(args: AutoSplitArgs, output: Output) -> Result<(), Failure> {
    let api = crate::api(&args.context)?;
    let request = SetAutoSplitRequest {
        enabled: args.enabled,
        max_bytes: args.max_size,
        max_writes_per_s: args.max_writes,
        shards_per_broker: args.shards_per_broker,
        delay_ms: args.delay,
    };
    let settings = match request == SetAutoSplitRequest::default() {
        true => api.call::<admin::GetAutoSplit>(GetAutoSplitRequest {}).await?,
        false => api.call::<admin::SetAutoSplit>(request).await?,
    };
    let AutoSplit { enabled, max_bytes, max_writes_per_s, shards_per_broker, delay_ms, waits_for } = settings;
    if output.json() {
        return output.value(&json!({
            "enabled": enabled, "max_bytes": max_bytes, "max_writes_per_s": max_writes_per_s,
            "shards_per_broker": shards_per_broker, "delay_ms": delay_ms, "waits_for": waits_for,
        }));
    }
    let or_off = |value: u64, text: String| if value == 0 { "off".to_owned() } else { text };
    let rows = [
        ("auto-split", or_off(enabled.into(), "on".to_owned())),
        ("max-size", or_off(max_bytes, size(max_bytes))),
        ("max-writes", or_off(max_writes_per_s.into(), format!("{max_writes_per_s} per second"))),
        ("shards-per-broker", or_off(shards_per_broker.into(), shards_per_broker.to_string())),
        ("delay", if delay_ms < 1_000 { format!("{delay_ms} ms") } else { words::duration(delay_ms.into()) }),
    ];
    output.table(&["setting", "value"], rows.map(|(name, value)| vec![name.to_owned(), value]))?;
    if waits_for.is_empty() {
        Ok(())
    } else {
        output.verdict(false, &format!("no shard can be split now: {waits_for}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_needs_a_unit() {
        assert_eq!(["0", "3MB", "8 GiB"].map(parse_size), [Ok(0), Ok(3_000_000), Ok(8 << 30)]);
        for bad in ["8", "", "GiB", "-1GiB", "1.5GiB", "8G", "99999999999GiB"] {
            assert!(parse_size(bad).is_err(), "{bad}");
        }
    }
}
