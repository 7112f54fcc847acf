//! Checks this machine's clock against the brokers'. It names backups, which decides their order, and gives chunks their age.

use stentor_control::cluster_time::{Clocks, MAX_SKEW_MS};
use stentor_proto::v1::StatusResponse;

/// The time for a backup or a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Time {
    /// This machine's clock, unless two brokers agree on another time.
    pub(super) now_ms: u64,
    /// Whether most of the brokers confirm this machine's clock. Nothing may be pruned otherwise.
    pub(super) is_confirmed: bool,
}

/// `own_ms` is this machine's clock when `status` arrived. Brokers that report no time contradict nothing.
pub(super) fn check(own_ms: u64, status: &StatusResponse) -> Time {
    let offsets = status.nodes.iter().filter_map(|node| node.ahead_ms).filter(|_| status.time_ms > 0);
    let brokers: Vec<u64> = offsets.map(|ahead_ms| status.time_ms.saturating_add_signed(ahead_ms)).collect();
    let agreeing = brokers.iter().filter(|ms| ms.abs_diff(own_ms) <= MAX_SKEW_MS).count();
    // Half is too few: this machine may be the broker with the wrong clock.
    let is_confirmed = brokers.is_empty() || 2 * agreeing > brokers.len();
    let theirs =
        brokers.split_first().map(|(&own_ms, peers_ms)| Clocks { own_ms, peers_ms, ..Clocks::default() }.time());
    let now_ms = theirs.filter(|time| time.is_agreed && !is_confirmed).map_or(own_ms, |time| time.now_ms);
    Time { now_ms, is_confirmed }
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::NodeStatus;

    use super::*;

    #[test]
    fn a_clock_needs_most_of_the_brokers_and_is_replaced_only_by_two() {
        const NOW: u64 = 1_800_000_000_000;
        const DAY: i64 = 86_400_000;
        for (own, brokers, used, is_confirmed) in [
            (0, &[0, 0, DAY][..], 0, true),
            (DAY, &[DAY, 0], DAY, false),
            (DAY, &[], DAY, true),
            (DAY, &[0, 0, DAY], 0, false),
            (-DAY, &[0, 0], 0, false),
            (DAY, &[0], DAY, false),
        ] {
            let node = |&ahead_ms| NodeStatus { ahead_ms: Some(ahead_ms), ..NodeStatus::default() };
            let status =
                StatusResponse { time_ms: NOW, nodes: brokers.iter().map(node).collect(), ..Default::default() };
            let expected = Time { now_ms: NOW.saturating_add_signed(used), is_confirmed };
            assert_eq!(check(NOW.saturating_add_signed(own), &status), expected, "{own} beside {brokers:?}");
        }
    }
}
