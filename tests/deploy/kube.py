"""A release of the chart in a namespace of its own, and a client of it, for the scenarios of cluster.py."""

import argparse
import json
import os
import subprocess
import tempfile
import time
import uuid
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/stentor"
RELEASED_COMMIT = "8316c18f"
RELEASE = "chat"
NAME = f"{RELEASE}-stentor"
WITHIN_S = 600
# scripts/web.sh installs Node here when the system has none that is new enough.
OWN_NODE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "stentor/node-26/bin/node")

Values = dict[str, Any]
# A name, and an action that may return a note for the report.
Step = tuple[str, Callable[[], str | None]]


class Failed(Exception):
    """A step did not do what it should."""


def run(*command: str | Path, text: str | None = None, timeout_s: int = WITHIN_S + 60) -> str:
    done = subprocess.run(command, check=False, input=text, capture_output=True, text=True, timeout=timeout_s)
    if done.returncode:
        raise Failed(f"{' '.join(map(str, command[:4]))}…: {(done.stderr or done.stdout).strip()}")
    return done.stdout


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failed(f"{what}: {found!r} instead of {wanted!r}")


def eventually(action: Callable[[], object], within_s: int = 90) -> None:
    """Repeats an action until it does not fail."""
    deadline = time.monotonic() + within_s
    while True:
        try:
            action()
            return
        except Failed, subprocess.TimeoutExpired:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)


def play_steps(scenario: str, steps: Iterator[Step]) -> bool:
    """Runs the steps up to the first that fails, since the others build on it. Prints a line for each."""
    for name, action in steps:
        start = time.monotonic()
        try:
            note = action()
        except (Failed, subprocess.TimeoutExpired) as failure:
            print(f"{scenario}: {name}: FAILED after {time.monotonic() - start:.0f} s: {failure}", flush=True)
            return False
        print(f"{scenario}: {name}: {time.monotonic() - start:.0f} s{f'; {note}' if note else ''}", flush=True)
    return True


class Client:
    """Calls a cluster with the signing key of an app."""

    def __init__(self, stentor: Path, server: str, ca: Path, key: Path, app: str) -> None:
        self.stentor, self.server, self.ca, self.key, self.app = stentor, server, ca, key, app

    def options(self, server: str | None = None) -> list[str | Path]:
        return ["--server", server or self.server, "--ca", self.ca, "--signing-key", self.key, "--app", self.app]

    def call(self, *args: str, server: str | None = None) -> str:
        return run(self.stentor, *args, *self.options(server))

    def exchange(self, tcp: str | None = None, udp: str | None = None) -> str:
        """Sends one message by QUIC and one by WebSocket, and reads both back."""
        room = uuid.uuid4().hex
        eventually(lambda: self.call("conversation", "create", "--id", room, "--user", "ann", server=tcp))
        send = ("send", room, "by QUIC", "--user", "ann", "--client-id", "1", "--timeout", "10")
        eventually(lambda: self.call(*send, server=udp or tcp))
        token = self.call("token", "--user", "ann", "--device", "web").strip()
        node = (OWN_NODE if OWN_NODE.exists() else "node", ROOT / "tests/deploy/websocket.mjs")
        run(*node, tcp or self.server, self.ca, token, room, "by WebSocket", timeout_s=90)
        lines = self.call("history", room, "--user", "ann", "--kind", "message", "--json", server=udp or tcp)
        bodies = [event["body"] for event in map(json.loads, lines.splitlines()) if "body" in event]
        expect("history", bodies, ["by QUIC", "by WebSocket"])
        return "a QUIC and a WebSocket message"


class Release:
    """Helm and kubectl for one namespace. Values accumulate from step to step."""

    def __init__(self, space: str, args: argparse.Namespace, folder: Path) -> None:
        self.space, self.args, self.folder = space, args, folder
        self.values: Values = self.image(args.image)

    @staticmethod
    def image(name: str) -> Values:
        repository, tag = name.rsplit(":", 1)
        return {"image.repository": repository, "image.tag": tag}

    def kubectl(self, *args: str, text: str | None = None) -> str:
        return run("kubectl", "--namespace", self.space, *args, text=text)

    def get(self, *args: str) -> Any:
        return json.loads(self.kubectl("get", *args, "--output", "json"))

    def helm(self, verb: str, *args: str | Path) -> None:
        run("helm", verb, RELEASE, *args, "--namespace", self.space, "--timeout", f"{WITHIN_S}s")

    def flags(self, values: Values) -> list[str]:
        self.values |= values
        own = [f"--set-json={key}={json.dumps(value)}" for key, value in self.values.items()]
        return own + [f"--set={value}" for value in self.args.set]

    def install(self, values: Values) -> None:
        self.helm("install", CHART, "--wait", *self.flags(values))

    def install_released(self, values: Values) -> None:
        """Installs the chart of the last release. Later upgrades use the new image again."""
        archive = self.folder / "released.tgz"
        tree = f"{RELEASED_COMMIT}:deploy/helm/stentor"
        run("git", "-C", ROOT, "archive", "--prefix=stentor/", "--output", archive, tree)
        self.helm("install", archive, "--wait", *self.flags(values | self.image(self.args.released or self.args.image)))
        self.values |= self.image(self.args.image)

    def upgrade(self, values: Values, flags: tuple[str, ...] = ("--wait",)) -> None:
        self.helm("upgrade", CHART, *flags, *self.flags(values))

    def sync(self, values: Values) -> None:
        """Applies what `helm template` renders, as a GitOps controller does."""
        manifests = run("helm", "template", RELEASE, CHART, "--namespace", self.space, *self.flags(values))
        self.kubectl("apply", "--server-side", "--force-conflicts", "--filename", "-", text=manifests)

    def wait_for_all(self) -> None:
        """Until as many pods are ready as are wanted."""
        for name in self.kubectl("get", "statefulset,deployment", "--output", "name").split():
            self.kubectl("rollout", "status", name, "--timeout", f"{WITHIN_S}s")

    def client(self) -> Client:
        """The operator's client."""
        for secret, key in ((f"{NAME}-operator", "operator.key"), (f"{NAME}-gateway-tls", "ca.crt")):
            (self.folder / key).write_bytes(b64decode(self.get("secret", secret)["data"][key]))
        server = f"{NAME}-gateway.{self.space}:{self.values.get('gateway.service.port', 443)}"
        files = self.folder / "ca.crt", self.folder / "operator.key"
        return Client(self.args.stentor.resolve(), server, *files, "operator")


@contextmanager
def namespace(space: str, args: argparse.Namespace) -> Iterator[Release]:
    run("kubectl", "create", "namespace", space)
    try:
        with tempfile.TemporaryDirectory() as folder:
            yield Release(space, args, Path(folder))
    finally:
        run("kubectl", "delete", "namespace", space)
