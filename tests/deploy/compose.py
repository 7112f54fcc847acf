#!/usr/bin/env python3
"""Builds the image of deploy/image/Dockerfile from a binary, starts deploy/compose.yaml on loopback and sends messages.

It needs Docker with Compose, Node and the built TypeScript SDK, and no registry: the base image is made from this
machine's shell. It removes its containers, volumes and images at the end.
"""

import argparse
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from kube import ROOT, Client, Failed, eventually, expect, run

PROJECT = "stentor-check"
BASE, IMAGE = f"{PROJECT}-base:1", f"{PROJECT}:1"


def build(stentor: Path, work: Path) -> None:
    base = work / "base"
    for tool in ("/bin/sh", "/bin/cp", "/bin/mkdir", "/bin/mv"):
        for file in (tool, *re.findall(r"(/\S+) \(", run("ldd", tool))):
            (base / file[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, base / file[1:])
    run("docker", "import", shutil.make_archive(str(base), "tar", base), BASE)
    context = work / "context"
    run(ROOT / "deploy/image/build.py", stentor, "--test", "--folder", context / "root")
    arguments = (f"--build-arg=BASE={BASE}", "--build-arg=PREBUILT=root")
    run("docker", "build", "--file", ROOT / "deploy/image/Dockerfile", *arguments, "--tag", IMAGE, context)


def check(stentor: Path, folder: Path, compose: tuple[str | Path, ...]) -> None:
    """Follows the instructions at the top of the compose file."""
    (folder / "keys").mkdir()
    run("openssl", "genpkey", "-algorithm", "ed25519", "-out", folder / "app.key")
    run("openssl", "pkey", "-in", folder / "app.key", "-pubout", "-out", folder / "keys/app.pem")
    run(*compose, "up", "--detach")
    run(*compose, "cp", "gateway:/pki/ca.pem", folder)
    client = Client(stentor, os.environ["STENTOR_PUBLISH"], folder / "ca.pem", folder / "app.key", "chat")
    print(f"Compose starts the image: {client.exchange()}")

    for node in ("broker", "gateway"):
        container = run(*compose, "ps", "--quiet", node).strip()
        mounts = run("docker", "inspect", "--format={{range .Mounts}}{{.Destination}} {{end}}", container).split()
        (copy := folder / f"{node}-mounts").mkdir()
        for mount in mounts:
            run("docker", "cp", f"{container}:{mount}", copy)
        expect(f"private keys of the {node}", [key.name for key in copy.rglob("*.key")], [f"{node}-1.key"])
    print("each node has its own key only")

    client.call("conversation", "create", "--id", "kept", "--user", "ann")
    client.call("send", "kept", "before the restart", "--user", "ann")
    run(*compose, "down")
    run(*compose, "up", "--detach")
    eventually(lambda: expect("kept", "before the restart" in client.call("history", "kept", "--user", "ann"), True))
    print("new containers keep the messages and the authority")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stentor", type=Path, help="the binary, for the image and the messages")
    parser.add_argument("--port", type=int, default=17443, help="the port on loopback (default: 17443)")
    args = parser.parse_args()
    os.environ |= {"STENTOR_IMAGE": IMAGE, "STENTOR_PUBLISH": f"127.0.0.1:{args.port}"}
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        shutil.copy(ROOT / "deploy/compose.yaml", work)
        shutil.copytree(ROOT / "deploy/compose", work / "compose")
        compose = ("docker", "compose", "--project-name", PROJECT, "--file", work / "compose.yaml")
        build(args.stentor.resolve(), work)
        try:
            check(args.stentor.resolve(), work, compose)
        except Failed:
            print(run(*compose, "logs"), file=sys.stderr)
            raise
        finally:
            run(*compose, "down", "--volumes")
            run("docker", "image", "rm", IMAGE, BASE)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as failure:
        sys.exit(f"FAILED: {failure}")
