//! Checks that the broker's folders depend on each other in one direction and that no import cycle is large. The import
//! graph comes from every path in the sources outside tests; a re-exported name counts for the file that defines it.

use std::collections::{BTreeMap, BTreeSet};

use super::{code, is_test, none, sources};

/// The top-level modules of `broker/src`, then `lib.rs`. Each may use only those before it.
const LAYERS: &[&str] = &["base", "replica", "network", "query", "node", "tasks", "cluster", "service", "start", ""];
const MAX_CYCLE_FILES: usize = 5;

/// A module path such as `["node", "router"]`; empty for `lib.rs`.
type Module = Vec<String>;
type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// Words, `::` and single punctuation marks, without comments, strings and character literals.
fn tokens(mut text: &str) -> Vec<&str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        let through = |from: usize, end: &str| from + text[from..].find(end).unwrap() + end.len();
        let (len, keep) = match first {
            '/' if text.starts_with("//") => (text.find('\n').unwrap_or(text.len()), false),
            '/' if text.starts_with("/*") => (through(2, "*/"), false),
            'r' if text.starts_with("r#\"") => (through(3, "\"#"), false),
            'r' if text.starts_with("r\"") => (through(2, "\""), false),
            '\'' if text.starts_with("'\\") => (through(3, "'"), false),
            '\'' if text.chars().nth(2) == Some('\'') => (through(1, "'"), false),
            '"' => {
                let mut escaped = false;
                let ends = |c: char| {
                    let ends = c == '"' && !escaped;
                    escaped = c == '\\' && !escaped;
                    ends
                };
                (text[1..].find(ends).unwrap() + 2, false)
            }
            ':' if text.starts_with("::") => (2, true),
            _ if is_word(first) => (text.find(|c| !is_word(c)).unwrap_or(text.len()), true),
            _ => (first.len_utf8(), !first.is_whitespace()),
        };
        tokens.extend(keep.then(|| &text[..len]));
        text = &text[len..];
    }
    tokens
}

/// The paths that one file mentions, and the names that its `use` items bind.
#[derive(Default)]
struct Paths {
    all: Vec<Vec<String>>,
    bound: BTreeMap<String, Vec<String>>,
    /// The open braces while the file is read: whether each belongs to an inline module.
    braces: Vec<bool>,
}

impl Paths {
    fn of(text: &str) -> Self {
        let (tokens, mut paths) = (tokens(text), Self::default());
        let mut rest = &tokens[..];
        loop {
            rest = match rest {
                ["mod", _, "{", rest @ ..] => {
                    paths.braces.push(true);
                    rest
                }
                [brace @ ("{" | "}"), rest @ ..] => {
                    if *brace == "{" {
                        paths.braces.push(false)
                    } else {
                        paths.braces.truncate(paths.braces.len() - 1)
                    }
                    rest
                }
                ["use", rest @ ..] => paths.read(rest, Vec::new(), true),
                [word, "::", ..] if word.starts_with(char::is_alphabetic) => paths.read(rest, Vec::new(), false),
                [_, rest @ ..] => rest,
                [] => return paths,
            }
        }
    }

