"""The programs of docs/sdks/backends.md and of its releases. `manual.py go DIR` writes those in Go into DIR."""

import re
import sys
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs/sdks/backends.md"
PROGRAMS = {"first": "First program", "receiver": "Webhooks"}
RELEASED = PAGE.parents[2] / "cli/stentor/tests/released"
EXTENSIONS = {"go": "go", "python": "py", "js": "mjs", "sh": "sh", "text": "txt"}


def code(program, language, release=""):
    if release:
        return (RELEASED / release / f"programs/{program}.{EXTENSIONS[language]}").read_text()
    section = PAGE.read_text().split(f"\n## {PROGRAMS[program]}\n")[1].split("\n## ")[0]
    return re.search(f"```{language}\n(.*?)```", section, re.DOTALL)[1]


def editions(program):
    """Today's manual, as an empty string, and each release in which the program differs."""
    languages = EXTENSIONS if program == "first" else ("go", "python", "js")
    found = {}
    for release in ["", *sorted(folder.parent.name for folder in RELEASED.glob("*/programs"))]:
        found.setdefault(tuple(code(program, language, release) for language in languages), release)
    return list(found.values())


if __name__ == "__main__":
    for name in PROGRAMS:
        for release in editions(name):
            folder = Path(sys.argv[2], name + release)
            folder.mkdir()
            (folder / "main.go").write_text(code(name, sys.argv[1], release))
