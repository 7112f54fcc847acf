#!/usr/bin/env python3
"""Connects many idle devices, measures their cost, and kills one gateway. docs/performance.md has the method.

Progress goes to stderr, and tables and one line of JSON to stdout. The exit code is 1 if an idle device loses its
connection, a device does not return in time, or one misses the last message. It is also 1 if the further connections
that are lost after the kill exceed 1 % of the killed gateway's.
"""

import argparse
import json
import math
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from harness import Results, Row, conduct, cpu_s, install, log, running
from main import amount, positive
from measured import MeasuredCluster
from support.cluster import BROKERS, Failure, Object

VICTIM = "gateway-1"
# The devices of a process share one UDP socket, so neither ports nor file descriptors limit them.
DEVICES_PER_PROCESS = 20_000
# A generous estimate for a device at its gateway, at the brokers and in the load generator.
BYTES_PER_DEVICE = 120_000
# Connecting fails when no further device has connected for this long.
STALL_S = 300
LOG_EVERY_S = 10
THROTTLE_PERIOD_S = 0.04
SURVIVOR_SHARE_HELP = "the share of the time in which the other gateways may run after the kill, as under a CPU limit"


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--devices", type=amount, default="100k", help="devices, each of another user")
    add("--gateways", type=int, choices=range(2, 65), default=4, metavar="N", help="gateways, which share them evenly")
    add("--group", type=positive, default=10, metavar="N", help="devices that follow the same conversation")
    add("--foreground", action="store_true", help="devices ping every second, and detect a dead gateway within 3 s")
    add("--seconds", type=positive, default=20, metavar="S", help="how long the idle CPU is measured")
    add("--within", type=positive, default=180, metavar="S", help="the deadline for all devices to return")
    add("--no-speed-limits", action="store_true", help="have no such deadline, and fail only if none returns for 300 s")
    add("--survivor-share", type=int, choices=range(1, 101), default=100, metavar="PERCENT", help=SURVIVOR_SHARE_HELP)
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes; not in memory")
    return parser.parse_args()


class Generator:
    """One process of `stentor bench hold`, and the last counts that it printed."""

    def __init__(self, cluster: MeasuredCluster, devices: int, args: argparse.Namespace) -> None:
        command = [str(cluster.binary), "bench", "hold", f"--devices={devices}", f"--group={args.group}", "--json"]
        command += ["--foreground"] * args.foreground
        # With a session of its own, each generator would get as much CPU as all nodes together (autogroup scheduling).
        self.process = subprocess.Popen(command, env=cluster.env, stdout=subprocess.PIPE, process_group=0)
        self.devices = devices
        self.counts: Object = {"connected": {}, "lost": {}, "delivered": 0}
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        for line in self.process.stdout or ():
            with suppress(ValueError):
                self.counts = self.counts | json.loads(line)


class Devices:
    def __init__(self) -> None:
        self.generators: list[Generator] = []

    def sum(self, key: str) -> Counter[str]:
        """`connected` by gateway, or `lost` by reason."""
        return sum((Counter(generator.counts[key]) for generator in self.generators), Counter())

    def delivered(self) -> int:
        return sum(generator.counts["delivered"] for generator in self.generators)

    def pids(self) -> list[int]:
        return [generator.process.pid for generator in self.generators]

    def wait(self, what: str, count: Callable[[], int], goal: int, deadline: float = math.inf) -> None:
        """Waits until `count` has reached `goal`."""
        highest, grown = 0, time.monotonic()
        logged = grown
        while (reached := count()) < goal:
            now = time.monotonic()
            if reached > highest:
                highest, grown = reached, now
            state = f"{what}: {reached:,} of {goal:,}; lost connections: {dict(self.sum('lost').most_common(3))}"
            if now > min(deadline, grown + STALL_S):
                raise Failure(f"timed out, {state}")
            for generator in self.generators:
                if not generator.reader.is_alive() and generator.counts["delivered"] < generator.devices:
                    raise Failure(f"a load generator has ended with {generator.counts.get('error')}, {state}")
            if now - logged > LOG_EVERY_S:
                logged = now
                log(state)
            time.sleep(0.1)


@contextmanager
def connecting(cluster: MeasuredCluster, args: argparse.Namespace) -> Iterator[Devices]:
    devices = Devices()
    try:
        for first in range(0, args.devices, DEVICES_PER_PROCESS):
            devices.generators.append(Generator(cluster, min(DEVICES_PER_PROCESS, args.devices - first), args))
        yield devices
    finally:
        for generator in devices.generators:
            generator.process.kill()
            generator.process.wait()


def kilobytes(path: str, key: str) -> float:
    """A value of /proc that is given in KiB."""
    return next(int(line.split()[1]) for line in Path(path).read_text().splitlines() if line.startswith(key)) * 1.024


def memory_kb(pids: list[int]) -> float:
    return sum(kilobytes(f"/proc/{pid}/status", "RssAnon:") for pid in pids)


def dropped_datagrams() -> int:
    """The datagrams that found a full receive buffer, on the whole machine."""
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line[:4] == "Udp:")
    return int(values[names.index("RcvbufErrors")])


