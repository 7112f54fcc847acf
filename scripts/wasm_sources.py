"""Prints the hash of the sources that the WebAssembly module uses, for scripts/wasm.sh. It needs no toolchain.

Use is judged by name, so the hash can cover more than the module uses. Comments, layout and tests never count.
"""

import hashlib
import re
import tomllib
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# The module uses all of these.
CRATES = (
    "client/mls-wasm/src",
    "client/mls-wasm/clock/src",
    "client/mls/src",
    "client/mls/build.rs",
    "client/mls/proto",
)
OWN = (
    *CRATES,
    "proto/proto/stentor/device",
    "crates/engine/content/src/entities.rs",
    "crates/engine/content/src/fields.rs",
)
# It uses parts of these.
SHARED = ("proto/src", "proto/build.rs", "proto/proto/stentor/v1")
BUILD = (
    "client/mls-wasm/Cargo.toml",
    "client/mls-wasm/Cargo.lock",
    "client/mls-wasm/clock/Cargo.toml",
    "scripts/wasm.sh",
)
MANIFESTS = ("Cargo.toml", "client/mls/Cargo.toml", "proto/Cargo.toml")

TEST = re.compile(r"[/_]test(s|ing)(/|\.rs$)")
TOKEN = re.compile(r"""//[^\n]*|/\*.*?\*/|(b?r(#*)".*?"\2|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'|\w+|::|\S)""", re.DOTALL)
DISABLED = (
    ["#", "[", "cfg", "(", "test", ")", "]"],
    *(["#", "[", "cfg", "(", "feature", "=", name, ")", "]"] for name in ('"server"', '"buttons"')),
)
REASON = re.compile(r'(\w+) = \d+ , "(\w+)" , (?:true|false) , "(?:\\.|[^"\\])*" ; ')
INTERNAL = re.compile(r'"stentor/internal/[^"]*" , |\. boxed \( "\.stentor\.internal\.[^"]*" \) ')


def read_files() -> dict[str, str]:
    paths = [ROOT / name for name in BUILD + MANIFESTS]
    for name in OWN + SHARED:
        paths += (path for path in [ROOT / name, *(ROOT / name).rglob("*")] if path.suffix in (".rs", ".proto"))
    return {str(path.relative_to(ROOT)): path.read_text("utf-8") for path in paths}


def item_end(tokens: list[str], start: int, ends: tuple[str, ...] = (";", "}", ",")) -> int:
    """The index after the item, statement or field at `start`."""
    depth = 0
    for at in range(start, len(tokens)):
        depth += (tokens[at] in ("(", "[", "{")) - (tokens[at] in (")", "]", "}"))
        if depth < 0 or (depth == 0 and tokens[at] in ends and tokens[at + 1 : at + 2] != [";"]):
            return at + (depth == 0)
    return len(tokens)


@cache
def tokenize(source: str) -> list[str]:
    """The tokens of Rust or protobuf, without comments and without the items that this target does not compile."""
    tokens = [token for token, _ in TOKEN.findall(source) if token]
    for at in reversed(range(len(tokens))):
        if tokens[at] == "#" and any(tokens[at : at + len(cfg)] == cfg for cfg in DISABLED):
            del tokens[at : item_end(tokens, at)]
    return tokens


def items(tokens: list[str]) -> Iterator[list[str]]:
    start = 0
    while start < len(tokens):
        end = max(item_end(tokens, start), start + 1)
        yield tokens[start:end]
        start = end


@cache
def names(code: str) -> frozenset[str]:
    """The types and modules in `code`. `send_state::` and `SendState` give the same name, as prost derives both."""
    return frozenset(name.replace("_", "").lower() for name in modules_in(code).union(re.findall(r"\b[A-Z]\w*", code)))


@cache
def modules_in(code: str) -> frozenset[str]:
    """The words that start a path or stand in a `use`."""
    imported = " ".join(re.findall(r"\buse [^;]*", code))
    return frozenset(re.findall(r"\b(\w+) ::", code) + re.findall(r"\w+", imported))


def extends_other_types(module: str) -> bool:
    """Such methods are called without the name of the module that has them."""
    types = re.findall(r"(?:^|[]{};] )impl\b[^{;]*?(\w+) (?:<[^{;]*> )?\{", module)
    return any(not re.search(rf"\b(struct|enum) (\$ )?{name}\b", module) for name in types)


