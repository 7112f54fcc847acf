"""Measures the figures of live rooms in docs/performance.md. STENTOR_BIN names the binary."""

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from threading import Thread

from harness import Results, Row, conduct, cpu_s, install, running
from load import ONCE
from measured import MeasuredCluster
from support.cluster import BROKERS, Failure, Object, until

BUDGET_PER_S = 20
IDLE_S = 15
ARRIVAL_TIMEOUT_S = 1_800
# Larger workers lose more packets at their one UDP socket. With more workers, the servers get too little CPU.
VIEWERS_PER_WORKER = 10_000
ENTRIES = "stentor_store_entries_applied_total"
HELLOS = 'device_frames_total{kind="hello"}'
PAGES = "stentor_broker_read_pages_total"
# A room without commenters, in which the moderator sends every 5 s.
QUIET = ("--rate", 0.2, "--commenters", 0)


def bench(cluster: MeasuredCluster, viewers: int, seconds: int, *options: object) -> Object:
    """`bench live` fails unless all viewers get the same messages in one order."""
    report = cluster.json("bench", "live", "--viewers", viewers, "--seconds", seconds, *options, *ONCE)
    run: Object = report["phases"][0]["runs"][0]
    if run["errors"]:
        raise Failure(f"{run['errors']} sends failed: {run.get('first_error')}")
    return run


def total(cluster: MeasuredCluster, nodes: list[str], metric: str) -> float:
    return sum(cluster.metrics(node, metric)[0] for node in nodes)


def at_gateways(cluster: MeasuredCluster, metric: str) -> float:
    return total(cluster, [node["name"] for node in cluster.nodes("gateway")], f"stentor_gateway_{metric}")


def log_entries(cluster: MeasuredCluster) -> float:
    return max(cluster.metrics(broker, ENTRIES)[0] for broker in BROKERS)


def gateway_cpu_s(cluster: MeasuredCluster) -> float:
    return cpu_s(node["pid"] for node in cluster.nodes("gateway"))


@contextmanager
def watching(cluster: MeasuredCluster, viewers: int, seconds: int, *options: object) -> Iterator[Future[Object]]:
    """Runs a quiet room, and enters when its viewers have their first message."""
    delivered = at_gateways(cluster, "delivered_events_total") + viewers
    with ThreadPoolExecutor() as pool:
        run = pool.submit(bench, cluster, viewers, seconds, *QUIET, *options)

        def has_delivered() -> bool:
            return run.done() or at_gateways(cluster, "delivered_events_total") >= delivered

        until(has_delivered, ARRIVAL_TIMEOUT_S, "the first message", 0.5)
        yield run
        run.result()


def workers(cluster: MeasuredCluster, viewers: int) -> str:
    """Starts enough load generators, and returns their addresses."""
    addresses = []
    for number in range(math.ceil(viewers / VIEWERS_PER_WORKER)):
        command = ("bench", "worker", "--listen", "127.0.0.1:0", "--json")
        output = cluster.spawn(f"generator-{number}", *command, stdout=subprocess.PIPE).stdout
        addresses.append(json.loads(output.readline() if output else "")["listening"])
    return ",".join(addresses)


