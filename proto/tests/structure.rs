//! Checks the workspace's structure from its sources: dependencies between crates, and the rules for every file. It
//! lives in this crate because all others depend on it.

// Helpers of tests are outside of what clippy takes for tests.
#![allow(clippy::unwrap_used, clippy::panic)]

#[path = "structure/broker_imports.rs"]
mod broker_imports;
#[path = "structure/decisions.rs"]
mod decisions;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use toml::{Table, Value};

/// The top-level folders with crates, from the lowest layer up (docs/internals/architecture.md, "Layout"). A crate imports only
/// from its own folder and from lower layers, so folders form no cycle and the core imports no extension.
const LAYERS: &[&[&str]] = &[
    &["proto"],
    &["crates"],
    &["raft-store", "client"],
    &["tests"],
    &["broker", "gateway", "bench", "clients"],
    &["chaos", "extensions"],
    &["cli"],
    &["fuzz", "scripts"],
];

/// Crates that may import fewer than their layer allows, also in their tests: those of decisions, those that devices link,
/// and the bench, which is a plain client.
const NARROWER: &[(&str, &[&str])] = &[
    ("content", &["proto"]),
    ("flow", &["proto"]),
    ("engine", &["content", "flow", "proto"]),
    ("session", &["engine", "content", "flow", "proto"]),
    ("control", &["engine", "flow", "proto"]),
    ("transport", &["proto"]),
    ("raft-store", &["control", "session", "engine", "content", "flow", "proto"]),
    ("mls", &["content", "proto"]),
    ("client", &["mls", "session", "content", "flow", "transport", "proto"]),
    ("ffi", &["client", "transport", "proto"]),
    ("bench", &["client", "transport", "proto"]),
];

/// Libraries that belong to one crate: what they do happens there and nowhere else. Tests of others may set up servers.
const OWNED: &[(&str, &str)] = &[
    ("rocksdb", "raft-store"),
    ("quinn", "transport"),
    ("quinn-proto", "transport"),
    ("quinn-udp", "transport"),
    ("rustls", "transport"),
    ("tokio-rustls", "transport"),
    ("rcgen", "transport"),
    ("hyper", "transport"),
    ("hyper-util", "transport"),
    ("axum", "transport"),
    ("tokio-tungstenite", "transport"),
    ("socket2", "transport"),
    ("web-transport-proto", "transport"),
];

/// The features with which tonic opens sockets.
const TONIC_SOCKETS: &[&str] = &["transport", "channel", "server", "tls-ring", "tls-aws-lc", "tls-native-roots"];

/// Libraries of servers, which an application with the Rust SDK must not link.
const SERVER_ONLY: &[&str] = &[
    "axum",
    "ed25519-dalek",
    "flate2",
    "foca",
    "hyper",
    "hyper-util",
    "jsonwebtoken",
    "openraft",
    "p256",
    "prost-reflect",
    "rcgen",
    "reqwest",
    "rocksdb",
    "rsa",
    "stentor-control",
    "stentor-engine",
    "toml",
    "tonic",
    "tower",
    "tower-http",
    "web-transport-proto",
    "x509-parser",
];

/// What opens a socket; only transport may.
const SOCKETS: &[&str] = &["TcpListener::bind(", "TcpStream::connect(", "UdpSocket::bind(", "UnixListener::bind("];

/// A file longer than this is two files; the tests at its end are not counted.
const MAX_LINES: usize = 550;
/// A folder of sources with more modules than this needs folders of its own.
const MAX_MODULES: usize = 30;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").canonicalize().unwrap()
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

fn manifest(path: &Path) -> Table {
    read(path).parse().unwrap_or_else(|e| panic!("{}: {e}", path.display()))
}

