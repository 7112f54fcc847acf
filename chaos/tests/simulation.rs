//! Simulated clusters under faults and splits: 60 seeds, every tenth twice to check that it repeats bit for bit. `STENTOR_SEED=N`
//! runs one seed and prints its report; `STENTOR_SEEDS=FROM..TO` runs others.

#![allow(clippy::unwrap_used, clippy::panic)]

use std::{
    collections::BTreeSet,
    env,
    ops::Range,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use stentor_chaos::{
    invariants::availability::Expected,
    sim::{Aim, Cluster, Fault, Plan, Report, Schedule, SplitStep, Step, Victim, lasting_faults, run},
    workload,
};
use stentor_transport::sim::Death;

const SEEDS: Range<u64> = 0..60;
/// Runs are single-threaded; so many of them at a time.
const THREADS: usize = 2;

/// Runs a seed, and again where that is due.
fn judged(seed: u64, twice: bool) -> (Report, Option<String>) {
    let plan = Plan { lines: twice, ..Plan::of(seed) };
    let report = run(seed, &plan);
    let mut wrong = (!report.violations.is_empty()).then(|| report.to_string());
    if twice {
        let again = run(seed, &plan);
        if again.hash != report.hash {
            wrong = Some(format!("{report}does not repeat: {}", parting(&report, &again)));
        }
    }
    (report, wrong)
}

/// Where two runs of a seed part.
fn parting(one: &Report, other: &Report) -> String {
    let at = one.lines.iter().zip(&other.lines).position(|(a, b)| a != b);
    let Some(at) = at else { return format!("one has {} notes, the other {}", one.notes, other.notes) };
    let around = |lines: &[String]| lines[at.saturating_sub(5)..lines.len().min(at + 3)].join("\n    ");
    format!("they part at note {at}:\n    {}\n  and\n    {}", around(&one.lines), around(&other.lines))
}

/// The seeds that the environment names, or else these.
fn seeds_or(default: Range<u64>) -> Range<u64> {
    if let Ok(seed) = env::var("STENTOR_SEED") {
        return seed.parse().unwrap()..seed.parse::<u64>().unwrap() + 1;
    }
    let Ok(given) = env::var("STENTOR_SEEDS") else { return default };
    let (from, to) = given.split_once("..").unwrap();
    from.parse().unwrap()..to.parse().unwrap()
}

/// Whether the seeds must reach every step of a workload. The default ones do, and so do 1,000 others; a few fresh ones may not.
fn must_reach_every_step() -> bool {
    seeds_or(0..1_000).count() >= 1_000
}

#[test]
fn seeds_keep_every_promise_and_repeat_bit_for_bit() {
    if let Ok(seed) = env::var("STENTOR_SEED") {
        let (report, wrong) = judged(seed.parse().unwrap(), true);
        let words = env::var("STENTOR_NOTES").unwrap_or_default();
        let is_wanted = |line: &&String| words.split_terminator(',').any(|word| line.contains(word));
        report.lines.iter().filter(is_wanted).for_each(|line| println!("{line}"));
        println!("{report}");
        return assert!(wrong.is_none(), "{}", wrong.unwrap());
    }
    let (seeds, next) = (seeds_or(SEEDS), AtomicU64::new(seeds_or(SEEDS).start));
    let began = Instant::now();
    let totals = Mutex::new(Totals::default());
    let worker = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            let twice = seed % 10 == 0;
            let (report, problem) = judged(seed, twice);
            let mut totals = totals.lock().unwrap();
            totals.simulated += report.simulated * if twice { 2 } else { 1 };
            totals.events += report.judged.events;
            totals.splits += report.splits;
            totals.hits.extend(report.hits);
            if let Some(problem) = problem {
                // At once: a run that is cut short has still said what it found.
                eprintln!("{problem}  again: STENTOR_SEED={seed} cargo test -p stentor-chaos --test simulation\n");
                totals.wrong.push(seed);
            }
        }
    };
    thread::scope(|scope| (0..THREADS).for_each(|_| drop(scope.spawn(worker))));
    let Totals { wrong, simulated, events, splits, hits } = totals.into_inner().unwrap();
    println!(
        "{} simulated s, {events} events and {splits} splits in {:.1} s on {THREADS} threads",
        simulated.as_secs(),
        began.elapsed().as_secs_f64()
    );
    let counts = print_hits(&hits);
    assert!(events > 0, "nothing was looked at");
    assert!(wrong.is_empty(), "these seeds failed (see above): {wrong:?}");
    let seeds = seeds.end - seeds.start;
    assert!(seeds < 60 || counts.iter().all(|of_step| of_step.iter().any(|&n| n > 0)), "no crash has hit a step");
    assert!(seeds < 1_000 || counts.iter().flatten().all(|&n| n > 0), "a victim or a kind of crash has missed a step");
}

