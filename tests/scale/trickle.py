#!/usr/bin/env python3
"""Measures what quiet shards and lone messages cost. docs/performance.md has the method.

The part `shards` compares 256 shards with 16. The parts `lone` and `failover` compare the binary with an older one, in
turn. Progress goes to stderr, and tables and one line of JSON to stdout. The exit code is 1 if a limit is missed or a
figure could not be measured.
"""

import argparse
import copy
import json
import os
import random
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Results, Row, conduct, cpu_s, install, log, running
from main import positive
from measured import MeasuredCluster
from support.cluster import BROKERS, Failure, Object, until

PARTS = ("shards", "lone", "failover")
FEW, MANY = 16, 256
RATES = (20, 100, 1000)
FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
FAILOVER_RATE = 200
PEAK, IDLE = "peak, messages/s", "idle, server CPU in ms/s"

Figures = dict[str, float]


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--old", type=Path, help="the binary to compare with; without it, `lone` and `failover` have no ratios")
    add("--only", choices=PARTS, action="append", help="measure only this part; may be repeated")
    add("--rounds", type=positive, help="how often both sides run; by default 1 for `shards`, otherwise 3")
    add("--seconds", type=positive, default=8, metavar="S", help="the length of one measurement")
    add("--warm-up", type=positive, default=4, metavar="S", help="the load before it; three times that at 20/s")
    add("--conversations", type=positive, default=2000, help="the conversations that get the messages")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary clusters go; not in memory")
    args = parser.parse_args()
    for binary in filter(None, (args.binary, args.old)):
        if not os.access(binary, os.X_OK):
            parser.error(f"{binary} is not a program")
    return args


def alternate[Side](sides: dict[str, Side], rounds: int, measure: Callable[[Side], Figures]) -> dict[str, Figures]:
    """Measures the sides in turn, and returns the medians of each."""
    runs: dict[str, list[Figures]] = {name: [] for name in sides}
    for _ in range(rounds):
        for name, side in sides.items():
            runs[name].append(measure(side))
            log(f"{name}: " + "; ".join(f"{key} {value:,.1f}" for key, value in runs[name][-1].items()))
    return {name: {key: statistics.median(run[key] for run in own) for key in own[0]} for name, own in runs.items()}


