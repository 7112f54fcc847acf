"""Prints the stages of scripts/test.sh that the changes since a commit can affect, one per line, with their arguments after a tab.

The single line `everything` stands for all of them. Cargo's graph selects the Rust tests, and rules.toml the rest.
"""

import argparse
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from support.workspace import Crate, Workspace, closure, git_paths, is_under, load

RULES = Path(__file__).with_name("rules.toml")


@dataclass
class Rule:
    """rules.toml explains the fields."""

    paths: list[str] = field(default_factory=list)
    stages: list[str] = field(default_factory=list)
    browser: list[str] = field(default_factory=list)
    vitest: list[str] = field(default_factory=list)
    rust: list[str] = field(default_factory=list)
    narrows: bool = False


@dataclass
class Rules:
    binary_crate: str
    binary: Rule
    sources: Rule
    lints: dict[str, list[str]]
    rules: list[Rule]

    @classmethod
    def parse(cls, text: str) -> Rules:
        it = tomllib.loads(text)
        rules = [Rule(**row) for row in it["rule"]]
        return cls(it["binary_crate"], Rule(**it["binary"]), Rule(**it["sources"]), it["lints"], rules)

    def of(self, path: str) -> list[Rule]:
        return [rule for rule in self.rules if matches(path, rule.paths)]


def matches(path: str, patterns: Iterable[str]) -> bool:
    return any(map(PurePosixPath(path).full_match, patterns))


def spec(name: str) -> str:
    return f"web/tests/{name}.spec.ts"


def rust_filter(place: str, workspace: Workspace) -> str:
    """Nextest's filter for the tests in a file or folder of a crate, or for one of them as `FILE::NAME`."""
    path, _, name = place.partition("::")
    if not (crate := workspace.owner(path)):
        raise ValueError(f"{path} is in no crate")
    top, *modules = path.removeprefix(f"{crate.folder}/").removesuffix(".rs").split("/")
    is_merged = top == "src" or f"{crate.folder}/tests/main.rs" in workspace.files
    target = "kind(lib)" if top == "src" else "kind(test)" if is_merged else f"binary(={modules.pop(0)})"
    prefix = "::".join([*(module for module in modules if module != "mod"), name])
    return f"package(={crate.name}) & {target}" + (f" & test(/^{prefix}/)" if prefix else "")


def tests_that_use(path: str, crate: Crate, workspace: Workspace) -> set[str]:
    """The filters of the tests that a crate's test file can affect."""
    folder = f"{crate.folder}/tests"
    if not is_under(path, folder):
        return {f"package(={crate.name})"}

    def module(file: str) -> str:
        return file.removeprefix(f"{folder}/").partition("/")[0].removesuffix(".rs")

    if f"{folder}/main.rs" not in workspace.files or module(path) == "main":
        return {f"package(={crate.name}) & kind(test)"}
    users: dict[str, set[str]] = {}
    for file in (file for file in workspace.under(folder) if file.endswith(".rs")):
        for imported in re.findall(r"\b(?:crate|super)::(\{[^;]*|[\w:]+)", workspace.files[file].decode()):
            for word in re.findall(r"\w+", imported):
                users.setdefault(word, set()).add(module(file))
    modules = closure([module(path)], lambda name: users.get(name, ()))
    return {rust_filter(f"{folder}/{name}", workspace) for name in modules}


def dependents(crate: Crate, workspace: Workspace) -> set[str]:
    """The crate and all that link it, other than for tests."""
    crates = workspace.crates.values()
    return closure([crate.name], lambda name: (other.name for other in crates if name in other.dependencies))


def has_doc_tests(crates: set[str], workspace: Workspace) -> bool:
    sources = (path for path in workspace.files if path.endswith(".rs"))
    own = (workspace.files[path] for path in sources if (crate := workspace.owner(path)) and crate.name in crates)
    return any(language != b"text" for text in own for language in re.findall(rb"//[/!] +```(\w*)", text)[::2])


