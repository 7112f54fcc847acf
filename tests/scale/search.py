#!/usr/bin/env python3
"""Measures message search in a large app.

A cluster of three brokers, a gateway and a worker with the embedded index gets real chat lines in many conversations. One user
is in 50 of them. The script measures the time of that user's searches through the gateway, the time until a new message is
found, the time of a rebuild, and the worker's peak memory. Every page is compared with the lines that were sent. Progress goes
to stderr, and one line of JSON to stdout. The exit code is 1 if a limit is exceeded or a page is wrong.
"""

import argparse
import json
import random
import re
import statistics
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from cluster import Cluster, Failure, Object
from inbox import log
from main import amount, positive

ROOT = Path(__file__).resolve().parents[2]
# All 20 logs if they are beside the checkout, or else the demo's three.
ALL_LOGS = ROOT.parent / "shared" / "data" / "ubuntu-irc"
DATA = ALL_LOGS if ALL_LOGS.is_dir() else ROOT / "cli" / "demo" / "sample"
LINE = re.compile(r"\[\d\d:\d\d\] <[^>]+> (.*\S.*)")
WORKER, READER, WRITERS = "worker-1", "reader", 1_000
OWN_CONVERSATIONS, PAGE, BATCH = 50, 20, 500
# The reader's conversations have this many times the average of messages, as those of an active user do.
OWN_WEIGHT = 10
BUILD_TIMEOUT_S = 1_800


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--messages", type=amount, default="1M", help="messages in the app")
    add("--conversations", type=amount, help="conversations in the app; unless given, one per 20 messages")
    add("--data", type=Path, default=DATA, help="a folder of chat logs in the format of `stentor dev --demo`")
    add("--queries", type=positive, default=1_000, help="measured searches")
    add("--new-messages", type=positive, default=20, help="messages whose time until they are found is measured")
    add("--p99-ms", type=positive, default=100, help="the limit for the 99th percentile of searches")
    add("--found-ms", type=positive, default=2_000, help="the limit for the time until a new message is found")
    add("--memory-mb", type=positive, default=512, help="the limit for the worker's peak resident memory")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    args = parser.parse_args()
    args.conversations = args.conversations or args.messages // 20
    if args.conversations < OWN_CONVERSATIONS:
        parser.error(f"at least {OWN_CONVERSATIONS} conversations are needed")
    logs = [path.read_text(errors="replace") for path in sorted(args.data.glob("*.txt"))]
    args.lines = [found[1] for text in logs for line in text.split("\n") if (found := LINE.fullmatch(line))]
    if not args.lines:
        parser.error(f"{args.data} has no chat logs; name a folder with --data")
    return args


def start(cluster: Cluster) -> None:
    """The worker gets the index at its default settings."""
    cluster.run("cluster", "up", "--no-search", "--brokers", 3, "--gateways", 1, "--workers", 1, "--shards", 16)
    with (cluster.folder / "config" / f"{WORKER}.toml").open("a") as config:
        config.write('\n[search]\nfolder = "../search"\nlisten = "127.0.0.1:0"\n')
    cluster.run("cluster", "stop", WORKER)
    cluster.run("cluster", "start", WORKER)
    wait_until_built(cluster)


def wait_until_built(cluster: Cluster) -> Object:
    deadline = time.monotonic() + BUILD_TIMEOUT_S
    while (status := cluster.call("Admin/GetSearchStatus", {}))["state"] != "ready":
        if time.monotonic() > deadline:
            raise Failure(f"the index stays at {status}")
        time.sleep(0.25)
    return status


def writer(conversation: int) -> str:
    return f"writer-{conversation % WRITERS}"


def fill(cluster: Cluster, args: argparse.Namespace, own: list[int]) -> list[str]:
    """Sends the messages, those of each conversation spread over the whole load. Returns the reader's."""

    def create(number: int) -> None:
        users = [writer(number), *([READER] if number in own else [])]
        request = {"conversation": f"talk-{number}", "kind": "CONVERSATION_KIND_GROUP", "participants": users}
        owner = {"withoutCaller": True, "roles": {writer(number): "ROLE_OWNER"}, "clientId": f"create-{number}"}
        cluster.call("Conversations/Create", request | owner)

    def send(first: int) -> None:
        sends = [
            {"sender": writer(number), "message": {"conversation": f"talk-{number}", "text": text}}
            for number, text in messages[first : first + BATCH]
        ]
        if refused := cluster.call("Messages/SendBatch", {"sends": sends, "clientId": f"batch-{first}"}).get("refused"):
            raise Failure(f"{refused} messages were refused")
        if first % 100_000 == 0:
            log(f"{first:,} messages")

    draw = random.Random(1)
    turns = [*range(args.conversations), *own * (OWN_WEIGHT - 1)]
    # People write a few lines in a row.
    bursts = (turns[at // 5 % len(turns)] for at in range(args.messages))
    draw.shuffle(turns)
    messages = [(number, draw.choice(args.lines)) for number in bursts]
    cluster.token(None)
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(create, range(args.conversations)))
    log(f"{args.conversations:,} conversations")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(send, range(0, args.messages, BATCH)))
    readable = set(own)
    return [text for number, text in messages if number in readable]


def wait_until_indexed(cluster: Cluster, messages: int) -> None:
    deadline = time.monotonic() + BUILD_TIMEOUT_S
    while (documents := int(wait_until_built(cluster).get("documents", 0))) < messages:
        if time.monotonic() > deadline:
            raise Failure(f"the index has {documents:,} of {messages:,} messages")
        time.sleep(0.25)


