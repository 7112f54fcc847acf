//! Checks that decisions stay free of I/O, clocks and randomness, and that the state machine imports no other decisions.

use std::{collections::BTreeSet, path::PathBuf};

use super::{SHIPPED, code, dependencies, folder, import_problem, is_test, manifest, members, none, root, sources};

/// The crates that only decide.
const CRATES: &[&str] = &["content", "control", "engine", "flow", "session"];

/// The modules that decide beside their drivers.
const MODULES: &[&str] = &[
    "crates/api/src/decisions",
    "crates/gossip/src/protocol",
    "crates/worker/src/decisions",
    "extensions/bots/src/decisions",
    "extensions/push/src/decisions",
    "extensions/webhooks/src/decisions",
];

/// The libraries that decisions may use. None does I/O, waits or has a source of randomness.
const LIBRARIES: &[&str] = &[
    "bytes",
    "cfg-if",
    "crc32fast",
    "foca",
    "foldhash",
    "hashbrown",
    "prost",
    "rand_core",
    "serde",
    "serde_json",
    "sha2",
    "stentor-proto",
    "thiserror",
    "twox-hash",
];

/// Turns on the bans of `clippy.toml`.
const BANS: &str = "\n#![deny(clippy::disallowed_methods, clippy::disallowed_types)]\n";

fn is_pure(library: &str) -> bool {
    LIBRARIES.contains(&library) || library.strip_prefix("stentor-").is_some_and(|name| CRATES.contains(&name))
}

fn shipped(member: &str) -> impl Iterator<Item = String> + use<> {
    // Only `cargo bench` turns criterion on.
    dependencies(member, SHIPPED).into_iter().map(|(name, _)| name).filter(|name| name != "criterion")
}

/// So only an edit in `crates/engine/` or `proto/` can change what `apply` does.
#[test]
fn the_state_machine_imports_no_other_decisions() {
    for other in ["session", "control", "gossip", "api", "worker", "push", "webhooks", "bots"] {
        assert!(["engine", "content"].iter().all(|member| import_problem(member, other).is_some()), "{other}");
    }
    // Only its tests may read a node's tuning values.
    let ours: BTreeSet<_> = shipped("engine").filter(|name| name.starts_with("stentor-")).collect();
    assert_eq!(Vec::from_iter(ours), ["stentor-content", "stentor-proto"]);
}

#[test]
fn crates_of_decisions_use_nothing_that_acts() {
    none(CRATES.iter().flat_map(|member| {
        shipped(member).filter(|name| !is_pure(name)).map(move |name| format!("{member} must not use {name}"))
    }));
}

/// Their crate has libraries for the driver too. Of those they may name only other modules of decisions.
#[test]
fn modules_of_decisions_use_nothing_that_acts() {
    let mut problems = Vec::new();
    for module in MODULES {
        let member = members().into_iter().find(|member| root().join(module).starts_with(folder(member))).unwrap();
        let acting: Vec<_> = shipped(&member).filter(|name| !is_pure(name)).map(|it| it.replace('-', "_")).collect();
        for file in sources().into_iter().filter(|file| file.starts_with(module) && !is_test(file)) {
            let code = code(&file);
            let paths =
                code.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)).filter_map(|it| it.split_once("::"));
            let driving = paths.filter(|(_, rest)| !rest.starts_with("decisions") && !rest.starts_with("protocol"));
            let used = driving.filter(|(library, _)| acting.iter().any(|it| it == library));
            problems.extend(used.map(|(library, _)| format!("{} must not use {library}", file.display())));
        }
    }
    none(problems);
}

#[test]
fn decisions_are_under_the_bans() {
    let clippy = manifest(&root().join("clippy.toml"));
    let bans = ["disallowed-methods", "disallowed-types"].into_iter().flat_map(|key| clippy[key].as_array().unwrap());
    let banned: BTreeSet<_> = bans.map(|ban| ban["path"].as_str().unwrap()).collect();
    let needed = [
        "std::time::Instant::now",
        "std::time::SystemTime::now",
        "std::thread::spawn",
        "std::collections::HashMap",
        "std::collections::HashSet",
    ];
    none(needed.iter().filter(|path| !banned.contains(*path)).map(|path| format!("clippy.toml must ban {path}")));

    let crates = CRATES.iter().map(|member| folder(member).join("src/lib.rs"));
    let modules = MODULES.iter().map(|module| PathBuf::from(module).join("mod.rs"));
    let unbanned = crates.chain(modules).filter(|file| !code(file).contains(BANS));
    none(unbanned.map(|file| format!("{} must have {}", file.display(), BANS.trim())));
    // Clippy would read it instead of the root's.
    let own = members().into_iter().filter(|member| folder(member).join("clippy.toml").exists());
    none(own.map(|member| format!("{member} must have no clippy.toml")));
}