def make_room(cluster: MeasuredCluster, gateways: list[str], devices: int) -> None:
    """Raises `connections` if the default is too low. A survivor can get all devices of the killed gateway."""
    needed = 2 * devices // len(gateways) + 1000
    limit = cluster.metrics(VICTIM, "stentor_gateway_connections_limit")[0]
    if limit >= needed:
        log(f"each gateway accepts {limit:,.0f} connections by default")
        return
    log(f"raising `connections` from {limit:,.0f} to {needed:,}")
    for gateway in gateways:
        cluster.configure(gateway, "limits", connections=needed)
        cluster.restart(gateway)


def idle(
    args: argparse.Namespace, devices: Devices, groups: dict[str, list[int]], empty: dict[str, float]
) -> list[Row]:
    """`groups` has the processes of each kind, and `empty` their memory without devices."""
    lost, began = devices.sum("lost").total(), time.monotonic()
    before = {name: cpu_s(pids) for name, pids in groups.items()}
    time.sleep(args.seconds)
    cores = {name: (cpu_s(pids) - before[name]) / (time.monotonic() - began) for name, pids in groups.items()}
    memory = {name: (memory_kb(pids) - empty.get(name, 0)) / args.devices for name, pids in groups.items()}
    return [
        *(Row(f"memory per device at the {name}, kB", each) for name, each in memory.items()),
        *(Row(f"idle CPU of the {name}, % of a core", 100 * share) for name, share in cores.items()),
        Row("idle CPU of the gateways per device, µs/s", 1e6 * cores["gateways"] / args.devices),
        Row("connections lost while idle", devices.sum("lost").total() - lost, most=0),
    ]


@contextmanager
def throttled(pids: list[int], percent: int) -> Iterator[None]:
    """Stops the processes for a part of each period. Unlike a cgroup, this needs no root."""
    done = threading.Event()

    def throttle() -> None:
        while percent < 100 and not done.is_set():
            for number, share in ((signal.SIGSTOP, 100 - percent), (signal.SIGCONT, percent)):
                for pid in pids:
                    with suppress(ProcessLookupError):
                        os.kill(pid, number)
                time.sleep(THROTTLE_PERIOD_S * share / 100)

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def kill_gateway(args: argparse.Namespace, cluster: MeasuredCluster, devices: Devices) -> list[Row]:
    moving, lost, dropped = devices.sum("connected")[VICTIM], devices.sum("lost").total(), dropped_datagrams()
    log(f"killing {VICTIM} with {moving:,} devices")
    os.kill(cluster.node(VICTIM)["pid"], signal.SIGKILL)
    killed, within = time.monotonic(), None if args.no_speed_limits else args.within

    def returned() -> int:
        connected = devices.sum("connected")
        return int(connected.total() - connected[VICTIM] - (args.devices - moving))

    rows = [Row("devices of the killed gateway", moving)]
    for name, goal in (
        ("the first is", 1),
        ("half are", moving // 2),
        ("99 % are", moving * 0.99),
        ("all are", moving),
    ):
        devices.wait("returned", returned, int(goal), killed + (within or math.inf))
        rows.append(Row(f"time until {name} back, s", time.monotonic() - killed))
    rows[-1].most = within
    return [
        *rows,
        Row("further connections lost meanwhile", devices.sum("lost").total() - lost - moving, most=moving // 100),
        Row("datagrams that the kernel dropped meanwhile", dropped_datagrams() - dropped),
    ]


def run(args: argparse.Namespace, folder: Path, results: Results) -> None:
    needed, available = args.devices * BYTES_PER_DEVICE, kilobytes("/proc/meminfo", "MemAvailable:") * 1e3
    if needed > available:
        raise Failure(
            f"{args.devices:,} devices need {needed / 1e9:.1f} GB, and {available / 1e9:.1f} GB are available"
        )
    with running(install(args.binary, folder / "bin"), folder, "--gateways", args.gateways) as cluster:
        gateways = [f"gateway-{number}" for number in range(1, args.gateways + 1)]
        make_room(cluster, gateways, args.devices)
        names = {"gateways": gateways, "brokers": list(BROKERS)}
        groups = {kind: [cluster.node(name)["pid"] for name in own] for kind, own in names.items()}
        empty = {kind: memory_kb(pids) for kind, pids in groups.items()}
        began = time.monotonic()
        with connecting(cluster, args) as devices:
            devices.wait("connected", lambda: devices.sum("connected").total(), args.devices)
            setup = Row("time to create the conversations and connect all, s", time.monotonic() - began)
            log("all are connected; waiting for the brokers to become idle")
            # Each device is marked as used about once a day, so some shard always has an entry after its checkpoint.
            cluster.settle(checkpointed=False)
            rows = idle(args, devices, groups | {"load generators": devices.pids()}, empty)
            results.table(f"{args.devices:,} devices on {args.gateways} gateways", [setup, *rows])
            with throttled(groups["gateways"][1:], args.survivor_share):
                results.table("one gateway is killed", kill_gateway(args, cluster, devices))
            began = time.monotonic()
            for generator in devices.generators:
                generator.process.send_signal(signal.SIGTERM)
            devices.wait("received the last message", devices.delivered, args.devices)
            rows = [Row("devices that received it", devices.delivered()), Row("time, s", time.monotonic() - began)]
            results.table("a last message to each conversation", rows)


def main() -> int:
    args = options()
    return conduct("devices", args.dir, lambda folder, results: run(args, folder, results))


if __name__ == "__main__":
    sys.exit(main())
