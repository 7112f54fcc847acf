"""What the trickle test and the devices test share: temporary clusters, CPU clocks, and the table of results."""

import json
import math
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from measured import MeasuredCluster
from report import number
from support.cluster import Failure

BEGAN = time.monotonic()


@dataclass
class Row:
    """A figure, alone or compared with a base. The bounds are those of the ratio, or of a figure without a base."""

    name: str
    value: float
    base: float | None = None
    least: float | None = None
    most: float | None = None

    def ratio(self) -> float | None:
        return self.value / self.base if self.base else None

    def holds(self) -> bool:
        judged = self.value if self.base is None else self.ratio()
        if judged is None:
            return self.least is None and self.most is None
        return (self.least or -math.inf) <= judged <= (math.inf if self.most is None else self.most)

    def limit(self) -> str:
        bounds = (("at least", self.least), ("at most", self.most))
        text = ", ".join(f"{word} {number(bound)}" for word, bound in bounds if bound is not None)
        return text and f"{text}: {'held' if self.holds() else 'MISSED'}"


class Results:
    """Prints each table as soon as it is complete, so that a later failure does not lose it."""

    def __init__(self) -> None:
        self.rows: list[Row] = []

    def table(self, title: str, rows: list[Row], compared: tuple[str, str] | None = None) -> None:
        """`compared` names the base and the value."""
        self.rows += rows
        lines = [[title, *((*compared, "ratio") if compared else ("value",)), "limit"]]
        for row in rows:
            figures = (row.base, row.value, row.ratio()) if compared else (row.value,)
            lines.append([row.name, *map(number, figures), row.limit()])
        head, *body = (f"| {' | '.join(line)} |" for line in lines)
        print(head, "|---" * len(lines[0]) + "|", *body, "", sep="\n", flush=True)


def log(text: str) -> None:
    minutes, seconds = divmod(int(time.monotonic() - BEGAN), 60)
    print(f"{minutes:3}:{seconds:02} {text}", file=sys.stderr, flush=True)


def cpu_s(pids: Iterable[int]) -> float:
    """The sum of the processes' CPU clocks."""
    return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids) / 1e9


def install(binary: Path, folder: Path) -> Path:
    """Gives a binary the name `stentor`: the benchmarks measure only processes of that name."""
    folder.mkdir()
    path = folder / "stentor"
    try:
        os.link(binary.resolve(), path)
    except OSError:
        shutil.copy(binary, path)
    return path


@contextmanager
def running(binary: Path, parent: Path, *options: object) -> Iterator[MeasuredCluster]:
    """A new cluster of three brokers without search. Its processes and its folder are removed afterwards."""
    with MeasuredCluster(binary, parent) as cluster:
        # Releases before 0.3.0 have no search.
        without_search = ["--no-search"] if "--no-search" in cluster.run("cluster", "up", "--help") else []
        cluster.up(*without_search, "--brokers", 3, *options)
        yield cluster


def conduct(name: str, parent: Path, run: Callable[[Path, Results], None]) -> int:
    """Runs a test in a temporary folder, prints its rows as one line of JSON, and returns the exit code."""
    for stop in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(stop) != signal.SIG_IGN:
            signal.signal(stop, signal.default_int_handler)
    if (load := os.getloadavg()[0]) > (os.cpu_count() or 1) / 2:
        log(f"the machine is not quiet: load {load:.1f}")
    results, complete = Results(), False
    with tempfile.TemporaryDirectory(prefix=f"stentor-{name}-", dir=parent) as folder:
        try:
            run(Path(folder).absolute(), results)
            complete = True
        except (Failure, OSError, KeyboardInterrupt) as error:
            log(f"FAILED, the run is incomplete: {str(error) or 'interrupted'}")
    passed = complete and all(row.holds() for row in results.rows)
    rows = [asdict(row) | {"ratio": row.ratio(), "held": row.holds()} for row in results.rows]
    print(json.dumps({"passed": passed, "complete": complete, "rows": rows}))
    return 0 if passed else 1
