#!/usr/bin/env python3
"""Compares the cost of a page of `Admin/FindConversations`, filtered by custom fields, among few and many tickets.

A page is what a screen shows: calls follow `next` until they have 50 tickets or there are no more. The test fails if
a page among ten times the tickets costs the nodes more than twice the CPU time.
"""

import argparse
import hashlib
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Results, Row, conduct, cpu_s, log
from main import positive
from measured import SETTLE_TIMEOUT_S, MeasuredCluster
from support.cluster import Failure, until

CUSTOMERS, URGENT = 100, 200
PAGE, ROUNDS, PAGES_PER_ROUND = 50, 5, 20
PENDING = 'stentor_broker_task_backlog{kind="outbox"}', "stentor_store_dirty_rows_bytes"
# Idle nodes use less than this share of a core.
IDLE_CPU = 0.05
# Only a scan of one value's index entries shows that the page is empty, so this case has no limit.
DISJOINT = "two common values that no ticket has together"
FILTERS = {
    "a common value": {"status": "open"},
    "two common values": {"status": "open", "team": "team-2"},
    # Their number stays the same, so a scan would cost ten times as much.
    "a rare value": {"priority": "urgent"},
    "a common and a rare value": {"channel": "mail", "priority": "urgent"},
    "a value that no ticket has": {"status": "lost"},
    DISJOINT: {"status": "open", "resolution": "solved"},
}


def fields_of(number: int) -> dict[str, str]:
    return {
        "channel": "mail",
        "priority": "urgent" if number < URGENT else "normal",
        "resolution": "solved" if number % 3 == 2 else "none",
        "status": ("open", "pending", "closed")[number % 3],
        "team": f"team-{number % 5}",
    }


def create(cluster: MeasuredCluster, numbers: range) -> None:
    def one(number: int) -> None:
        # Hashed ids spread old and new tickets evenly over the order of the pages.
        name = f"ticket-{hashlib.sha256(str(number).encode()).hexdigest()[:16]}"
        details = {"title": f"Ticket {number}", "fields": fields_of(number)}
        request = {"conversation": name, "kind": "CONVERSATION_KIND_GROUP", "details": details, "clientId": name}
        cluster.call("Conversations/Create", request, f"customer-{number % CUSTOMERS}")

    for number in range(CUSTOMERS):
        cluster.token(f"customer-{number}")
    with ThreadPoolExecutor(32) as pool:
        for _ in pool.map(one, numbers):
            pass
    log(f"{numbers.stop} tickets exist")


def settle(cluster: MeasuredCluster) -> None:
    """Waits for the checkpoints and compactions that follow a fill. Their CPU time would count as that of pages."""
    pids = [node["pid"] for node in cluster.nodes()]

    def is_idle() -> bool:
        before = cpu_s(pids)
        time.sleep(2)
        return cpu_s(pids) - before < 2 * IDLE_CPU and not any(cluster.metrics("broker-1", *PENDING))

    until(is_idle, SETTLE_TIMEOUT_S, "idle nodes")


def read_page(cluster: MeasuredCluster, fields: dict[str, str]) -> int:
    """Returns the number of tickets."""
    count, after = 0, ""
    while True:
        request = {"fields": fields, "withFields": True, "limit": PAGE - count, "after": after}
        response = cluster.call("Admin/FindConversations", request)
        for ticket in response.get("conversations", []):
            if not fields.items() <= ticket["details"]["fields"].items():
                raise Failure(f"the filter {fields} has found {ticket}")
            count += 1
        if count == PAGE or not (after := response.get("next", "")):
            return count


def measure(cluster: MeasuredCluster, tickets: int, fields: dict[str, str]) -> tuple[float, float]:
    """The nodes' CPU time per page in the cheapest round, which has the least background work, and the median latency."""
    wanted = min(PAGE, sum(fields.items() <= fields_of(number).items() for number in range(tickets)))
    until(lambda: read_page(cluster, fields) == wanted, what=f"{wanted} tickets with {fields}")
    pids, costs, latencies = [node["pid"] for node in cluster.nodes()], [], []
    for _ in range(ROUNDS):
        before = cpu_s(pids)
        for _ in range(PAGES_PER_ROUND):
            began = time.monotonic()
            read_page(cluster, fields)
            latencies.append(time.monotonic() - began)
        costs.append((cpu_s(pids) - before) / PAGES_PER_ROUND)
    return min(costs) * 1000, statistics.median(latencies) * 1000


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the stentor binary")
    parser.add_argument("--tickets", type=positive, default=100_000, help="the larger number; the smaller is a tenth")
    parser.add_argument("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    args = parser.parse_args()

    def run(folder: Path, results: Results) -> None:
        sizes, figures = (args.tickets // 10, args.tickets), []
        with MeasuredCluster(args.binary, folder) as cluster:
            cluster.up("--no-search", "--brokers", 1, "--gateways", 1, "--shards", 4)
            for first, size in zip((0, sizes[0]), sizes, strict=True):
                create(cluster, range(first, size))
                settle(cluster)
                figures.append({name: measure(cluster, size, fields) for name, fields in FILTERS.items()})
        few, many = figures
        limits = {name: None if name == DISJOINT else 2 for name in FILTERS}
        rows = [Row(f"{name}: CPU ms", many[name][0], few[name][0], most=limits[name]) for name in FILTERS]
        rows += [Row(f"{name}: median ms", many[name][1], few[name][1]) for name in FILTERS]
        results.table("a page with", rows, (f"{sizes[0]:,} tickets", f"{sizes[1]:,} tickets"))

    return conduct("tickets", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
