//! Counts the viewers and the applause of live rooms. Each gateway reports to the shard's leader once per second, and the
//! response has the sums. Nothing is stored, and a report that is lost or repeated only makes a sum wrong.

use std::collections::BTreeMap;

use stentor_flow::limits::APPLAUSE_COUNTERS;
use stentor_proto::{
    internal::{ViewersReport, ViewersTotal},
    v1::Viewers,
};

/// The time between a response and the gateway's next report.
pub const REPORT_INTERVAL_MS: u64 = 1_000;
/// A gateway's viewers count for this long after its report. Sessions get an unchanged count again after the same time.
const EXPIRY_MS: u64 = 5_000;
/// After this time a new leader has the reports of all gateways.
const WARM_UP_MS: u64 = 2 * REPORT_INTERVAL_MS;

type Applause = [u32; APPLAUSE_COUNTERS];

fn trimmed(applause: Applause) -> Vec<u32> {
    applause[..applause.iter().rposition(|&count| count > 0).map_or(0, |last| last + 1)].to_vec()
}

/// The reports at the leader of one shard, by app and conversation.
#[derive(Debug, Default)]
pub struct Totals {
    rooms: BTreeMap<(String, String), Room>,
    swept_ms: u64,
}

#[derive(Debug)]
struct Room {
    since_ms: u64,
    gateways: BTreeMap<String, Gateway>,
}

#[derive(Debug, Default)]
struct Gateway {
    viewers: u32,
    reported_ms: u64,
    /// The applause of all gateways since this one's last report.
    unseen: Applause,
}

impl Gateway {
    /// The clock is the wall clock, which can go back.
    fn is_current(&self, now_ms: u64) -> bool {
        now_ms.abs_diff(self.reported_ms) < EXPIRY_MS
    }
}

impl Room {
    fn viewers(&self, now_ms: u64) -> u32 {
        self.gateways.values().filter(|it| it.is_current(now_ms)).fold(0, |sum, it| sum.saturating_add(it.viewers))
    }
}

impl Totals {
    /// Notes a report, and returns the room's viewers and the applause that the gateway has not had.
    pub fn report(&mut self, app: &str, report: &ViewersReport, now_ms: u64) -> (u32, Vec<u32>) {
        if now_ms.abs_diff(self.swept_ms) >= EXPIRY_MS {
            self.swept_ms = now_ms;
            self.rooms.values_mut().for_each(|room| room.gateways.retain(|_, it| it.is_current(now_ms)));
            self.rooms.retain(|_, room| !room.gateways.is_empty());
        }
        let room = self.rooms.entry((app.into(), report.conversation.clone()));
        let room = room.or_insert(Room { since_ms: now_ms, gateways: BTreeMap::new() });
        let mut own = room.gateways.remove(&report.gateway).unwrap_or_default();
        for gateway in room.gateways.values_mut().chain([&mut own]) {
            gateway.unseen.iter_mut().zip(&report.applause).for_each(|(sum, more)| *sum = sum.saturating_add(*more));
        }
        let current = Gateway { viewers: report.viewers, reported_ms: now_ms, ..Gateway::default() };
        room.gateways.insert(report.gateway.clone(), current);
        let at_least = if now_ms.abs_diff(room.since_ms) < WARM_UP_MS { report.last_total } else { 0 };
        (room.viewers(now_ms).max(at_least), trimmed(own.unseen))
    }

    /// The viewers of a room.
    pub fn viewers(&self, app: &str, conversation: &str, now_ms: u64) -> u32 {
        self.rooms.get(&(app.into(), conversation.into())).map_or(0, |room| room.viewers(now_ms))
    }
}

/// One room's reports at a gateway.
#[derive(Debug, Default)]
pub struct Reporter {
    applause: Applause,
    report_ms: u64,
    total: u32,
    /// The count that the sessions have, and when they get it again.
    announced: u32,
    announce_ms: u64,
}

impl Reporter {
    /// Counts one reaction. An unknown number is ignored.
    pub fn applaud(&mut self, reaction: u32) {
        self.applause.get_mut(reaction as usize).into_iter().for_each(|count| *count = count.saturating_add(1));
    }

