//! Checks what a cluster survives and what is half broken: the faults that its nodes report, and the zones and regions of its voters.

use std::collections::{BTreeMap, BTreeSet};

use stentor_cli_admin::cluster::region;
use stentor_control::health::in_short;
use stentor_proto::{
    ids::ShardId,
    v1::{NodeStatus, ShardStatus, StatusResponse},
};

use super::finding::{Finding, State};

/// Faults that one finding lists.
const LISTED: usize = 8;
/// The lag of a standby region that causes a warning.
const STANDBY_LAG_MS: u64 = 10_000;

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
    let name = |node: &NodeStatus| match node.region.is_empty() {
        true => node.zone.clone(),
        false => format!("{}/{}", node.region, node.zone),
    };
    let zone_of: BTreeMap<_, _> = brokers.map(|node| (&node.name, name(node))).collect();
    let zones: BTreeSet<&String> = zone_of.values().collect();
    let exposed = |zone: &&String| {
        let needs_it = |shard: &&ShardStatus| {
            2 * shard.voters.iter().filter(|voter| zone_of.get(voter) == Some(*zone)).count() >= shard.voters.len()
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

/// `None` in a cluster without regions.
pub(super) fn regions(cluster: &StatusResponse) -> Option<Finding> {
    let (all, standby) = (region::regions(cluster), region::standby(cluster));
    let unnamed = cluster.nodes.iter().find(|node| node.role == "broker" && node.region.is_empty());
    let exposed = all.iter().filter(|it| !it.needed_by.is_empty());
    let exposed: Vec<_> =
        exposed.map(|it| format!("shards that need region {}: {}", it.name, it.stopped_shards())).collect();
    let (state, figure) = match (unnamed, region::standby_lag_ms(cluster)) {
        _ if all.is_empty() => return None,
        (Some(node), _) => (State::Warning, format!("{} has no region", node.name)),
        _ if all.len() > 1 && !exposed.is_empty() && !region::can_promote(&all) => (State::Warning, exposed.join("; ")),
        (_, Some(lag_ms)) => {
            (State::of(false, lag_ms > STANDBY_LAG_MS), format!("the standby {standby} is at most {lag_ms} ms behind"))
        }
        _ if !standby.is_empty() => (State::Warning, format!("the lag of the standby {standby} is unknown")),
        _ if all.len() == 1 => (State::Notice, "all brokers are in one region".to_owned()),
        _ => (State::Ok, format!("every shard survives the loss of one of {}", all.len())),
    };
    Some(Finding::new("regions", state, figure).explained(
        "The loss of a region stops shards, or loses their latest changes.",
        "run brokers in three regions, or keep a standby region up: docs/operations/regions.md",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layout_that_cannot_survive_the_loss_of_a_region_says_so() {
        let check = |names: &str| {
            let broker = |(n, region): (usize, char)| NodeStatus {
                name: n.to_string(),
                role: "broker".into(),
                region: region.to_string().trim().into(),
                ..NodeStatus::default()
            };
            let shards = vec![ShardStatus { voters: "012".chars().map(String::from).collect(), ..Default::default() }];
            let nodes = names.char_indices().map(broker).collect();
            regions(&StatusResponse { nodes, shards, ..StatusResponse::default() }).map(|it| (it.state, it.figure))
        };
        assert_eq!(check("aba"), Some((State::Warning, "shards that need region a: 1 (0)".into())));
        assert_eq!(check("ab "), Some((State::Warning, "2 has no region".into())));
        assert_eq!((check("abc").unwrap().0, check("   ")), (State::Ok, None));
    }

    #[test]
    fn a_standby_does_not_hide_that_two_regions_share_the_votes() {
        let broker = |(n, region): (usize, char)| NodeStatus {
            name: n.to_string(),
            role: "broker".into(),
            region: region.into(),
            ..NodeStatus::default()
        };
        let check = |names: &str| {
            let voters = "012".chars().map(String::from).collect();
            let shards = vec![ShardStatus { voters, standby_lag_ms: Some(0), ..Default::default() }];
            let roles = Some(stentor_proto::v1::Regions { standby: "s".into(), ..Default::default() });
            let nodes = names.char_indices().map(broker).collect();
            regions(&StatusResponse { nodes, shards, regions: roles, ..StatusResponse::default() }).unwrap().state
        };
        assert_eq!(["aaas", "abas", "abcs"].map(check), [State::Ok, State::Warning, State::Ok]);
    }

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
