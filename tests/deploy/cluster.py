#!/usr/bin/env python3
"""Installs the chart in a Kubernetes cluster and measures what operators do to it while messages are sent.

It must run where Services are reachable by name, with `kubectl` and `helm` for the cluster, Node and the built TypeScript SDK.
Each scenario uses a namespace of its own and deletes it at the end. A line for each step has its time; under load also the sends
during it and the longest wait for an acknowledgement. The exit code is the number of scenarios that failed.

    tests/deploy/cluster.py STENTOR registry.example/stentor:1 registry.example/stentor:2 [--only ports]
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import everything
import scenarios
import xmpp
from kube import Client, Failed, Release, Step, namespace, play_steps

CONVERSATION = "load"
NODES = "app.kubernetes.io/component in (broker,gateway)"


class Load:
    """Sends at a steady rate for as long as its block lasts, and then a moment longer."""

    def __init__(self, client: Client, rate: int) -> None:
        self.rate = rate
        self.sent_at: list[float] = []
        self.waits: list[float] = []
        self.refusals: list[str] = []
        self.is_over = threading.Event()
        args = ["send", CONVERSATION, "--user", "load", "--stdin", "--json", "--window", "1024", "--timeout", "120"]
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([client.stentor, *args, *client.options()], stdin=pipe, stdout=pipe, stderr=pipe, text=True)
        self.threads = [threading.Thread(target=work) for work in (self.send, self.receive)]

    def send(self) -> None:
        lines, start = self.process.stdin, time.monotonic()
        try:
            while not self.is_over.is_set():
                self.sent_at.append(time.monotonic())
                print(f"message {len(self.sent_at)}", file=lines, flush=True)
                time.sleep(max(0.0, start + len(self.sent_at) / self.rate - time.monotonic()))
            lines.close()
        except BrokenPipeError:
            pass  # its exit code says why

    def receive(self) -> None:
        for line in self.process.stdout:
            answer = json.loads(line)
            if "seq" in answer:
                self.waits.append(time.monotonic() - self.sent_at[answer["line"] - 1])
            else:
                self.refusals.append(line.strip())

    def __enter__(self) -> Load:
        for thread in self.threads:
            thread.start()
        while len(self.waits) + len(self.refusals) < self.rate and self.process.poll() is None:
            time.sleep(0.1)
        return self

    def __exit__(self, *_: object) -> None:
        time.sleep(5)
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        self.process.wait()

    def judge(self) -> str:
        lost = len(self.sent_at) - len(self.waits)
        if lost or self.process.returncode:
            raise Failed(f"{lost} of {len(self.sent_at)} sends failed: {[*self.refusals[:1], self.process.stderr.read().strip()]}")
        return f"{len(self.waits)} sends, none failed, longest wait {max(self.waits):.1f} s"


def kill(release: Release, client: Client) -> None:
    """The broker that orders the messages ends without a warning."""
    leader = json.loads(client.call("admin", "explain", CONVERSATION, "--json"))["leader"]
    release.kubectl("delete", "pod", leader, "--force", "--grace-period", "0")
    release.wait_for_all()


def evict_all(release: Release) -> None:
    """As `kubectl drain` does: each pod again and again, until the disruption budgets allow it."""
    left = release.kubectl("get", "pods", "--selector", NODES, "--output", "jsonpath={.items[*].metadata.name}").split()
    was_refused = False
    while left:
        for pod in list(left):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": release.space}}
            path = f"/api/v1/namespaces/{release.space}/pods/{pod}/eviction"
            try:
                release.kubectl("create", "--raw", path, "--filename", "-", text=json.dumps(eviction))
                left.remove(pod)
            except Failed as failure:
                if "disruption budget" not in str(failure):
                    raise
                was_refused = True
        time.sleep(1)
    release.wait_for_all()
    if not was_refused:
        raise Failed("all pods were evicted at once")


def load(release: Release) -> Iterator[Step]:
    """Upgrades, scales, kills and evicts while messages are sent."""
    args = release.args
    # The load is one user's, and far above the preset for people.
    first = {"broker.replicas": 3, "gateway.replicas": 2, "cluster.peopleRates": False}
    yield "install, until all pods are ready", lambda: release.install(first)
    yield "helm test", lambda: release.helm("test")
    client = release.client()
    client.call("conversation", "create", "--id", CONVERSATION, "--user", "load")
    steps: list[Step] = [
        ("upgrade to another image", lambda: release.upgrade(release.image(args.other))),
        ("from 3 brokers to 5", lambda: release.upgrade({"broker.replicas": 5})),
        ("from 5 brokers to 3", lambda: release.upgrade({"broker.replicas": 3})),
        ("a broker's pod is killed", lambda: kill(release, client)),
        ("all pods are evicted, one at a time", lambda: evict_all(release)),
    ]
    for name, action in steps:

        def loaded(action=action) -> str:
            with Load(client, args.rate) as sends:
                start = time.monotonic()
                action()
                took = time.monotonic() - start
            return f"the change took {took:.0f} s; {sends.judge()}"

        yield name, loaded


SCENARIOS = {"load": load, **scenarios.ALL, "xmpp": xmpp.scenario, "everything": everything.scenario}


def play(scenario: str, args: argparse.Namespace) -> bool:
    with namespace(f"stentor-check-{scenario}", args) as release:
        has_passed = play_steps(scenario, SCENARIOS[scenario](release))
        if not has_passed:
            print(release.kubectl("get", "pods,services"), file=sys.stderr)
    return has_passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stentor", type=Path, help="the binary, for the load")
    parser.add_argument("image", help="REPOSITORY:TAG that is installed")
    parser.add_argument("other", help="REPOSITORY:TAG that it is upgraded to")
    parser.add_argument("--released", metavar="IMAGE", help="REPOSITORY:TAG for the released chart (default: the first image)")
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="run this scenario; may be repeated")
    parser.add_argument("--rate", type=int, default=50, help="messages a second (default: 50)")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a value of the chart; may be repeated")
    args = parser.parse_args()
    return [play(scenario, args) for scenario in args.only or SCENARIOS].count(False)


if __name__ == "__main__":
    sys.exit(main())