def busy(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    stored = cluster.stored()
    run = bench(cluster, viewers, 30, "--rate", 1_000, "--commenters", 1_000, "--websocket")
    figures, seconds = run["figures"], run["seconds"]
    attempted = figures["accepted_count"] + figures["room_busy_count"]
    rows = [
        Row("attempted comments per s", attempted / seconds, least=950),
        Row("accepted per s", figures["accepted_count"] / seconds, least=0.9 * BUDGET_PER_S, most=1.1 * BUDGET_PER_S),
        Row("messages of the moderator", figures["moderator_count"], least=seconds - 2),
        Row("delivery p50, ms", run["latency"]["p50_ms"]),
        Row("delivery p99, ms", run["latency"]["p99_ms"], most=1_000),
        Row("growth of a broker's state, kB", (cluster.stored() - stored) / 1_000),
    ]
    results.table(f"{viewers:,} viewers", rows)


def cost(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    def gateway_us(*options: str) -> float:
        run = bench(cluster, viewers, 15, "--rate", BUDGET_PER_S, "--commenters", 0, *options)
        gateways = (spent for name, spent in run["processes"].items() if name.startswith("gateway"))
        return float(sum(spent["user_us"] + spent["system_us"] for spent in gateways) / run["count"])

    ordinary = gateway_us("--ordinary")
    rows = [Row("gateway CPU per delivery, µs", gateway_us(), ordinary, most=1 / 3)]
    results.table(f"{viewers:,} viewers at {BUDGET_PER_S} messages/s", rows, ("ordinary", "live"))


def applause(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    def counters() -> tuple[float, ...]:
        reactions = at_gateways(cluster, 'device_frames_total{kind="applaud"}')
        return time.monotonic(), reactions, log_entries(cluster)

    with watching(cluster, viewers, 30, "--applause", 1) as watch:
        before = counters()
        time.sleep(20)
        seconds, reactions, entries = (now - then for now, then in zip(counters(), before, strict=True))
    run = watch.result()
    rows = [
        Row("reactions per s", reactions / seconds, least=0.95 * viewers),
        Row("frames per viewer and s", run["figures"]["audience_count"] / viewers / run["seconds"], least=0.5, most=1),
        Row("log entries in 20 s, with those of 4 messages", entries, most=20),
    ]
    results.table(f"{viewers:,} viewers who applaud", rows)


def departures(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    def cpu_ms(count: int) -> float:
        with watching(cluster, count, 4, "--guests", "--websocket"):
            time.sleep(2)
            before = gateway_cpu_s(cluster)
        until(lambda: at_gateways(cluster, "subscriptions") == 0, what="the departures", every_s=0.2)
        return 1_000 * (gateway_cpu_s(cluster) - before)

    start = log_entries(cluster)
    few, between = cpu_ms(viewers // 10), log_entries(cluster)
    rows = [
        Row("gateway CPU for the last message and all departures, ms", cpu_ms(viewers), few, most=12),
        Row("log entries of the whole run", log_entries(cluster) - between, between - start, most=2),
    ]
    results.table("departures", rows, (f"{viewers // 10:,} guests", f"{viewers:,} guests"))


def count(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    """The count must follow the surviving gateway, to which the other viewers return one by one."""
    with watching(cluster, viewers, 40, "--guests"):
        room = cluster.call("Conversations/ListPublic", {})["conversations"][0]["conversation"]
        cluster.run("cluster", "kill", "gateway-2")
        time.sleep(10)
        counted = cluster.call("Conversations/Show", {"conversation": room})["viewers"]
        connected = cluster.metrics("gateway-1", "stentor_gateway_subscriptions")[0]
    rows = [Row("viewers 10 s after the kill", int(counted), connected, least=0.98, most=1.02)]
    results.table(f"{viewers:,} guests on two gateways", rows, ("connected", "counted"))


def crowd(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    generators, entries = workers(cluster, viewers), log_entries(cluster)
    with watching(cluster, viewers, 60, "--guests", "--workers", generators) as watch:
        entries = log_entries(cluster) - entries
        leader = max(BROKERS, key=lambda broker: cluster.metrics(broker, "stentor_broker_live_events_total")[0])
        others = [broker for broker in BROKERS if broker != leader]
        pages, hellos = total(cluster, others, PAGES), at_gateways(cluster, HELLOS)
        cluster.run("cluster", "kill", leader)
    run, reconnects = watch.result(), at_gateways(cluster, HELLOS) - hellos
    rows = [
        Row("deliveries", run["count"], least=10 * viewers),
        Row("delivery p50, ms", run["latency"]["p50_ms"]),
        Row("delivery p99, ms", run["latency"]["p99_ms"]),
        Row("log entries from the start to the first message", entries, most=20 + viewers / 1_000),
        Row("reconnects after the kill", reconnects, most=viewers / 5),
        # Viewers reconnect when their worker is saturated, and then read their own pages.
        Row("pages after the kill", total(cluster, others, PAGES) - pages, most=40 + 2 * reconnects),
    ]
    results.table(f"{viewers:,} guests through a killed leader", rows)


def rooms(cluster: MeasuredCluster, results: Results, viewers: int) -> None:
    """One stream follows as many idle rooms as there would be viewers."""

    def idle_cpu_s() -> float:
        pids = [node["pid"] for node in cluster.nodes()]
        before = cpu_s(pids)
        time.sleep(IDLE_S)
        return cpu_s(pids) - before

    channel = {"kind": "CONVERSATION_KIND_CHANNEL", "participants": ["host"], "roles": {"host": "ROLE_OWNER"}}
    for number in range(viewers):
        room = {"conversation": f"room-{number}", "permissions": {"public": True, "live": True}}
        cluster.call("Conversations/Create", channel | room)
    cluster.settle()
    unwatched, stream = idle_cpu_s(), cluster.connect()
    headers = {"authorization": f"Bearer {cluster.token('host')}", "content-type": "application/json"}
    stream.request("POST", "/stentor.v1.Messages/Subscribe", json.dumps({"fromHead": True}), headers)
    Thread(target=lambda: deque(stream.getresponse(), maxlen=0), daemon=True).start()
    last = {"conversation": f"room-{viewers - 1}"}
    until(lambda: cluster.call("Conversations/Show", last).get("viewers"), what="the count", every_s=1)
    added_us = 1e6 * (idle_cpu_s() - unwatched) / IDLE_S / viewers
    results.table(f"{viewers:,} watched rooms", [Row("CPU of all nodes per room and second, µs", added_us, most=100)])


def main() -> int:
    parts = {part.__name__: part for part in (busy, cost, applause, departures, count, crowd, rooms)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=parts)
    parser.add_argument("--viewers", type=int, default=10_000)
    args = parser.parse_args()

    def run(folder: Path, results: Results) -> None:
        binary = install(Path(os.environ["STENTOR_BIN"]), folder / "bin")
        with running(binary, folder, "--gateways", {"count": 2, "crowd": 4}.get(args.part, 1)) as cluster:
            cluster.run("admin", "config", "set", "policy.guests=true")
            parts[args.part](cluster, results, args.viewers)

    return conduct("live", Path(tempfile.gettempdir()), run)


if __name__ == "__main__":
    sys.exit(main())
