//! `stentor admin top`: prints the cluster's activity every second.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal, Write},
    time::{Duration, Instant},
};

use serde_json::json;
use stentor_cli_core::{args::ContextArgs, failure::Failure, output::Output};
use stentor_proto::v1::StatusResponse;

use crate::{api, ask};

/// Between two looks.
const EVERY: Duration = Duration::from_secs(1);
/// Clears a terminal and goes to its first line.
const CLEAR: &[u8] = b"\x1b[H\x1b[J";

/// How far the log of each shard was, and when.
type Seen = (Instant, BTreeMap<u32, u64>);

/// Looks until it is interrupted, or `count` times.
pub(crate) async fn run(args: &ContextArgs, count: Option<u64>, output: Output) -> Result<(), Failure> {
    let api = api(args)?;
    let mut before: Option<Seen> = None;
    for _ in 0..count.unwrap_or(u64::MAX) {
        let began = tokio::time::Instant::now();
        let cluster = ask(&api).await?;
        let now = (Instant::now(), cluster.shards.iter().map(|shard| (shard.shard, shard.last_log_index)).collect());
        print(&cluster, &rates(&cluster, before.as_ref(), &now), output)?;
        before = Some(now);
        tokio::time::sleep_until(began + EVERY).await;
    }
    Ok(())
}

/// Log entries per second of the shards that each node leads.
fn rates(cluster: &StatusResponse, before: Option<&Seen>, (now, positions): &Seen) -> BTreeMap<String, u64> {
    let mut rates = BTreeMap::new();
    let Some((then, earlier)) = before else { return rates };
    let seconds = now.duration_since(*then).as_secs_f64().max(0.001);
    for shard in &cluster.shards {
        let (Some(now), Some(then)) = (positions.get(&shard.shard), earlier.get(&shard.shard)) else { continue };
        *rates.entry(shard.leader.clone()).or_default() += (now.saturating_sub(*then) as f64 / seconds) as u64;
    }
    rates
}

fn print(cluster: &StatusResponse, rates: &BTreeMap<String, u64>, output: Output) -> Result<(), Failure> {
    let rate = |name: &str| rates.get(name).copied().unwrap_or(0);
    let held =
        |name: &str| cluster.shards.iter().filter(|shard| shard.voters.iter().any(|voter| voter == name)).count();
    let moving: Vec<u32> = cluster.shards.iter().filter(|shard| !shard.settled).map(|shard| shard.shard).collect();
    if output.json() {
        let node = |node: &stentor_proto::v1::NodeStatus| {
            json!({ "name": node.name, "role": node.role, "state": node.state, "zone": node.zone, "leaders": node.leaders,
                "replicas": held(&node.name), "entries_per_s": rate(&node.name), "lag": node.lag,
                "connections": node.connections })
        };
        return output.value(&json!({ "nodes": cluster.nodes.iter().map(node).collect::<Vec<_>>(), "moving": moving }));
    }
    if io::stdout().is_terminal() {
        io::stdout().write_all(CLEAR).map_err(Failure::failed)?;
    }
    let names = ["node", "state", "zone", "leaders", "replicas", "entries/s", "lag", "devices"];
    let rows = cluster.nodes.iter().map(|node| {
        let state = if node.draining && node.state == "up" { "draining" } else { &node.state };
        let mut row = vec![node.name.clone(), state.to_owned(), node.zone.clone()];
        row.extend(match node.role.as_str() {
            "gateway" => ["".into(), "".into(), "".into(), "".into(), node.connections.to_string()],
            "worker" => Default::default(),
            _ => {
                let (held, rate) = (held(&node.name).to_string(), rate(&node.name).to_string());
                [node.leaders.to_string(), held, rate, node.lag.to_string(), "".into()]
            }
        });
        row
    });
    output.table(&names, rows)?;
    let without = cluster.shards.iter().filter(|shard| !shard.quorum).count();
    output.text(&format!("{} shards, {} moving, {without} without a quorum", cluster.shards.len(), moving.len()))
}