class Trickle:
    def __init__(self, args: argparse.Namespace, folder: Path, results: Results) -> None:
        self.args, self.folder, self.results = args, folder, results
        named = {"old": args.old, "new": args.binary}
        self.builds = {name: install(binary, folder / name) for name, binary in named.items() if binary}

    def send(self, cluster: MeasuredCluster, *options: object) -> Object:
        """One run of `bench send`. The new binary makes the load for both builds."""
        generator = copy.copy(cluster)
        generator.binary = self.builds["new"]
        report = generator.json("bench", "send", "--size", 256, "--repeats", 1, *options)
        run: Object = report["phases"][0]["runs"][0]
        failed = run["errors"] + run.get("unanswered", 0)
        if failed or not run["count"]:
            raise Failure(f"{failed} sends failed and {run['count']} succeeded: {run.get('first_error')}")
        return run

    def spread(self, cluster: MeasuredCluster, rate: int | None) -> Object:
        """Sends to all conversations, at a rate or as fast as possible."""
        # Creating the conversations wakes all shards, and at the lowest rate most of them park again.
        warm_up = self.args.warm_up * (3 if rate == RATES[0] else 1)
        options = ("--conversations", self.args.conversations, "--warm-up", warm_up, "--seconds", self.args.seconds)
        run = self.send(cluster, *options, *(("--rate", rate) if rate else ()))
        if rate and not 0.9 < run["rate_per_s"] / rate < 1.1:
            log(f"the cluster did not keep the pace: {run['rate_per_s']:,.0f} instead of {rate:,} messages/s")
        return run

    def shards(self) -> None:
        def measure(shards: int) -> Figures:
            with running(self.builds["new"], self.folder, "--shards", shards) as cluster:
                figures = {IDLE: idle_ms_per_s(cluster, min(self.args.seconds, 3))}
                for rate in RATES:
                    figures |= costs(f"{rate:,} messages/s", self.spread(cluster, rate))
                peak = self.spread(cluster, None)
                if len(leaders(cluster)) != shards + 1:
                    raise Failure(f"the cluster of {shards} shards has split some")
                return figures | {PEAK: peak["rate_per_s"]} | costs("peak", peak)

        sides = {f"{shards} shards": shards for shards in (FEW, MANY)}
        few, many = alternate(sides, self.args.rounds or 1, measure).values()
        rows = {name: Row(name, many[name], few[name]) for name in many}
        rows[PEAK].least = 1 / 3
        for rate in RATES:
            rows[cpu_name(f"{rate:,} messages/s")].most = 1.5
        self.results.table("load", list(rows.values()), (f"{FEW} shards", f"{MANY} shards"))

    def lone(self) -> None:
        one, trickle = "one message at a time", "100 messages/s"

        def measure(binary: Path) -> Figures:
            with running(binary, self.folder, "--shards", FEW) as cluster:
                # New shards are awake, and would add their cost to that of the one conversation.
                wait_until_parked(cluster)
                options = ("--conversations", 1, "--window", 1, "--warm-up", 1, "--seconds", self.args.seconds / 2)
                return costs(one, self.send(cluster, *options)) | costs(trickle, self.spread(cluster, 100))

        self.compare_builds("lone message", measure, {cpu_name(one): 0.5, cpu_name(trickle): 0.5})

    def failover(self) -> None:
        names = {f"leader {fault}, longest wait in ms": number for fault, number in FAULTS.items()}

        def measure(binary: Path) -> Figures:
            return {name: self.longest_wait_ms(binary, fault) for name, fault in names.items()}

        # Election timeouts are random, so equal builds differ by some percent.
        self.compare_builds("failover", measure, dict.fromkeys(names, 1.1))

    def longest_wait_ms(self, binary: Path, fault: signal.Signals) -> float:
        """Hits the broker that leads the most shards, while all shards get messages."""
        with ThreadPoolExecutor(1) as pool, running(binary, self.folder, "--shards", FEW) as cluster:
            options = ("--conversations", 4 * FEW, "--rate", FAILOVER_RATE, "--warm-up", 0, "--seconds", 7)
            sending = pool.submit(self.send, cluster, *options)

            def has_begun() -> bool:
                return sending.done() or cluster.metrics("gateway-1", "stentor_gateway_sends_total")[0] >= FAILOVER_RATE

            until(has_begun, 60, "the first sends", 0.5)
            victim = cluster.node(statistics.mode(leaders(cluster)))["pid"]
            # The fault should fall anywhere between the brokers' periodic messages.
            time.sleep(random.uniform(0, 0.3))
            os.kill(victim, fault)
            try:
                run = sending.result(timeout=60)
            except TimeoutError:
                raise Failure("sends had no answer 60 s after the fault") from None
        if run["rate_per_s"] < 0.95 * FAILOVER_RATE:
            raise Failure("the failover had not ended when the run did")
        return float(run["latency"]["max_ms"])

    def compare_builds(self, title: str, measure: Callable[[Path], Figures], limits: Figures) -> None:
        medians = alternate(self.builds, self.args.rounds or 3, measure)
        if old := medians.get("old"):
            rows = [Row(name, value, old[name], most=limits.get(name)) for name, value in medians["new"].items()]
            self.results.table(title, rows, ("old", "new"))
        else:
            self.results.table(f"{title} (ratios need --old)", [Row(*figure) for figure in medians["new"].items()])


def cpu_name(load: str) -> str:
    return f"{load}, server CPU per message in µs"


def costs(load: str, run: Object) -> Figures:
    servers = [spent for name, spent in run["processes"].items() if name != "bench"]
    if len(servers) != len(BROKERS) + 1:
        raise Failure(f"the CPU of only {len(servers)} nodes was measured")
    return {
        cpu_name(load): run["server_cpu_us"],
        f"{load}, context switches per message": sum(spent["voluntary_switches"] for spent in servers) / run["count"],
        f"{load}, p50 in ms": run["latency"]["p50_ms"],
    }


def leaders(cluster: MeasuredCluster) -> list[str]:
    """The leader of each shard, the meta shard included."""
    return [json.loads(line)["leader"] for line in cluster.run("admin", "shards", "--json").splitlines()]


def wait_until_parked(cluster: MeasuredCluster) -> None:
    def is_parked(broker: str) -> bool:
        hosted, parked = cluster.metrics(broker, "stentor_broker_hosted_replicas", "stentor_broker_parked_replicas")
        # The meta shard never parks.
        return parked >= max(hosted - 1, 1)

    until(lambda: all(map(is_parked, BROKERS)), 120, "all shards to park", 0.5)


def idle_ms_per_s(cluster: MeasuredCluster, seconds: float) -> float:
    wait_until_parked(cluster)
    pids = [node["pid"] for node in cluster.nodes()]
    before = cpu_s(pids)
    time.sleep(seconds)
    return (cpu_s(pids) - before) * 1e3 / seconds


def main() -> int:
    args = options()

    def run(folder: Path, results: Results) -> None:
        trickle = Trickle(args, folder, results)
        parts = {"shards": trickle.shards, "lone": trickle.lone, "failover": trickle.failover}
        for name in args.only or PARTS:
            log(name)
            parts[name]()

    return conduct("trickle", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
