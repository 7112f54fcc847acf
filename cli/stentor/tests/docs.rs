//! Checks the documentation: its commands run or parse, its links and file paths exist, its tables match the code, and
//! the sections that source files cite exist.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::support::{Cluster, Ended, run};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap().to_owned()
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

fn files(folder: &Path, extension: &str, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() && !["target", "node_modules"].contains(&name) && !name.starts_with('.') {
            files(&path, extension, found);
        } else if path.extension().is_some_and(|e| e == extension) {
            found.push(path);
        }
    }
}

fn all(extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    files(&root(), extension, &mut found);
    found
}

/// The lines of a page's fenced blocks, or all others.
fn lines(text: &str, fenced: bool) -> Vec<&str> {
    let mut inside = false;
    let kept = text.lines().filter(|line| {
        let fence = line.starts_with("```");
        inside ^= fence;
        !fence && inside == fenced
    });
    kept.collect()
}

/// What stands between single backticks.
fn quoted(text: &str) -> Vec<String> {
    lines(text, false).join("\n").split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

/// The blocks that a page means for a shell.
fn shell_blocks(page: &str) -> Vec<String> {
    let text = read(page);
    text.split("\n```sh\n").skip(1).map(|block| block.split("\n```").next().unwrap().to_owned()).collect()
}

/// A shell in which `stentor` is the binary under test and nothing of the caller's environment steers it.
fn shell(script: &str, folder: &Path) -> Command {
    let binary = Path::new(env!("CARGO_BIN_EXE_stentor")).parent().unwrap();
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new("bash");
    command.args(["-euc", script]).current_dir(folder).env("PATH", path);
    for name in ["STENTOR_DIR", "STENTOR_TOKEN", "STENTOR_CA", "STENTOR_SIGNING_KEY", "STENTOR_APP", "STENTOR_FOR_APP"]
    {
        command.env_remove(name);
    }
    command
}

/// Runs the pages' blocks in one shell, as a reader does. Each command must succeed, and so must each answer of the API:
/// curl alone takes a refusal for a success. A comment that begins with `{` is an answer, `…` what it leaves out.
fn run_pages(pages: &[&str], folder: &Path, cluster: Option<&Path>) {
    let strict = r#"curl() { command curl --fail-with-body --no-progress-meter --max-time 60 "$@" && echo; }; set -x"#;
    let blocks: Vec<_> = pages.iter().flat_map(|page| shell_blocks(page)).collect();
    assert!(!blocks.is_empty(), "{pages:?} have nothing to run");
    let mut command = shell(&format!("{strict}\n{}", blocks.join("\n")), folder);
    if let Some(dir) = cluster {
        command.env("STENTOR_DIR", dir);
    }
    let ended = Ended::new(command.output().unwrap()).well();
    let mut rest = &ended.stdout[..];
    let comments = blocks.iter().flat_map(|block| block.lines()).filter_map(|line| line.strip_prefix("# "));
    for answer in comments.filter(|comment| comment.starts_with('{')) {
        for part in answer.split('…') {
            let at = rest.find(part).unwrap_or_else(|| panic!("{pages:?}: {answer} is not in\n{rest}"));
            rest = &rest[at + part.len()..];
        }
    }
}

/// The cluster that the quickstart starts; stopped also when the test fails.
struct Started(PathBuf);

impl Drop for Started {
    fn drop(&mut self) {
        let _ = run(&["cluster", "down", "--dir", self.0.to_str().unwrap()], b"");
    }
}

#[test]
fn the_quickstart_runs_as_written() {
    let folder = tempfile::tempdir().unwrap();
    let _cluster = Started(folder.path().join("chat"));
    run_pages(&["docs/quickstart.md"], folder.path(), None);
}

/// The pages of the services, by name.
fn api_pages() -> BTreeSet<String> {
    let entries = fs::read_dir(root().join("docs/sdks/api")).unwrap();
    entries.map(|entry| format!("docs/sdks/api/{}", entry.unwrap().file_name().display())).collect()
}

/// Each page has a shell of its own, and their order is not that of the manual.
#[test]
fn every_call_of_the_api_pages_runs_as_written() {
    let cluster = Cluster::start();
    for page in api_pages() {
        let folder = tempfile::tempdir().unwrap();
        run_pages(&["docs/sdks/api.md", &page], folder.path(), Some(cluster.dir.path()));
    }
}

#[test]
fn the_feed_page_runs_as_written() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    run_pages(&["docs/features/feed.md"], folder.path(), Some(cluster.dir.path()));
}

