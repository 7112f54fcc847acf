"""The manual's table of features, from scenarios.toml. As a program, it rewrites that table."""

import re
import tomllib
from pathlib import Path

from manual import PAGE

SCENARIOS = tomllib.loads(Path(__file__).with_name("scenarios.toml").read_text())
COLUMNS = "python", "node", "go"


def current_page():
    rows = [[feature, *(row.get(sdk, "") for sdk in COLUMNS)] for feature, row in SCENARIOS.items()]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    head = "| feature | Python | Node | Go |\n|---|---|---|---|\n"
    page, count = re.subn(re.escape(head) + r"(\|.*\n)*", lambda _: head + table, PAGE.read_text())
    assert count == 1, "the page must have one table of features"
    return page


if __name__ == "__main__":
    PAGE.write_text(current_page())
