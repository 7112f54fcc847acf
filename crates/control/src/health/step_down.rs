//! Decides when a shard's leader steps down. It does so only for a voter that is clearly better off, so a fault that
//! all brokers share causes no election.

use stentor_proto::{ids::BrokerId, internal::NodeReport};

use super::faults::{SLOW_DISK_MS, SLOW_LINK_MS, STALLED_DISK_MS};

/// A leader is stuck when it has entries to commit or apply, and has applied none for this long.
pub const STUCK_MS: u64 = 4_500;

/// After a stall of this length, a successor's disk may have had spikes.
const LONG_STALL_MS: u64 = 6_000;

/// Why a leader should step down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// A disk operation has missed its deadline.
    Disk,
    /// The round trip to a quorum is slow.
    Links,
    /// The broker accepts no connections. It can still win elections, but gets no requests.
    Unreachable,
    /// See [`STUCK_MS`].
    Stuck,
    /// An operator has cordoned the broker.
    Cordon,
}

impl Cause {
    /// Its name in logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Disk => "disk",
            Self::Links => "links",
            Self::Unreachable => "unreachable",
            Self::Stuck => "stuck",
            Self::Cordon => "cordon",
        }
    }
}

/// Why a broker should not lead a shard with these voters.
pub fn cause(broker: &NodeReport, voters: &[BrokerId], stuck_ms: u64) -> Option<Cause> {
    #[cfg(feature = "planted")]
    if stentor_engine::planted::is_planted(stentor_engine::planted::Bug::StubbornLeader) {
        return None;
    }
    let causes = [
        (Cause::Disk, broker.disk_stall_ms >= STALLED_DISK_MS),
        (Cause::Unreachable, broker.unreachable),
        // Links that are down need no decision, since the followers then elect.
        (Cause::Links, quorum_ms(broker, voters, |_| true).is_some_and(|ms| ms > SLOW_LINK_MS)),
        (Cause::Stuck, stuck_ms >= STUCK_MS),
        (Cause::Cordon, broker.cordoned),
    ];
    causes.into_iter().find_map(|(cause, holds)| holds.then_some(cause))
}

/// The voters that can take over. `others` has the current reports of the other voters.
pub fn successors(why: Cause, leader: &NodeReport, voters: &[BrokerId], others: &[NodeReport]) -> Vec<BrokerId> {
    let peak_limit_ms = if leader.disk_stall_ms >= LONG_STALL_MS { STALLED_DISK_MS } else { SLOW_DISK_MS };
    let has_good_disk = |it: &NodeReport| match why {
        // The leader serves nobody, so a slow disk is still better.
        Cause::Unreachable => it.disk_stall_ms < STALLED_DISK_MS,
        _ => it.disk_peak_ms < peak_limit_ms && it.disk_stall_ms < SLOW_DISK_MS,
    };
    let healthy = || others.iter().filter(|it| has_good_disk(it) && !it.stuck);
    // After a fault, the successor needs a quorum without the leader.
    let counts = |voter: BrokerId| why == Cause::Cordon || healthy().any(|other| other.broker == voter.0);
    let leader_ms = quorum_ms(leader, voters, |_| true).unwrap_or(u64::MAX);
    let is_better = |other: &&NodeReport| {
        quorum_ms(other, voters, counts).is_some_and(|ms| match why {
            Cause::Disk | Cause::Stuck => true,
            // A link that has just failed looks slow until it times out.
            Cause::Unreachable => ms < 2 * SLOW_LINK_MS,
            Cause::Links => ms <= leader_ms / 2,
            // The shard works, so it risks no election that may time out. A vote can wait for two fsyncs.
            Cause::Cordon => cause(other, voters, 0).is_none() && 2 * other.disk_peak_ms + ms < SLOW_DISK_MS,
        })
    };
    healthy().filter(|other| !other.unreachable).filter(is_better).map(|other| BrokerId(other.broker)).collect()
}

/// Whether the reporting voters are a connected majority with working disks, which needs no other voter.
pub fn is_working_majority(voters: &[BrokerId], reports: &[NodeReport]) -> bool {
    let working = || reports.iter().filter(|report| report.disk_stall_ms < STALLED_DISK_MS);
    working().any(|report| quorum_ms(report, voters, |voter| working().any(|it| it.broker == voter.0)).is_some())
}