/// The folder of each workspace member, by its package name without `stentor-`.
static FOLDERS: LazyLock<BTreeMap<String, PathBuf>> = LazyLock::new(|| {
    let listed = manifest(&root().join("Cargo.toml"))["workspace"]["members"].as_array().unwrap().clone();
    let folders = listed.iter().map(|m| m.as_str().unwrap()).flat_map(|member| match member.strip_suffix("/*") {
        Some(parent) => fs::read_dir(root().join(parent)).unwrap().map(|entry| entry.unwrap().path()).collect(),
        None => vec![root().join(member)],
    });
    let name = |folder: &Path| manifest(&folder.join("Cargo.toml"))["package"]["name"].as_str().unwrap().to_owned();
    folders.map(|folder| (name(&folder).replace("stentor-", ""), folder)).collect()
});

fn members() -> Vec<String> {
    FOLDERS.keys().cloned().collect()
}

fn folder(member: &str) -> PathBuf {
    FOLDERS[member].clone()
}

/// (name, declaration) of everything that a crate uses; `kinds` are the tables to look into.
fn dependencies(crate_dir: &str, kinds: &[&str]) -> Vec<(String, Value)> {
    let manifest = manifest(&folder(crate_dir).join("Cargo.toml"));
    let mut tables = vec![&manifest];
    if let Some(targets) = manifest.get("target").and_then(Value::as_table) {
        tables.extend(targets.values().filter_map(Value::as_table));
    }
    let kinds = tables.iter().flat_map(|table| kinds.iter().filter_map(|kind| table.get(*kind)?.as_table()));
    kinds.flatten().map(|(name, declared)| (name.clone(), declared.clone())).collect()
}

const ALL: &[&str] = &["dependencies", "build-dependencies", "dev-dependencies"];
const SHIPPED: &[&str] = &["dependencies", "build-dependencies"];

/// Every Rust file of the clone, relative to its root.
fn sources() -> Vec<PathBuf> {
    let mut dirs: Vec<PathBuf> = members().iter().map(|m| folder(m)).collect();
    let mut files = Vec::new();
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).into_iter().flatten().map(Result::unwrap) {
            let path = entry.path();
            match path.is_dir() {
                // A crate inside another one's folder is a member too, or a workspace of its own.
                true if path.join("Cargo.toml").exists() => {}
                true => dirs.push(path),
                false if path.extension().is_some_and(|e| e == "rs") => files.push(path),
                _ => {}
            }
        }
    }
    assert!(files.len() > 20, "the sources were not found");
    files.iter().map(|file| file.strip_prefix(root()).unwrap().to_owned()).collect()
}

/// A file's code without its tests, which stand last.
fn code(file: &Path) -> String {
    let text = read(&root().join(file));
    let end = text.find("\n#[cfg(test)]\nmod ").unwrap_or(text.len());
    text[..end].to_owned()
}

/// Files that are nothing but tests: `tests/…`, `…_tests.rs`, `…/tests.rs`, and the benches.
fn is_test(file: &Path) -> bool {
    let part = |name: &str| file.components().any(|c| c.as_os_str() == name);
    let stem = file.file_stem().unwrap().to_string_lossy();
    part("tests") || part("benches") || stem == "tests" || stem.ends_with("_tests")
}

fn none(problems: impl IntoIterator<Item = String>) {
    let problems: Vec<_> = problems.into_iter().collect();
    assert!(problems.is_empty(), "\n{}\n", problems.join("\n"));
}

fn top_folder(member: &str) -> String {
    folder(member).strip_prefix(root()).unwrap().iter().next().unwrap().to_string_lossy().into_owned()
}

/// What is wrong with one crate importing another.
fn import_problem(member: &str, other: &str) -> Option<String> {
    let layer = |top: &str| {
        LAYERS.iter().position(|layer| layer.contains(&top)).unwrap_or_else(|| panic!("{top}/ has no layer"))
    };
    let (from, to) = (top_folder(member), top_folder(other));
    let is_below = from == to || layer(&to) < layer(&from);
    let is_listed =
        NARROWER.iter().all(|(name, allowed)| *name != member || member == other || allowed.contains(&other));
    (!is_below || !is_listed).then(|| format!("{member} in {from}/ must not depend on {other} in {to}/"))
}

#[test]
fn crates_import_only_from_lower_layers() {
    none(members().into_iter().flat_map(|member| {
        let names = dependencies(&member, ALL).into_iter().map(|(name, _)| name);
        names.filter_map(move |name| import_problem(&member, name.strip_prefix("stentor-")?))
    }));
}

