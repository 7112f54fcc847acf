//! L2 and T: the cluster serves while a fault lasts, and tells the truth about it. They are judged by time, from the
//! samples of `crate::monitor`.

use std::{collections::BTreeMap, time::Duration};

/// L2: the longest time for which a ready gateway may acknowledge nothing in a shard.
pub const SERVES_WITHIN: Duration = Duration::from_secs(10);
/// T: the time for naming a fault, and for withdrawing that after its end.
pub const TELLS_WITHIN: Duration = Duration::from_secs(30);
/// So many wrong diagnoses in a row violate T. Fewer can fall into one election.
const STREAK: usize = 3;

/// What must hold while one fault lasts.
#[derive(Debug, Clone, Copy, Default)]
pub struct Expected {
    /// Every shard keeps a healthy, connected majority.
    pub serves: bool,
    /// Words that one complaint of the diagnosis must contain; empty: it need not complain.
    pub culprit: &'static [&'static str],
    /// The gateways that are no worse off than the others, and so must stay ready. They are numbered from 0.
    pub stay_ready: &'static [usize],
}

/// What an operator reads.
#[derive(Debug, Clone, Default)]
pub struct Diagnosis {
    /// One text for each node, link, disk or clock that it blames.
    pub complaints: Vec<String>,
    /// It says that a shard has no quorum.
    pub calls_shards_lost: bool,
}

impl Diagnosis {
    fn names(&self, culprit: &[&str]) -> bool {
        self.complaints.iter().any(|complaint| culprit.iter().all(|word| complaint.contains(word)))
    }
}

/// The samples of one fault. Times count from its beginning.
#[derive(Debug, Default)]
pub struct Samples {
    /// When the fault ended.
    pub lasted: Duration,
    /// The acknowledgements, by gateway and shard.
    pub acknowledged: BTreeMap<(usize, usize), Vec<Duration>>,
    /// When each gateway said that it is not ready.
    pub unready: BTreeMap<usize, Vec<Duration>>,
    /// Each diagnosis, with the times of its request and its response.
    pub diagnoses: Vec<(Duration, Duration, Diagnosis)>,
}

impl Samples {
    /// When the culprit was first named.
    pub fn named_after(&self, expected: Expected) -> Option<Duration> {
        let first = self.diagnoses.iter().find(|(.., diagnosis)| diagnosis.names(expected.culprit));
        first.map(|(_, at, _)| *at).filter(|_| !expected.culprit.is_empty())
    }

    /// The longest time in which a gateway was ready and acknowledged nothing in a shard, and the last such time.
    fn stalls(&self, gateway: usize, acknowledged: &[Duration]) -> (Duration, Duration) {
        let marks = acknowledged.iter().chain(self.unready.get(&gateway).into_iter().flatten());
        let mut marks: Vec<_> = marks.chain([&Duration::ZERO, &self.lasted]).copied().collect();
        marks.sort_unstable();
        marks.windows(2).fold(Default::default(), |(longest, _), it| (longest.max(it[1] - it[0]), it[1] - it[0]))
    }

    /// The longest time in which any ready gateway acknowledged nothing in some shard.
    pub fn longest_stall(&self) -> Duration {
        self.acknowledged.iter().map(|(&(gateway, _), times)| self.stalls(gateway, times).0).max().unwrap_or_default()
    }

    /// The same at these gateways.
    pub fn longest_stall_at(&self, gateways: &[usize]) -> Duration {
        let at = self.acknowledged.iter().filter(|((gateway, _), _)| gateways.contains(gateway));
        at.map(|(&(gateway, _), times)| self.stalls(gateway, times).0).max().unwrap_or_default()
    }

