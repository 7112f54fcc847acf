"""The run with a short `erase_within`: deleted texts leave all files by the deadline, and within the I/O budget."""

import ctypes
import functools
import itertools
import random
import re
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from load import SENDS_PER_S, Load, Message
from measured import MeasuredCluster, files
from report import Figure, Report
from support.cluster import BROKERS, Failure

MB = 1e6
# No other stored text has these characters, and none repeats. LZ4 therefore keeps the first marker of each block
# literally, and the search cannot miss a block that has one. Blocks in zstd are decompressed.
MARKER = b"#{~@;[!^$|<%*}&?"
ZSTD_MAGIC = re.compile(re.escape(b"\x28\xb5\x2f\xfd"))
MAX_BLOCK_BYTES = 8 << 20
AGE, WRITTEN = "stentor_broker_erase_backlog_age_seconds", "stentor_broker_erase_written_bytes_total"
# The share of `erase_within` in which a batch has to rewrite a whole store.
BATCH_SHARE = 1 / 3
# `checkpoint_interval_ms`, and the flush that follows.
CHECKPOINT_S = 35


@functools.cache
def libzstd() -> ctypes.CDLL:
    library, buffer = ctypes.CDLL("libzstd.so.1"), (ctypes.c_void_p, ctypes.c_size_t)
    library.ZSTD_findFrameCompressedSize.argtypes, library.ZSTD_decompress.argtypes = buffer, buffer + buffer
    library.ZSTD_findFrameCompressedSize.restype = library.ZSTD_decompress.restype = ctypes.c_ssize_t
    return library


def count_in_file(path: Path) -> int:
    data, block, zstd = path.read_bytes(), ctypes.create_string_buffer(MAX_BLOCK_BYTES), libzstd()
    found, address = data.count(MARKER), ctypes.cast(ctypes.c_char_p(data), ctypes.c_void_p).value or 0
    for start in (match.start() for match in ZSTD_MAGIC.finditer(data)):
        # Errors are negative: other data can have these bytes by chance.
        size = zstd.ZSTD_findFrameCompressedSize(address + start, len(data) - start)
        if size > 0 and (length := zstd.ZSTD_decompress(block, len(block), address + start, size)) > 0:
            found += ctypes.string_at(block, length).count(MARKER) - data.count(MARKER, start, start + size)
    return found


def count_markers(folder: Path) -> int:
    """Counts in all files, also in those that a compaction creates meanwhile."""
    counts: dict[Path, int] = {}
    while new := [path for path in files(folder) if path not in counts]:
        for path in new:
            try:
                counts[path] = count_in_file(path)
            except FileNotFoundError:
                counts[path] = 0
    return sum(counts.values())


def plant(cluster: MeasuredCluster, size: str, count: int) -> list[Message]:
    """Sends markers, each to its own conversation, so that later data buries them all over the key space."""

    def send(n: int) -> Message:
        conversation, text = f"marked-{size}-{n}", MARKER.decode() + random.randbytes(32).hex()
        create = {"conversation": conversation, "kind": "CONVERSATION_KIND_GROUP", "clientId": "create"}
        cluster.call("Conversations/Create", create, "marker")
        sent = cluster.call("Messages/Send", {"conversation": conversation, "text": text, "clientId": "m"}, "marker")
        return conversation, int(sent["seq"])

    cluster.token("marker")
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(send, range(count)))


@dataclass
class Sample:
    at: float
    age_s: float
    # By the broker's metric, and by the kernel.
    erase_bytes: float
    all_bytes: float


def grew(samples: list[Sample], n: int) -> bool:
    return n > 0 and samples[n].erase_bytes > samples[n - 1].erase_bytes


def batch_rates(samples: list[Sample]) -> tuple[float, float]:
    """Bytes per second from the first to the last compaction, by the metric and by the kernel. The budget is kept by
    a pause after each compaction, so the first one is outside the interval."""
    ends = [sample for n, sample in enumerate(samples) if grew(samples, n)]
    if not ends:
        raise Failure(f"{WRITTEN} did not grow")
    first, last = ends[0], ends[-1]
    largest = max(after.erase_bytes - before.erase_bytes for before, after in itertools.pairwise(samples))
    seconds = max(last.at - first.at, 1)
    erased = last.erase_bytes - samples[0].erase_bytes - largest
    return erased / seconds, (last.all_bytes - first.all_bytes) / seconds


