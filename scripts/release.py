#!/usr/bin/env python3
"""Checks security advisories, then writes the archives of a release and their checksums into a folder.

A known vulnerability stops the release. A database that cannot be reached does not, unless --require-advisories is
given; ADVISORIES.txt and the last lines of the output then say what was not checked.
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VERSION: str = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
RUST_SDK = (
    "client",
    "client/mls",
    "proto",
    "crates/flow",
    "crates/session",
    "crates/transport",
    "crates/engine/content",
    # The SDK does not compile it, but Cargo reads the manifest of an optional dependency.
    "crates/engine",
)
NOT_CHECKED = "NOT CHECKED"

# The content of an archive, by path.
Files = dict[str, Path | str]


def attempt(*command: str | Path, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, check=False, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True)


def run(*command: str | Path, cwd: Path = ROOT) -> str:
    done = attempt(*command, cwd=cwd)
    if done.returncode:
        sys.exit(f"release: {' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def rust_advisories() -> str:
    run("scripts/deny.sh", "--version")
    if (fetch := attempt("scripts/deny.sh", "fetch", "db")).returncode:
        print(fetch.stderr.strip(), file=sys.stderr)
        return f"Rust crates: {NOT_CHECKED}, the RustSec database cannot be fetched"
    run("scripts/deny.sh", "--offline", "--locked", "check", "--hide-inclusion-graph", "advisories")
    return "Rust crates: no advisory of the RustSec database applies"


def npm_advisories() -> str:
    """With development dependencies, since the web pages bundle some of them."""
    audit = attempt("scripts/web.sh", "npm", "audit", "--json")
    try:
        found = json.loads(audit.stdout[audit.stdout.index("{") :])["vulnerabilities"]
    except ValueError, KeyError:
        print(audit.stderr.strip(), file=sys.stderr)
        return f"npm packages: {NOT_CHECKED}, the registry does not answer audits"
    if found:
        sys.exit(f"release: advisories apply to the npm packages {', '.join(found)}; `npm audit` has the details")
    return "npm packages: no advisory of the registry applies"


def check_versions(binary: Path) -> None:
    chart = (ROOT / "deploy/helm/stentor/Chart.yaml").read_text()
    versions = {
        str(binary): [run(binary, "--version").split()[-1]],
        "Chart.yaml": re.findall(r"(?m)^(?:version|appVersion): (\S+)", chart),
        "compose.yaml": re.findall(r"STENTOR_IMAGE:-stentor:([^}]+)", (ROOT / "deploy/compose.yaml").read_text()),
        "package.json": [json.loads((ROOT / "package.json").read_text())["version"]],
        "clients/web/package.json": [json.loads((ROOT / "clients/web/package.json").read_text())["version"]],
    }
    for source, found in versions.items():
        if set(found) != {VERSION}:
            sys.exit(f"release: {source} has the version {', '.join(found)}, and Cargo.toml has {VERSION}")


def tracked(*paths: str, below: str = "") -> Files:
    """Files under version control, so that no local key or build output gets into an archive."""
    names = run("git", "ls-files", "-z", "--", *paths).split("\0")[:-1]
    return {name.removeprefix(below): ROOT / name for name in names}


def pack(target: Path, folder: str, files: Files) -> None:
    """Writes a .tar.gz whose bytes depend on the files and the commit alone."""
    committed_s = int(run("git", "log", "-1", "--format=%ct"))
    with gzip.GzipFile(target, "wb", 6, mtime=0) as zipped, tarfile.open(fileobj=zipped, mode="w") as tar:
        for name, source in sorted(files.items()):
            content = source.encode() if isinstance(source, str) else source.read_bytes()
            entry = tarfile.TarInfo(f"{folder}/{name}")
            entry.size, entry.mtime = len(content), committed_s
            entry.mode = 0o755 if isinstance(source, Path) and os.access(source, os.X_OK) else 0o644
            tar.addfile(entry, io.BytesIO(content))


def crate_licences(sbom: Path) -> str:
    """The licence files of the crates in the binary. Each text stands once, after the crates that have it."""
    linked = {(part["name"], part["version"]) for part in json.loads(sbom.read_text())["components"]}
    texts: dict[str, list[str]] = {}
    for crate in json.loads(run("cargo", "metadata", "--locked", "--format-version=1"))["packages"]:
        if (crate["name"], crate["version"]) not in linked:
            continue
        folder = Path(crate["manifest_path"]).parent
        # Crates that bundle a native library have its licence one folder down.
        paths = sorted([*folder.glob("*"), *folder.glob("*/*")])
        files = [path for path in paths if re.match(r"(?i)licen[cs]e|copying|notice", path.name) and path.is_file()]
        for text in [file.read_text(errors="replace") for file in files] or [f"Licence: {crate['license']}"]:
            texts.setdefault(text.strip(), []).append(f"{crate['name']} {crate['version']}")
    return "".join(f"==== {', '.join(crates)}\n\n{text}\n\n" for text, crates in texts.items())


def binary_archive(binary: Path, out: Path, work: Path) -> Path:
    root = work / "root"
    run("deploy/image/build.py", binary, "--folder", root)
    sbom = root / "usr/share/sbom/stentor.cdx.json"
    files = tracked(
        "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "docs", "deploy/systemd", "deploy/compose*"
    )
    files |= {notice.name: notice for notice in (root / "usr/share/doc/stentor").iterdir()}
    files |= {"stentor": root / "usr/local/bin/stentor", sbom.name: sbom, "LICENSE-CRATES.txt": crate_licences(sbom)}
    name = f"stentor-{VERSION}-linux-{platform.machine()}"
    pack(out / f"{name}.tar.gz", name, files)
    return out / f"{name}.tar.gz"


def image_archive(binary: Path, out: Path, work: Path) -> None:
    image = work / "image.tar"
    run("deploy/image/build.py", binary, f"stentor:{VERSION}", image)
    target = out / f"stentor-image-{VERSION}-linux-{platform.machine()}.tar.gz"
    with image.open("rb") as plain, gzip.GzipFile(target, "wb", 6, mtime=0) as zipped:
        shutil.copyfileobj(plain, zipped)


def chart_archive(out: Path) -> None:
    files = tracked("deploy/helm/stentor", ":!*.test.yaml", ":!*/.helmignore", "LICENSE", below="deploy/helm/stentor/")
    pack(out / f"stentor-chart-{VERSION}.tgz", "stentor", files)


def sdk_archives(out: Path) -> Path:
    """Writes those of all SDKs and of the proto files, and returns that of Rust."""
    # npm packs a licence only from the package's own folder.
    licence = Path(shutil.copy(ROOT / "LICENSE", ROOT / "clients/web"))
    try:
        run("scripts/web.sh", "npm", "pack", "--workspace", "clients/web", "--pack-destination", out)
    finally:
        licence.unlink()
    run("scripts/backends.sh", "package", out)
    run("scripts/phones.sh", "package", out)
    protos = tracked("proto/proto/stentor/v1", "LICENSE", below="proto/proto/")
    pack(out / f"stentor-proto-{VERSION}.tar.gz", f"stentor-proto-{VERSION}", protos)
    # The SDK's crates inherit from the workspace, and the client's build reads the proto files of its neighbour.
    workspace = (ROOT / "Cargo.toml").read_text().partition("\n[profile.")[0].rpartition("\n\n")[0] + "\n"
    workspace = re.sub(r"(?ms)^members = .*?\]$", f"members = {json.dumps(RUST_SDK)}", workspace)
    name = f"stentor-rust-sdk-{VERSION}"
    pack(out / f"{name}.tar.gz", name, tracked(*RUST_SDK, "LICENSE") | {"Cargo.toml": workspace})
    return out / f"{name}.tar.gz"


def unpack(archive: Path, work: Path) -> Path:
    run("tar", "--extract", "--file", archive, "--directory", work)
    return work / archive.name.removesuffix(".tar.gz")


def try_archives(binary: Path, rust_sdk: Path, work: Path) -> None:
    """Uses them outside the checkout."""
    folder = unpack(binary, work)
    demo = run(folder / "stentor", "dev", "--demo", "--exit", "--json", "--dir", work / "demo", cwd=folder)
    report = json.loads(demo.splitlines()[-1])
    print(f"The unpacked binary ran the demo: {report['delivered']} of {report['expected_deliveries']} deliveries")
    run("cargo", "tree", "--offline", "--package=stentor-client", "--edges=no-dev", cwd=unpack(rust_sdk, work))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the `stentor` that `make build` prints")
    parser.add_argument(
        "--out", type=Path, default=ROOT / "dist" / VERSION, help="a new folder (default: dist/VERSION)"
    )
    parser.add_argument("--require-advisories", action="store_true", help="fail if a database cannot be reached")
    args = parser.parse_args()
    binary, out = args.binary.resolve(), args.out.resolve()
    if not binary.is_file():
        sys.exit(f"release: {binary} is no file")
    if out.exists():
        sys.exit(f"release: {out} exists; remove it, or name another folder with --out")
    check_versions(binary)
    advisories = "".join(f"{line}\n" for line in (rust_advisories(), npm_advisories()))
    if args.require_advisories and NOT_CHECKED in advisories:
        sys.exit(advisories.rstrip())

    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        # Nothing appears in `out` unless everything succeeds.
        (staged := work / "out").mkdir()
        archive = binary_archive(binary, staged, work)
        image_archive(binary, staged, work)
        chart_archive(staged)
        try_archives(archive, sdk_archives(staged), work)
        (staged / "ADVISORIES.txt").write_text(advisories)
        sums = (f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in sorted(staged.iterdir()))
        (staged / "SHA256SUMS").write_text("".join(sums))
        shutil.copytree(staged, out)
    print(f"{out}:", *(f"{file.stat().st_size:>12,}  {file.name}" for file in sorted(out.iterdir())), sep="\n")
    print(advisories, end="")


if __name__ == "__main__":
    main()