#[test]
fn the_rust_client_is_the_example_that_is_compiled() {
    let example = read("client/examples/hello.rs");
    assert!(read("docs/sdks/rust.md").contains(&format!("```rust\n{example}```")), "docs/sdks/rust.md has other lines");
}

#[test]
fn commands_of_the_documentation_parse() {
    let folder = tempfile::tempdir().unwrap();
    let mut commands = BTreeSet::new();
    for path in all("md") {
        let text = fs::read_to_string(&path).unwrap();
        let typed = lines(&text, true).into_iter().map(|line| line.split(" #").next().unwrap().trim().to_owned());
        commands.extend(typed.chain(quoted(&text)).filter(|line| line.starts_with("stentor ") && !line.contains('…')));
    }
    assert!(commands.len() > 50, "{commands:#?}");
    // Help is printed in place of anything else, once what stands before it is understood.
    let parses = |line: &String| shell(&format!("{line} --help"), folder.path()).output().unwrap().status.success();
    let wrong: Vec<&String> = commands.iter().filter(|line| !parses(line)).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn links_lead_somewhere() {
    let mut broken = Vec::new();
    for path in all("md") {
        let text = fs::read_to_string(&path).unwrap();
        for link in lines(&text, false).join("\n").replace("<img src=\"", "](").split("](").skip(1) {
            let link = link.split([')', '"']).next().unwrap();
            if link.starts_with("http") {
                continue;
            }
            let (file, section) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            let leads = target.exists() && (section.is_empty() || anchors(&target).contains(section));
            broken.extend((!leads).then(|| format!("{}: {link}", path.display())));
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// The names that a page's headings have in links.
fn anchors(page: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(page).unwrap();
    let headings = lines(&text, false).into_iter().filter(|line| line.starts_with('#'));
    let name = |heading: &str| {
        let kept = heading.trim_start_matches('#').trim().chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().to_lowercase().replace(' ', "-")
    };
    headings.map(name).collect()
}

#[test]
fn the_table_of_frames_is_that_of_the_code() {
    let text = read("docs/internals/protocol.md");
    let section = text.split("## Client frames").nth(1).unwrap().split("### Versions").next().unwrap();
    let documented: BTreeSet<(String, String)> = section
        .lines()
        .filter_map(|line| {
            let mut cells = line.strip_prefix("| ")?.split(" | ");
            let (kind, name) = (cells.next()?, cells.next()?);
            kind.parse::<u8>().ok()?;
            Some((name.trim_matches('`').to_owned(), kind.to_owned()))
        })
        .collect();
    let code = read("proto/src/frame.rs");
    let in_code = code.lines().filter_map(|line| {
        let (name, kind) = line.trim().strip_suffix(',')?.split_once(" = ")?;
        let is_frame = name.chars().all(char::is_alphanumeric) && kind.parse::<u8>().is_ok();
        is_frame.then(|| (name.to_owned(), kind.to_owned()))
    });
    assert_eq!(documented, in_code.collect());
}

/// What a call of a log macro says, in the code of nodes: everything above `info`, and what operators must know.
fn events(text: &str) -> Vec<Result<String, String>> {
    let code = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap();
    let calls = code.split("tracing::").skip(1).filter_map(|call| call.split_once("!("));
    let told = calls.filter(|(level, rest)| {
        ["warn", "error"].contains(level) || *level == "info" && rest.trim_start().starts_with("target: NEWS")
    });
    let name = |(_, rest): (&str, &str)| {
        let fields = rest.trim_start().trim_start_matches("target: NEWS,").trim_start();
        let name = fields.strip_prefix("event = \"").and_then(|rest| rest.split('"').next());
        name.map(str::to_owned).ok_or_else(|| fields.lines().next().unwrap_or_default().to_owned())
    };
    told.map(name).collect()
}

#[test]
fn the_table_of_events_is_that_of_the_code() {
    let mut sources = Vec::new();
    for folder in ["broker", "gateway", "raft-store"] {
        files(&root().join(folder).join("src"), "rs", &mut sources);
    }
    for name in ["api", "files", "gossip", "telemetry", "transport", "worker"] {
        files(&root().join("crates").join(name).join("src"), "rs", &mut sources);
    }
    files(&root().join("extensions"), "rs", &mut sources);
    let commands = ["user/src/canary.rs", "stentor/src/logs.rs", "stentor/src/node.rs"];
    sources.extend(commands.map(|file| root().join("cli").join(file)));
    let mut in_code = BTreeSet::new();
    for source in sources.iter().filter(|source| !source.to_str().unwrap().ends_with("tests.rs")) {
        for event in events(&fs::read_to_string(source).unwrap()) {
            in_code.insert(event.unwrap_or_else(|call| panic!("{}: no `event`: {call}", source.display())));
        }
    }
    let text = read("docs/operations/monitoring.md");
    let table = text.split("| `event` |").nth(1).unwrap().lines().skip(1).take_while(|line| line.starts_with('|'));
    let documented = table.flat_map(|line| quoted(line.split('|').nth(1).unwrap_or_default())).collect::<BTreeSet<_>>();
    assert_eq!(documented, in_code);
}

#[test]
fn sections_that_source_files_point_to_exist() {
    let mut missing = Vec::new();
    for path in all("rs").into_iter().chain(all("proto")) {
        let text = fs::read_to_string(&path).unwrap();
        for after in text.split("docs/").skip(1) {
            let Some((page, rest)) = after.split_once(".md") else { continue };
            if !page.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"/-".contains(&b)) {
                continue;
            }
            let Ok(document) = fs::read_to_string(root().join(format!("docs/{page}.md"))) else {
                missing.push(format!("{}: docs/{page}.md", path.display()));
                continue;
            };
            let Some(section) = rest.strip_prefix(", \"").and_then(|rest| rest.split('"').next()) else { continue };
            if !document.lines().any(|line| line.trim_start_matches('#').trim() == section) {
                missing.push(format!("{}: docs/{page}.md, {section:?}", path.display()));
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_threat_has_tests_that_exist() {
    let page = read("docs/security.md");
    let section = page.split("\n## Threats\n").nth(1).unwrap().split("\n## ").next().unwrap();
    let rows: Vec<&str> = section.lines().filter(|line| line.starts_with("| ")).skip(1).collect();
    assert!(rows.len() > 10, "{rows:#?}");
    let sources = all("rs").into_iter().map(|path| fs::read_to_string(path).unwrap()).collect::<Vec<_>>().join("\n");
    let tests: BTreeSet<&str> = sources.split("test").filter_map(test_name).collect();
    let mut missing = Vec::new();
    for row in rows {
        let named = quoted(row.trim_end_matches([' ', '|']).rsplit_once(" | ").unwrap().1);
        missing.extend(named.is_empty().then(|| row.to_owned()));
        missing.extend(named.into_iter().filter(|name| !tests.contains(name.as_str())));
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

/// The function below an attribute that ends here, in what follows its word `test`.
fn test_name(after: &str) -> Option<&str> {
    let (attribute, function) = after.split_once("fn ")?;
    let is_attribute = ["]", "(flavor", "(start_paused"].iter().any(|start| attribute.starts_with(start));
    (is_attribute && attribute.lines().count() < 5).then(|| function.split(['(', '<']).next())?
}

#[test]
fn files_that_the_documentation_points_to_exist() {
    let mut missing = Vec::new();
    for path in all("md") {
        for name in quoted(&fs::read_to_string(&path).unwrap()) {
            let is_source = [".rs", ".proto", ".sh", ".toml"].iter().any(|end| name.ends_with(end));
            let is_whole = ["/src/", "/tests/", "/proto/", "/examples/"].iter().any(|folder| name.contains(folder));
            // `{a,b}.rs` and names without a folder are for people.
            if is_source && is_whole && !name.contains('{') && !root().join(&name).exists() {
                missing.push(format!("{}: {name}", path.display()));
            }
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}