    /// Reads one path or use tree and returns the tokens after it.
    fn read<'a>(&mut self, mut rest: &'a [&'a str], mut path: Vec<String>, binds: bool) -> &'a [&'a str] {
        while let [segment, "::", tail @ ..] = rest {
            path.push((*segment).to_owned());
            rest = tail;
        }
        if rest[0] == "{" {
            while rest[0] != "}" {
                rest = if rest[1] == "}" { &rest[1..] } else { self.read(&rest[1..], path.clone(), binds) };
            }
            return &rest[1..];
        }
        path.extend((rest[0] != "self").then(|| rest[0].to_owned()));
        let (name, rest) = match &rest[1..] {
            ["as", name, rest @ ..] if binds => ((*name).to_owned(), rest),
            rest => (path.last().unwrap().clone(), rest),
        };
        // Leaving an inline module stays within the file.
        let inline = self.braces.iter().filter(|is_module| **is_module).count();
        path.iter_mut().take(inline).filter(|segment| *segment == "super").for_each(|segment| *segment = "self".into());
        if binds && path.len() > 1 && inline == 0 {
            self.bound.insert(name, path.clone());
        }
        self.all.push(path);
        rest
    }
}

/// The module that `path`, written in `from`, ends in; `None` for paths of other crates.
fn resolve(files: &BTreeMap<Module, Paths>, from: &[String], path: &[String]) -> Option<Module> {
    let mut at = from.to_vec();
    for (index, segment) in path.iter().enumerate() {
        let child = [&at[..], std::slice::from_ref(segment)].concat();
        match segment.as_str() {
            "crate" => at.clear(),
            "super" => drop(at.pop()),
            "self" => {}
            _ if files.contains_key(&child) => at = child,
            _ => {
                return match files[&at].bound.get(segment).filter(|target| target[0] != *segment) {
                    Some(target) => resolve(files, &at, &[target, &path[index + 1..]].concat()),
                    None => (index > 0).then_some(at),
                };
            }
        }
    }
    Some(at)
}

/// `files`: names relative to `src/`, with their code.
fn graph(files: impl IntoIterator<Item = (String, String)>) -> Graph {
    let module = |name: &str| -> Module {
        let parts = name.trim_end_matches(".rs").split('/');
        parts.filter(|part| !["mod", "lib"].contains(part)).map(str::to_owned).collect()
    };
    let files: BTreeMap<_, _> = files.into_iter().map(|(name, text)| (module(&name), Paths::of(&text))).collect();
    let imports = |(from, paths): (&Module, &Paths)| {
        (from.clone(), paths.all.iter().filter_map(|path| resolve(&files, from, path)).collect())
    };
    files.iter().map(imports).collect()
}

fn reachable<'a>(graph: &'a Graph, from: &'a Module) -> BTreeSet<&'a Module> {
    let (mut seen, mut next) = (BTreeSet::from([from]), vec![from]);
    while let Some(module) = next.pop() {
        next.extend(graph[module].iter().filter(|to| seen.insert(*to)));
    }
    seen
}

fn problems(graph: &Graph) -> Vec<String> {
    let layer = |module: &Module| LAYERS.iter().position(|name| *name == module.first().map_or("", String::as_str));
    let name = |module: &Module| if module.is_empty() { "lib".to_owned() } else { module.join("::") };
    let reach: BTreeMap<_, _> = graph.keys().map(|module| (module, reachable(graph, module))).collect();
    let mut problems = BTreeSet::new();
    for (from, imports) in graph {
        if layer(from).is_none() {
            problems.insert(format!("{} is in none of the folders {LAYERS:?}", name(from)));
            continue;
        }
        let later = imports.iter().filter(|to| layer(to) > layer(from));
        problems
            .extend(later.map(|to| format!("{} must not use {}, which is in a later folder", name(from), name(to))));
        let cycle: Vec<_> = reach[from].iter().filter(|to| reach[*to].contains(from)).map(|to| name(to)).collect();
        if cycle.len() > MAX_CYCLE_FILES {
            problems.insert(format!("an import cycle of {} files: {}", cycle.len(), cycle.join(", ")));
        }
    }
    problems.into_iter().collect()
}

#[test]
fn the_brokers_folders_depend_in_one_direction() {
    let files = sources().into_iter().filter(|file| !is_test(file));
    let graph =
        graph(files.filter_map(|file| Some((file.strip_prefix("broker/src").ok()?.to_str()?.to_owned(), code(&file)))));
    assert!(graph.values().map(BTreeSet::len).sum::<usize>() > 200, "the imports were not found");
    none(problems(&graph));
}

/// The problems of a small crate in which `base/a.rs` has this code.
fn problems_with(code: &str) -> Vec<String> {
    let files = [
        ("lib.rs", "pub use node::Node; pub use other_crate::status;"),
        ("base/mod.rs", ""),
        ("base/a.rs", code),
        ("base/b.rs", ""),
        ("node/mod.rs", "pub(crate) use context::Node;"),
        ("node/context.rs", "use crate::base::b::B;"),
    ];
    problems(&graph(files.map(|(name, code)| (name.to_owned(), code.to_owned()))))
}

#[test]
fn an_import_from_a_later_folder_is_found_however_it_is_spelled() {
    for code in [
        "use crate::node::context::Node;",
        "use crate::{base::{self, b::B,}, node::{context::{self as c}}};",
        "use super::super::node::context::*;",
        "fn f(c: char) { g('\"', \"\\\\\"); crate::node::context::run::<u8>(); }",
        "use crate::Node;",
        "mod inner { use super::super::super::node::context::Node; }",
        "mod inner { fn f() {} } use super::super::node::context::Node;",
        "use crate::node::Node as N;",
    ] {
        assert_eq!(problems_with(code), ["base::a must not use node::context, which is in a later folder"], "{code}");
    }
    let harmless = "use crate::status::X; use super::b::B; // crate::node::Node\nconst S: &str = \"\\\" crate::Node\";";
    assert_eq!(problems_with(harmless), [""; 0]);
}

#[test]
fn a_cycle_above_the_limit_is_found() {
    let ring = |files: usize| {
        let file = |n| (format!("base/f{n}.rs"), format!("fn run() {{ super::f{}::run() }}", (n + 1) % files));
        problems(&graph((0..files).map(file))).len()
    };
    assert_eq!((ring(MAX_CYCLE_FILES), ring(MAX_CYCLE_FILES + 1)), (0, 1));
}
