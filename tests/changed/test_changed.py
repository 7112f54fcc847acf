"""The selection on a small workspace, and rules.toml against this clone."""

import re
import subprocess
from contextlib import chdir
from pathlib import Path

import pytest
from changed import RULES, Rules, changed_paths, matches, select, spec
from support.workspace import Crate, Workspace, load

SMALL = Workspace(
    {
        "core": Crate("core", "core"),
        "kit": Crate("kit", "kit"),
        "hooks": Crate("hooks", "ext/hooks", {"core"}),
        "sink": Crate("sink", "ext/sink", {"hooks"}),
        "new": Crate("new", "ext/new"),
        "app": Crate("app", "app", {"sink", "new"}, {"kit"}),
    },
    {
        "core/src/lib.rs": b'/// ```\n/// run();\n/// ```\n#[cfg(test)]\nmod tests { include_str!("../../docs/keys.md") }',
        "ext/hooks/src/lib.rs": b"//! ```text\n//! a picture\n//! ```",
        "app/src/assets.rs": b'include_bytes!(concat!("../../web/dist", $path)); include_bytes!("../../web/module.wasm")',
        "app/tests/main.rs": b"",
        "app/tests/api/ways.rs": b"",
        "app/tests/push/mod.rs": b"use crate::{api::ways::Way, support};",
        "app/tests/ring.rs": b"use crate::push::World;",
        "web/tests/chat.spec.ts": b"",
    },
)
SMALL_RULES = Rules.parse("""
binary_crate = "app"
binary = { stages = ["browser", "XMPP"] }
sources = {}
lints = { clippy = ["**/*.rs"], typescript = ["web/**"] }
rule = [
  { paths = ["ext/hooks/**"], narrows = true, rust = ["app/tests/push/mod.rs"], browser = ["hooks"] },
  { paths = ["ext/sink/**"], narrows = true, browser = ["sink"] },
  { paths = ["web/dist/**"], narrows = true, rust = ["app/src/assets.rs::fit"] },
  { paths = ["web/tests/*.spec.ts", "web/module.wasm", "docs/**"] },
]
""")


def small(*paths):
    return select(paths, SMALL, SMALL_RULES)


def test_a_crate_selects_its_users_and_all_that_runs_the_binary():
    packages = [f"package(={name})" for name in ("app", "core", "hooks", "sink")]
    expected = {"lints": ["clippy"], "Rust tests": packages, "doc tests": [], "browser": [], "XMPP": []}
    assert small("core/src/lib.rs") == expected


def test_an_extension_selects_only_what_concerns_it_and_its_users():
    assert small("ext/hooks/src/lib.rs") == {
        "lints": ["clippy"],
        "Rust tests": [
            "package(=app) & kind(lib)",
            "package(=app) & kind(test) & test(/^push::/)",
            "package(=hooks)",
            "package(=sink)",
        ],
        "browser": [spec("hooks"), spec("sink")],
    }


@pytest.mark.parametrize("path", ["ext/new/src/lib.rs", "web/module.wasm"])
def test_a_part_of_the_binary_that_no_rule_narrows_selects_whole_stages(path):
    plan = small("ext/sink/src/lib.rs", path)
    assert plan["browser"] == plan["XMPP"] == [] and "package(=app)" in plan["Rust tests"]


def test_code_for_tests_selects_only_the_tests_that_use_it():
    def rust(path):
        plan = small(path)
        assert set(plan) <= {"lints", "Rust tests"}
        return plan["Rust tests"]

    assert rust("kit/src/lib.rs") == ["package(=app)", "package(=kit)"]
    assert rust("core/src/rate_tests.rs") == rust("docs/keys.md") == ["package(=core)"]
    assert rust("core/tests/model.rs") == ["package(=core) & kind(test)"]
    modules = [f"package(=app) & kind(test) & test(/^{name}::/)" for name in ("api", "push", "ring")]
    assert (rust("app/tests/api/ways.rs"), rust("app/tests/ring.rs")) == (modules, modules[2:])


def test_a_generated_page_does_not_select_the_binary():
    expected = {"lints": ["typescript"], "Rust tests": ["package(=app) & kind(lib) & test(/^assets::fit/)"]}
    assert small("web/dist/chat.js") == expected


