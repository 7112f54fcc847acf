#!/usr/bin/env python3
"""Makes the container image of Stentor from a binary, without a container engine.

The image holds the binary without its debugging information, the shared libraries that it loads, the certificates of
public authorities and a list of its components (/usr/share/sbom/stentor.cdx.json). It runs as user 65532 and has no
shell. Libraries and certificates are those of this machine, which must be a Debian of the binary's architecture.
"""

import argparse
import hashlib
import io
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import sbom

USER = 65532
CERTIFICATES = "etc/ssl/certs/ca-certificates.crt"
DATA = "var/lib/stentor"
# Mount points whose new volumes the user may write to: the data, and a node's certificate.
WRITABLE = (DATA, f"{DATA}-tls")
# The binary embeds sample conversations, whose licence requires the credit, and the WebAssembly module.
NOTICES = {
    "LICENSE": "LICENSE",
    "NOTICE-WASM.txt": "clients/web/wasm/NOTICE.txt",
    "SAMPLE-CREDITS.md": "cli/demo/sample/README.md",
    "LICENSE-CC-BY-4.0.txt": "cli/demo/sample/LICENSE-CC-BY-4.0.txt",
}
TEXTS = {
    "etc/passwd": f"root:x:0:0::/:/sbin/nologin\nstentor:x:{USER}:{USER}::/{DATA}:/sbin/nologin\n",
    "etc/group": f"root:x:0:\nstentor:x:{USER}:\n",
    "etc/nsswitch.conf": "hosts: files dns\n",
}
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def shared_libraries(binary: Path) -> dict[str, Path]:
    """Where the libraries that `binary` loads are in the image, each with its file on this machine."""
    listing = subprocess.run(["ldd", binary], check=True, capture_output=True, text=True).stdout
    if missing := re.findall(r"(\S+) => not found", listing):
        sys.exit(f"build.py: {binary} needs libraries that this machine lacks: {', '.join(missing)}")
    libraries = {f"lib/{name}": Path(file) for name, file in re.findall(r"(\S+) => (/\S+)", listing)}
    loader = {file.lstrip("/"): Path(file) for file in re.findall(r"^\s+(/\S+)", listing, re.MULTILINE)}
    return libraries | loader


def package_of(file: Path, is_test: bool) -> str | None:
    """The Debian package that a file belongs to. Some name their files by the folders of before /usr was merged."""
    real = str(file.resolve())
    for path in (real, real.removeprefix("/usr"), str(file)):
        found = subprocess.run(["dpkg-query", "--search", path], capture_output=True, text=True)
        if found.returncode == 0:
            return found.stdout.rsplit(": ", 1)[0]
    return None if is_test else sys.exit(f"build.py: {file} belongs to no Debian package; use the binary of `make build`")


def lay_out(binary: Path, folder: Path, is_test: bool) -> None:
    """Writes the image's root folder."""

    def put(name: str) -> Path:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        return folder / name

    subprocess.run(["strip", "--strip-debug", "-o", put("usr/local/bin/stentor"), binary], check=True)
    libraries = shared_libraries(binary)
    for name, file in libraries.items():
        shutil.copyfile(file, put(name))
        (folder / name).chmod(0o755)
    shutil.copyfile(f"/{CERTIFICATES}", put(CERTIFICATES))
    for name, text in TEXTS.items():
        put(name).write_text(text)
    for name, file in NOTICES.items():
        shutil.copyfile(sbom.ROOT / file, put(f"usr/share/doc/stentor/{name}"))
    packages = {package_of(file, is_test) for file in libraries.values()} - {None} | {"ca-certificates"}
    put("usr/share/sbom/stentor.cdx.json").write_text(sbom.document(packages))
    for name in WRITABLE:
        (folder / name).mkdir(parents=True)
    (folder / "tmp").mkdir()
    (folder / "tmp").chmod(0o1777)


def pack(folder: Path, layer: Path) -> str:
    """Writes the image's only layer and returns its digest. Equal folders give equal layers."""
    with tarfile.open(layer, "w") as tar:
        for path in sorted(folder.rglob("*")):
            entry = tar.gettarinfo(path, str(path.relative_to(folder)))
            entry.uid = entry.gid = USER if entry.name in WRITABLE else 0
            entry.uname = entry.gname = ""
            entry.mtime = 0
            with path.open("rb") if entry.isreg() else io.BytesIO() as content:
                tar.addfile(entry, content)
    with layer.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def archive(folder: Path, name: str, target: Path) -> None:
    """Writes the image as an archive that container engines load."""
    with tempfile.TemporaryDirectory(dir=target.parent) as work:
        layer = Path(work, "layer.tar")
        digest = pack(folder, layer)
        config = json.dumps(
            {
                "architecture": ARCHITECTURES[platform.machine()],
                "os": "linux",
                "config": {
                    "User": f"{USER}:{USER}",
                    "Entrypoint": ["/usr/local/bin/stentor"],
                    "WorkingDir": f"/{DATA}",
                },
                "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
            }
        ).encode()
        config_name = f"{hashlib.sha256(config).hexdigest()}.json"
        manifest = json.dumps([{"Config": config_name, "RepoTags": [name], "Layers": ["layer.tar"]}]).encode()
        with tarfile.open(target, "w") as tar:
            parts = {
                "layer.tar": layer.open("rb"),
                config_name: io.BytesIO(config),
                "manifest.json": io.BytesIO(manifest),
            }
            for file, content in parts.items():
                entry = tarfile.TarInfo(file)
                entry.size = content.seek(0, io.SEEK_END)
                content.seek(0)
                tar.addfile(entry, content)
        print(f"{target}: {name}, {layer.stat().st_size / 1e6:.0f} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the `stentor` that `make build` prints")
    parser.add_argument("name", nargs="?", help="the image's name and tag, for example stentor:0.4.0")
    parser.add_argument("archive", nargs="?", type=Path, help="where the image is written, for `docker load`")
    parser.add_argument("--folder", type=Path, help="write the image's root folder here instead")
    parser.add_argument("--test", action="store_true", help="also take libraries from outside Debian, as `make dev` links")
    args = parser.parse_args()
    if args.folder:
        args.folder.mkdir(parents=True)
        lay_out(args.binary, args.folder, args.test)
    elif args.archive:
        with tempfile.TemporaryDirectory() as folder:
            lay_out(args.binary, Path(folder), args.test)
            archive(Path(folder), args.name, args.archive)
    else:
        parser.error("give NAME and ARCHIVE, or --folder")


if __name__ == "__main__":
    main()
