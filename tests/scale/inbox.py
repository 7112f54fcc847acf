#!/usr/bin/env python3
"""Measures the server CPU of the first page of a large inbox. docs/performance.md has the method.

A cluster of three brokers and a gateway gets one user's conversations, each with unread messages. Each call's CPU is that
of all four processes, including what they do in the background meanwhile. Progress goes to stderr, and one line of JSON
to stdout. The exit code is 1 if the median exceeds the limit or could not be measured.
"""

import argparse
import json
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import BROKERS, Cluster, Failure, Object
from main import positive

NODES = ("gateway-1", *BROKERS)
READER, WRITER = "reader", "writer"
PAGE = 50
BATCH = 500


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--conversations", type=positive, default=5000, help="conversations of the user")
    add("--unread", type=positive, default=100, help="unread messages in each")
    add("--shards", type=positive, default=16, help="shards of the cluster")
    add("--calls", type=positive, default=20, help="measured calls")
    add("--limit-ms", type=positive, default=100, help="the most CPU that the median call may take")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    return parser.parse_args()


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def fill(cluster: Cluster, args: argparse.Namespace) -> None:
    def one(number: int) -> None:
        name = f"inbox-{number}"
        group = {"conversation": name, "kind": "CONVERSATION_KIND_GROUP", "participants": [READER], "clientId": name}
        cluster.call("Conversations/Create", group, WRITER)
        for first in range(0, args.unread, BATCH):
            texts = (f"message {n} ".ljust(100, ".") for n in range(first, min(first + BATCH, args.unread)))
            sends = [{"sender": WRITER, "message": {"conversation": name, "text": text}} for text in texts]
            for _ in range(40):
                if not cluster.call("Messages/SendBatch", {"sends": sends, "clientId": str(first)}).get("refused"):
                    break
                time.sleep(0.25)
            else:
                raise Failure(f"sends to {name} are refused")
        if number % 500 == 0:
            log(f"{number:,} conversations")

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(one, range(1, args.conversations + 1)))


def cpu_ms(pids: list[int]) -> float:
    """From the processes' CPU clocks: the sum that /proc/PID/stat gives in ticks of 10 ms, in nanoseconds."""
    return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids) / 1e6


def first_page(cluster: Cluster, args: argparse.Namespace) -> Object:
    """One call, which must give the right page."""
    pids = [cluster.node(name)["pid"] for name in NODES]
    cpu, began = cpu_ms(pids), time.monotonic()
    page = cluster.call("Conversations/Inbox", {"limit": PAGE}, READER)
    wall_ms, cpu = (time.monotonic() - began) * 1e3, cpu_ms(pids) - cpu
    entries, total = page.get("entries", []), page["unread"]
    times = [int(entry["activityMs"]) for entry in entries]
    wanted = {"conversations": args.conversations, "messages": str(args.conversations * args.unread)}
    is_whole = all(entry["conversation"]["unread"] == str(args.unread) and "lastMessage" in entry for entry in entries)
    if len(entries) != min(PAGE, args.conversations) or times != sorted(times, reverse=True) or not is_whole:
        raise Failure("the page is wrong")
    if total != wanted:
        raise Failure(f"the total is {total} instead of {wanted}")
    return {"cpu_ms": round(cpu, 1), "wall_ms": round(wall_ms, 1)}


def run(cluster: Cluster, args: argparse.Namespace) -> Object:
    cluster.run("cluster", "up", "--no-search", "--brokers", 3, "--gateways", 1, "--shards", args.shards)
    fill(cluster, args)
    cluster.settle()
    calls = []
    for _ in range(args.calls):
        calls.append(first_page(cluster, args))
        # This stays within the rate of a user's calls.
        time.sleep(0.5)
    log("restarting all nodes")
    cluster.run("cluster", "down")
    cluster.run("cluster", "up", "--no-search")
    cluster.settle()
    # Another user's call opens the connection, and reads none of the measured rows.
    cluster.call("Users/CountUnread", {}, "nobody")
    after_restart = first_page(cluster, args)
    pids = [cluster.node(name)["pid"] for name in NODES]
    before = cpu_ms(pids)
    time.sleep(1)
    return {
        **{key: getattr(args, key) for key in ("conversations", "unread", "shards", "calls")},
        "median": {key: round(statistics.median(call[key] for call in calls), 1) for key in calls[0]},
        "highest": {key: max(call[key] for call in calls) for key in calls[0]},
        "after_restart": after_restart,
        "background_cpu_ms_per_s": round(cpu_ms(pids) - before, 1),
    }


def main() -> int:
    args = options()
    with tempfile.TemporaryDirectory(prefix="stentor-inbox-", dir=args.dir) as folder:
        cluster = Cluster(args.binary.absolute(), Path(folder).absolute() / "cluster")
        try:
            result = run(cluster, args)
        except (Failure, OSError, KeyboardInterrupt) as error:
            log(f"FAILED: {str(error) or 'interrupted'}")
            return 1
        finally:
            cluster.kill()
    print(json.dumps(result))
    return 0 if result["median"]["cpu_ms"] <= args.limit_ms else 1


if __name__ == "__main__":
    sys.exit(main())