#[test]
fn the_layers_forbid_cycles_and_extensions_in_the_core() {
    let all = members();
    for (a, b) in
        all.iter().flat_map(|a| all.iter().map(move |b| (a, b))).filter(|(a, b)| top_folder(a) != top_folder(b))
    {
        assert!(import_problem(a, b).or(import_problem(b, a)).is_some(), "{a} and {b} may import each other");
    }
    for core in ["api", "worker", "files", "broker", "gateway", "chaos"] {
        assert!(import_problem(core, "push").is_some(), "{core}");
    }
}

#[test]
fn each_library_of_one_crate_is_used_by_that_crate_alone() {
    let mut problems = Vec::new();
    for member in members().into_iter().filter(|member| member != "dev-features") {
        let shipped: BTreeSet<String> = dependencies(&member, SHIPPED).into_iter().map(|(name, _)| name).collect();
        for (name, declared) in dependencies(&member, ALL) {
            let owner = OWNED.iter().find(|(library, _)| *library == name).map(|(_, owner)| *owner);
            if let Some(owner) = owner.filter(|owner| *owner != member && shipped.contains(&name)) {
                problems.push(format!("{name} belongs to {owner}; {member} must not use it"));
            }
            let features = declared.get("features").and_then(Value::as_array).cloned().unwrap_or_default();
            let opens = features.iter().filter_map(Value::as_str).any(|f| TONIC_SOCKETS.contains(&f));
            if name == "tonic" && opens && member != "transport" {
                problems.push(format!("{member} must leave tonic's sockets to transport"));
            }
        }
    }
    let tonic = &manifest(&root().join("Cargo.toml"))["workspace"]["dependencies"]["tonic"];
    assert_eq!(tonic["default-features"].as_bool(), Some(false), "tonic's default features open sockets");
    none(problems);
}

/// `cargo install` ignores the lock file, and lets any later version replace a pre-release that is not pinned.
#[test]
fn pre_release_dependencies_are_pinned() {
    let shipped: BTreeSet<_> = members().iter().flat_map(|m| dependencies(m, SHIPPED)).map(|(name, _)| name).collect();
    let declared = &manifest(&root().join("Cargo.toml"))["workspace"]["dependencies"];
    let lock = manifest(&root().join("Cargo.lock"));
    none(lock["package"].as_array().unwrap().iter().filter_map(|package| {
        let (name, version) = (package["name"].as_str()?, package["version"].as_str()?);
        let pin = format!("\"={version}\"");
        let pinned = shipped.contains(name) && declared.get(name).is_some_and(|d| d.to_string().contains(&pin));
        (version.split('+').next()?.contains('-') && !pinned).then(|| format!("{name} needs the version {pin}"))
    }));
}

#[test]
fn the_sdk_alone_has_no_server_code() {
    let arguments = "tree --frozen --package stentor-client --edges normal --prefix none --format {p},{f}".split(' ');
    let tree = Command::new(env!("CARGO")).args(arguments).current_dir(root()).output().unwrap();
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let tree = String::from_utf8(tree.stdout).unwrap();
    assert!(tree.contains("\nstentor-transport "), "{tree}");
    let is_server = |line: &&str| {
        let has_feature = line.starts_with("stentor-") && line.split([',', ' ']).any(|word| word == "server");
        has_feature || SERVER_ONLY.contains(&line.split(' ').next().unwrap())
    };
    none(tree.lines().filter(is_server).map(|line| format!("the SDK must not depend on {line}")));
    let is_optional =
        |line: &&str| ["rusqlite", "libsqlite3", "openmls", "stentor-mls"].iter().any(|it| line.starts_with(it));
    none(
        tree.lines().filter(is_optional).map(|line| format!("without its features, the SDK must not depend on {line}")),
    );
}

