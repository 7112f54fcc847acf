"""Checks that each ignored Rust test and each Cargo feature has a step in steps.toml, or is run by `make test`, and that
the table's steps keep its rules.

It reads the sources of the workspace in the current folder, and compiles nothing.
"""

import re
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support.workspace import Workspace, load
from table import Step, Table, compiled, values

Object = dict[str, Any]

SOAK_MINUTES = 120
IGNORED = re.compile(r"^( *)#\[(?:cfg_attr\(.*, *)?ignore\b.*\n(?:.*\n)*?.*\bfn (\w+)", re.MULTILINE)


@dataclass
class Test:
    package: str
    # `lib`, or the name of a test target.
    target: str
    path: str


def read(path: Path) -> Object:
    return tomllib.loads(path.read_text())


def ignored_tests(folder: Path, manifest: Object) -> Iterator[Test]:
    merged = [test["name"] for test in manifest.get("test", []) if test.get("path") == "tests/main.rs"]
    for file in [*folder.glob("src/**/*.rs"), *folder.glob("tests/**/*.rs")]:
        top, *modules = file.relative_to(folder).with_suffix("").parts
        target = "lib" if top == "src" else merged[0] if merged else modules.pop(0)
        modules = [name for name in modules if name not in ("mod", "lib", "main")]
        source = file.read_text()
        for match in IGNORED.finditer(source):
            inline = re.findall(r"(?m)^mod (\w+) \{", source[: match.start()])[-1:] if match[1] else []
            yield Test(manifest["package"]["name"], target, "::".join([*modules, *inline, match[2]]))


def runs(command: str, test: Test) -> bool:
    """Whether a line with `cargo test` selects an ignored test."""
    cargo, _, harness = command.partition(" -- ")
    if not re.search(r"cargo(\.sh)? test ", cargo) or not re.search(r"--(include-)?ignored", harness):
        return False
    packages, targets = values("-p", cargo), values("--test", cargo) + ["lib"] * (" --lib" in cargo)
    filters = re.sub(r'--(skip|test-threads) \S+|--\S+|"\$@"', "", harness).split()
    return (
        (not packages or test.package in packages)
        and (not targets or test.target in targets)
        and (not filters or any(text in test.path for text in filters))
        and not any(text in test.path for text in values("--skip", f" {harness}"))
    )


def enabled_features(workspace: Object, manifests: dict[str, Object], commands: list[str]) -> set[str]:
    """As PACKAGE/FEATURE: those of a build of the whole workspace with its tests, and those that commands name."""
    wanted = [f"{package}/default" for package in manifests]
    for manifest in manifests.values():
        for name, entry in (manifest.get("dependencies", {}) | manifest.get("dev-dependencies", {})).items():
            if name in manifests:
                shared = workspace["dependencies"][name] if entry.get("workspace") else {}
                wanted += [f"{name}/{feature}" for feature in entry.get("features", []) + shared.get("features", [])]
    for command in commands:
        for feature in ",".join(values("--features", command)).split(","):
            wanted += [feature] if "/" in feature else [f"{package}/{feature}" for package in values("-p", command)]
    enabled: set[str] = set()
    while wanted:
        package, _, feature = (name := wanted.pop().replace("?", "")).partition("/")
        if name not in enabled and package in manifests:
            enabled.add(name)
            implied = manifests[package].get("features", {}).get(feature, [])
            wanted += [other if "/" in other else f"{package}/{other}" for other in implied]
    return enabled


def uncovered(root: Path, table: Table) -> Iterator[str]:
    workspace = read(root / "Cargo.toml")["workspace"]
    files = [file for member in workspace["members"] for file in root.glob(f"{member}/Cargo.toml")]
    folders = {file.parent: read(file) for file in sorted(files)}
    manifests = {manifest["package"]["name"]: manifest for manifest in folders.values()}
    commands = [line for step in table.steps for line in step.command.splitlines()]

    tests = [test for folder, manifest in folders.items() for test in ignored_tests(folder, manifest)]
    left = {
        test.path: f"the ignored test {test.path} of {test.package} (target {test.target})"
        for test in tests
        if not any(runs(command, test) for command in commands)
    }
    features = {f"{package}/{name}" for package, manifest in manifests.items() for name in manifest.get("features", {})}
    left |= {
        name: f"the feature {name}" for name in sorted(features - enabled_features(workspace, manifests, commands))
    }

    elsewhere = table.elsewhere
    for text, file in elsewhere.items():
        if not (root / file).is_file() or text.rpartition("/")[2] not in (root / file).read_text():
            yield f"[elsewhere] names {file} for {text}, which does not mention it"
    yield from (f"{what} has no step" for name, what in left.items() if not any(text in name for text in elsewhere))


def flaws_of_step(step: Step, table: Table, workspace: Workspace) -> Iterator[str]:
    yield from (f"has the unknown need {it}" for it in step.needs if it not in table.needs | table.builds)
    yield from (
        f"has the input {it}, which does not exist" for it in table.named_inputs(step) if not workspace.under(it)
    )
    inputs = table.inputs(step, workspace)
    words = re.findall(r"[\w./-]+", f"{step.command} {step.args}")
    yield from (
        f"runs {it}, which is not among its inputs" for it in words if it in workspace.files and it not in inputs
    )
    if not any(map(workspace.owner, inputs)):
        yield "has no crate among its inputs"
    for line in step.command.splitlines():
        targets = {target for crate, _ in compiled(line, workspace) for target in crate.test_targets}
        yield from (f"names the unknown test target {it}" for it in values("--test", line) if it not in targets)
        yield from (f"names the unknown crate {it}" for it in values("-p", line) if it not in workspace.crates)
    if step.args and "$@" not in step.command and "$1" not in step.command:
        yield "does not use its `args`"
    if step.suite == "soak":
        yield from (f"is in the soak, and can be skipped for {it}" for it in step.needs if it in table.needs)
        if step.name not in (other.name for other in table.suite("release-check")):
            yield "is in the soak, and not in release-check"


def flaws(table: Table, workspace: Workspace) -> Iterator[str]:
    found = (f"the step {step.name} {flaw}" for step in table.steps for flaw in flaws_of_step(step, table, workspace))
    yield from dict.fromkeys(found)
    builds = {name: build for step in table.suite("soak") for name, build in table.builds_of(step).items()}
    minutes = sum(step.minutes for step in table.suite("soak")) + sum(build.minutes for build in builds.values())
    if minutes > SOAK_MINUTES:
        yield f"the soak and its builds are estimated at {minutes:g} min, of at most {SOAK_MINUTES}"


if __name__ == "__main__":
    problems = [*uncovered(Path.cwd(), Table.read()), *flaws(Table.read(), load())]
    sys.exit("\n".join(f"tests/soak/steps.toml: {problem}" for problem in problems) or None)