class EraseRun:
    def __init__(self, load: Load, report: Report, within_s: int, budget: int | None) -> None:
        self.load, self.cluster, self.report, self.within_s = load, load.cluster, report, within_s
        self.budget = budget or max(16 << 20, int(self.cluster.stored() / (within_s * BATCH_SHARE)))
        self.samples: dict[str, list[Sample]] = {broker: [] for broker in BROKERS}
        name = f"erase_within {within_s} s:"
        self.found = Figure(f"{name} marked texts found in tables before", "%")
        self.took = Figure(f"{name} first deletion to empty backlog", "s", limit=within_s)
        self.left = Figure(f"{name} deleted texts in files afterwards", "count", limit=0)
        budgeted = f"{name} writes for a budget of {self.budget / MB:.1f} MB/s"
        self.rate = Figure(budgeted, "MB/s", limit=1.1 * self.budget / MB)
        self.all_rate = Figure(f"{name} all writes meanwhile", "MB/s", limit=1.5 * self.budget / MB)
        self.total = Figure(f"{name} written by the removal", "MB")
        self.p99 = Figure(f"{name} worst p99 of {SENDS_PER_S} sends/s meanwhile", "ms")

    def sample(self) -> None:
        for broker, samples in self.samples.items():
            age_s, erased = self.cluster.metrics(broker, AGE, WRITTEN)
            samples.append(Sample(time.monotonic(), age_s, erased, self.cluster.written(broker)))

    @contextmanager
    def sampling(self) -> Iterator[Callable[[], bool]]:
        """Yields a function that says whether the sampler has failed."""
        stop = threading.Event()

        def repeat() -> None:
            while not stop.wait(0.5):
                self.sample()

        self.sample()
        with ThreadPoolExecutor(1) as pool:
            sampler = pool.submit(repeat)
            try:
                yield sampler.done
            finally:
                stop.set()
            sampler.result()

    def erased_bytes(self) -> float:
        return sum(samples[-1].erase_bytes for samples in self.samples.values())

    def emptied_at(self) -> float | None:
        """When the last broker's backlog became empty; None while one has a backlog, or has had none yet."""
        ends = []
        for samples in self.samples.values():
            waiting = [n for n, sample in enumerate(samples) if sample.age_s > 0 or grew(samples, n)]
            if not waiting or waiting[-1] + 1 >= len(samples):
                return None
            ends.append(samples[waiting[-1] + 1].at)
        return max(ends)

    def run(self, markers: list[Message], seconds: float) -> None:
        """Deletes the markers and other messages, and sends until the brokers have removed them."""
        cluster, report = self.cluster, self.report
        with report.measuring(self.found, self.took, self.rate, self.all_rate, self.total, self.p99, self.left):
            found = count_markers(cluster.folder / BROKERS[0] / "state")
            if 2 * found < len(markers):
                raise Failure(f"the search finds only {found} of {len(markers)} marked texts")
            report.record(self.found, 100 * found / len(markers))
            cluster.restart_brokers(f"{self.within_s}s", self.budget)
            with self.sampling() as has_failed:
                began = time.monotonic()
                self.load.delete(markers, lambda: False)
                self.load.delete_for(seconds)
                report.log("waiting for the removal from files")
                p99s = self.probe(seconds, began + self.within_s, has_failed)
            self.judge(began, p99s)

    def probe(self, seconds: float, deadline: float, has_failed: Callable[[], bool]) -> list[float]:
        """Sends until the backlogs are empty. Returns the p99 of each interval in which the removal wrote."""
        # A deletion joins the backlog only at its checkpoint.
        checkpointed_at = time.monotonic() + CHECKPOINT_S
        p99s = []
        while not has_failed() and time.monotonic() < deadline:
            before = self.erased_bytes()
            p99_ms = self.load.send_p99_ms(seconds, repeats=1)
            if self.erased_bytes() > before:
                p99s.append(p99_ms)
            if time.monotonic() > checkpointed_at and self.emptied_at():
                break
        return p99s

    def judge(self, began: float, p99s: list[float]) -> None:
        report = self.report
        report.record(self.left, count_markers(self.cluster.folder))
        with report.measuring(self.took):
            if (emptied_at := self.emptied_at()) is None:
                raise Failure("a backlog remained at the deadline")
            report.record(self.took, emptied_at - began)
        with report.measuring(self.p99):
            if not p99s:
                raise Failure("no sends overlapped the removal")
            report.record(self.p99, max(p99s))
        rates = [batch_rates(samples) for samples in self.samples.values()]
        report.record(self.rate, max(rate for rate, _ in rates) / MB)
        report.record(self.all_rate, max(rate for _, rate in rates) / MB)
        report.record(self.total, max(it[-1].erase_bytes - it[0].erase_bytes for it in self.samples.values()) / MB)
