//! Names the bad links, disks and clocks in a node's report. Logs, metrics and the cluster's status all use this list.

use stentor_proto::{
    ids::BrokerId,
    internal::{LinkReport, NodeReport},
    v1::NodeFault,
};

use super::LOST_AFTER_MS;
use crate::cluster_time::AGREEMENT_MS;

/// A link with a longer round trip is slow: Raft's heartbeats begin to time out at twice as much.
pub const SLOW_LINK_MS: u64 = 250;
/// A disk is slow if an operation took this long lately. A vote must be synced in less.
pub const SLOW_DISK_MS: u64 = 700;
/// The deadline of a disk operation. After it, the broker gives up its leaderships.
pub const STALLED_DISK_MS: u64 = 4_000;
/// After this long, the broker is not ready.
pub const UNREADY_DISK_MS: u64 = 10_000;
/// After this long, its liveness probe asks for a restart.
pub const DEAD_DISK_MS: u64 = 60_000;

/// What is wrong according to one node.
pub fn of(report: &NodeReport, name: impl Fn(BrokerId) -> String) -> Vec<NodeFault> {
    let node = &report.name;
    let mut faults: Vec<_> = report.links.iter().filter_map(|link| of_link(node, link, &name)).collect();
    let mut add = |kind: &str, text| faults.push(NodeFault { kind: kind.into(), peer: String::new(), text });
    if report.disk_stall_ms >= STALLED_DISK_MS {
        add("disk_stalled", format!("the disk of {node} has not responded for {} s", report.disk_stall_ms / 1_000));
    } else if report.disk_peak_ms >= SLOW_DISK_MS {
        add("disk_slow", format!("the disk of {node} took {} ms for one operation", report.disk_peak_ms));
    }
    if report.ahead_ms.unsigned_abs() > AGREEMENT_MS {
        let way = if report.ahead_ms > 0 { "ahead" } else { "behind" };
        add("clock", format!("the clock of {node} is {} s {way}", report.ahead_ms.unsigned_abs() / 1_000));
    }
    if report.stuck {
        add("stuck", format!("a replica of {node} makes no progress"));
    }
    if report.cut_off {
        add("cut_off", format!("{node} is cut off from brokers"));
    }
    faults
}

fn of_link(node: &str, link: &LinkReport, name: impl Fn(BrokerId) -> String) -> Option<NodeFault> {
    let (kind, state) = match link.down_ms {
        Some(LOST_AFTER_MS..) => ("link_down", "is down".to_owned()),
        None if link.relay > 0 => ("link_relayed", format!("is down, and {} relays", name(BrokerId(link.relay)))),
        None if link.round_trip_ms > SLOW_LINK_MS => ("link_slow", format!("takes {} ms", link.round_trip_ms)),
        _ => return None,
    };
    let peer = name(BrokerId(link.broker));
    Some(NodeFault { kind: kind.into(), text: format!("the link from {node} to {peer} {state}"), peer })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(report: NodeReport) -> Vec<String> {
        let report = NodeReport { name: "b1".into(), ..report };
        of(&report, |broker| format!("b{broker}")).into_iter().map(|fault| fault.text).collect()
    }

    #[test]
    fn a_far_link_a_restart_and_a_modest_disk_are_no_faults() {
        let far = LinkReport { broker: 2, round_trip_ms: 150, ..LinkReport::default() };
        let restart = LinkReport { broker: 3, down_ms: Some(2_000), ..LinkReport::default() };
        let report =
            NodeReport { links: vec![far, restart], disk_peak_ms: 450, ahead_ms: -900, ..NodeReport::default() };
        assert_eq!(texts(report), [""; 0]);
    }

    #[test]
    fn each_fault_names_its_nodes() {
        let links = vec![LinkReport { broker: 2, relay: 3, ..LinkReport::default() }];
        let report = NodeReport { links, disk_stall_ms: 9_000, ahead_ms: -60_000, ..NodeReport::default() };
        let expected = [
            "the link from b1 to b2 is down, and b3 relays",
            "the disk of b1 has not responded for 9 s",
            "the clock of b1 is 60 s behind",
        ];
        assert_eq!(texts(report), expected);
    }
}
