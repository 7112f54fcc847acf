//! The libFuzzer binary that `tests/fuzz.sh` runs. `STENTOR_FUZZ_TARGET` names the target; without it, the binary lists
//! all targets. It first writes the target's seeds into the folder `STENTOR_FUZZ_CORPUS`, if that is set.

#![no_main]

use std::{env, fs, path::Path, process, sync::LazyLock};

use stentor_fuzz::{TARGETS, Target};

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let Ok(name) = env::var("STENTOR_FUZZ_TARGET") else {
        TARGETS.iter().for_each(|target| println!("{}", target.name));
        process::exit(0);
    };
    TARGETS.iter().find(|target| target.name == name).expect("STENTOR_FUZZ_TARGET names no target")
});

fn write_seeds(target: &Target) {
    let Some(corpus) = env::var_os("STENTOR_FUZZ_CORPUS") else { return };
    for (n, seed) in (target.seeds)().iter().enumerate() {
        fs::write(Path::new(&corpus).join(format!("seed-{n}")), seed).expect("cannot write to STENTOR_FUZZ_CORPUS");
    }
}

libfuzzer_sys::fuzz_target!(init: write_seeds(&TARGET), |data: &[u8]| TARGET.check(data));
