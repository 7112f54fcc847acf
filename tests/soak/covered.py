"""Checks that each ignored Rust test and each Cargo feature has a step in steps.toml, or is run by `make test`.

It reads the sources of the workspace in the current folder, and compiles nothing.
"""

import re
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Object = dict[str, Any]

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


def values(option: str, command: str) -> list[str]:
    return re.findall(rf" {option}[ =](\S+)", command)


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


def problems(root: Path, table: Object) -> Iterator[str]:
    workspace = read(root / "Cargo.toml")["workspace"]
    files = [file for member in workspace["members"] for file in root.glob(f"{member}/Cargo.toml")]
    folders = {file.parent: read(file) for file in sorted(files)}
    manifests = {manifest["package"]["name"]: manifest for manifest in folders.values()}
    commands = [line for step in table["steps"].values() for line in step["command"].splitlines()]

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

    elsewhere: dict[str, str] = table.get("elsewhere", {})
    for text, file in elsewhere.items():
        if not (root / file).is_file() or text.rpartition("/")[2] not in (root / file).read_text():
            yield f"[elsewhere] names {file} for {text}, which does not mention it"
    yield from (f"{what} has no step" for name, what in left.items() if not any(text in name for text in elsewhere))
    known = table.get("needs", {}) | table.get("builds", {})
    for name, step in table["steps"].items():
        yield from (
            f"the step {name} has the unknown need {need}" for need in step.get("needs", []) if need not in known
        )


if __name__ == "__main__":
    found = list(problems(Path.cwd(), read(Path(__file__).with_name("steps.toml"))))
    sys.exit("\n".join(f"tests/soak/steps.toml: {problem}" for problem in found) or None)
