//! Runs every target on its seeds and on mutations of them, without a fuzzer. The inputs are the same in every run;
//! `STENTOR_FUZZ_RUNS` sets the number of mutations of the cheapest targets, and `STENTOR_FUZZ_TARGET` selects one.

use std::{env, hint::black_box, mem::discriminant, panic::catch_unwind};

use stentor_engine::effect::Outcome;
use stentor_fuzz::{
    TARGETS, Target, apply_all,
    cost::{MARK, expand},
    parsers, seeds,
};
use stentor_proto::internal::Command;

/// xorshift64*, so that a failure repeats.
struct Draw(u64);

impl Draw {
    fn next(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    fn below(&mut self, end: usize) -> usize {
        (self.next() % end.max(1) as u64) as usize
    }
}

fn mutate(draw: &mut Draw, bytes: &mut Vec<u8>, other: &[u8]) {
    for _ in 0..draw.below(4) + 1 {
        let at = draw.below(bytes.len());
        match draw.below(10) {
            0 if !bytes.is_empty() => bytes[at] ^= 1 << draw.below(8),
            1 if !bytes.is_empty() => bytes[at] = [0, 1, 0x7f, 0x80, 0xff][draw.below(5)],
            2 => bytes.truncate(at),
            3 => bytes.insert(at, draw.next() as u8),
            4 => bytes.extend_from_slice(&other[draw.below(other.len())..]),
            5 if bytes.len() >= 4 => {
                let at = draw.below(bytes.len() - 3);
                bytes[at..at + 4].copy_from_slice(&(draw.next() as u32 >> draw.below(32)).to_le_bytes());
            }
            6 | 7 => {
                drop(bytes.splice(at..at, other.iter().copied().skip(draw.below(other.len())).take(1 + draw.below(12))))
            }
            8 => drop(bytes.drain(at..bytes.len().min(at + 1 + draw.below(8)))),
            _ => bytes.extend((0..draw.below(40)).map(|_| draw.next() as u8)),
        }
    }
}

/// Marks one or two short parts for repetition.
fn mark_parts(draw: &mut Draw, bytes: &mut Vec<u8>) {
    let mut before = bytes.len();
    for _ in 0..=draw.below(2) {
        let end = draw.below(before + 1);
        before = end.saturating_sub(1 + draw.below(12));
        for at in [end, before] {
            bytes.splice(at..at, MARK.iter().copied());
        }
    }
}

#[test]
fn every_target_takes_its_seeds_and_their_mutations() {
    let runs: u64 = env::var("STENTOR_FUZZ_RUNS").ok().and_then(|n| n.parse().ok()).unwrap_or(5_000);
    let (only, mut findings) = (env::var("STENTOR_FUZZ_TARGET").ok(), Vec::new());
    for target in TARGETS.iter().filter(|target| only.as_ref().is_none_or(|name| name == target.name)) {
        let (mut draw, templates, began) = (Draw(1), (target.seeds)(), std::time::Instant::now());
        let seeds: Vec<_> = templates.iter().map(|template| expand(template, 0)).collect();
        let mutations = (0..runs * 50 / target.micros_per_byte.max(50)).map(|run| {
            let mut bytes = seeds[draw.below(seeds.len())].clone();
            let other = &seeds[draw.below(seeds.len())];
            // Few inputs are grown, since each costs as much as hundreds of others. Half of those are valid seeds.
            if run % 500 != 0 {
                mutate(&mut draw, &mut bytes, other);
            }
            if run % 250 == 0 {
                mark_parts(&mut draw, &mut bytes);
            }
            bytes
        });
        let failed =
            templates.into_iter().chain(mutations).filter(|input| catch_unwind(|| target.check(input)).is_err());
        findings.extend(failed.take(5).map(|input| format!("{}: {}", target.name, input.escape_ascii())));
        println!("{}: {:.1?}", target.name, began.elapsed());
    }
    assert!(findings.is_empty(), "{}", findings.join("\n"));
}

#[test]
fn quadratic_time_and_memory_are_findings() {
    let passes = |run| {
        catch_unwind(|| {
            Target { name: "planted", run, seeds: Vec::new, micros_per_byte: 1_000 }.check("¦ä¦".as_bytes())
        })
        .is_ok()
    };
    assert!(passes(|data| drop(black_box(data.repeat(100)))));
    assert!(!passes(|data| drop(black_box(data.repeat(data.len() / 300)))));
    assert!(!passes(|data| data.chunks(16).for_each(|_| _ = black_box(str::from_utf8(black_box(data))))));
}

#[test]
fn the_seeds_of_parsers_reach_their_results() {
    let each = |seeds: Vec<Vec<u8>>| seeds.into_iter().map(|seed| expand(&seed, 0));
    for seed in each(seeds::slack()) {
        assert!(stentor_slack::message(&seed, 1_000).is_ok(), "{}", seed.escape_ascii());
    }
    for seed in each(seeds::xmpp_event()) {
        assert!(stentor_xmpp::fuzz::event(&seed).contains("<body"), "{}", seed.escape_ascii());
    }
    for seed in each(seeds::xmpp_stanzas()) {
        let written = stentor_xmpp::fuzz::stanzas(&seed);
        let has_result = !seed.starts_with(b"<iq") || written.contains("type='result'");
        assert!(has_result && !written.contains("<error"), "{}: {written}", seed.escape_ascii());
    }
    for seed in each(seeds::import()) {
        assert!(parsers::importable(&seed).unwrap() > 0, "{}", seed.escape_ascii());
    }
}

#[test]
fn every_operation_has_a_seed() {
    let seeded: Vec<_> = seeds::commands().iter().filter_map(|command| command.op.as_ref().map(discriminant)).collect();
    let all: Vec<_> = seeds::each_field::<Command>().filter_map(|command| command.op).collect();
    assert!(seeded.iter().all(|op| all.iter().any(|known| discriminant(known) == *op)), "the enumeration misses some");
    let missing: Vec<_> = all.iter().filter(|op| !seeded.contains(&discriminant(op))).collect();
    assert!(missing.is_empty(), "add these to raft-store/tests/operations/script.rs: {missing:?}");
}

#[test]
fn no_seed_is_refused() {
    let is_refused = |outcome: &Outcome| matches!(outcome, Outcome::Refused { .. } | Outcome::Barred { .. });
    let all = seeds::commands().into_iter().zip(apply_all(seeds::commands()).1);
    let refused = all.filter(|(_, outcomes)| outcomes.is_empty() || outcomes.iter().any(is_refused));
    let refused: Vec<_> = refused.map(|(command, outcomes)| format!("{:?}: {outcomes:?}", command.op)).collect();
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}
