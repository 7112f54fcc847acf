#!/usr/bin/env python3
"""Runs the commands of docs/operations/kubernetes.md, "Regions", as printed, and checks that no message or file is lost.

Both regions are in the Kubernetes cluster of the current context, which must not enforce network policies: the manual
admits other networks. Like cluster.py, it must run where Services are reachable by name. Pods must reach this machine,
which serves their bucket with `weed`. It creates the namespaces chat-eu and chat-us, and deletes them at the end.

    tests/deploy/regions.py STENTOR registry.example/stentor:1
"""

import argparse
import json
import os
import re
import secrets
import subprocess
import sys
import tempfile
import time
from base64 import b64decode
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import bucket
from cluster import CONVERSATION, Load
from kube import ROOT, WITHIN_S, Client, Failed, Release, Step, Values, eventually, expect, play_steps, run

MANUAL = ROOT / "docs/operations/kubernetes.md"
# The names of the section's code blocks, in their order.
BLOCKS = (
    *("definitions", "namespaces", "install eu", "install us", "upgrade eu", "switch us", "switch eu"),
    *("stop eu", "dry run", "promote", "move backups", "return"),
)
REGIONS = ("eu", "us")
NAMESPACES = [f"chat-{region}" for region in REGIONS]
# Enough to be in both shards.
ROOMS = [f"room-{number}" for number in range(6)]
RATE = 20
SMALL = {"requests": {"cpu": "10m", "memory": "64Mi"}}
VALUES: Values = {
    # The load is one user's, and above the preset for people.
    "cluster": {"shards": 2, "peopleRates": False},
    "broker": {"resources": SMALL},
    "gateway": {"replicas": 1, "forgetSeconds": 0, "resources": SMALL},
    "files": {"enabled": True, "url": f"s3://{bucket.NAME}/files", "credentialsSecret": "bucket"},
    "backup": {"url": f"s3://{bucket.NAME}/backups", "credentialsSecret": "bucket", "resources": SMALL},
}


