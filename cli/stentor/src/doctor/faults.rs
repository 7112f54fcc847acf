//! Checks what a cluster survives and what is half broken: the faults that its nodes report, and the zones of its voters.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::health::in_short;
use stentor_proto::{
    ids::ShardId,
    v1::{ShardStatus, StatusResponse},
};

use super::finding::{Finding, State};

/// Faults that one finding lists.
const LISTED: usize = 8;

pub(super) fn check(cluster: &StatusResponse) -> [Finding; 3] {
    let links = reported(cluster, "links", (&["cut_off", "link_down", "link_relayed"], "link_slow")).explained(
        "Traffic is slow or takes a detour, and a replica behind a broken link falls behind.",
        "check routes, firewalls and network policies between these nodes, and their CPU load",
    );
    let disks = reported(cluster, "progress", (&["disk_stalled", "stuck"], "disk_slow")).explained(
        "Its replicas fall behind, so their shards survive no further fault.",
        "check its volume, and the MTU of its links; to keep leaders off it: stentor admin cordon NAME",
    );
    [links, disks, zones(cluster)]
}

fn reported(cluster: &StatusResponse, check: &'static str, (problems, warning): (&[&str], &str)) -> Finding {
    let texts = |kinds: &[&str]| -> Vec<&str> {
        let faults = cluster.nodes.iter().flat_map(|node| &node.faults);
        faults.filter(|fault| kinds.contains(&fault.kind.as_str())).map(|fault| fault.text.as_str()).collect()
    };
    let (problems, warnings) = (texts(problems), texts(&[warning]));
    let state = State::of(!problems.is_empty(), !warnings.is_empty());
    let all = [problems, warnings].concat();
    let figure = match all.len() {
        0 => "no node reports a fault".to_owned(),
        1..=LISTED => all.join("; "),
        count => format!("{}; and {} more", all[..LISTED].join("; "), count - LISTED),
    };
    Finding::new(check, state, figure)
}

fn zones(cluster: &StatusResponse) -> Finding {
    let brokers = cluster.nodes.iter().filter(|node| node.role == "broker" && !node.zone.is_empty());
    let zone_of: BTreeMap<_, _> = brokers.map(|node| (&node.name, node.zone.as_str())).collect();
    let zones: BTreeSet<&str> = zone_of.values().copied().collect();
    let exposed = |zone: &&str| {
        let needs_it = |shard: &&ShardStatus| {
            2 * shard.voters.iter().filter(|voter| zone_of.get(voter) == Some(zone)).count() >= shard.voters.len()
        };
        let shards: BTreeSet<_> = cluster.shards.iter().filter(needs_it).map(|shard| ShardId(shard.shard)).collect();
        (!shards.is_empty()).then(|| format!("shards that need zone {zone}: {}", in_short(&shards)))
    };
    let exposed: Vec<String> = zones.iter().filter_map(exposed).collect();
    let (state, figure) = match zones.len() {
        0 | 1 => (State::Ok, "the brokers are not spread over zones".to_owned()),
        count if exposed.is_empty() => (State::Ok, format!("every shard survives the loss of one of {count}")),
        _ => (State::Warning, exposed.join("; ")),
    };
    Finding::new("zones", state, figure).explained(
        "These shards stop when that zone fails.",
        "run brokers with free space in three zones, then: stentor admin rebalance",
    )
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::NodeStatus;

    use super::*;

    #[test]
    fn a_zone_with_a_majority_is_named() {
        let broker = |(n, zone): (usize, char)| NodeStatus {
            name: n.to_string(),
            role: "broker".into(),
            zone: zone.into(),
            ..NodeStatus::default()
        };
        let with_voters = |voters: &str| {
            let shards = vec![ShardStatus { voters: voters.chars().map(String::from).collect(), ..Default::default() }];
            let nodes = "aaabcbc".char_indices().map(broker).collect();
            zones(&StatusResponse { nodes, shards, ..StatusResponse::default() })
        };
        assert_eq!(with_voters("01234").figure, "shards that need zone a: 1 (0)");
        assert_eq!(with_voters("12345").state, State::Ok);
    }
}