#[derive(Default)]
struct Totals {
    wrong: Vec<u64>,
    simulated: Duration,
    events: u64,
    splits: usize,
    hits: Vec<Aim>,
}

/// Prints and returns the crashes of each step of a split, by victim and kind.
fn print_hits(hits: &[Aim]) -> [Vec<usize>; SplitStep::ALL.len()] {
    println!("crashes at the steps of splits, as kills/power losses:");
    SplitStep::ALL.map(|step| {
        let count =
            |victim, death| hits.iter().filter(|it| (it.step, it.victim, it.death) == (step, victim, death)).count();
        let counts = Victim::DRAWN.map(|victim| (victim, count(victim, Death::Process), count(victim, Death::Power)));
        let cells = counts.map(|(victim, kills, cuts)| format!("{victim:?} {kills}/{cuts}"));
        println!("  {:<13} {}", format!("{step:?}"), cells.join(", "));
        counts.into_iter().flat_map(|(_, kills, cuts)| [kills, cuts]).collect()
    })
}

/// Calls with little else, under the faults and splits of each seed. `STENTOR_SEEDS` runs others.
#[test]
fn calls_keep_their_rules_and_take_every_step() {
    let workload = workload::Plan { operations: 1, ..workload::Plan::small(0) };
    let plan = Plan { calls: true, background: false, shards: 1, splits: 2, workload, ..Plan::default() };
    let mut steps = BTreeSet::new();
    for seed in seeds_or(0..13) {
        let report = run(seed, &plan);
        assert!(report.violations.is_empty(), "{report}");
        steps.extend(report.call_steps);
    }
    println!("{steps:?}");
    let ends = ["HungUp", "Missed", "Cancelled", "Timeout"].map(|reason| format!("Ended {reason}"));
    let others = ["Left HungUp", "Left Timeout", "Left Removed", "CALL_FULL", "CALL_ANSWERED", "CALL_ENDED"];
    for step in ends.iter().map(String::as_str).chain(others) {
        assert!(steps.contains(step) || !must_reach_every_step(), "no seed has reached {step}");
    }
}

/// Racing commits with little else, under the faults and splits of each seed. `STENTOR_SEEDS` runs others.
#[test]
fn commits_keep_their_order() {
    let workload = workload::Plan { operations: 1, ..workload::Plan::small(0) };
    let plan = Plan { commits: true, background: false, shards: 1, splits: 2, workload, ..Plan::default() };
    let mut steps = BTreeSet::new();
    for seed in seeds_or(0..3) {
        let report = run(seed, &plan);
        assert!(report.violations.is_empty(), "{report}");
        steps.extend(report.call_steps);
    }
    for step in ["committed", "WRONG_EPOCH", "COMMIT_NEEDED"] {
        assert!(steps.contains(step) || !must_reach_every_step(), "no seed has reached {step}");
    }
}

/// Even seeds upgrade from apply level 5. `STENTOR_SEEDS` runs others.
#[test]
fn revocations_keep_tokens_out() {
    for report in seeds_or(0..4).map(|seed| run(seed, &Plan::of_revocations(seed % 2 == 0))) {
        assert!(report.violations.is_empty(), "{report}");
    }
}

/// The brokers start from a checkpoint that lacks the revocation, and the gateways have forgotten it too.
#[test]
fn a_revocation_holds_while_all_nodes_recover_from_a_crash() {
    let (at, down, death) = (Duration::from_secs(1), Duration::from_secs(1), Death::Process);
    let gateways = (0..2).map(|gateway| Fault::GatewayLoss { gateway, death, down });
    let faults = gateways.chain([Fault::Crash { brokers: vec![0, 1, 2], death, down }]);
    let schedule = Some(Schedule(faults.map(|fault| Step { at, fault }).collect()));
    let plan = Plan { schedule, ..Plan::of_revocations(false) };
    let violations: Vec<_> = (0..6).map(|seed| run(seed, &plan).violations).collect();
    assert!(violations.iter().all(Vec::is_empty), "{violations:?}");
}