class Selection:
    def __init__(self, workspace: Workspace, rules: Rules) -> None:
        self.workspace, self.rules = workspace, rules
        self.whole: set[str] = set()
        self.parts: dict[str, set[str]] = {"lints": set(), "Rust tests": set(), "TypeScript": set(), "browser": set()}
        self.rebuilt: set[str] = set()

    def add_rules(self, rules: Iterable[Rule]) -> None:
        for rule in rules:
            self.whole.update(rule.stages)
            self.parts["browser"].update(map(spec, rule.browser))
            self.parts["TypeScript"].update(rule.vitest)
            self.parts["Rust tests"].update(rust_filter(place, self.workspace) for place in rule.rust)

    def add_crate(self, crate: Crate, is_narrowed: bool) -> None:
        """Adds the tests of a crate whose code has changed, and those of the crates that use it."""
        linked, binary = dependents(crate, self.workspace), self.rules.binary_crate
        tested = linked | {other.name for other in self.workspace.crates.values() if other.dev_dependencies & linked}
        self.rebuilt |= linked
        for name in tested:
            is_unit_only = is_narrowed and name == binary
            self.parts["Rust tests"].add(f"package(={name})" + " & kind(lib)" * is_unit_only)
        if is_narrowed:
            for name in linked:
                self.add_rules(self.rules.of(f"{self.workspace.crates[name].folder}/Cargo.toml"))
        elif binary in linked:
            self.add_rules([self.rules.binary])

    def add_path(self, path: str) -> bool:
        """False if neither a crate nor a rule knows the path."""
        workspace, rules = self.workspace, self.rules.of(path)
        is_narrowed = any(rule.narrows for rule in rules)
        self.parts["lints"].update(name for name, patterns in self.rules.lints.items() if matches(path, patterns))
        self.add_rules([*rules, *[self.rules.sources] * matches(path, self.rules.sources.paths)])
        if PurePosixPath(path).full_match(spec("*")) and path in workspace.files:
            self.parts["browser"].add(path)
        if is_narrowed and not workspace.owner(path):
            return True
        reached = closure([path], lambda file: (it.source for it in workspace.references if is_under(file, it.target)))
        in_code = {it.source for it in workspace.references if not it.is_in_test and is_under(path, it.target)}
        for file in reached:
            if not (crate := workspace.owner(file)) or file.endswith(".md"):
                continue
            if not workspace.is_test(file) and (file == path or file in in_code):
                self.add_crate(crate, is_narrowed)
            else:
                self.parts["Rust tests"] |= tests_that_use(file, crate, workspace)
        return bool(rules or workspace.owner(path))


def select(paths: Iterable[str], workspace: Workspace, rules: Rules) -> dict[str, list[str]] | None:
    """The stages with their arguments; without any, a stage runs whole. `None` stands for everything."""
    selection = Selection(workspace, rules)
    if not all(map(selection.add_path, paths)):
        return None
    whole = selection.whole | ({"doc tests"} if has_doc_tests(selection.rebuilt, workspace) else set())
    return {name: sorted(parts) for name, parts in selection.parts.items() if parts} | {name: [] for name in whole}


def changed_paths(base: str) -> list[str]:
    """Committed or not, and new files too. A moved file counts at both places."""
    changed = git_paths("diff", "-z", "--name-only", "--no-renames", "--end-of-options", base, "--")
    return changed + git_paths("ls-files", "-z", "--others", "--exclude-standard")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("base", nargs="?", default="HEAD", help="the commit; the default is HEAD")
    try:
        paths = changed_paths(parser.parse_args().base)
    except subprocess.CalledProcessError:
        sys.exit("BASE must name a commit")
    workspace, rules = load(), Rules.parse(RULES.read_text())
    plan = select(paths, workspace, rules)
    if plan is None:
        unknown = next(path for path in paths if select([path], workspace, rules) is None)
        print(f"No rule covers {unknown}, so everything runs.", file=sys.stderr)
        plan = {"everything": []}
    for stage, arguments in sorted(plan.items()):
        print(stage, (" | " if stage == "Rust tests" else " ").join(arguments), sep="\t")


if __name__ == "__main__":
    main()