def test_a_browser_test_selects_itself_unless_it_was_deleted():
    assert small(spec("chat"), spec("gone"))["browser"] == [spec("chat")]


@pytest.mark.parametrize("path", ["Cargo.lock", "scripts/env.sh", "gone/src/lib.rs", "web/new.ts"])
def test_an_unknown_path_selects_everything(path):
    assert small("docs/other.md", path) is None
    assert small("docs/other.md") == small() == {}


def test_committed_moved_and_new_files_have_changed(tmp_path):
    script = (
        "touch kept && echo text >old && git init && git add . && commit && git mv old moved && commit && touch 'a new'"
    )
    commit = "commit() { git -c user.name=a -c user.email=a@stentor.invalid commit --no-gpg-sign --message=next; }"
    subprocess.run(["bash", "-c", f"{commit}; {script}"], cwd=tmp_path, check=True, capture_output=True)
    with chdir(tmp_path):
        assert (changed_paths("HEAD"), changed_paths("HEAD~")) == (["a new"], ["moved", "old", "a new"])


@pytest.fixture(scope="module")
def clone():
    with chdir(Path(__file__).parents[2]):
        return load()


def missing(rules, clone):
    """What the rules name, and the clone lacks."""
    stages = re.findall(r'\b(?:suite|selected) (?:"([^"$]+)"|(\w+))', clone.files["scripts/test.sh"].decode())
    every = [rules.binary, rules.sources, *rules.rules]
    patterns = {it for paths in [*(rule.paths for rule in every), *rules.lints.values()] for it in paths}
    for pattern in patterns:
        prefix = re.split(r"[*\[]", pattern)[0]
        if not any(path.startswith(prefix) and matches(path, [pattern]) for path in clone.files):
            yield pattern
    yield from (part for part in rules.lints if f"if has {part};" not in clone.files["scripts/verify.sh"].decode())
    yield from {rules.binary_crate} - set(clone.crates)
    for rule in every:
        yield from set(rule.stages) - {quoted or word for quoted, word in stages}
        yield from (name for name in rule.browser if spec(name) not in clone.files)
        yield from (it for it in rule.vitest if not any(path.endswith(".test.ts") for path in clone.under(it)))
        for place in rule.rust:
            path, _, name = place.partition("::")
            test = re.compile(rf"#\[(tokio::)?test\b.*\n *(async )?fn {name or r'\w+'}\(")
            if not any(test.search(clone.files[file].decode()) for file in clone.under(path) if file.endswith(".rs")):
                yield place


def test_the_rules_name_only_what_exists(clone):
    assert list(missing(Rules.parse(RULES.read_text()), clone)) == []


@pytest.mark.parametrize(
    "key, gone",
    [
        ("paths", "extensions/gone/**"),
        ("stages", "gone"),
        ("browser", "gone"),
        ("vitest", "docs"),
        ("rust", "cli/stentor/tests/gone"),
        ("rust", "cli/stentor/tests/docs.rs::gone"),
    ],
)
def test_a_rule_that_names_what_is_gone_is_found(clone, key, gone):
    text = (
        f'binary_crate = "stentor-cli"\nbinary = {{}}\nsources = {{}}\nlints = {{}}\nrule = [{{ {key} = ["{gone}"] }}]'
    )
    assert list(missing(Rules.parse(text), clone)) == [gone]


def test_a_change_of_the_binary_selects_every_suite_but_the_drivers(clone):
    lines = re.findall(r'(?m)^ +suite (?:"([^"]+)"|(\w+))', clone.files["scripts/test.sh"].decode())
    stages = Rules.parse(RULES.read_text()).binary.stages
    assert {quoted or word for quoted, word in lines} == {*stages, "test drivers"}


def test_each_extension_and_the_chat_select_a_few_browser_tests(clone):
    rules = Rules.parse(RULES.read_text())
    extensions = [f"{it.folder}/src/lib.rs" for it in clone.crates.values() if it.folder.startswith("extensions/")]
    assert extensions
    for path in [*extensions, "web/chat/src/ui/Composer.tsx"]:
        plan = select([path, "web/dist/chat/chat.js"], clone, rules)
        assert 0 < len(plan["browser"]) <= 6 and "package(=stentor-cli)" not in plan["Rust tests"], path
        assert "doc tests" not in plan, path
