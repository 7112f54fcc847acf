//! The fault table. Each broker leads one of three data shards, and broker-2 also leads the meta shard.

use super::{
    Host,
    inject::Action::{self, *},
    machine::{Corruption, Knob::*},
    switch::Path,
};
use crate::invariants::availability::Expected;

const B1: Host = Host::broker(1);
const B2: Host = Host::broker(2);
const B3: Host = Host::broker(3);
const B4: Host = Host::broker(4);
const B5: Host = Host::broker(5);
const B6: Host = Host::broker(6);
const G1: Host = Host::gateway(1);
const G2: Host = Host::gateway(2);
const BROKERS: &[Host] = &[B1, B2, B3];
const NODES: &[Host] = &[B1, B2, B3, G1, G2];
const EIO: i64 = 5;
const ENOSPC: i64 = 28;

/// What users get under a fault of most nodes.
#[derive(Debug, Clone, Copy)]
pub(super) enum Service {
    /// Every shard still acknowledges sends.
    Slow,
    /// The diagnosis says that shards have no majority.
    Lost,
}

/// One fault.
#[derive(Debug, Clone)]
pub struct Row {
    /// Its name on the command line.
    pub name: &'static str,
    /// What happens.
    pub what: &'static str,
    /// Its deadline depends on the CPU, so no other row runs beside it.
    pub runs_alone: bool,
    pub(super) actions: Vec<Action>,
    pub(super) expected: Expected,
    pub(super) degraded: Option<Service>,
    /// The actions are repeated while the fault lasts.
    pub(super) repeats: bool,
    /// No election, restart or unready broker may happen.
    pub(super) is_calm: bool,
    pub(super) brokers: u8,
    /// The nodes' regions, as `cluster up` takes them. They are 60 ms apart.
    pub(super) regions: &'static str,
    /// Commands before the workload begins.
    pub(super) setup: &'static [&'static str],
    /// Checkpoints are frequent, logs short and snapshots slow.
    pub(super) has_short_logs: bool,
}

/// A fault under which all shards serve and all gateways stay ready.
fn row(name: &'static str, what: &'static str, actions: &[Action]) -> Row {
    let (actions, expected) = (actions.into(), Expected { serves: true, culprit: &[], stay_ready: &[0, 1] });
    Row {
        name,
        what,
        runs_alone: false,
        actions,
        expected,
        degraded: None,
        repeats: false,
        is_calm: false,
        brokers: 3,
        regions: "",
        setup: &[],
        has_short_logs: false,
    }
}

impl Row {
    fn names(self, culprit: &'static [&'static str]) -> Self {
        Self { expected: Expected { culprit, ..self.expected }, ..self }
    }

    fn may_stall(self) -> Self {
        Self { expected: Expected { serves: false, ..self.expected }, ..self }
    }

    fn degrades(self, service: Service) -> Self {
        Self { degraded: Some(service), ..self.may_stall() }
    }

    fn hits_gateway_1(self) -> Self {
        Self { expected: Expected { stay_ready: &[1], ..self.expected }, ..self }
    }

    fn hits_gateway_2(self) -> Self {
        Self { expected: Expected { stay_ready: &[0], ..self.expected }, ..self }
    }

    fn hits_gateways(self) -> Self {
        Self { expected: Expected { stay_ready: &[], ..self.expected }, ..self }
    }

    fn repeated(self) -> Self {
        Self { repeats: true, ..self }
    }

    fn calm(self) -> Self {
        Self { is_calm: true, ..self }
    }

    fn alone(self) -> Self {
        Self { runs_alone: true, ..self }
    }

    fn with_short_logs(self) -> Self {
        Self { has_short_logs: true, ..self }
    }

    /// The whole table.
    pub fn all() -> Vec<Self> {
        [processes(), partitions(), packets(), disks(), damage(), clocks(), operations(), regions(), clients()].concat()
    }

    /// A fault that no system survives: every fsync is skipped before a power loss. Its run must fail.
    pub fn skipped_fsync() -> Self {
        let actions = [Set(BROKERS, SyncsLie, 1), Wait(3_000), PowerLoss(BROKERS), ForgetSyncedPosition];
        row("skipped-fsync", "all brokers skip their fsyncs and lose power", &actions).may_stall()
    }
}

