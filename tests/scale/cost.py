#!/usr/bin/env python3
"""Measures the cost of a message in a day of chat and in a backend's calls, with search on.

It fails if entries, syncs or allocations per message exceed their figures in docs/performance.md by a tenth. With
--old, it alternates both binaries, and also prints their ratios.
"""

import argparse
import copy
import functools
import re
import sys
import tempfile
from pathlib import Path

from harness import Results, Row, conduct, install, log
from main import positive
from measured import MeasuredCluster
from sizing import ROOT, find
from support.cluster import Failure
from trickle import Figures, alternate

PAGE = ROOT / "docs/performance.md"
LARGE, SMALL = "--shards 48 --gateways 3", "--shards 6 --gateways 1"
# Long enough to include a checkpoint.
CALLS = "send --size 256 --conversations 1000 --seconds 30 --warm-up 6"
LOADS = {
    "day-large": (LARGE, "day"),
    "day-small": (SMALL, "day"),
    "grpc-1": (SMALL, f"{CALLS} --via grpc --rate 100 --window 1"),
    "grpc-256": (SMALL, f"{CALLS} --via grpc --window 256"),
    "json-256": (SMALL, f"{CALLS} --via json --window 256"),
    "cursors": (SMALL, "fanout --size 256 --receipts --window 256 --seconds 8 --warm-up 2"),
}
# The batches of a closed loop depend on the machine, so only loads with a fixed rate have a budget.
BUDGETED = ("day-large", "day-small", "grpc-1")
COUNTS = ("entries_per_message", "flushes_per_message", "allocations_per_message")
TOLERANCE = 1.1


def measure(load: str, generator: Path, folder: Path, binary: Path) -> Figures:
    layout, scenario = LOADS[load]
    with MeasuredCluster(binary, folder) as cluster:
        cluster.up("--brokers", 3, *layout.split())
        client = copy.copy(cluster)
        client.binary = generator
        run = client.json("bench", *scenario.split(), "--repeats", 1)["phases"][0]["runs"][0]
    if run["errors"] or run["unanswered"] or not run["count"]:
        raise Failure(f"{load}: {run['errors']} errors, {run['unanswered']} unanswered: {run.get('first_error')}")
    for warning in run.get("warnings", ()):
        log(warning)
        # An overloaded cluster batches more, and would pass the budget.
        if binary == generator and "rate was missed" in warning:
            raise Failure(f"{load}: {warning}")
    found = run | run["latency"] | run.get("figures", {})
    times = [f"{meter}{percentile}_ms" for meter in ("", "delivery_", "receipt_") for percentile in ("p50", "p99")]
    return {name: found[name] for name in ("rate_per_s", "server_cpu_us", *COUNTS, *times) if found.get(name)}


def budget(load: str, figures: Figures) -> list[Row]:
    """Compares the counts with the load's row of three numbers."""
    cells = find(PAGE, rf"^\| `{re.escape(load)}` \| ([\d,.]+ \| [\d,.]+ \| [\d,.]+) \|$").split("|")
    if missing := set(COUNTS) - set(figures):
        raise Failure(f"{load}: the report lacks {', '.join(sorted(missing))}")
    pairs = zip(COUNTS, cells, strict=True)
    return [Row(f"{load}: {name}", figures[name], float(cell.replace(",", "")), most=TOLERANCE) for name, cell in pairs]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the stentor binary; it also makes the load")
    parser.add_argument("--old", type=Path, help="the binary to compare with")
    parser.add_argument("--only", choices=LOADS, action="append", help="measure only this load; may be repeated")
    parser.add_argument("--rounds", type=positive, default=3, help="runs of each load; figures are their medians")
    parser.add_argument("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary clusters go")
    args = parser.parse_args()

    def run(folder: Path, results: Results) -> None:
        named = {"old": args.old, "new": args.binary}
        builds = {name: install(binary, folder / name) for name, binary in named.items() if binary}
        budgets: list[Row] = []
        for load in args.only or LOADS:
            medians = alternate(builds, args.rounds, functools.partial(measure, load, builds["new"], folder))
            new, old = medians["new"], medians.get("old", {})
            rows = [Row(f"{load}: {name}", value, old.get(name)) for name, value in new.items()]
            results.table("figure", rows, ("old", "new") if old else None)
            budgets += budget(load, new) if load in BUDGETED else []
        results.table("count", budgets, ("documented", "measured"))

    return conduct("cost", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
