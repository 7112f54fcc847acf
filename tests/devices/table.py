"""The manual's table of features: a row for each scenario, with its docstring."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

Scenario = TypeVar("Scenario", bound=Callable[..., None])

PAGE = Path(__file__).resolve().parents[2] / "docs/sdks/clients.md"
SDKS = {"typescript": "TypeScript", "rust": "Rust", "kotlin": "Kotlin", "swift": "Swift"}


def gaps(**cells: str) -> Callable[[Scenario], Scenario]:
    """Names the SDKs on which a scenario must fail, each with its cell in the table."""
    assert cells.keys() <= SDKS.keys()

    def mark(scenario: Scenario) -> Scenario:
        vars(scenario)["gaps"] = cells
        return scenario

    return mark


def gaps_of(scenario: object) -> dict[str, str]:
    return getattr(scenario, "gaps", {})


def page_with(scenarios: list[Callable[..., None]]) -> str:
    head = f"| feature | {' | '.join(SDKS.values())} |\n{'|---' * (len(SDKS) + 1)}|\n"
    rows = [[str(one.__doc__), *(gaps_of(one).get(sdk, "yes") for sdk in SDKS)] for one in scenarios]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    page, count = re.subn(re.escape(head) + r"(\|.*\n)*", lambda _: head + table, PAGE.read_text())
    assert count == 1, "the page must have one table of features"
    return page
