#!/usr/bin/env python3
"""Measures what history costs on disk. docs/performance.md has the figures.

The exit code is 1 if a limit is missed or a figure could not be measured.
"""

import argparse
import itertools
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Results, Row, conduct, install, log, running
from main import positive
from measured import MeasuredCluster
from support.cluster import BROKERS, ApiError, Failure, Object, until
from trickle import Figures, alternate

PARTS = ("size", "speed", "volume")
HERE = Path(__file__).resolve().parent
# The part `size` sends with clocks that are so far behind.
IDLE_S = 48 * 3600
CONVERSATIONS, USERS = 50, [f"user-{n}" for n in range(5)]


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--old", type=Path, help="a binary without zstd; without it, `speed` has no ratios")
    add("--only", choices=PARTS, action="append", help="measure only this part; may be repeated")
    add("--irc", type=Path, help="a folder of logs with lines `[12:00] <nick> text`; default: pieces of the manual")
    add("--messages", type=positive, default=10_000, help="the messages of `size`")
    add("--rounds", type=positive, default=3, help="how often each side of a comparison runs")
    add("--seconds", type=positive, default=20, metavar="S", help="the length of one measurement")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary clusters go; not in memory")
    return parser.parse_args()


def texts(irc: Path | None, count: int) -> list[str]:
    files = irc.glob("*.txt") if irc else (HERE.parents[1] / "docs").rglob("*.md")
    pattern = r"(?m)^\[[\d:]+\] <[^>]+> (.*\S)" if irc else r"\w.{52}"
    found = [text for file in sorted(files) for text in re.findall(pattern, file.read_text(errors="replace"))]
    if len(found) < count:
        raise Failure(f"only {len(found)} texts were found")
    return found[:count]


def bench(cluster: MeasuredCluster, scenario: str, *settings: object) -> Object:
    run: Object = cluster.json("bench", scenario, "--repeats", 1, *settings)["phases"][0]["runs"][0]
    if run["errors"] or run.get("unanswered") or not run["count"]:
        raise Failure(f"`bench {scenario}` had errors: {run.get('first_error')}")
    return run


def compact(cluster: MeasuredCluster) -> None:
    """A deletion's batch takes level 0 along, which has all new rows of a small store."""
    name = f"deleted-{uuid.uuid4()}"
    create = {"conversation": name, "kind": "CONVERSATION_KIND_GROUP", "clientId": "create"}
    cluster.call("Conversations/Create", create, USERS[0])
    sent = cluster.call("Messages/Send", {"conversation": name, "text": "x", "clientId": "send"}, USERS[0])
    cluster.call("Messages/Delete", {"conversation": name, "seq": sent["seq"], "clientId": "delete"}, USERS[0])
    cluster.run("admin", "scrub", "--wait")


def row_bytes(cluster: MeasuredCluster) -> int:
    compact(cluster)
    shards = map(json.loads, cluster.run("admin", "shards", "--json").splitlines())
    if not (total := sum(int(shard["bytes"]) for shard in shards if shard["shard"])):
        raise Failure("the shards report no size")
    return total


def send_slowly(cluster: MeasuredCluster, all_texts: list[str]) -> list[tuple[Object, str]]:
    """Sends one message to each conversation between two checkpoints. Returns the requests with their users."""
    for n in range(CONVERSATIONS):
        create = {"conversation": f"room-{n}", "kind": "CONVERSATION_KIND_GROUP", "participants": USERS[1:]}
        cluster.call("Conversations/Create", create | {"clientId": "create"}, USERS[0])

    def send(n: int, text: str) -> tuple[Object, str]:
        key = {"clientId": str(uuid.uuid4()), "firstTryMs": int((time.time() - IDLE_S) * 1e3)}
        request, user = {"conversation": f"room-{n}", "text": text} | key, USERS[len(text) % len(USERS)]
        cluster.call("Messages/Send", request, user)
        return request, user

    sent: list[tuple[Object, str]] = []
    each = len(all_texts) // CONVERSATIONS
    with ThreadPoolExecutor(8) as pool:
        for first in range(each):
            sent += pool.map(send, range(CONVERSATIONS), all_texts[first::each])
            until(lambda: cluster.metrics(BROKERS[0], "stentor_store_undurable_log_bytes") == [0], what="a checkpoint")
    return sent


def move_log(cluster: MeasuredCluster, broker: str) -> None:
    """Follows the manual."""
    data, fast, pair = cluster.folder / broker, cluster.folder / f"fast-{broker}", str(uuid.uuid4())
    fast.mkdir()
    for name in ("log", "synced"):
        shutil.move(data / name, fast)
    for folder in (data, fast):
        (folder / "pair").write_text(pair)
    config = cluster.folder / "config" / f"{broker}.toml"
    config.write_text(f'log_dir = "{fast}"\n{config.read_text()}')


