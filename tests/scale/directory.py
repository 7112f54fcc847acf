#!/usr/bin/env python3
"""Measures directory searches at several numbers of users.

A cluster of three brokers and a gateway gets users with UUIDs and names. Each call's CPU is that of all four processes.
Progress goes to stderr, and one line of JSON per size to stdout. The exit code is 1 if a median exceeds the limit or could
not be measured.
"""

import argparse
import json
import statistics
import sys
import tempfile
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import BROKERS, Cluster, Failure, Object
from inbox import NODES, cpu_ms, log
from main import positive

GIVEN = ("Anna", "Björn", "Céline", "Dmitri", "Emma", "Farid", "Grace", "Hiro", "Inès", "João", "小明")
FAMILY = ("Adler", "Brown", "Costa", "Dubois", "Eriksen", "Fischer", "García", "Huang", "Ivanova", "Jones")
PAGE = 20
# Each query, and the number of users that it must return.
QUERIES = {"": PAGE, "a": PAGE, "celine gar": PAGE, "小明": PAGE, "needle": 1, "nobody": 0}


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--users", type=positive, nargs="+", default=[10_000, 100_000], help="the sizes, each at least 2,500")
    add("--shards", type=positive, default=16, help="shards of the cluster")
    add("--calls", type=positive, default=10, help="measured calls of each query")
    add("--limit-ms", type=positive, default=50, help="the most CPU that the median call of a query may take")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    return parser.parse_args()


def fill(cluster: Cluster, numbers: range) -> None:
    def one(number: int) -> None:
        name = f"{GIVEN[number % len(GIVEN)]} {FAMILY[number % len(FAMILY)]}{number}" if number else "Nora Needle"
        user = str(uuid.uuid5(uuid.NAMESPACE_OID, str(number)))
        cluster.call("Users/UpdateProfile", {"user": user, "profile": {"name": name}})
        if number % 10_000 == 0:
            log(f"{number:,} users")

    with ThreadPoolExecutor(32) as pool:
        list(pool.map(one, numbers))


def search(cluster: Cluster, query: str) -> Object:
    # This stays within the rate of a user's calls.
    time.sleep(0.2)
    pids = [cluster.node(name)["pid"] for name in NODES]
    cpu, began = cpu_ms(pids), time.monotonic()
    found = cluster.call("Users/Search", {"query": query}, "reader").get("users", [])
    wall_ms, cpu = (time.monotonic() - began) * 1e3, cpu_ms(pids) - cpu
    if len(found) != QUERIES[query]:
        raise Failure(f"{query!r} found {len(found)} users instead of {QUERIES[query]}")
    return {"cpu_ms": round(cpu, 1), "wall_ms": round(wall_ms, 1)}


def measure(cluster: Cluster, users: int, calls: int) -> Object:
    """The restart empties the tables of names, so that the first search loads them."""
    cluster.settle()
    cluster.run("cluster", "down")
    cluster.run("cluster", "up", "--no-search")
    cluster.settle()
    cluster.call("Users/CountUnread", {}, "reader")
    before = sum(cluster.proc(broker, "status", "VmRSS") for broker in BROKERS)
    first = search(cluster, "needle")
    grown = sum(cluster.proc(broker, "status", "VmRSS") for broker in BROKERS) - before
    medians = {}
    for query in QUERIES:
        runs = [search(cluster, query) for _ in range(calls)]
        medians[query] = {key: round(statistics.median(run[key] for run in runs), 1) for key in first}
    return {"users": users, "first_search": first, "brokers_grew_mib": round(grown / 1024, 1), "median": medians}


def main() -> int:
    args, filled, worst_ms = options(), 0, 0.0
    with tempfile.TemporaryDirectory(prefix="stentor-directory-", dir=args.dir) as folder:
        cluster = Cluster(args.binary.absolute(), Path(folder).absolute() / "cluster")
        try:
            cluster.run("cluster", "up", "--no-search", "--brokers", 3, "--gateways", 1, "--shards", args.shards)
            for users in sorted(args.users):
                fill(cluster, range(filled, users))
                filled, result = users, measure(cluster, users, args.calls)
                print(json.dumps(result, ensure_ascii=False), flush=True)
                worst_ms = max(worst_ms, *(median["cpu_ms"] for median in result["median"].values()))
        except (Failure, OSError, KeyboardInterrupt) as error:
            log(f"FAILED: {str(error) or 'interrupted'}")
            return 1
        finally:
            cluster.kill()
    return 0 if worst_ms <= args.limit_ms else 1


if __name__ == "__main__":
    sys.exit(main())