#[test]
fn only_transport_opens_sockets() {
    let files = sources().into_iter().filter(|file| !file.starts_with("crates/transport") && !is_test(file));
    none(files.flat_map(|file| {
        let code = code(&file);
        let found = SOCKETS.iter().filter(move |call| code.contains(**call));
        found.map(move |call| format!("{}: {call}…) belongs to transport", file.display())).collect::<Vec<_>>()
    }));
}

#[test]
fn every_crate_follows_the_lints_of_the_house() {
    assert_eq!(manifest(&root().join("clippy.toml"))["too-many-lines-threshold"].as_integer(), Some(70));
    none(members().into_iter().filter_map(|member| {
        let manifest = manifest(&folder(&member).join("Cargo.toml"));
        let inherits = |table: &str, key: &str| manifest.get(table)?.get(key)?.get("workspace")?.as_bool();
        let lints = manifest.get("lints").and_then(|l| l.get("workspace")).and_then(Value::as_bool);
        let follows = lints == Some(true) && inherits("package", "edition") == Some(true);
        (!follows).then(|| format!("{member}/Cargo.toml must take lints and edition from the workspace"))
    }));
}

#[test]
fn every_file_says_what_it_is_for() {
    let silent = sources().into_iter().filter(|file| !read(&root().join(file)).starts_with("//! "));
    none(silent.map(|file| format!("{} must open with //!", file.display())));
}

#[test]
fn files_are_short_and_named_for_what_they_do() {
    let mut problems = Vec::new();
    for file in sources() {
        let lines = if is_test(&file) { 0 } else { code(&file).lines().count() };
        if lines > MAX_LINES {
            problems.push(format!("{} has {lines} lines without its tests", file.display()));
        }
        let shapeless = ["common", "utils", "util", "helpers", "misc"];
        if file.iter().any(|part| shapeless.contains(&part.to_string_lossy().trim_end_matches(".rs"))) {
            problems.push(format!("{} has a name that says nothing", file.display()));
        }
    }
    none(problems);
}

#[test]
fn no_folder_has_too_many_modules() {
    let mut folders = BTreeMap::<&Path, BTreeSet<_>>::new();
    let files = sources();
    let is_in_src = |path: &&Path| path.parent().is_some_and(|folder| folder.iter().any(|part| part == "src"));
    for module in files.iter().filter(|file| !is_test(file)).flat_map(|file| file.ancestors()).filter(is_in_src) {
        let name = module.file_stem().unwrap().to_str().unwrap();
        if !["mod", "lib", "main"].contains(&name) {
            folders.entry(module.parent().unwrap()).or_default().insert(name);
        }
    }
    assert!(folders[Path::new("crates/engine/src")].contains("conversation"), "the modules were not found");
    let crowded = folders.iter().filter(|(_, modules)| modules.len() > MAX_MODULES);
    none(crowded.map(|(folder, modules)| format!("{} has {} modules", folder.display(), modules.len())));
}

#[test]
fn nothing_is_put_off() {
    // Spelled in two parts, so that this file passes its own test.
    let words = [
        concat!("TO", "DO"),
        concat!("FIX", "ME"),
        concat!("for n", "ow"),
        concat!("place", "holder"),
        concat!("simpl", "ified"),
        concat!("not implem", "ented"),
    ];
    let mut problems = Vec::new();
    for file in sources() {
        for (number, line) in read(&root().join(&file)).lines().enumerate() {
            let comment = line.find("//").map_or("", |at| &line[at..]);
            // What is refused for the moment is a retryable refusal: the wording of the house.
            let comment = if comment.contains("refuse") { comment.replace(words[2], "") } else { comment.to_owned() };
            let found = words.iter().filter(|word| comment.contains(**word));
            problems.extend(found.map(|word| format!("{}:{}: {word}", file.display(), number + 1)));
        }
    }
    none(problems);
}

#[test]
fn only_the_control_module_commands_openraft() {
    let files = sources().into_iter().filter(|f| f.starts_with("broker/src") && !f.ends_with("replica/control.rs"));
    let calls = |file: &PathBuf| [".trigger()", ".runtime_config()"].iter().any(|call| code(file).contains(*call));
    none(files.filter(calls).map(|file| format!("{} must use replica/control.rs", file.display())));
}