/// A broker's round trip to a majority of the voters, over direct links to those that count.
fn quorum_ms(broker: &NodeReport, voters: &[BrokerId], counts: impl Fn(BrokerId) -> bool) -> Option<u64> {
    let round_trip = |voter: &BrokerId| match broker.links.iter().find(|link| link.broker == voter.0) {
        Some(link) => (link.down_ms.is_none() && link.relay == 0).then_some(link.round_trip_ms),
        None => Some(0),
    };
    let mut times: Vec<u64> = voters.iter().filter(|voter| counts(**voter)).filter_map(round_trip).collect();
    times.sort_unstable();
    times.get(voters.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::LinkReport;

    use super::*;

    /// Three brokers with these round trips: 1 to 2, 1 to 3, and 2 to 3.
    fn brokers(round_trips: [u64; 3]) -> [NodeReport; 3] {
        [1, 2, 3].map(|broker| {
            let link = |peer: u32| {
                let round_trip_ms = round_trips[(broker + peer - 3) as usize];
                LinkReport { broker: peer, round_trip_ms, ..LinkReport::default() }
            };
            let links = (1..=3).filter(|peer| *peer != broker).map(link).collect();
            NodeReport { broker, links, ..NodeReport::default() }
        })
    }

    /// Who may take over from broker 1.
    fn takers(brokers: &[NodeReport], stuck_ms: u64) -> Vec<u32> {
        let voters = [1, 2, 3].map(BrokerId);
        let why = cause(&brokers[0], &voters, stuck_ms);
        why.into_iter().flat_map(|why| successors(why, &brokers[0], &voters, &brokers[1..])).map(|it| it.0).collect()
    }

    #[test]
    fn a_far_leader_steps_down_only_for_a_much_nearer_one() {
        assert_eq!(takers(&brokers([350, 350, 1]), 0), [2, 3]);
        assert!(takers(&brokers([2_000, 1, 1]), 0).is_empty());
        assert!(takers(&brokers([300, 300, 240]), 0).is_empty());
    }

    #[test]
    fn a_stalled_or_stuck_leader_stays_unless_the_others_are_a_healthy_majority() {
        for (disk_stall_ms, stuck_ms) in [(STALLED_DISK_MS, 0), (0, STUCK_MS)] {
            let mut all = brokers([1; 3]);
            all[0].disk_stall_ms = disk_stall_ms;
            assert_eq!(takers(&all, stuck_ms), [2, 3]);
            assert!(takers(&all[..2], stuck_ms).is_empty());
            all[2].disk_peak_ms = 2_000;
            assert!(takers(&all, stuck_ms).is_empty());
        }
    }

    #[test]
    fn an_unreachable_leader_stays_unless_the_others_reach_each_other() {
        let mut all = brokers([1; 3]);
        (all[0].unreachable, all[2].disk_peak_ms) = (true, 800);
        all[1..].iter_mut().for_each(|other| other.links[0].down_ms = Some(0));
        assert_eq!(takers(&all, 0), [2, 3]);
        all[1..].iter_mut().for_each(|other| other.links[1].round_trip_ms = 500);
        assert!(takers(&all, 0).is_empty());
    }

    #[test]
    fn spikes_delay_a_successor_and_a_stuck_one_gets_nothing_back() {
        let mut all = brokers([1; 3]);
        (all[0].disk_stall_ms, all[2].disk_peak_ms) = (LONG_STALL_MS, 2_000);
        assert_eq!(takers(&all, 0), [2, 3]);
        let mut all = brokers([1; 3]);
        (all[0].cordoned, all[1].stuck) = (true, true);
        assert_eq!(takers(&all, 0), [3]);
    }

    #[test]
    fn a_cordoned_leader_never_picks_a_broker_that_would_step_down_too() {
        let mut all = brokers([400, 1, 400]);
        all[0].cordoned = true;
        assert_eq!(takers(&all, 0), [3]);
        all[2].cordoned = true;
        assert!(takers(&all, 0).is_empty());
    }
}