    /// The violations, each beginning with its invariant.
    pub fn check(&self, expected: Expected) -> Vec<String> {
        let mut found = Vec::new();
        for (&(gateway, shard), acknowledged) in self.acknowledged.iter().filter(|_| expected.serves) {
            let (longest, last) = self.stalls(gateway, acknowledged);
            if longest > SERVES_WITHIN {
                found.push(format!("L2: gateway-{} served shard {} not for {longest:.1?}", gateway + 1, shard + 1));
            }
            if last > TELLS_WITHIN {
                found.push(format!("T: gateway-{} is ready, and does not serve shard {}", gateway + 1, shard + 1));
            }
        }
        let is_recent = |at: &Duration| *at + SERVES_WITHIN > self.lasted;
        if expected.serves && !self.acknowledged.values().flatten().any(is_recent) {
            found.push("L2: no gateway serves".into());
        }
        if let Some((gateway, times)) = self.unready.iter().find(|(gateway, _)| expected.stay_ready.contains(gateway)) {
            found.push(format!("T: gateway-{} was not ready at {:.1?}", gateway + 1, times.first()));
        }
        let is_named = self.named_after(expected).is_some_and(|after| after <= TELLS_WITHIN)
            && self.diagnoses.iter().rev().take(STREAK).any(|(.., it)| it.names(expected.culprit));
        if !expected.culprit.is_empty() && !is_named {
            found.push(format!(
                "T: {:?} was not named in time, or not until the end; at last: {:?}",
                expected.culprit,
                self.diagnoses.last()
            ));
        }
        let settled: Vec<_> = self.diagnoses.iter().filter(|(asked, ..)| *asked > SERVES_WITHIN).collect();
        let mut streaks = settled.windows(settled.len().clamp(1, STREAK));
        if expected.serves && streaks.any(|streak| streak.iter().all(|(.., it)| it.calls_shards_lost)) {
            found.push("T: shards with a healthy majority are called lost".into());
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVES: Expected = Expected { serves: true, culprit: &[], stay_ready: &[] };

    /// 40 s in which the second of two gateways acknowledges nothing.
    fn samples(unready_from_s: u64) -> Samples {
        let each_second = |from| (from..40).map(Duration::from_secs).collect();
        Samples {
            lasted: Duration::from_secs(40),
            acknowledged: [((0, 0), each_second(0)), ((1, 0), Vec::new())].into(),
            unready: [(1, each_second(unready_from_s))].into(),
            diagnoses: Vec::new(),
        }
    }

    fn broken(samples: &Samples, expected: Expected) -> String {
        samples.check(expected).iter().filter_map(|it| it.split(' ').next()).collect()
    }

    #[test]
    fn a_gateway_that_does_not_serve_must_not_be_ready() {
        assert_eq!([9, 11, 40].map(|from| broken(&samples(from), SERVES)), ["", "L2:", "L2:T:"]);
        assert_eq!([&[0], &[1]].map(|stay_ready| broken(&samples(9), Expected { stay_ready, ..SERVES })), ["", "T:"]);
    }

    #[test]
    fn a_diagnosis_must_name_the_culprit_soon_and_call_nothing_lost() {
        let judged = |at_s, complaint: &str, calls_shards_lost| {
            let at = Duration::from_secs(at_s);
            let diagnoses = vec![(at, at, Diagnosis { complaints: vec![complaint.into()], calls_shards_lost })];
            broken(&Samples { diagnoses, ..samples(0) }, Expected { culprit: &["disk"], ..SERVES })
        };
        assert_eq!(judged(20, "a disk", false), "");
        assert_eq!([judged(31, "a disk", false), judged(20, "a link", false), judged(20, "a disk", true)], ["T:"; 3]);
    }

    #[test]
    fn one_right_diagnosis_does_not_excuse_later_wrong_ones() {
        let diagnosis = |complaint: &str, calls_shards_lost| {
            let at = Duration::from_secs(20);
            (at, at, Diagnosis { complaints: vec![complaint.into()], calls_shards_lost })
        };
        for wrong in [diagnosis("a link", false), diagnosis("a disk", true)] {
            let diagnoses = [vec![diagnosis("a disk", false)], vec![wrong; STREAK]].concat();
            assert_eq!(broken(&Samples { diagnoses, ..samples(0) }, Expected { culprit: &["disk"], ..SERVES }), "T:");
        }
    }
}