class Storage:
    def __init__(self, args: argparse.Namespace, folder: Path, results: Results) -> None:
        self.args, self.folder, self.results = args, folder, results
        named = {"old": args.old, "new": args.binary}
        self.builds = {name: install(binary, folder / name) for name, binary in named.items() if binary}
        self.shim = {"LD_PRELOAD": str(folder / "shim.so")}
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", folder / "shim.so", HERE / "storage_shim.c"], check=True)

    def size(self) -> None:
        with MeasuredCluster(self.builds["new"], self.folder) as cluster:
            cluster.env |= self.shim | {"AHEAD_S": str(-IDLE_S)}
            cluster.up("--no-search", "--brokers", 3, "--shards", 1)
            cluster.run("cluster", "down")
            for broker in BROKERS:
                cluster.configure(broker, "store", checkpoint_interval_ms=100, expire_every_ms=500)
            cluster.up("--no-search")
            sent = send_slowly(cluster, texts(self.args.irc, self.args.messages))
            fresh = row_bytes(cluster) / len(sent)
            log(f"{fresh:.1f} bytes per message; two days pass")
            cluster.run("cluster", "down")
            del cluster.env["AHEAD_S"]
            cluster.tokens.clear()
            cluster.up("--no-search")
            cluster.settle()

            def is_refused(request: Object, user: str) -> bool:
                try:
                    cluster.call("Messages/Send", request, user)
                except ApiError as error:
                    return bool(error.reason == "DEDUP_WINDOW_PASSED")
                return False

            with ThreadPoolExecutor(8) as pool:
                refused = sum(pool.map(is_refused, *zip(*sent, strict=True)))
            rows = [
                Row("bytes of text per message", sum(len(request["text"].encode()) for request, _ in sent) / len(sent)),
                Row("bytes per message with its client id", fresh),
                Row("bytes per message after 48 hours", row_bytes(cluster) / len(sent), most=110),
                Row("retries that are not refused after 48 hours", len(sent) - refused, most=0),
            ]
            cluster.run("admin", "verify")
        self.results.table("one event per block", rows)

    def speed(self) -> None:
        peak, history = "peak, messages/s", "history p99 in ms"

        def measure(binary: Path) -> Figures:
            with running(binary, self.folder) as cluster:
                rate = bench(cluster, "send", "--seconds", self.args.seconds)["rate_per_s"]
            with running(binary, self.folder, "--shards", 1) as cluster:
                return {peak: rate, history: cold_history_p99_ms(cluster, texts(self.args.irc, 10_000))}

        medians = alternate(self.builds, self.args.rounds, measure)
        new, old = medians["new"], medians.get("old")
        if old:
            rows = [Row(peak, new[peak], old[peak], least=0.95), Row(history, new[history], old[history], most=1.2)]
            self.results.table("zstd", rows, ("old", "new"))
        else:
            self.results.table("zstd (ratios need --old)", list(itertools.starmap(Row, new.items())))

    def volume(self) -> None:
        def measure(side: tuple[bool, bool]) -> Figures:
            has_log_dir, is_slow = side
            with running(self.builds["new"], self.folder) as cluster:
                cluster.run("cluster", "down")
                for broker in BROKERS:
                    # Checkpoints and flushes must fall into the measurement.
                    cluster.configure(broker, "store", checkpoint_interval_ms=3_000)
                    if has_log_dir:
                        move_log(cluster, broker)
                slow = cluster.folder / ("broker-" if is_slow else "nothing")
                cluster.run("cluster", "up", "--no-search", env=self.shim | {"SLOW_DIR": str(slow)})
                load = ("--conversations", 100, "--rate", 200, "--seconds", self.args.seconds)
                latency = bench(cluster, "send", *load)["latency"]
                return {name: latency[f"{name}_ms"] for name in ("p50", "p99")}

        sides = {"fast": (True, False), "slow state": (True, True), "slow state and log": (False, True)}
        fast, state, both = alternate(sides, self.args.rounds, measure).values()
        rows = [
            Row("with `log_dir`, send p99 in ms", state["p99"], fast["p99"], most=1.2),
            Row("with `log_dir`, send p50 in ms", state["p50"], fast["p50"]),
            # This shows that the delay works.
            Row("without it, send p50 in ms", both["p50"], fast["p50"], least=1.2),
        ]
        self.results.table("`data_dir`", rows, ("fast", "5 ms slower"))


def cold_history_p99_ms(cluster: MeasuredCluster, all_texts: list[str]) -> float:
    """Reads each page of a long conversation once, from the last level and with empty caches."""
    page, lines = 50, all_texts * 20
    create = {"conversation": "long", "kind": "CONVERSATION_KIND_GROUP", "clientId": "create"}
    cluster.call("Conversations/Create", create, USERS[0])
    send = [str(cluster.binary), "send", "long", "--stdin", "--user", USERS[0]]
    subprocess.run(send, input="\n".join(lines), text=True, env=cluster.env, stdout=subprocess.DEVNULL, check=True)
    compact(cluster)
    cluster.restart_brokers()
    times = []
    for after in range(1, len(lines) - page, page):
        began = time.perf_counter()
        cluster.call("Messages/History", {"conversation": "long", "afterSeq": after, "limit": page}, USERS[0])
        times.append(time.perf_counter() - began)
    return sorted(times)[len(times) * 99 // 100] * 1e3


def main() -> int:
    args = options()

    def run(folder: Path, results: Results) -> None:
        storage = Storage(args, folder, results)
        parts = {"size": storage.size, "speed": storage.speed, "volume": storage.volume}
        for name in args.only or PARTS:
            log(name)
            parts[name]()

    return conduct("storage", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
