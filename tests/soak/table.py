"""Reads steps.toml, and derives the files that can change a step's result. Nothing here runs a command."""

import hashlib
import json
import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from support.workspace import Crate, Workspace, closure, is_under

PATH = Path(__file__).with_name("steps.toml")
# A step that is named without a suite runs as in the first of these that has it.
SUITES = ("figures", "release-check", "soak")


@dataclass
class Step:
    """A step at the depth of one suite. steps.toml explains the fields."""

    name: str
    suite: str
    command: str
    minutes: float
    needs: list[str] = field(default_factory=list)
    inputs: list[str] = field(default_factory=list)
    args: str = ""
    seeds: int = 0
    batch: int = 0


@dataclass
class Build:
    command: str
    minutes: float = 0
    binary: str = ""
    inputs: list[str] = field(default_factory=list)
    in_soak: str = ""


def values(option: str, command: str) -> list[str]:
    return re.findall(rf" {option}[ =](\S+)", command)


class Table:
    def __init__(self, content: dict[str, Any]) -> None:
        self.prologue: str = content.get("prologue", "")
        self.needs: dict[str, str] = content.get("needs", {})
        self.builds = {name: Build(**row) for name, row in content.get("builds", {}).items()}
        self.unrelated: list[str] = content.get("unrelated", [])
        self.input_sets: dict[str, list[str]] = content.get("inputs", {})
        self.elsewhere: dict[str, str] = content.get("elsewhere", {})
        self.steps: list[Step] = []
        for name, row in content["steps"].items():
            shared = {key: value for key, value in row.items() if key not in SUITES}
            if shared == row:
                raise ValueError(f"the step {name} is in no suite")
            self.steps += [Step(name, suite, **shared, **row[suite]) for suite in SUITES if suite in row]
        replaced = {name: build.in_soak for name, build in self.builds.items() if build.in_soak}
        for step in self.suite("soak"):
            step.needs = [replaced.get(name, name) for name in step.needs]

    @classmethod
    def read(cls, path: Path = PATH) -> Table:
        return cls(tomllib.loads(path.read_text()))

    def suite(self, name: str) -> list[Step]:
        return [step for step in self.steps if step.suite == name]

    def named(self, name: str, suite: str | None) -> list[Step]:
        """The steps of this name or group in the suite. If it has none, they are those of any suite, each once."""
        steps = [step for step in self.steps if name in (step.name, step.name.partition("/")[0])]
        first = {step.name: step for step in reversed(steps)}
        return [step for step in steps if step.suite == suite] or [step for step in steps if first[step.name] is step]

    def builds_of(self, step: Step) -> dict[str, Build]:
        return {name: self.builds[name] for name in step.needs if name in self.builds}

    def named_inputs(self, step: Step) -> list[str]:
        names = step.inputs + [name for build in self.builds_of(step).values() for name in build.inputs]
        return [path for name in names for path in self.input_sets.get(name, [name])]

    def inputs(self, step: Step, workspace: Workspace) -> set[str]:
        """Every file is an input, except for three kinds that the step does not reach: the files of other crates, Rust
        tests that it does not compile, and what the table calls unrelated. So a new folder counts until it is listed.
        """
        named = workspace.under(*self.named_inputs(step))
        roots = {crate.name for path in named if (crate := workspace.owner(path))}
        for line in step.command.splitlines():
            for crate, tests in compiled(line, workspace):
                roots.add(crate.name)
                named |= {path for path in workspace.under(*tests) if workspace.owner(path) is crate}
        tools = {name for root in roots for name in workspace.crates[root].dev_dependencies}
        crates = closure(roots | tools, lambda name: workspace.crates[name].dependencies)

        def is_input(path: str) -> bool:
            if path.endswith(".md"):
                return False
            if crate := workspace.owner(path):
                # Each manifest can turn on features of a shared dependency.
                return path == f"{crate.folder}/Cargo.toml" or (crate.name in crates and not workspace.is_test(path))
            return not is_under(path, *self.unrelated)

        included: dict[str, list[str]] = {}
        for it in workspace.references:
            # Some unit tests compare the manual with the code. That is not what a step runs them for.
            if not it.is_in_test or (it.source in named and not it.target.endswith(".md")):
                included.setdefault(it.source, []).append(it.target)
        start = named | set(filter(is_input, workspace.files))
        return closure(start, lambda path: workspace.under(*included[path]) if path in included else ())

    def key(self, step: Step, workspace: Workspace, binary: bytes = b"") -> str:
        """A hash of all that decides a step's result, apart from its seeds. `binary` is the hash of a prebuilt program."""
        builds = [(build.command, build.binary) for build in self.builds_of(step).values()]
        depth = (step.args, step.seeds, step.batch, step.minutes if step.batch else 0)
        digest = hashlib.sha256(json.dumps([self.prologue, builds, step.command, depth]).encode())
        if self.named_inputs(step):
            digest.update(binary)
        for path in sorted(self.inputs(step, workspace)):
            digest.update(f"\0{path}\0{len(workspace.files[path])}\0".encode())
            digest.update(workspace.files[path])
        return digest.hexdigest()[:16]


def compiled(line: str, workspace: Workspace) -> Iterable[tuple[Crate, list[str]]]:
    """The crates that a line with a cargo command selects, each with the folders whose tests it compiles."""
    if not (match := re.search(r"\bcargo(?:\.sh)? (\w+)(.*)", line)):
        return
    options = match[2].partition(" -- ")[0]
    packages, targets, has_lib = values("-p", options), set(values("--test", options)), " --lib" in options
    for crate in workspace.crates.values():
        if packages and crate.name not in packages:
            continue
        if match[1] != "test":
            yield crate, []
        elif not targets and not has_lib:
            yield crate, [crate.folder]
        elif folders := ["src"] * has_lib + ["tests"] * bool(targets & crate.test_targets):
            yield crate, [f"{crate.folder}/{folder}" for folder in folders]
