"""Measures the memory of backups and restores at two sizes, and what a backup stores after one change.

There is one conversation for ten users, and one revocation for five. Each app has a signing key and a word list.
"""

import argparse
import base64
import json
import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Results, Row, conduct, log
from main import amount
from measured import MeasuredCluster
from support.cluster import Failure, Object
from tenants import WORDS, Tenants

OPTIONS = ("--brokers", 1, "--shards", 4, "--no-search")
USERS_PER_APP = 200
# A `UserRow` after one session, and the `ConversationRow` of an empty group.
USER = {"kind": 0x21, "message": base64.b64encode(b"\x20\x02").decode()}
GROUP = {"kind": 0x01, "message": base64.b64encode(b"\x08\x02\x10\x01\x38\x01").decode()}


def add_app(tenants: Tenants, number: int) -> None:
    app, users = f"tenant{number}", [f"user{n}" for n in range(USERS_PER_APP)]
    now_ms = int(time.time() * 1e3)
    revocations = [{"user": user, "issuedMs": now_ms, "untilMs": now_ms + 86_400_000} for user in users[::5]]
    # Backups leave development keys out.
    keys = [key | {"development": False} for key in tenants.keys]
    settings = {"app": app, "keys": keys, "revocations": revocations}
    tenants.call(tenants.operator, "Admin/RestoreSettings", {"settings": settings})
    parts = [{"app": app, "user": user, "rows": [USER]} for user in users]
    parts += [{"app": app, "conversation": f"of-{user}", "rows": [GROUP]} for user in users[::10]]
    tenants.call(tenants.operator, "Admin/Restore", {"parts": parts})
    tenants.call(tenants.admin(number), "Admin/PutWordFilter", {"filter": {"name": "rude", "words": WORDS}})


def admin(cluster: MeasuredCluster, *args: object) -> tuple[Object, float, float]:
    """Runs an admin command. Returns its result, its seconds, and its peak memory in MB."""
    words, began = [str(word) for word in (cluster.binary, "admin", *args, "--json")], time.monotonic()
    with tempfile.TemporaryFile() as output, subprocess.Popen(words, env=cluster.env, stdout=output) as child:
        _, status, usage = os.wait4(child.pid, 0)
        if status:
            raise Failure(f"{' '.join(words)} has failed")
        output.seek(0)
        return json.load(output), time.monotonic() - began, usage.ru_maxrss * 1.024e-3


def size_kb(folder: Path) -> float:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file()) / 1e3


def measure(tenants: Tenants, place: Path, users: int) -> dict[str, float]:
    source, figures = tenants.cluster, {}
    _, figures["first backup, s"], figures["first backup, MB"] = admin(source, "backup", "create", place)
    before = size_kb(place)
    tenants.call(tenants.admin(0), "Admin/PutWordFilter", {"filter": {"name": "rude", "words": [f"new{users}"]}})
    _, figures["backup of one change, s"], _ = admin(source, "backup", "create", place)
    figures["backup of one change, kB stored"] = size_kb(place) - before
    with MeasuredCluster(source.binary, place.parent) as target:
        target.up(*OPTIONS)
        restored, figures["restore, s"], figures["restore, MB"] = admin(target, "restore", place)
        left, _, _ = admin(target, "restore", place, "--dry-run")
    if restored["users"] < users or restored["not_compared"] or left["needs_merge"]:
        raise Failure(f"the restore is incomplete: {restored | {'apps': None}}")
    _, figures["drill, s"], figures["drill with its brokers, MB"] = admin(source, "backup", "drill", place)
    return figures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--users", type=amount, nargs=2, default=(100_000, 1_000_000), metavar=("FEW", "MANY"), help="the sizes")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary clusters go")
    args = parser.parse_args()
    few, many = (users // USERS_PER_APP for users in args.users)
    if not 0 < few < many:
        parser.error(f"--users must ascend in steps of at least {USERS_PER_APP}")

    def run(folder: Path, results: Results) -> None:
        with MeasuredCluster(args.binary, folder) as cluster:
            cluster.up(*OPTIONS)
            tenants, figures = Tenants(cluster), []
            for first, end in ((0, few), (few, many)):
                log(f"growing to {end} apps")
                with ThreadPoolExecutor(8) as pool:
                    list(pool.map(lambda number: add_app(tenants, number), range(first, end)))
                figures.append(measure(tenants, folder / f"backups-{end}", end * USERS_PER_APP))
        limits = {"restore, MB": 2.0}
        rows = [Row(name, figures[1][name], base, most=limits.get(name)) for name, base in figures[0].items()]
        results.table("users", rows, (str(args.users[0]), str(args.users[1])))

    return conduct("restore", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
