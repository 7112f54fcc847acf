//! Measures a load on another server the way `measure` does on Stentor: a warm-up, then one phase, counting only the
//! resources used during that phase.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use tokio::time::sleep;

use super::{PeerError, server::Server};
use crate::{
    BenchError, Outcome, Spent, Target, Timing, Usage,
    fsyncs::Fsyncs,
    measure::Cost,
    meter::Meters,
    workers::{Part, joined},
};

/// How long fsyncs are counted.
const COUNTED: Duration = Duration::from_secs(1);
/// A load needs a moment to run as before when the counting begins.
const SETTLES: Duration = Duration::from_millis(200);

/// The processes of a peer, by name; one name may be several.
#[derive(Debug)]
pub(crate) struct Gauge {
    processes: Vec<(String, u32)>,
}

struct Moment {
    at: Instant,
    own: Usage,
    servers: Vec<Usage>,
}

impl Gauge {
    /// Of these servers.
    pub(crate) fn of(servers: &[Server]) -> Self {
        Self { processes: servers.iter().map(|server| (server.name().to_owned(), server.pid())).collect() }
    }

    /// Of all nodes of our cluster.
    pub(crate) fn of_cluster(target: &Target) -> Self {
        Self { processes: target.nodes().iter().filter_map(|node| Some((node.name.clone(), node.pid?))).collect() }
    }

    /// The anonymous memory of all processes.
    pub(crate) fn anonymous_kib(&self) -> Result<u64, PeerError> {
        if self.processes.is_empty() {
            return Err(PeerError::failed(
                "read the servers' memory",
                "no process has a name that begins with `stentor`",
            ));
        }
        Ok(self.now()?.servers.iter().map(|usage| usage.anonymous_kib).sum())
    }

    /// Lets a load that was measured run on while its fsyncs are counted, where that is allowed: every call into the kernel
    /// takes longer meanwhile, which must not be in what was measured.
    pub(crate) async fn count_fsyncs(&self, outcome: &mut Outcome, meters: &Meters) {
        let pids: Vec<u32> = self.processes.iter().map(|(_, pid)| *pid).collect();
        let Ok(Some(fsyncs)) = tokio::task::spawn_blocking(move || Fsyncs::count(&pids)).await else { return };
        sleep(SETTLES).await;
        let before = fsyncs.so_far();
        meters.take();
        sleep(COUNTED).await;
        let (now, (units, _)) = (fsyncs.so_far(), meters.take());
        if units.count > 0 {
            outcome.flushes_per_message = Some((now - before) as f64 / units.count as f64);
        }
    }

    /// Lets the load run through warm-up and one phase.
    pub(crate) async fn measure(&self, timing: Timing, meters: &Meters) -> Result<Outcome, PeerError> {
        sleep(Duration::from_secs_f64(timing.warm_up_s)).await;
        let before = self.now()?;
        meters.take();
        sleep(Duration::from_secs_f64(timing.seconds)).await;
        let now = self.now()?;
        let part = Part::taken(meters, now.at - before.at, now.own.since(&before.own));
        Ok(joined(vec![("bench".into(), part)], self.cost(&before, &now)))
    }

    fn now(&self) -> Result<Moment, PeerError> {
        let own = Usage::own().map_err(BenchError::io("read /proc/self"))?;
        let servers = self.processes.iter().map(|(name, pid)| {
            Usage::of(*pid).map_err(|error| PeerError::failed(format!("read what {name} uses"), error))
        });
        let servers = servers.collect::<Result<Vec<_>, _>>()?;
        Ok(Moment { at: Instant::now(), own, servers })
    }

    fn cost(&self, before: &Moment, now: &Moment) -> Cost {
        let mut servers: BTreeMap<String, Spent> = BTreeMap::new();
        for ((name, _), (before, now)) in self.processes.iter().zip(before.servers.iter().zip(&now.servers)) {
            let spent = now.since(before);
            servers.entry(name.clone()).and_modify(|sum| *sum = sum.plus(&spent)).or_insert(spent);
        }
        Cost { elapsed: now.at - before.at, servers, ..Cost::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_memory_of_no_process_is_an_error() {
        assert!(Gauge::of(&[]).anonymous_kib().is_err());
    }
}
