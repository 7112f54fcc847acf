//! Applies random commands of several users to four replicas, which must stay identical and match a model of what
//! readers see. A failing seed prints a minimized list of commands; `STENTOR_SEED=N` runs one seed.

mod cards;
mod churn;
mod consent;
mod coverage;
mod dead_ends;
mod draw;
mod encryption;
mod erasure;
mod exactly_once;
mod feed;
mod files;
mod general;
mod guard;
mod imported;
mod inbox;
mod keys;
mod lifetime;
mod live;
mod meaning;
mod naive;
mod replicas;
mod rescued;
mod rtc;
mod rules;
mod sandbox;
#[allow(unreachable_pub, reason = "the fuzz crate exports its functions")]
mod script;
mod seen;
mod visibility;
mod world;

use std::{
    collections::BTreeSet,
    env,
    ops::Range,
    panic::{AssertUnwindSafe, catch_unwind},
};

use draw::{Step, Then, proposed, steps};
use naive::Naive;
use replicas::Replicas;
use stentor_engine::effect::Outcome;

use crate::support::{Place, simulate};

/// The same on every machine; `STENTOR_SEEDS=FROM..TO` runs others.
const SEEDS: Range<u64> = 0..40;
/// Runs that may be made to shorten a failed one.
const SHORTENING: usize = 150;

/// What was answered in a run: reasons, and the number of repeats.
type Reached = (BTreeSet<&'static str>, usize);

/// Plays the steps; what is wrong, if anything is.
async fn play(steps: &[Step], place: fn() -> Place) -> Result<Reached, String> {
    let (mut replicas, mut naive) = (Replicas::new(place).await, Naive::default());
    let (mut open, mut reached) = (Vec::new(), Reached::default());
    for step in steps.iter().chain([&Step::Apply(1, Then::Compare)]) {
        let (after_ms, then) = match step {
            Step::Ask(id, head, op) => {
                open.push((id, *head, op));
                continue;
            }
            &Step::Apply(after_ms, then) => (after_ms, then),
        };
        naive.now += after_ms;
        let (mut commands, mut wanted) = (Vec::new(), Vec::new());
        for (id, head, op) in open.drain(..) {
            if let Some(command) = proposed(id, head, op, &naive) {
                wanted.extend(naive.apply(&command).into_iter().map(|answer| (answer, op)));
                commands.push(command);
            }
        }
        let outcomes = replicas.apply(&commands, naive.now, then).await;
        if outcomes.len() != wanted.len() {
            return Err(format!("{} outcomes instead of {}", outcomes.len(), wanted.len()));
        }
        for (outcome, (answer, op)) in outcomes.iter().zip(&wanted) {
            if !answer.is(outcome) {
                return Err(format!("{op:?}\n  has the outcome {outcome:?}\n  and not {answer:?}"));
            }
            match outcome {
                Outcome::Refused { reason, .. } | Outcome::Barred { reason, .. } => {
                    reached.0.insert(reason.code());
                }
                Outcome::Accepted { repeat: true, .. } => reached.1 += 1,
                _ => {}
            }
        }
        match then {
            Then::Checkpoint => replicas.stored(&naive.conversations).await?,
            Then::Compare => {
                replicas.compare().await?;
                shown(&replicas, &naive).await?;
            }
            _ => {}
        }
    }
    replicas.end(&naive.conversations).await.map(|()| reached)
}

/// What readers see is what the model says.
async fn shown(replicas: &Replicas, naive: &Naive) -> Result<(), String> {
    for (id, _) in draw::CONVERSATIONS {
        let shown = seen::conversation(replicas.reader(), id).await.unwrap_or_default();
        let wanted = naive.conversations.get(id).map(|there| there.shown.clone()).unwrap_or_default();
        for (seq, (event, wanted)) in (1..).zip(shown.events.iter().zip(&wanted.events)) {
            if event != wanted {
                return Err(format!("event {seq} of {id} is shown as\n  {event:?}\n  and not as\n  {wanted:?}"));
            }
        }
        if shown != wanted {
            let without = |shown: naive::Shown| naive::Shown { events: Vec::new(), ..shown };
            return Err(format!("{id} is shown as\n  {:?}\n  and not as\n  {:?}", without(shown), without(wanted)));
        }
    }
    Ok(())
}

fn judge(seed: u64, steps: &[Step]) -> Result<Reached, String> {
    let played = catch_unwind(AssertUnwindSafe(|| simulate(seed, play(steps, Place::twin))));
    played.unwrap_or_else(|panic| Err(panic.downcast_ref::<String>().cloned().unwrap_or_else(|| "a panic".into())))
}

/// Leaves out what is not needed to fail: whole conversations, then half of the steps at a time, in the end single ones. The last
/// ones first, since all that follows an event is about other ones without it.
fn shortened(seed: u64, mut steps: Vec<Step>) -> Vec<Step> {
    let mut runs = 0;
    let mut fails = |steps: &[Step]| {
        runs += 1;
        runs <= SHORTENING && judge(seed, steps).is_err()
    };
    for (id, _) in draw::CONVERSATIONS {
        let is_other = |step: &&Step| !matches!(step, Step::Ask(of, ..) if *of == id);
        let others: Vec<Step> = steps.iter().filter(is_other).cloned().collect();
        if fails(&others) {
            steps = others;
        }
    }
    let mut size = steps.len() / 2;
    while size > 0 {
        let mut end = steps.len();
        while end > 0 {
            let from = end.saturating_sub(size);
            let fewer = [&steps[..from], &steps[end..]].concat();
            if fails(&fewer) {
                steps = fewer;
            }
            end = from;
        }
        size /= 2;
    }
    steps
}

/// The seed, the commands and what is wrong with them.
fn report(seed: u64, steps: Vec<Step>) -> String {
    let steps = shortened(seed, steps);
    let what = judge(seed, &steps).err().unwrap_or_default();
    let lines: Vec<_> = steps.iter().map(|step| format!("  {step:?}").replace(&draw::filling(), "…")).collect();
    format!("seed {seed}:\n{}\n{what}\nagain: STENTOR_SEED={seed}", lines.join("\n"))
}

/// The seeds of `STENTOR_SEED` or `STENTOR_SEEDS`, or else the default.
fn seeds(default: Range<u64>) -> Range<u64> {
    let chosen = env::var("STENTOR_SEED").ok().map(|seed| seed.parse::<u64>().unwrap());
    let given = env::var("STENTOR_SEEDS").map_or(default, |given| {
        let (from, to) = given.split_once("..").unwrap();
        from.parse().unwrap()..to.parse().unwrap()
    });
    chosen.map_or(given, |seed| seed..seed + 1)
}

#[test]
fn replicas_stay_equal_and_readers_see_what_the_manual_says() {
    let (seeds, mut reached) = (seeds(SEEDS), Reached::default());
    for seed in seeds.clone() {
        let steps = steps(seed);
        match judge(seed, &steps) {
            Ok((reasons, repeats)) => {
                reached.0.extend(reasons);
                reached.1 += repeats;
            }
            Err(_) => panic!("{}", report(seed, steps)),
        }
    }
    println!("seeds {seeds:?}, {} repeats, {:?}", reached.1, reached.0);
    assert!(seeds.count() == 1 || reached.1 > 20, "{} repeats", reached.1);
}

/// The same on real databases, where deleted contents leave blocks by another way.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_on_real_disks_stay_equal() {
    for seed in 0..2 {
        play(&steps(seed), Place::real).await.unwrap_or_else(|what| panic!("seed {seed}: {what}"));
    }
}
