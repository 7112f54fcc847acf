"""The figures of a run, their limits, and their verdicts as a table and as JSON."""

import json
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path

from support.cluster import Failure, Object

SIZES = ("small", "large")
MAX_GROWTH = 2


@dataclass
class Figure:
    name: str
    unit: str
    # With a floor, the large value may be at most MAX_GROWTH times the small one, or the floor if that is higher.
    floor: float | None = None
    limit: float | None = None
    values: dict[str, float] = field(default_factory=dict)
    errors: dict[str, str] = field(default_factory=dict)

    def failures(self) -> list[str]:
        found = [f"{size}: {error}" for size, error in self.errors.items()]
        if self.limit is not None:
            found += [f"{size}: above {number(self.limit)}" for size, it in self.values.items() if it > self.limit]
        if self.floor is not None and len(self.values) == len(SIZES):
            allowed = MAX_GROWTH * max(self.values["small"], self.floor)
            if self.values["large"] > allowed:
                found.append(f"more than doubles: above {number(allowed)}")
        return found


def number(value: float | None) -> str:
    return "-" if value is None else f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


class Report:
    def __init__(self, path: Path, settings: Object) -> None:
        self.path, self.settings = path, settings
        self.figures: list[Figure] = []
        self.size = SIZES[0]
        self.began = time.monotonic()
        self.complete = False

    def log(self, text: str) -> None:
        minutes, seconds = divmod(int(time.monotonic() - self.began), 60)
        print(f"{minutes:3}:{seconds:02} {self.size}: {text}", file=sys.stderr, flush=True)

    def add(self, figure: Figure) -> None:
        if all(known is not figure for known in self.figures):
            self.figures.append(figure)
        self.save()

    def record(self, figure: Figure, value: float) -> None:
        figure.values[self.size] = value
        self.log(f"{figure.name}: {number(value)} {figure.unit}")
        self.add(figure)

    @contextmanager
    def measuring(self, *figures: Figure) -> Iterator[None]:
        """Turns a failure into a failed line for each of these figures that has no value yet, and continues."""
        try:
            yield
        except (Failure, OSError) as error:
            self.log(f"FAILED: {error}")
            for figure in [figure for figure in figures if self.size not in figure.values] or figures:
                figure.errors[self.size] = str(error)
                self.add(figure)

    def passed(self) -> bool:
        return self.complete and not any(figure.failures() for figure in self.figures)

    def json(self) -> str:
        figures = [asdict(figure) | {"failures": figure.failures()} for figure in self.figures]
        head = {"passed": self.passed(), "complete": self.complete, "seconds": round(time.monotonic() - self.began)}
        return json.dumps(head | {"settings": self.settings, "figures": figures})

    def save(self) -> None:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        self.path.write_text(self.json() + "\n")

    def table(self) -> str:
        rows = [["figure", "unit", *SIZES, "noise floor", "limit", ""]]
        for figure in self.figures:
            values = [number(it) for it in (*map(figure.values.get, SIZES), figure.floor, figure.limit)]
            is_judged = figure.limit is not None or (figure.floor is not None and len(figure.values) == len(SIZES))
            failures = "; ".join(figure.failures())
            rows.append([figure.name, figure.unit, *values, f"FAILED {failures}" if failures else "ok" * is_judged])
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows)
