//! Oracles for what must happen exactly once: payments, sign-in codes and the updates of a bot. Random commands and late
//! retries meet faults on four replicas. Each oracle must also find a planted bug.

mod bot_inbox;
mod codes;
mod payments;

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{
    command,
    effect::Outcome,
    planted::{Bug, plant},
};
use stentor_proto::internal::command::Op;
use stentor_raft_store::ShardReader;

use super::{draw::Then, naive::bytes, replicas::Replicas, seeds, seen::APP};
use crate::support::{Place, simulate};

const STEPS: u64 = 200;
const SEEDS: std::ops::Range<u64> = 0..4;

/// A workload with its oracle.
trait Model: Default {
    /// The conversation or user of all commands.
    const TARGET: &str;

    /// The commands that come first.
    fn setup() -> Vec<Op> {
        Vec::new()
    }

    /// A new command.
    fn draw(&mut self, random: &mut StdRng, step: u64) -> Op;

    /// Checks an outcome against the earlier ones, and names the case.
    fn record(&mut self, op: &Op, outcome: &Outcome, now_ms: u64) -> Result<&'static str, String>;

    /// Checks that a replica has what was acknowledged.
    async fn check(&self, reader: &ShardReader, now_ms: u64) -> Result<(), String>;
}

fn ensure(holds: bool, violation: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(violation.to_owned()) }
}

/// Returns the cases that occurred, or the first violation.
async fn play<M: Model>(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let (mut replicas, mut random) = (Replicas::new(Place::twin).await, StdRng::seed_from_u64(seed));
    let (mut model, mut proposed, mut cases) = (M::default(), Vec::<Op>::new(), BTreeSet::new());
    let wrap = |op| [command::wrap(bytes(APP), bytes(M::TARGET), op)];
    for op in M::setup() {
        replicas.apply(&wrap(op), 1, Then::Nothing).await;
    }
    for step in 1..=STEPS {
        // A third of the commands are retries.
        let retry = proposed.iter().rev().take(8).nth(random.random_range(0..24)).cloned();
        let op = retry.unwrap_or_else(|| model.draw(&mut random, step));
        let (now_ms, fault) = (step * 1_000, Then::random(&mut random));
        let outcome = replicas.apply(&wrap(op.clone()), now_ms, fault).await.remove(0);
        let explain = |violation: String| format!("{violation}: {op:?}, {outcome:?}, {fault:?}; STENTOR_SEED={seed}");
        cases.insert(model.record(&op, &outcome, now_ms).map_err(explain)?);
        replicas.compare_outcomes().map_err(explain)?;
        if fault != Then::Nothing || step == STEPS {
            for reader in replicas.readers() {
                model.check(reader, now_ms).await.map_err(explain)?;
            }
        }
        proposed.push(op);
    }
    Ok(cases)
}

/// The oracle passes and meets all `cases`. With the bug, it reports the `violation`.
fn verify<M: Model>(cases: &[&str], bug: Bug, violation: &str) {
    let run = |seed| simulate(seed, play::<M>(seed));
    let reached: BTreeSet<&str> = seeds(SEEDS).flat_map(|seed| run(seed).unwrap()).collect();
    assert!(seeds(SEEDS) != SEEDS || cases.iter().all(|case| reached.contains(case)), "only {reached:?}");
    plant(Some(bug));
    let found: Vec<_> = SEEDS.filter_map(|seed| run(seed).err()).collect();
    plant(None);
    assert!(found.iter().any(|it| it.starts_with(violation)), "{bug:?} gives {found:?}");
}
