#!/usr/bin/env python3
"""Recomputes the tables of docs/operations/sizing.md from its assumptions and the measured unit costs.

The inputs are table rows of that page and of docs/performance.md. With --measure, the page's own unit costs are
measured first, which takes about 5 minutes.
"""

import argparse
import math
import re
import statistics
import sys
import tempfile
from pathlib import Path

from harness import Results, Row, conduct, install, log, running
from measured import MeasuredCluster
from support.cluster import Failure, Object

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/operations/sizing.md"
PERFORMANCE = ROOT / "docs/performance.md"
SIZES = {"1 million": 1e6, "10 million": 1e7, "100 million": 1e8}
REPLICAS = 3
# Shards hold between half of the split size and all of it.
SHARD_FILL = 0.75
# An erasure batch starts at half of `erase_within`, and has this share of it.
BATCH_SHARE = 0.4
# The first repeats fit into memory that the gateway has freed.
FOLLOWED, FOLLOW_REPEATS, SKIPPED_REPEATS = 1000, 60, 20

Figures = dict[str, float]


def find(path: Path, pattern: str) -> str:
    if not (match := re.search(pattern, path.read_text(), re.MULTILINE)):
        raise Failure(f"{path.relative_to(ROOT)} has no match of {pattern}")
    return match[1]


def cell(label: str, path: Path = PAGE) -> float:
    """The number in the second cell of the table row with this label."""
    return float(find(path, rf"^\| {re.escape(label)} \| ([\d,.]+) \|").replace(",", ""))


def limit(name: str, module: str = "flow/src/limits") -> int:
    """A constant in `crates/` that is a number, a product or a shift."""
    text = find(ROOT / f"crates/{module}.rs", rf"^pub const {name}: \w+ = ([\d_ *<]+);")
    product, _, shift = text.partition("<<")
    return math.prod(map(int, product.split("*"))) << int(shift or 0)


def rounded(value: float) -> str:
    """Three significant digits, or all digits of a count."""
    if isinstance(value, int):
        return f"{value:,}"
    return f"{float(f'{value:.3g}'):,.6f}".rstrip("0").rstrip(".")


def measure(binary: Path, folder: Path) -> Figures:
    def bench(cluster: MeasuredCluster, scenario: str, *options: object) -> list[Object]:
        log(scenario)
        runs: list[Object] = cluster.json("bench", scenario, *options)["phases"][0]["runs"]
        if any(run["errors"] or run.get("unanswered") or not run["count"] for run in runs):
            raise Failure(f"`bench {scenario}` had errors")
        if any("rate was missed" in warning for run in runs for warning in run.get("warnings", ())):
            raise Failure(f"`bench {scenario}` missed its rate")
        return runs

    def cpu_us(run: Object, role: str) -> float:
        spent = [spent for name, spent in run["processes"].items() if name.startswith(role)]
        return float(sum(each["user_us"] + each["system_us"] for each in spent) / run["count"])

    costs = {}
    with MeasuredCluster(binary, folder) as cluster:
        cluster.up("--brokers", 3, "--shards", 48, "--gateways", 3)
        (send,) = bench(cluster, "send", "--conversations", 2000, "--rate", 100, "--repeats", 1, "--seconds", 15)
        (day,) = bench(cluster, "day", "--repeats", 1)
    deliveries = day["figures"]["delivery_count"] / day["count"]
    for role in ("broker", "gateway"):
        costs[f"{role} CPU per message, µs"] = cpu_us(send, role)
        costs[f"{role} CPU per delivery, µs"] = max(cpu_us(day, role) - cpu_us(send, role), 0) / deliveries
    with running(binary, folder) as cluster:
        timing = ("--warm-up", 0, "--seconds", 0.1, "--repeats", FOLLOW_REPEATS)
        runs = bench(cluster, "idle", "--devices", 1, "--conversations", FOLLOWED, *timing)[SKIPPED_REPEATS:]
        used = [run["processes"]["gateway-1"]["anonymous_kib"] * 1024 for run in runs]
        per_device = statistics.linear_regression(range(len(used)), used).slope
        connection = cell("memory per device at the gateways, kB", PERFORMANCE) * 1e3
        costs["gateway memory per followed conversation, bytes"] = (per_device - connection) / FOLLOWED
        (back,) = bench(cluster, "connect", "--back", "--repeats", 1, "--warm-up", 1, "--seconds", 4)
        costs["gateway CPU per reconnect, µs"] = cpu_us(back, "gateway")
    with running(binary, folder) as cluster:
        (fill,) = bench(cluster, "send", "--size", 256, "--repeats", 1, "--warm-up", 0, "--seconds", 8)
        cluster.settle()
        costs["disk per message and replica, bytes"] = cluster.stored() / fill["count"]
    return costs


