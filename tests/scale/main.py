#!/usr/bin/env python3
"""Checks that the costs of a cluster do not grow with its data. docs/performance.md has the figures.

One cluster of three brokers is measured at a small size, grown, and measured again. Progress goes to stderr, and the
table and one line of JSON to stdout. The exit code is 1 if a figure fails or could not be measured.
"""

import argparse
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import erase
import parts
from load import Load, Message
from measured import MeasuredCluster
from report import SIZES, Figure, Report
from support.cluster import Failure

PARTS = ("start", "away", "latency", "user", "backup", "erase")
# Three replicas, a backup, and logs and compactions.
DISK_PER_BYTE = 5.5
STORED = Figure("data of a broker", "MB")
CONVERSATIONS = Figure("conversations", "count")
SCRUB = Figure("time of `admin scrub --wait`", "s")


def amount(text: str) -> int:
    if not (match := re.fullmatch(r"(\d+(?:\.\d+)?)(|k|MB?|GB?)", text)):
        raise argparse.ArgumentTypeError("expected a number such as 50k, 20MB or 0.5GB")
    return positive(str(int(float(match[1]) * {"": 1, "k": 1e3, "M": 1e6, "G": 1e9}[match[2][:1]])))


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError("expected a whole number above 0")
    return int(text)


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--bytes", type=amount, default="0.5GB", help="data per broker at the small size")
    add("--conversations", type=amount, default="50k", help="conversations at the small size")
    add("--factor", type=positive, default=10, help="how much larger the large size is; 1: only the small size")
    add("--only", choices=PARTS, action="append", help="measure only this part; may be repeated")
    add("--away", type=positive, default=120, metavar="S", help="how long a broker is stopped")
    add("--seconds", type=positive, default=10, metavar="S", help="the length of one measurement of a p99")
    add("--erase-within", type=positive, default=600, metavar="S", help="erase_within of the erase run")
    add("--erase-budget", type=amount, metavar="BYTES", help="its erase_bytes_per_s; default: 16 MiB, or what it needs")
    add("--erase-at", choices=SIZES, default="large", help="the size of the erase run")
    add("--markers", type=positive, default=100, metavar="N", help="marked texts per size")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes; not in memory")
    add("--output", type=Path, default="test-results/scale.json", help="the JSON, rewritten after each figure")
    args = parser.parse_args()
    args.only = args.only or PARTS
    args.erase_at = args.erase_at if args.factor > 1 else "small"
    if not shutil.which(str(args.binary.absolute())):
        parser.error(f"{args.binary} is not an executable")
    kind = subprocess.run(
        ["stat", "--file-system", "--format=%T", args.dir], capture_output=True, text=True, check=False
    )
    if kind.returncode or kind.stdout.strip() in ("tmpfs", "ramfs"):
        parser.error(f"{args.dir} is not a folder on a disk, so writes cannot be counted; choose one with --dir")
    if shutil.disk_usage(args.dir).free < (needed := DISK_PER_BYTE * args.bytes * args.factor):
        parser.error(f"{args.dir} needs {needed / 1e9:.1f} GB of free space")
    return args


def measure(args: argparse.Namespace, load: Load, report: Report, markers: list[Message]) -> None:
    """Measures all parts at the present size. The erase run compacts the store, so it comes last."""
    cluster = load.cluster
    if "start" in args.only:
        parts.start(cluster, report)
    if "away" in args.only:
        parts.away(load, report, args.away)
    if "user" in args.only:
        parts.user(cluster, report)
    if "backup" in args.only:
        parts.backup(load, report)
    if "latency" in args.only:
        parts.latency(load, report, args.seconds)
    if "erase" in args.only and args.erase_at == report.size:
        # An old backlog would make the erase run's first batch overdue.
        with report.measuring(SCRUB):
            began = time.monotonic()
            cluster.run("admin", "scrub", "--wait")
            report.record(SCRUB, time.monotonic() - began)
        erase.EraseRun(load, report, args.erase_within, args.erase_budget).run(markers, args.seconds)
        cluster.restart_brokers()


def run(args: argparse.Namespace, cluster: MeasuredCluster, report: Report) -> None:
    cluster.up("--no-search", "--brokers", 3, "--gateways", 1, "--shards", 16)
    load = Load(cluster, report.log)
    markers: list[Message] = []
    for size, factor in zip(SIZES, sorted({1, args.factor}), strict=False):
        report.size = size
        if "erase" in args.only and SIZES.index(size) <= SIZES.index(args.erase_at):
            markers += erase.plant(cluster, size, args.markers)
        load.grow(args.conversations * factor, args.bytes * factor)
        cluster.settle()
        report.record(CONVERSATIONS, load.conversations)
        report.record(STORED, cluster.stored() / 1e6)
        measure(args, load, report, markers)
    report.complete = True


def main() -> int:
    args = options()
    settings = {key: value for key, value in vars(args).items() if not isinstance(value, Path)}
    report = Report(args.output, settings)
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    cluster = MeasuredCluster(args.binary, args.dir)
    try:
        run(args, cluster, report)
    except (Failure, OSError, KeyboardInterrupt) as error:
        report.log(f"FAILED, the run is incomplete: {str(error) or 'interrupted'}")
    finally:
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        cluster.failed = not report.passed()
        cluster.close()
    report.save()
    print(report.table(), report.json(), sep="\n\n")
    return 0 if report.passed() else 1


if __name__ == "__main__":
    sys.exit(main())
