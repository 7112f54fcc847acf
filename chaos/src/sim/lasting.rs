//! Faults that last, one per run, with what the cluster must do and say meanwhile (L2 and T).

use std::time::Duration;

use stentor_proto::v1::StatusRequest;
use stentor_transport::sim::Death;

use super::{Cluster, Fault, Plan, Schedule, Side, Step};
use crate::{
    invariants::availability::{Diagnosis, Expected},
    monitor::Monitored,
    workload,
};

/// The plan of each lasting fault, by name. The victims are broker-2 and gateway-2.
pub fn lasting_faults(lasts: Duration) -> Vec<(&'static str, Plan)> {
    let ms = Duration::from_millis;
    let ([b1, b2, b3], [g1, g2]) = ([0, 1, 2].map(Cluster::broker_ip), [0, 1].map(Cluster::gateway_ip));
    let closed = |from| Fault::Firewall { from, to: b2, lasts };
    let link = |one, other, round_trip| Fault::Link { one, other, round_trip, lasts };
    let far = |round_trip_ms| vec![link(b2, b1, Some(ms(round_trip_ms))), link(b2, b3, Some(ms(round_trip_ms)))];
    let apart = |brokers, gateways| vec![Fault::Partition { side: Side { brokers, gateways }, lasts }];
    let hung = |syncs| vec![Fault::HungDisk { broker: 1, syncs, lasts }];
    let slow = |broker| Fault::SlowDisk { broker, sync: ms(2_000), lasts };
    let crash = |brokers| vec![Fault::Crash { brokers, death: Death::Power, down: lasts }];
    let names = |culprit| Expected { serves: true, culprit, stay_ready: &[0, 1] };
    let cuts_off = Expected { stay_ready: &[0], ..names(&["gateway-2"]) };
    let table = [
        ("power loss", crash(vec![1]), names(&["broker-2"])),
        ("pause", vec![Fault::Pause { broker: 1, lasts }], names(&["broker-2"])),
        ("hung disk", hung(true), names(&["disk of broker-2"])),
        ("hung reads", hung(false), names(&["replica of broker-2"])),
        ("slow disk", vec![slow(1)], names(&["disk of broker-2"])),
        ("all disks slow", [0, 1, 2].map(slow).into(), names(&["disk of broker-2"])),
        ("leader at 350 ms", far(350), names(&["link", "broker-2"])),
        ("leader at 700 ms", far(700), names(&["link", "broker-2"])),
        ("leader at 2 s", far(2_000), names(&["broker-2"])),
        ("bridge", vec![link(b1, b2, None)], names(&["broker-1", "broker-2"])),
        ("deaf broker", [0, 2].map(|from| Fault::OneWay { from, to: 1, lasts }).into(), names(&["broker-2"])),
        ("closed ports", [b1, b3, g1, g2].map(closed).into(), names(&["broker-2"])),
        ("gateway link cut", vec![link(g2, b2, None)], names(&["gateway-2", "broker-2"])),
        ("gateway link at 2 s", vec![link(g2, b2, Some(ms(2_000)))], names(&["gateway-2", "broker-2"])),
        ("gateway without brokers", [b1, b2, b3].map(|broker| link(g2, broker, None)).into(), cuts_off),
        ("zone cut off", apart(vec![1], vec![1]), cuts_off),
        ("majority lost", crash(vec![1, 2]), Expected { serves: false, ..names(&["broker-2"]) }),
    ];
    table.into_iter().map(|(name, faults, expected)| (name, Plan::monitored(faults, expected))).collect()
}

impl Plan {
    /// A run under the monitor. The faults begin after 1 s, when it has opened its connections.
    pub fn monitored(faults: Vec<Fault>, expected: Expected) -> Self {
        let steps = faults.into_iter().map(|fault| Step { at: Duration::from_secs(1), fault }).collect();
        let workload = workload::Plan { operations: 10, pause: Duration::from_secs(3), ..workload::Plan::small(0) };
        Self {
            schedule: Some(Schedule(steps)),
            expected: Some(expected),
            background: false,
            workload,
            ..Self::default()
        }
    }
}

impl Monitored for Cluster {
    async fn is_ready(&self, gateway: usize) -> bool {
        self.is_gateway_ready(gateway)
    }

    async fn diagnose(&self) -> Option<Diagnosis> {
        let (mut admin, request) = self.admin(0, StatusRequest {})?;
        let status = admin.status(request).await.ok()?.into_inner();
        let down = status.nodes.iter().filter(|node| node.state != "up").map(|node| node.name.clone());
        let faults = status.nodes.iter().flat_map(|node| &node.faults).map(|fault| fault.text.clone());
        let calls_shards_lost = status.shards.iter().any(|shard| !shard.quorum);
        Some(Diagnosis { complaints: down.chain(faults).collect(), calls_shards_lost })
    }
}
