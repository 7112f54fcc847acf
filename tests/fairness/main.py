"""Floods each port and each shared queue of a local gateway in turn, while other users send, search and upload.

It fails if one of their requests fails, their p99 exceeds 1 s, a node ends, or the gateway's peak resident memory
exceeds the chart's limit. STENTOR_BIN names the binary.
"""

import argparse
import asyncio
import itertools
import math
import multiprocessing
import re
import resource
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPException
from pathlib import Path

from cgroup import MemoryLimit
from floods import FLOODS
from support.cluster import Failure
from world import Request, User, World, png, run_receiver

MAX_P99_MS, MAX_MEMORY_MIB = 1_000, 1_024
# With this many users, the measured requests stay within the rates for people.
USERS, INTERVAL_S = 8, 0.1
KINDS = ("send", "search", "upload")
FORK = multiprocessing.get_context("fork")


def measure(world: World, users: list[User], kind: str, seconds: float) -> float:
    """The p99 in ms of one kind of request; infinite if one fails."""
    latencies: list[float] = []
    turns, end = itertools.cycle(users), time.monotonic() + seconds
    with closing(world.connect()) as connection:
        while (began := time.monotonic()) < end:
            user = next(turns)
            try:
                if kind == "send":
                    # Long enough to queue for the word filters.
                    user.send("hello" + "." * 5_000).send(connection)
                elif kind == "upload":
                    location = user.upload(png(16)).send(connection)[0].headers["location"]
                elif b'"hits"' not in user.call("Search/Messages", query="budget").send(connection)[1]:
                    raise Failure("the message was not found")
                latencies.append(time.monotonic() - began)
                if kind == "upload":
                    Request(f"/{location}", b"", user.tus(), "DELETE").send(connection)
            except (Failure, OSError, HTTPException) as error:
                print(f"{kind} has failed: {error}", flush=True)
                return math.inf
            time.sleep(max(0, began + INTERVAL_S - time.monotonic()))
    return sorted(latencies)[math.ceil(len(latencies) * 0.99) - 1] * 1_000


def peak_mib(pid: int) -> float:
    """The peak resident memory since the last call; infinite if the process has ended."""
    with suppress(OSError, IndexError):
        peak = int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0])
        Path(f"/proc/{pid}/clear_refs").write_text("5")
        return peak / 1024
    return math.inf


def run(world: World, users: list[User], name: str, seconds: float, max_p99_ms: float) -> bool:
    load, (results, result) = FLOODS[name](world, world.user(name)), FORK.Pipe(duplex=False)

    async def flood() -> None:
        counts: Counter[str] = Counter()
        with suppress(TimeoutError):
            await asyncio.wait_for(load.run(world, counts), seconds)
        result.send(counts)

    # A process of its own, so that it does not delay the threads that measure.
    flooder = FORK.Process(target=lambda: asyncio.run(flood()), daemon=True)
    flooder.start()
    result.close()
    with ThreadPoolExecutor() as threads:
        p99s = list(threads.map(lambda kind: measure(world, users, kind, seconds), KINDS))
    counts = results.recv()
    flooder.join()
    peaks = {node["role"]: peak_mib(node["pid"]) for node in world.nodes()}
    checks = {
        "FAILED": math.inf in p99s,
        "SLOW": any(max_p99_ms < p99 < math.inf for p99 in p99s),
        "MEMORY": peaks["gateway"] > MAX_MEMORY_MIB,
        "NODE ENDED": math.inf in peaks.values(),
        "NOT FLOODED": not counts[load.proof],
    }
    problems = ", ".join(problem for problem, is_there in checks.items() if is_there)
    figures = "".join(f"{figure:8.0f}" for figure in (*p99s, peaks["gateway"]))
    print(f"{name:26}{figures}  {problems or 'ok'}  {dict(counts)}", flush=True)
    return not problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=15, help="of each flood; at least 4")
    parser.add_argument("--only", nargs="+", choices=FLOODS, default=list(FLOODS), metavar="FLOOD")
    parser.add_argument("--set", action="append", default=[], metavar="STENTOR__KEY=VALUE", help="for the gateway")
    parser.add_argument("--no-speed-limits", action="store_true", help="report the p99 without judging it")
    args = parser.parse_args()
    max_p99_ms = math.inf if args.no_speed_limits else MAX_P99_MS
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    with ExitStack() as cleanup:
        limit = None
        try:
            limit = cleanup.enter_context(closing(MemoryLimit(MAX_MEMORY_MIB)))
        except OSError as error:
            print(f"the gateway has no memory limit, and its budgets follow the machine's memory: {error}")
        world = cleanup.enter_context(World())
        port = world.port()
        FORK.Process(target=run_receiver, args=(port,), daemon=True).start()
        world.start(f"http://127.0.0.1:{port}/", dict(setting.split("=", 1) for setting in args.set), limit)
        users = [world.user(f"user{number}") for number in range(USERS)]
        with ThreadPoolExecutor(USERS) as threads:
            list(threads.map(lambda user: world.index(user, "budget"), users))
        print(f"{'p99 in ms beside':26}" + "".join(f"{title:>8}" for title in (*KINDS, "MiB")), flush=True)
        failed = [name for name in args.only if not run(world, users, name, args.seconds, max_p99_ms)]
        world.failed = bool(failed)
    print(f"failed: {' '.join(failed)}" if failed else "passed")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
