"""The clone's files and Cargo's graph of crates, as a value. The soak and `make test-changed` derive dependencies from it."""

import json
import posixpath
import re
import subprocess
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

RELATIVE_PATH = re.compile(r"(?:\.\./)+\w[\w./-]*")
INLINE_TESTS = "\n#[cfg(test)]\nmod tests {"


@dataclass
class Crate:
    name: str
    folder: str
    dependencies: set[str] = field(default_factory=set)
    dev_dependencies: set[str] = field(default_factory=set)
    test_targets: set[str] = field(default_factory=set)


@dataclass(frozen=True)
class Reference:
    """A file or folder that a Rust file names by a relative path, as in `include_bytes!`. A `mod.rs` brings its folder."""

    source: str
    target: str
    is_in_test: bool


def is_under(path: str, *places: str) -> bool:
    """Whether a path is one of these files, or lies in one of these folders."""
    return any(path == place or path.startswith(f"{place}/") for place in places)


def closure(start: Iterable[str], neighbors: Callable[[str], Iterable[str]]) -> set[str]:
    reached, pending = set[str](), list(start)
    while pending:
        if (node := pending.pop()) not in reached:
            reached.add(node)
            pending += neighbors(node)
    return reached


@dataclass
class Workspace:
    crates: dict[str, Crate]
    # The contents of the tracked and the new files, by their path from the root.
    files: dict[str, bytes]

    @cached_property
    def by_folder(self) -> dict[str, Crate]:
        return {crate.folder: crate for crate in self.crates.values()}

    def owner(self, path: str) -> Crate | None:
        """The innermost crate whose folder has this path."""
        while path and path not in self.by_folder:
            path = path.rpartition("/")[0]
        return self.by_folder.get(path)

    def is_test(self, path: str) -> bool:
        """Whether a file belongs to a crate, and only to its tests or benchmarks."""
        crate = self.owner(path)
        return bool(crate and re.search(r"/(tests|benches)/|[/_]tests\.rs$", path.removeprefix(crate.folder)))

    def under(self, *places: str) -> set[str]:
        folders = tuple(f"{place}/" for place in places)
        return {path for path in self.files if path in places or path.startswith(folders)}

    @cached_property
    def references(self) -> list[Reference]:
        """A path may count from its file or from its crate, so both are listed. Usually one of them does not exist."""
        found = []
        for path, content in self.files.items():
            if path.endswith(".rs") and b"../" in content and (crate := self.owner(path)):
                code, _, tests = content.decode().partition(INLINE_TESTS)
                found += [
                    Reference(path, posixpath.normpath(f"{base}/{relative}").removesuffix("/mod.rs"), is_in_test)
                    for text, is_in_test in ((code, self.is_test(path)), (tests, True))
                    for relative in RELATIVE_PATH.findall(text)
                    for base in (posixpath.dirname(path), crate.folder)
                ]
        return found


def git_paths(*words: str) -> list[str]:
    """The paths that a git command prints. It must have the option `-z`."""
    return subprocess.check_output(["git", *words], text=True).split("\0")[:-1]


def load() -> Workspace:
    """Reads the clone whose root is the current folder. It compiles and downloads nothing."""
    paths = git_paths("ls-files", "-z", "--cached", "--others", "--exclude-standard")
    files = {path: Path(path).read_bytes() for path in paths if Path(path).is_file()}
    metadata = json.loads(subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"]))
    crates = {}
    for package in metadata["packages"]:
        folder = Path(package["manifest_path"]).parent.relative_to(metadata["workspace_root"])
        crates[package["name"]] = Crate(
            package["name"],
            folder.as_posix(),
            {it["name"] for it in package["dependencies"] if "path" in it and it["kind"] != "dev"},
            {it["name"] for it in package["dependencies"] if "path" in it and it["kind"] == "dev"},
            {target["name"] for target in package["targets"] if target["kind"] == ["test"]},
        )
    return Workspace(crates, files)