fn cycle(fault: fn(&'static [Host]) -> Action, nodes: &'static [Host]) -> [Action; 4] {
    [fault(nodes), Wait(500), Start(nodes), Wait(3_000)]
}

fn processes() -> Vec<Row> {
    let pauses = [500, 1_200, 4_000].map(|ms| [Lead(B2), Wait(2_000), Pause(B2), Wait(ms), Resume(B2)]).concat();
    vec![
        row("kill", "a broker is killed", &[Kill(&[B2])]).names(&["broker-2"]),
        row("kill-majority", "two brokers are killed", &[Kill(&[B2, B3])]).names(&["broker-2"]).degrades(Service::Lost),
        row("kill-all", "all brokers are killed, repeatedly", &cycle(Kill, BROKERS)).repeated().may_stall(),
        row("pause", "a broker is paused", &[Pause(B2)]).names(&["broker-2"]),
        row("pauses", "a leader is paused for 0.5 to 4 s, repeatedly", &pauses).repeated(),
        row("pause-gateway", "a gateway is paused", &[Pause(G2)]).names(&["gateway-2"]).hits_gateway_2(),
        row("gateway-loss", "a gateway is killed", &[Kill(&[G2])]).names(&["gateway-2"]).hits_gateway_2(),
        row("gateway-loss-all", "all gateways are killed, repeatedly", &cycle(Kill, &[G1, G2]))
            .repeated()
            .hits_gateways()
            .may_stall(),
    ]
}

fn partitions() -> Vec<Row> {
    let lost = Path { lost: 100, ..Path::default() };
    let cut = |one, other| Link(one, other, lost);
    let ring = [cut(&[B1], &[B3, B4]), cut(&[B2], &[B4, B5]), cut(&[B3], &[B5])];
    let flaps = [cut(&[B2], NODES), Wait(2_500), Link(&[B2], NODES, Path::default()), Wait(1_500)];
    let no_large = Path { drops: Some(|packet| packet.len() > 400), ..Path::default() };
    let no_syn = Path { drops: Some(|packet| packet[9] == 6 && packet.get(33) == Some(&2)), ..Path::default() };
    // Nodes listen on 127.0.0.1.
    let no_inbound = Path { drops: Some(|packet| packet[9] == 6 && packet[19] == 1), ..Path::default() };
    let firewall = [OneWay(NODES, &[B2], no_syn), Kill(&[B2]), Launch(B2)];
    vec![
        row("flapping", "a broker's links fail and return every 4 s", &flaps).repeated(),
        row("black-hole", "a broker's packets above 400 bytes are lost", &[Link(&[B2], BROKERS, no_large)])
            .names(&["broker-2"]),
        row("firewall", "a restarted broker can connect, but not be connected to", &firewall).names(&["broker-2"]),
        row("closed-ports", "a leader keeps only its outgoing connections", &[OneWay(NODES, &[B2], no_inbound)])
            .names(&["broker-2"]),
        row("partition", "a broker loses the other brokers", &[cut(&[B2], BROKERS)]).names(&["broker-2"]),
        row("one-way", "a broker receives nothing", &[OneWay(NODES, &[B2], lost)]).names(&["broker-2"]),
        row("bridge", "two brokers lose their link", &[cut(&[B1], &[B2])]).names(&["is down", "broker-1", "broker-2"]),
        Row { brokers: 5, ..row("ring", "five brokers reach only their neighbors", &ring).names(&["link", "is down"]) },
        row("gateway-link", "a gateway loses one broker", &[cut(&[G2], &[B2])]).names(&["gateway-2", "broker-2"]),
        row("gateway-cut", "a gateway loses all brokers", &[cut(&[G2], BROKERS)])
            .names(&["gateway-2"])
            .hits_gateway_2(),
        row("zone-cut", "a broker and a gateway lose the rest", &[cut(&[B2, G2], &[B1, B3, G1])])
            .names(&["broker-2", "gateway-2"])
            .hits_gateway_2(),
    ]
}

fn regions() -> Vec<Row> {
    let cut = |one, other| Link(one, other, Path { lost: 100, ..Path::default() });
    let stretched = |row: Row| Row { regions: "a,b,c", ..row };
    // The switch only waits until region a has all votes.
    let setup = &["admin region set --standby b", "admin region switch a"];
    let standby = |row: Row| Row { brokers: 6, regions: "a,b", setup, ..row };
    let switch = [Run("admin region switch b"), Wait(2_000), Run("admin region switch a")];
    vec![
        stretched(row("region-a", "region a of three is cut off", &[cut(&[B1, G1], &[B2, B3, G2])]))
            .names(&["broker-1"])
            .hits_gateway_1(),
        stretched(row("region-b", "region b of three is cut off", &[cut(&[B2, G2], &[B1, B3, G1])]))
            .names(&["broker-2"])
            .hits_gateway_2(),
        stretched(row("region-c", "region c of three is cut off", &[cut(&[B3], NODES)])).names(&["broker-3"]),
        standby(row("standby-cut", "the standby region is cut off", &[cut(&[B2, B4, B6, G2], &[B1, B3, B5, G1])]))
            .names(&["broker-2"])
            .hits_gateway_2(),
        standby(row("standby-hangs", "the disks of the standby region hang", &[Set(&[B2, B4, B6], IoHangs, 1)])),
        standby(row("region-switch", "primary and standby region change roles twice", &switch)),
    ]
}

fn packets() -> Vec<Row> {
    let far = |round_trip_ms: u64| Path { delay_ms: round_trip_ms / 2, ..Path::default() };
    let loss = |lost| [Link(NODES, NODES, Path { lost, ..Path::default() })];
    let messy = Path { jitter_ms: 100, repeated: 20, flipped: 1, ..far(100) };
    let modest = [Link(BROKERS, NODES, Path { lost: 1, ..far(80) }), Set(BROKERS, SyncMs, 200)];
    vec![
        row("far-broker", "a broker is 350 ms away", &[Link(&[B2], BROKERS, far(350))]).names(&["link", "broker-2"]),
        row("farther-broker", "a broker is 2 s away", &[Link(&[B2], NODES, far(2_000))]).names(&["broker-2"]),
        row("far-gateway", "a gateway is 2 s from one broker", &[Link(&[G2], &[B2], far(2_000))])
            .names(&["gateway-2", "broker-2"]),
        row("far-zone", "a broker and a gateway are 700 ms away", &[Link(&[B2, G2], &[B1, B3, G1], far(700))])
            .names(&["link", "broker-2"]),
        row("loss-10", "10 % of the packets are lost", &loss(10)).degrades(Service::Slow),
        row("loss-30", "30 % of the packets are lost", &loss(30)).may_stall().hits_gateways(),
        row("packets", "100 ± 50 ms each way, 20 % repeated, 1 % damaged", &[Link(NODES, NODES, messy)])
            .degrades(Service::Slow),
        row("no-false-alarm", "80 ms, 1 % loss and 200 ms fsyncs on all brokers", &modest).calm(),
    ]
}

fn disks() -> Vec<Row> {
    const DISK: &[&str] = &["disk of broker-2"];
    let spikes = [Set(&[B2], SyncsHang, 1), Wait(2_000), Set(&[B2], SyncsHang, 0), Wait(3_000)];
    vec![
        row("disk-spikes", "a broker's fsyncs hang for 2 s, repeatedly", &spikes).names(DISK).repeated().calm(),
        row("slow-disk", "a broker's fsyncs take 2 s", &[Set(&[B2], SyncMs, 2_000)]).names(DISK),
        row("slow-disks", "all fsyncs take 2 s", &[Set(BROKERS, SyncMs, 2_000)])
            .names(DISK)
            .degrades(Service::Slow)
            .calm(),
        row("hung-fsync", "a broker's fsyncs hang", &[Set(&[B2], SyncsHang, 1)]).names(DISK),
        row("hung-disk", "a broker's reads and writes hang", &[Set(&[B2], IoHangs, 1)]).names(DISK).with_short_logs(),
        row("failed-fsync", "a broker's fsyncs fail", &[Set(&[B2], SyncErrno, EIO)]).names(&["no answer", "broker-2"]),
        row("no-space", "a broker's writes fail", &[Set(&[B2], WriteErrno, ENOSPC)]).names(&["no answer", "broker-2"]),
    ]
}

fn damage() -> Vec<Row> {
    let damaged = |file, corruption| [Kill(&[B2]), Damage { node: B2, file, corruption }, Rebuild(B2)];
    let lies = [Set(&[B2], SyncsLie, 1), Wait(3_000), PowerLoss(&[B2]), Set(&[B2], SyncsLie, 0), Rebuild(B2)];
    // With slow fsyncs, there is always something to lose.
    let power = |nodes| [&[Set(nodes, SyncMs, 20), Wait(500)], &cycle(PowerLoss, nodes)[..]].concat();
    vec![
        row("power-loss", "a broker loses power, repeatedly", &power(&[B2])).repeated().with_short_logs(),
        row("power-loss-all", "all brokers lose power, repeatedly", &power(BROKERS))
            .repeated()
            .may_stall()
            .with_short_logs(),
        row("lying-fsync", "a broker skips its fsyncs and loses power", &lies),
        row("flip-log", "a bit of a broker's log flips", &damaged(".log", Corruption::Flip)),
        row("flip-table", "a bit of a table flips", &damaged(".sst", Corruption::Flip)).with_short_logs(),
        row("flip-manifest", "a bit of a manifest flips", &damaged("MANIFEST", Corruption::Flip)),
        row("truncate-log", "a broker's log is truncated", &damaged(".log", Corruption::Truncate)),
        row("roll-back-log", "a page of a broker's log rolls back", &damaged(".log", Corruption::RollBack)),
    ]
}

fn clocks() -> Vec<Row> {
    const YEAR_S: i64 = 365 * 86_400;
    let strobe = [600, -600].map(|seconds| [Set(&[B2, G2], ClockSeconds, seconds), Wait(300)]).concat();
    let drift = [Set(&[B2], DriftPercent, -50), Set(&[B3], DriftPercent, 100)];
    let away = [Set(&[B2], ClockSeconds, 2 * YEAR_S), Wait(5_000), Kill(&[B3])];
    vec![
        row("clock-broker", "a broker is 2 years ahead, and another is killed", &away).names(&["broker-2", "ahead"]),
        row("clock-gateway", "a gateway is 2 years ahead", &[Set(&[G2], ClockSeconds, 2 * YEAR_S)])
            .names(&["gateway-2", "ahead"]),
        row("clock-strobe", "two clocks jump by ± 600 s", &strobe).repeated().calm(),
        row("clock-drift", "two brokers' monotonic clocks run at half and double speed", &drift),
    ]
}

fn operations() -> Vec<Row> {
    let growth = [Run("cluster add --role broker"), Kill(&[B2]), Start(&[B2]), Run("cluster remove broker-4")];
    let transfers = [Lead(B1), Wait(1_000), Lead(B2), Kill(&[B3]), LeadDead(B3), Start(&[B3])];
    let snapshot =
        [Kill(&[B2]), Fill, Wait(6_000), AwaitSnapshot(B2), Kill(&[B2]), AwaitSnapshot(B2), Kill(&[B1]), Start(&[B1])];
    vec![
        row("membership", "a broker joins and leaves while another is killed", &growth),
        row("transfers", "leaders move, also to a dead broker", &transfers).repeated(),
        row("restarts", "all nodes restart in turn", &[B1, B2, B3, G1, G2].map(Restart)).repeated().hits_gateways(),
        row("snapshot", "a snapshot's receiver is killed, then its sender", &snapshot).may_stall().with_short_logs(),
    ]
}

fn clients() -> Vec<Row> {
    let replayed = Path { repeated: 100, repeat_after_ms: 3_000, ..Path::default() };
    vec![
        row("storm", "500 devices connect at once, repeatedly", &[Storm(500), Wait(1_000)]).repeated().alone(),
        row("slow-consumers", "20 devices stop reading a busy group", &[SlowConsumers(20)]),
        row("bad-frames", "connections send misplaced, truncated, huge and random frames", &[BadFrames]).repeated(),
        row("replay", "every packet of a client comes again after 3 s", &[OneWay(&[Host::CLIENTS], NODES, replayed)]),
    ]
}