/// Slow ways and disks hold up answers until others have overtaken them: devices that are added and removed all the time
/// ask for their counts, and hear of them on two ways at once. No send may be reported as refused that is an event.
#[test]
fn devices_that_hardly_pause_keep_every_promise_while_slow_brokers_restart() {
    let ms = Duration::from_millis;
    let lasts = ms(14_000);
    let disks = (0..3).map(|broker| Fault::SlowDisk { broker, sync: ms(200), lasts });
    let network = Fault::BadNetwork { max: ms(100), lost_per_mille: 0, lasts };
    let slow = disks.chain([network]).map(|fault| Step { at: ms(1_000), fault });
    let restart = |n: u64| Fault::Restart { broker: n as usize % 3, down: ms(200) };
    let restarts = (0..12).map(|n| Step { at: ms(2_000 + 1_000 * n), fault: restart(n) });
    let schedule = Some(Schedule(slow.chain(restarts).collect()));
    let workload = workload::Plan { users: 6, operations: 600, pause: ms(5), ..workload::Plan::small(0) };
    let plan = Plan { schedule, workload, shards: 1, park_after: Duration::ZERO, background: false, ..Plan::default() };
    for seed in seeds_or(8..13) {
        let report = run(seed, &plan);
        assert!(report.violations.is_empty(), "{report}");
    }
}

/// Two brokers join, those that are away for 2 s are replaced, and come back to replicas that others have: every few seconds
/// of each run shards change their members, under all the other faults.
#[test]
fn clusters_that_grow_and_replace_their_brokers_keep_every_promise() {
    let plan = Plan { brokers: 5, joining: 2, replace_after: Duration::from_secs(2), ..Plan::default() };
    let seeds: Vec<u64> = seeds_or(0..24).collect();
    let wrong: Vec<String> = thread::scope(|scope| {
        let some = |part: usize| seeds.iter().copied().skip(part).step_by(THREADS).collect::<Vec<_>>();
        let judge = |seeds: Vec<u64>| seeds.into_iter().map(|seed| run(seed, &plan)).collect::<Vec<Report>>();
        let workers: Vec<_> = (0..THREADS).map(|part| scope.spawn(move || judge(some(part)))).collect();
        let reports = workers.into_iter().flat_map(|worker| worker.join().unwrap());
        reports.filter(|report| !report.violations.is_empty()).map(|report| report.to_string()).collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The usual faults and splits, with 60 ms between all brokers. `STENTOR_SEEDS` runs others.
#[test]
fn three_regions_keep_every_promise() {
    let plan = Plan { regions: &["a", "b", "c"], shards: 1, splits: 2, background: false, ..Plan::default() };
    for report in seeds_or(0..2).map(|seed| run(seed, &plan)) {
        assert!(report.violations.is_empty(), "{report}");
    }
}

#[test]
fn a_cluster_serves_and_tells_the_truth_while_a_fault_lasts() {
    let mut wrong = Vec::new();
    let plans = lasting_faults(Duration::from_secs(15));
    for (name, plan) in &plans {
        let failed = seeds_or(0..1).take(20).map(|seed| run(seed, plan)).filter(|report| !report.violations.is_empty());
        wrong.extend(failed.map(|report| format!("{name}: {report}")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let (_, plan) = &plans[1];
    assert_eq!(run(0, plan).hash, run(0, plan).hash, "a run with gossip does not repeat");
}

/// Broker-1 reaches no other broker, so its diagnosis (T) cannot be right.
#[test]
fn an_unreachable_broker_keeps_leading_while_the_others_are_apart() {
    let ([one, to, other], lasts) = ([0, 1, 2].map(Cluster::broker_ip), Duration::from_secs(15));
    let closed = |from| Fault::Firewall { from, to, lasts };
    let faults = vec![Fault::Link { one, other, round_trip: None, lasts }, closed(one), closed(other)];
    let mut plan = Plan::monitored(faults, Expected { serves: true, ..Expected::default() });
    // The link fails first. Otherwise the only broker that can ask for votes may lack an entry that both others have.
    plan.schedule.as_mut().unwrap().0[0].at -= Duration::from_millis(200);
    for report in seeds_or(0..2).map(|seed| run(seed, &plan)) {
        assert!(report.violations.iter().all(|violation| violation.contains("are called lost")), "{report}");
    }
}