class Manual:
    """Runs the manual's blocks in a folder that has the chart, `values.yaml` and a kube context for each region."""

    def __init__(self, folder: Path, image: str) -> None:
        section = MANUAL.read_text().split("\n## Regions\n")[1].split("\n## ")[0]
        self.blocks = dict(zip(BLOCKS, re.findall(r"(?ms)^```\n(.*?)^```$", section), strict=True))
        self.folder = folder
        repository, tag = image.rsplit(":", 1)
        (folder / "values.yaml").write_text(json.dumps(VALUES | {"image": {"repository": repository, "tag": tag}}))
        (folder / "deploy").symlink_to(ROOT / "deploy")
        (current,) = json.loads(run("kubectl", "config", "view", "--minify", "--output=json"))["contexts"]
        contexts = [current | {"name": region} for region in REGIONS]
        (folder / "contexts").write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "contexts": contexts}))
        # The first file wins, also over the user's own contexts of these names.
        self.configs = f"{folder}/contexts:{os.environ.get('KUBECONFIG') or Path.home() / '.kube/config'}"

    def shell(self, script: str) -> str:
        # A block may wait for hours.
        command = ["timeout", str(WITHIN_S), "bash", "-euo", "pipefail", "-c", self.blocks["definitions"] + script]
        env = os.environ | {"KUBECONFIG": self.configs}
        done = subprocess.run(command, cwd=self.folder, env=env, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(f"exit code {done.returncode} of\n{script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def run(self, block: str) -> None:
        self.shell(self.blocks[block])


class Drill:
    """Remembers all that was acknowledged."""

    def __init__(self, args: argparse.Namespace, folder: Path) -> None:
        self.stentor, self.folder = args.stentor.resolve(), folder
        self.manual = Manual(folder, args.image)
        self.releases = {region: Release(f"chat-{region}", args, folder) for region in REGIONS}
        self.texts: dict[str, list[str]] = {room: [] for room in (*ROOMS, CONVERSATION)}
        self.files: dict[int, bytes] = {}

    def prepare(self, variables: dict[str, str]) -> None:
        self.manual.run("namespaces")
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket"}, "stringData": variables}
        for release in self.releases.values():
            release.kubectl("create", "--filename", "-", text=json.dumps(secret))

    def client(self, region: str) -> Client:
        """The operator's client of a region's gateways."""
        for secret, key in (("eu-stentor-operator", "operator.key"), (f"{region}-stentor-gateway-tls", "ca.crt")):
            (self.folder / key).write_bytes(b64decode(self.releases[region].get("secret", secret)["data"][key]))
        server = f"{region}-stentor-gateway.chat-{region}:443"
        return Client(self.stentor, server, self.folder / "ca.crt", self.folder / "operator.key", "operator")

    def create_rooms(self) -> None:
        client = self.client("eu")
        for room in (*self.texts, "files"):
            eventually(partial(client.call, "conversation", "create", "--id", room, "--user", "load"))

    def write(self, region: str) -> None:
        client, path = self.client(region), self.folder / "sent"
        for room in ROOMS:
            text = f"message {len(self.texts[room])}, through {region}"
            client.call("send", room, text, "--user", "load")
            self.texts[room].append(text)
        path.write_bytes(secrets.token_bytes(1_000_000))
        sent = client.call("send", "files", "--file", str(path), "--user", "load", "--json")
        self.files[json.loads(sent.splitlines()[-1])["seq"]] = path.read_bytes()

    def read(self, region: str) -> None:
        client, path = self.client(region), self.folder / "received"
        for room, texts in self.texts.items():
            lines = client.call("history", room, "--user", "load", "--kind", "message", "--linearizable", "--json")
            bodies = [event["body"] for event in map(json.loads, lines.splitlines()) if "body" in event]
            expect(f"{room} through {region}", bodies, texts)
        for seq, content in self.files.items():
            client.call("file", "get", "files", str(seq), "--output", str(path), "--user", "load")
            expect(f"the file {seq} through {region} is intact", path.read_bytes() == content, True)
            path.unlink()

    def exchange(self, *regions: str) -> str:
        """Writes through each region, and then reads everything through each."""
        for action in (self.write, self.read):
            for region in regions:
                action(region)
        return f"all {sum(map(len, self.texts.values()))} messages and {len(self.files)} files are there"

    def under_load(self, block: str, region: str) -> str:
        with Load(self.client(region), RATE) as sends:
            start = time.monotonic()
            self.manual.run(block)
            took = time.monotonic() - start
        note = sends.judge()
        self.texts[CONVERSATION] += [f"message {number + 1}" for number in range(len(sends.sent_at))]
        return f"the commands took {took:.0f} s; through {region} {note}"

    def status(self, region: str) -> Any:
        return json.loads(self.manual.shell(f"admin_in {region} region status --json"))

    def await_standby(self, standby: str) -> None:
        """Until that region has no vote and has caught up, and all brokers are up."""

        def check() -> None:
            status = self.status(standby)
            found = {it["region"]: (it["standby"], it["voters"] == 0, it["brokers_up"]) for it in status["regions"]}
            expect("standby, no votes, brokers", found, {it: (it == standby, it == standby, 3) for it in REGIONS})
            if status["standby_lag_ms"] is None or status["standby_lag_ms"] > 1000:
                raise Failed(f"the lag in ms is {status['standby_lag_ms']}")

        eventually(check)

    def settle(self, standby: str) -> str:
        note = self.exchange(*REGIONS)
        self.await_standby(standby)
        return note

    def promote_too_early(self) -> None:
        try:
            self.manual.run("promote")
        except Failed as failure:
            if "BROKER_IN_USE" in str(failure) and "switch" in str(failure):
                return
            raise
        raise Failed("the standby was promoted")

    def dry_run(self) -> str:
        plan = self.manual.shell(self.manual.blocks["dry run"])
        lost = ", ".join(f"eu-stentor-broker-{number}" for number in range(3))
        if f"lost: {lost}." not in plan or "changes since" not in plan:
            raise Failed(f"the plan lacks the lost brokers or the time:\n{plan}")
        return f"lost: {lost}"

    def print_state(self) -> None:
        for release in self.releases.values():
            print(release.kubectl("get", "pods,pvc"), file=sys.stderr)
            logs = ("logs", "--selector=app.kubernetes.io/component", "--prefix", "--tail=20", "--ignore-errors")
            subprocess.run(["kubectl", "--namespace", release.space, *logs], stdout=sys.stderr, check=False)


def steps(drill: Drill, variables: dict[str, str]) -> Iterator[Step]:
    manual = drill.manual
    yield "create the namespaces", partial(drill.prepare, variables)
    yield "install eu, and name the standby", partial(manual.run, "install eu")
    yield "create conversations", drill.create_rooms
    yield "messages and a file through eu", partial(drill.exchange, "eu")
    yield "install us", partial(manual.run, "install us")
    yield "upgrade eu", partial(drill.under_load, "upgrade eu", "us")
    yield "us is the standby, and both regions serve", partial(drill.settle, "us")
    yield "a promotion is refused while eu answers", drill.promote_too_early
    yield "switch to us", partial(drill.under_load, "switch us", "eu")
    yield "eu is the standby, and both regions serve", partial(drill.settle, "eu")
    yield "switch to eu", partial(drill.under_load, "switch eu", "us")
    yield "us is the standby, and both regions serve", partial(drill.settle, "us")
    yield "eu is lost", partial(manual.run, "stop eu")
    yield "the promotion's dry run", drill.dry_run
    yield "promote us, until its gateways are ready", partial(manual.run, "promote")
    yield "us serves alone", partial(drill.exchange, "us")
    yield "us makes a backup", partial(manual.run, "move backups")
    yield "eu returns with empty volumes", partial(drill.under_load, "return", "us")
    yield "eu is the standby, and both regions serve", partial(drill.settle, "eu")
    yield "switch to eu", partial(drill.under_load, "switch eu", "eu")
    yield "us is the standby, and both regions serve", partial(drill.settle, "us")
    yield "all replicas agree", lambda: manual.shell("admin_in us verify").splitlines()[-1]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stentor", type=Path, help="the binary, for messages and files")
    parser.add_argument("image", help="REPOSITORY:TAG that is installed")
    parser.add_argument("--keep", action="store_true", help="leave the namespaces, without their bucket")
    args = parser.parse_args()
    if found := run("kubectl", "get", "namespace", *NAMESPACES, "--ignore-not-found", "--output=name").split():
        sys.exit(f"regions.py: the drill would destroy what is in {' and '.join(found)}; use another cluster")
    with tempfile.TemporaryDirectory() as folder, bucket.serve(Path(folder, "bucket")) as variables:
        drill = Drill(args, Path(folder))
        try:
            has_passed = play_steps("regions", steps(drill, variables))
            if not has_passed:
                drill.print_state()
        finally:
            if not args.keep:
                run("kubectl", "delete", "namespace", *NAMESPACES, "--ignore-not-found")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