def size(devices: float) -> tuple[Figures, Figures]:
    """The resources for so many devices, and the share of each limit that they use."""
    per_day = devices * cell("messages per device and day")
    messages = per_day / 86_400 * cell("peak rate by mean rate")
    deliveries = messages * cell("deliveries per message")
    kept = per_day * cell("days of history")
    load, followed = cell("planned use of CPU, memory and disk, %") / 100, cell("conversations that a device follows")

    def cores(role: str) -> float:
        return (
            messages * cell(f"{role} CPU per message, µs") + deliveries * cell(f"{role} CPU per delivery, µs")
        ) / 1e6

    gateway_cores = cores("gateway") + devices * cell("idle CPU of the gateways per device, µs/s", PERFORMANCE) / 1e6
    device_bytes = cell("memory per device at the gateways, kB", PERFORMANCE) * 1e3
    device_bytes += followed * cell("gateway memory per followed conversation, bytes")
    memory, disk = cell("memory of a gateway, GB") * 1e9, cell("disk of a broker or search node, TB") * 1e12
    connections = memory / limit("MEMORY_PER_CONNECTION_BYTES")
    needs = (gateway_cores / cell("cores of a gateway") / load, devices * device_bytes / memory / load)
    gateways = math.ceil(max(*needs, devices / connections)) + 1
    data = kept * cell("disk per message and replica, bytes")
    needs = (cores("broker") / cell("cores of a broker") / load, REPLICAS * data / disk / load)
    brokers = max(math.ceil(max(needs)), REPLICAS)
    wanted = max(math.ceil(data / limit("SPLIT_BYTES") / SHARD_FILL), brokers * limit("SHARDS_PER_BROKER"))
    shards, each = min(wanted, limit("MAX_SHARDS", "engine/src/rules")), devices / gateways
    reconnect_cpu_s = each * cell("gateway CPU per reconnect, µs") / 1e6
    index = kept * float(find(PERFORMANCE, r"size of the index \| \d+ s; (\d+) MB"))
    broker_bytes = devices * cell("memory per device at the brokers, kB", PERFORMANCE) * 1e3
    stored = REPLICAS * data / brokers
    resources = {
        "messages per second at the peak": messages,
        "deliveries per second at the peak": deliveries,
        "busy cores of all gateways": gateway_cores,
        "used memory of all gateways, GB": devices * device_bytes / 1e9,
        "**gateways**, one of them spare": gateways,
        "devices per gateway": each,
        "CPU time for the devices of a lost gateway to reconnect, s": reconnect_cpu_s,
        "busy cores of all brokers": cores("broker"),
        "memory of a broker for the devices, GB": broker_bytes / brokers / 1e9,
        "data of all replicas, TB": REPLICAS * data / 1e12,
        "**brokers**": brokers,
        "daily rewrite of a broker to erase within 24 hours, TB": 2 * stored / 1e12,
        "daily rewrite of a broker to erase within 28 days, TB": 2 * stored / 28 / 1e12,
        "shortest affordable `erase_within`, days": (
            stored / limit("BYTES_PER_S", "control/src/scrub") / BATCH_SHARE / 86_400
        ),
        "**shards**": shards,
        "data per shard, GB": data / shards / 1e9,
        "time to move a replica, minutes": data / shards / limit("SNAPSHOT_BYTES_PER_S") / 60,
        "connections between gateways and brokers": gateways * brokers,
        "leader heartbeats that a broker sends per second": gateways * shards / brokers * 1e3 / limit("SHARD_BEAT_MS"),
        "search index, TB": index / 1e12,
    }
    shares = {
        "disk of the embedded search index": index / disk,
        "number of shards": wanted / limit("MAX_SHARDS", "engine/src/rules"),
        "simulated number of nodes": (gateways + brokers) / cell("nodes in the simulation of gossip"),
        "followed conversations per gateway and broker": each * followed / brokers / limit("GATEWAY_INTERESTS"),
        "writes per shard": (messages + 2 * deliveries) / shards / limit("SPLIT_WRITES_PER_S"),
    }
    return resources, shares


def table(title: str, rows: dict[str, list[str]]) -> str:
    lines = [f"| {' | '.join((label, *cells))} |\n" for label, cells in ({title: list(SIZES)} | rows).items()]
    return "".join([lines[0], "|---" * (len(SIZES) + 1) + "|\n", *lines[1:]])


def compute() -> None:
    resources, shares = zip(*map(size, SIZES.values()), strict=True)
    needed = {label: [rounded(each[label]) for each in resources] for label in resources[0]}
    used = {label: [f"{each[label] * 100:,.0f} %" for each in shares] for label in shares[0]}
    text = PAGE.read_text()
    for title, rows in (("connected devices", needed), ("use of a limit", used)):
        text, found = re.subn(rf"(?m)^\| {title} \|.*\n(\|.*\n)*", table(title, rows), text)
        if found != 1:
            raise Failure(f"the page has no table `{title}`")
        print(table(title, rows))
    PAGE.write_text(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--measure", type=Path, metavar="BINARY", help="measure the unit costs with this binary")
    parser.add_argument("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary clusters go")
    parser.add_argument("--print-only", action="store_true", help="with --measure: leave the page as it is")
    args = parser.parse_args()

    def run(folder: Path, results: Results) -> None:
        costs = measure(install(args.measure, folder / "bin"), folder)
        results.table("unit cost", [Row(*cost) for cost in costs.items()])
        if args.print_only:
            return
        text = PAGE.read_text()
        for label, value in costs.items():
            text = re.sub(rf"(?m)^\| {re.escape(label)} \|[^|]*\|", f"| {label} | {rounded(value)} |", text)
        PAGE.write_text(text)

    if args.measure and conduct("sizing", args.dir, run):
        return 1
    try:
        if not args.print_only:
            compute()
    except Failure as error:
        log(f"FAILED: {error}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