def plain_words(text: str) -> list[str]:
    """The parts between blanks. Only those that are nothing but letters are words for certain."""
    return [part if part.isascii() and part.isalpha() else "" for part in text.lower().split()]


def queries_of(texts: list[str], count: int) -> list[tuple[Object, int]]:
    """Searches made of the reader's own messages, each with the least number of messages that it must find."""
    draw, lines = random.Random(2), [words for text in texts if any(words := plain_words(text))]
    having = Counter(word for words in lines for word in set(words))
    queries: list[tuple[Object, int]] = []
    while len(queries) < count:
        words = draw.choice(lines)
        at = draw.randrange(len(words))
        first, second, other = words[at], "".join(words[at + 1 : at + 2]), draw.choice(words)
        kind = len(queries) % 5
        if not first or (kind == 2 and not other) or (kind == 3 and not second):
            continue
        if kind == 2:
            query, least = f"{first} {other}", sum(first in line and other in line for line in lines)
        elif kind == 3:
            query, least = f'"{first} {second}"', sum(f" {first} {second} " in f" {' '.join(it)} " for it in lines)
        elif kind == 4:
            query, least = f"{first[:3]}*", having[first]
        else:
            query, least = first, having[first]
        queries.append(({"query": query, "newestFirst": draw.random() < 0.3, "limit": PAGE}, least))
    return queries


def search(cluster: Cluster, queries: list[tuple[Object, int]], own: list[int]) -> Object:
    """A page must be full if the reader has enough matches, and it must have none of anybody else's."""
    times, full, readable = [], 0, {f"talk-{number}" for number in own}
    for request, least in queries:
        began = time.monotonic()
        page = cluster.call("Search/Messages", request, READER)
        times.append((time.monotonic() - began) * 1e3)
        hits = page.get("hits", [])
        if len(hits) < min(least, PAGE) or (len(hits) < PAGE and "next" in page):
            raise Failure(f"{request} found {len(hits)} of at least {least} messages")
        if any(hit["conversation"] not in readable or not hit.get("highlights") for hit in hits):
            raise Failure(f"{request} has a foreign hit, or one without a highlight")
        full += len(hits) == PAGE
    ranks = statistics.quantiles(times, n=100, method="inclusive")
    return {
        "p50_ms": round(ranks[49], 1),
        "p99_ms": round(ranks[98], 1),
        "max_ms": round(max(times), 1),
        "full_pages": full,
    }


def time_until_found(cluster: Cluster, own: list[int], word: str, count: int) -> float:
    """The longest time from the start of a send until a search returns the message, in ms."""
    longest = 0.0
    for number in range(count):
        text, began = f"{word}{number}x", time.monotonic()
        cluster.call("Messages/Send", {"conversation": f"talk-{own[number % len(own)]}", "text": text}, READER)
        while not cluster.call("Search/Messages", {"query": text}, READER).get("hits"):
            if time.monotonic() - began > 60:
                raise Failure("a new message was not found within a minute")
            time.sleep(0.02)
        longest = max(longest, time.monotonic() - began)
    return round(longest * 1e3)


def measure(cluster: Cluster, args: argparse.Namespace) -> Object:
    start(cluster)
    own = sorted(random.Random(3).sample(range(args.conversations), OWN_CONVERSATIONS))
    began = time.monotonic()
    texts = fill(cluster, args, own)
    result: Object = {"messages": args.messages, "conversations": args.conversations, "readable_messages": len(texts)}
    result["source_lines"] = len(args.lines)
    result["load_s"] = round(time.monotonic() - began, 1)
    wait_until_indexed(cluster, args.messages)
    result["indexed_after_s"] = round(time.monotonic() - began, 1)
    log("searching")
    queries = queries_of(texts, args.queries)
    cluster.call("Search/Messages", {"query": "ubuntu"}, READER)
    result["searches"] = search(cluster, queries, own)
    result["found_ms"] = time_until_found(cluster, own, "fresh", args.new_messages)
    log("rebuilding")
    began = time.monotonic()
    cluster.call("Admin/ChangeSearch", {"rebuild": True, "clientId": "rebuild"})
    status = wait_until_built(cluster)
    result["rebuild_s"] = round(time.monotonic() - began, 1)
    if int(status["documents"]) != args.messages + args.new_messages:
        raise Failure(f"the rebuilt index has {status['documents']} documents")
    search(cluster, queries[:100], own)
    result["index_mb"] = round(int(status["bytes"]) / 1e6)
    result["worker_peak_mb"] = round(cluster.proc(WORKER, "status", "VmHWM") * 1024 / 1e6)
    return result


def main() -> int:
    args = options()
    with tempfile.TemporaryDirectory(prefix="stentor-search-", dir=args.dir) as folder:
        cluster = Cluster(args.binary.absolute(), Path(folder))
        try:
            result = measure(cluster, args)
        except Failure as failure:
            log(f"FAILED: {failure}")
            return 1
        finally:
            with suppress(Failure):
                cluster.run("cluster", "kill", WORKER)
            cluster.kill()
    limits = {
        "p99_ms": (result["searches"]["p99_ms"], args.p99_ms),
        "found_ms": (result["found_ms"], args.found_ms),
        "worker_peak_mb": (result["worker_peak_mb"], args.memory_mb),
    }
    exceeded = [name for name, (value, limit) in limits.items() if value >= limit]
    print(json.dumps(result | {"ok": not exceeded, "exceeded": exceeded}), flush=True)
    return 1 if exceeded else 0


if __name__ == "__main__":
    sys.exit(main())
