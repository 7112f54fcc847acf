//! Runs every target on its seeds and on mutations of them, without a fuzzer. The inputs are the same in every run;
//! `STENTOR_FUZZ_RUNS` sets the number of mutations per target.

use std::mem::discriminant;

use stentor_engine::effect::Outcome;
use stentor_fuzz::{TARGETS, Target, apply_all, seeds};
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
        match draw.below(7) {
            0 if !bytes.is_empty() => bytes[at] ^= 1 << draw.below(8),
            1 if !bytes.is_empty() => bytes[at] = [0, 1, 0x7f, 0x80, 0xff][draw.below(5)],
            2 => bytes.truncate(at),
            3 => bytes.insert(at, draw.next() as u8),
            4 => bytes.extend_from_slice(&other[draw.below(other.len())..]),
            5 if bytes.len() >= 4 => {
                let at = draw.below(bytes.len() - 3);
                bytes[at..at + 4].copy_from_slice(&(draw.next() as u32 >> draw.below(32)).to_le_bytes());
            }
            _ => bytes.extend((0..draw.below(40)).map(|_| draw.next() as u8)),
        }
    }
}

#[test]
fn every_target_takes_its_seeds_and_their_mutations() {
    let runs = std::env::var("STENTOR_FUZZ_RUNS").ok().and_then(|n| n.parse().ok()).unwrap_or(5_000);
    for Target { name, run, seeds } in TARGETS {
        println!("{name}");
        let (mut draw, seeds) = (Draw(1), seeds());
        seeds.iter().for_each(|seed| run(seed));
        for _ in 0..runs {
            let mut bytes = seeds[draw.below(seeds.len())].clone();
            let other = &seeds[draw.below(seeds.len())];
            mutate(&mut draw, &mut bytes, other);
            run(&bytes);
        }
    }
}

#[test]
fn every_operation_has_a_seed() {
    let seeded: Vec<_> = seeds::commands().iter().filter_map(|command| command.op.as_ref().map(discriminant)).collect();
    let all: Vec<_> = seeds::each_field::<Command>().filter_map(|command| command.op).collect();
    assert!(seeded.iter().all(|op| all.iter().any(|known| discriminant(known) == *op)), "the enumeration misses some");
    let missing: Vec<_> = all.iter().filter(|op| !seeded.contains(&discriminant(op))).collect();
    assert!(missing.is_empty(), "add these to chaos/fuzz/src/seeds.rs: {missing:?}");
}

#[test]
fn no_seed_is_refused() {
    let is_refused = |outcome: &Outcome| matches!(outcome, Outcome::Refused { .. } | Outcome::Barred { .. });
    let all = seeds::commands().into_iter().zip(apply_all(seeds::commands()).1);
    let refused = all.filter(|(_, outcomes)| outcomes.is_empty() || outcomes.iter().any(is_refused));
    let refused: Vec<_> = refused.map(|(command, outcomes)| format!("{:?}: {outcomes:?}", command.op)).collect();
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}
