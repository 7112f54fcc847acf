//! What the other nodes of all roles have reported in their pings and pongs.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use stentor_proto::{ids::BrokerId, internal::NodeReport};
use tokio::time::Instant;

/// A broker whose report is older takes over no shard.
const FRESH_AGE: Duration = Duration::from_secs(2);
/// A line times out and finds a relay in less.
const SILENT_AGE: Duration = Duration::from_secs(8);

/// The latest report of each node, by name.
#[derive(Default)]
pub(crate) struct Reports(Mutex<BTreeMap<String, (NodeReport, Instant)>>);

impl Reports {
    pub(crate) fn keep(&self, report: Option<NodeReport>) {
        self.0.lock().extend(report.map(|report| (report.name.clone(), (report, Instant::now()))));
    }

    /// The current reports of brokers.
    pub(crate) fn of_brokers(&self) -> BTreeMap<BrokerId, NodeReport> {
        let all = self.0.lock();
        let fresh = all.values().filter(|(report, at)| report.broker > 0 && at.elapsed() < FRESH_AGE);
        fresh.map(|(report, _)| (BrokerId(report.broker), report.clone())).collect()
    }

    /// The report of a node that is up. One whose pings have stopped is cut off.
    pub(crate) fn of(&self, name: &str) -> Option<NodeReport> {
        let (report, at) = self.0.lock().get(name).cloned()?;
        Some(match at.elapsed() < SILENT_AGE {
            true => report,
            false => NodeReport { name: report.name, cut_off: true, ..NodeReport::default() },
        })
    }

    /// Forgets a node that connects again, since it may now be of a release without pings.
    pub(crate) fn forget(&self, name: &str) {
        self.0.lock().remove(name);
    }

    /// Forgets the silent nodes that have left the cluster.
    pub(crate) fn prune(&self, is_known: impl Fn(&str) -> bool) {
        self.0.lock().retain(|name, (_, at)| at.elapsed() < SILENT_AGE || is_known(name));
    }
}