def without_unnamed(module: str, counts: Counter[str]) -> str:
    """Removes the public functions and constants whose name occurs only in their definition."""
    tokens = list(tokenize(module))
    for at in reversed(range(len(tokens) - 2)):
        if tokens[at] == "pub" and tokens[at + 1] in ("const", "fn") and counts[tokens[at + 2]] == 1:
            del tokens[at : item_end(tokens, at, (";", "}"))]
    return " ".join(tokens)


def used_rust(own: str, shared: dict[str, str]) -> list[str]:
    """The modules of proto/src that `own` reaches, with only the reasons, functions and constants that it names."""
    modules = {
        name: " ".join(code for path, code in shared.items() if re.match(rf"proto/src/{name}[./]", path))
        for name in re.findall(r"\bmod (\w+) ;", shared["proto/src/lib.rs"])
    }
    used = {"lib": re.sub(r"(pub )?mod \w+ ; ", "", shared["proto/src/lib.rs"])}
    pending = {*modules_in(own), *modules_in(used["lib"]), *(it for it in modules if extends_other_types(modules[it]))}
    while pending:
        if module := modules.pop(name := pending.pop(), None):
            used[name] = module
            pending |= modules_in(module)
    code = " ".join([own, *(module for name, module in used.items() if name != "reason")])
    if not re.search(r"\bReason :: (from\w*|ALL)\b", code):
        words = set(re.findall(r"\w+", code + REASON.sub("", used["reason"])))
        used["reason"] = REASON.sub(lambda row: row[0] if words & set(row.groups()) else "", used["reason"])
    counts = Counter(re.findall(r"\w+", f"{code} {used['reason']}"))
    return [without_unnamed(module, counts) for _, module in sorted(used.items())]


def used_protobuf(code: str, tokens: list[str]) -> list[str]:
    """The methods, messages and enums that `code` names or reaches through fields."""
    named, types, used = names(code), {}, []
    rpcs: list[tuple[str, list[str]]] = []
    for item in items(tokens):
        if item[0] == "service":
            rpcs += ((item[1], rpc) for rpc in items(item[3:-1]) if rpc[0] == "rpc")
        elif item[0] in ("message", "enum"):
            types[item[1].lower()] = " ".join(item)
        else:
            used.append(" ".join(item))
    for service, rpc in rpcs:
        is_called = service.lower() in modules_in(code) and rpc[1].lower() in named
        # `method::path_of` has the path of each method with a field in `Request`.
        if is_called or rpc[3] in types["request"].split():
            used.append(" ".join([service, *rpc]))
    pending = {*named, *names(" ".join(used))}
    while pending:
        if definition := types.pop(pending.pop(), None):
            used.append(definition)
            pending |= names(definition)
    return sorted(used)


def dependencies(files: dict[str, str]) -> Iterator[str]:
    """The versions and features that the module's crates take from the workspace."""
    workspace, *crates = (tomllib.loads(files[name]) for name in MANIFESTS)
    for crate in crates:
        for name, entry in sorted((crate["dependencies"] | crate["build-dependencies"]).items()):
            if "optional" not in entry:
                yield repr((name, entry, "workspace" in entry and workspace["workspace"]["dependencies"][name]))


def digest(files: dict[str, str]) -> str:
    sources = sorted(path for path in files if path.startswith(OWN + SHARED) and not TEST.search(path))
    tokens = {path: tokenize(files[path]) for path in sources}
    code = {path: " ".join(tokens[path]) for path in sources}
    own = " ".join(code[path] for path in sources if path.startswith(OWN))
    rust = [own, *used_rust(own, code)]
    public = [token for path in sources if path.startswith("proto/proto/stentor/v1/") for token in tokens[path]]
    parts = [*rust, *used_protobuf(" ".join(rust), public), INTERNAL.sub("", code["proto/build.rs"])]
    parts += (line for name in BUILD for line in files[name].splitlines() if not re.match(r"\s*(#|$)", line))
    return hashlib.sha256("\n".join([*parts, *dependencies(files)]).encode()).hexdigest()


if __name__ == "__main__":
    print(digest(read_files()))
