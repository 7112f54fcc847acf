"""Fills a cluster, and puts it under the light loads that are measured: deletions and sends."""

import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from measured import MeasuredCluster
from support.cluster import Failure, Object

DELETIONS_PER_S = 10
SENDS_PER_S = 200
MESSAGE_BYTES = 8192
# Of each run of `stentor bench send` that fills the cluster.
LARGE_CONVERSATIONS = 200
ONCE = ("--warm-up", 0, "--repeats", 1)

Message = tuple[str, int]


class Load:
    def __init__(self, cluster: MeasuredCluster, log: Callable[[str], None]) -> None:
        self.cluster, self.log = cluster, log
        self.random = random.Random(1)
        self.conversations = 0
        # The conversations that hold the bytes, with their last seq.
        self.large: dict[str, int] = {}
        self.deleted: set[Message] = set()

    def grow(self, conversations: int, size: int) -> None:
        """Adds conversations with one short message each, and then long messages up to `size` bytes per broker."""
        while (missing := min(conversations - self.conversations, 100_000)) > 0:
            options: tuple[object, ...] = (
                "--conversations",
                missing,
                "--messages",
                1,
                "--page",
                1,
                "--sessions",
                64,
                "--size",
                64,
            )
            self.cluster.run("bench", "history", *options, "--seconds", 0.1, *ONCE)
            self.conversations += missing
            self.log(f"{self.conversations:,} conversations")
        # The measured sends have left conversations with the same prefix.
        short = self.sent_to().keys() - self.large.keys()
        # Checkpoints lag behind, so progress is counted in acknowledged bytes. Deletions need some long messages.
        missing, seconds = max(size - self.cluster.stored(), size // 4), 1.0
        while missing > 0:
            window = max(16, min(1024, size // MESSAGE_BYTES // 50))
            options = ("--conversations", LARGE_CONVERSATIONS, "--window", window, "--size", MESSAGE_BYTES)
            report = self.cluster.json("bench", "send", *options, "--seconds", f"{seconds:.2f}", *ONCE)
            run = report["phases"][0]["median"]
            missing -= (run["count"] + window) * MESSAGE_BYTES
            estimate = missing / max(run["rate_per_s"] * MESSAGE_BYTES, 1)
            seconds = max(1.0, min(estimate, 8 * seconds, 60))
            self.log(f"{max(missing, 0) / 1e6:,.0f} MB left to send")
        self.large = {name: head for name, head in self.sent_to().items() if name not in short} | self.large

    def sent_to(self) -> dict[str, int]:
        """The conversations of `stentor bench send`, with their last seq."""
        page: Object = {"next": ""}
        heads: dict[str, int] = {}
        while "next" in page:
            page = self.cluster.call("Admin/FindConversations", {"prefix": "send-", "after": page["next"]})
            heads |= {found["conversation"]: int(found["head"]) for found in page.get("conversations", [])}
        return heads

    def old_messages(self) -> Iterator[Message]:
        """Random long messages that have not been deleted. The first events of a conversation add participants."""
        names = [name for name, head in sorted(self.large.items()) if head > 3]
        weights = [self.large[name] - 3 for name in names]
        while len(self.deleted) < 0.9 * sum(weights):
            name = self.random.choices(names, weights)[0]
            message = (name, self.random.randint(4, self.large[name]))
            if message not in self.deleted:
                self.deleted.add(message)
                yield message
        raise Failure("the cluster has too few messages to delete")

    def delete(self, messages: Iterable[Message], stop: Callable[[], bool]) -> int:
        """Deletes messages at a fixed rate, whatever each takes, until `stop` or the last one. Returns how many."""
        self.cluster.token(None)
        began, calls = time.monotonic(), []
        with ThreadPoolExecutor(16) as pool:
            for conversation, seq in messages:
                request = {"conversation": conversation, "seq": seq, "clientId": f"delete-{seq}"}
                calls.append(pool.submit(self.cluster.call, "Messages/Delete", request))
                time.sleep(max(0, began + len(calls) / DELETIONS_PER_S - time.monotonic()))
                if stop():
                    break
        for call in calls:
            call.result()
        return len(calls)

    def delete_for(self, seconds: float) -> int:
        end = time.monotonic() + seconds
        return self.delete(self.old_messages(), lambda: time.monotonic() >= end)

    @contextmanager
    def deleting(self) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            deletions = pool.submit(self.delete, self.old_messages(), stop.is_set)
            try:
                yield
            finally:
                stop.set()
            deletions.result()

    def send_p99_ms(self, seconds: float, repeats: int) -> float:
        """The median p99 of an open loop of short messages."""
        options = ("--conversations", 16, "--window", 256, "--size", 256, "--rate", SENDS_PER_S, "--warm-up", 1)
        report = self.cluster.json("bench", "send", *options, "--seconds", seconds, "--repeats", repeats)
        phase = report["phases"][0]
        for run in phase["runs"]:
            if run["errors"] or not run["count"]:
                raise Failure(f"{run['errors']} sends failed and {run['count']} succeeded: {run.get('first_error')}")
        return float(phase["median"]["latency"]["p99_ms"])