    /// The next report if it is due, without the names and the viewers. The caller has none in flight.
    pub fn report(&mut self, now_ms: u64) -> Option<ViewersReport> {
        if now_ms < self.report_ms {
            return None;
        }
        self.report_ms = now_ms + REPORT_INTERVAL_MS;
        let applause = trimmed(std::mem::take(&mut self.applause));
        Some(ViewersReport { applause, last_total: self.total, ..ViewersReport::default() })
    }

    /// Takes the leader's response, and returns the frame for the sessions without its conversation. A change of less than 1 %
    /// waits, since a frame to all viewers costs as much as a message.
    pub fn response(&mut self, total: ViewersTotal, now_ms: u64) -> Option<Viewers> {
        (self.total, self.report_ms) = (total.viewers, now_ms + REPORT_INTERVAL_MS);
        let has_changed = total.viewers.abs_diff(self.announced) > self.announced / 100;
        if !has_changed && total.applause.is_empty() && now_ms < self.announce_ms {
            return None;
        }
        (self.announced, self.announce_ms) = (total.viewers, now_ms + EXPIRY_MS - REPORT_INTERVAL_MS);
        Some(Viewers { count: total.viewers, applause: total.applause, ..Viewers::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(gateway: &str, viewers: u32, applause: &[u32]) -> ViewersReport {
        let (conversation, gateway, applause) = ("room".into(), gateway.into(), applause.to_vec());
        ViewersReport { conversation, gateway, viewers, applause, last_total: 0 }
    }

    #[test]
    fn each_gateway_gets_all_applause_once_and_a_dead_one_stops_counting() {
        let mut totals = Totals::default();
        assert_eq!(totals.report("app", &report("a", 10, &[1]), 10_000), (10, vec![1]));
        assert_eq!(totals.report("app", &report("b", 5, &[0, 2]), 10_500), (15, vec![0, 2]));
        assert_eq!(totals.report("app", &report("a", 11, &[3]), 11_000), (16, vec![3, 2]));
        assert_eq!(totals.report("app", &report("b", 5, &[]), 11_500), (16, vec![3]));
        assert_eq!(
            totals.report("other", &report("b", 1, &[u32::MAX; 40]), 11_500),
            (1, vec![u32::MAX; APPLAUSE_COUNTERS])
        );
        assert_eq!([15_999, 16_000, 16_500].map(|now_ms| totals.viewers("app", "room", now_ms)), [16, 5, 0]);
        assert_eq!(totals.report("app", &report("b", 5, &[]), 20_000), (5, vec![]));
        assert_eq!(totals.rooms.len(), 1);
    }

    #[test]
    fn a_new_leader_repeats_the_last_total_until_all_have_reported() {
        let (mut totals, report) = (Totals::default(), ViewersReport { last_total: 100, ..report("a", 25, &[]) });
        assert_eq!([9_000, 10_000, 11_000].map(|now_ms| totals.report("app", &report, now_ms).0), [100, 100, 25]);
    }

    #[test]
    fn sessions_get_applause_and_large_changes_at_once_and_small_ones_later() {
        let mut reporter = Reporter::default();
        [2, 2, 16, u32::MAX].into_iter().for_each(|reaction| reporter.applaud(reaction));
        assert_eq!(reporter.report(0).map(|report| report.applause), Some(vec![0, 0, 2]));
        let mut announced = |viewers, applause: &[u32], now_ms| {
            let total = ViewersTotal { viewers, applause: applause.to_vec(), ..ViewersTotal::default() };
            reporter.response(total, now_ms).map(|frame| frame.count)
        };
        assert_eq!([announced(1_000, &[], 0), announced(1_010, &[], 1_000)], [Some(1_000), None]);
        assert_eq!([announced(1_011, &[], 2_000), announced(1_011, &[1], 3_000)], [Some(1_011); 2]);
        assert_eq!([announced(1_012, &[], 6_000), announced(1_012, &[], 7_000)], [None, Some(1_012)]);
        assert_eq!(reporter.report(7_999), None);
        assert_eq!(reporter.report(8_000).map(|it| (it.applause, it.last_total)), Some((vec![], 1_012)));
    }
}
