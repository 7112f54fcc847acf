"""The programs of docs/sdks/backends.md. `manual.py go DIR` writes those in Go into folders of DIR."""

import re
import sys
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs/sdks/backends.md"
PROGRAMS = {"first": "First program", "receiver": "Webhooks"}


def code(program, language):
    section = PAGE.read_text().split(f"\n## {PROGRAMS[program]}\n")[1].split("\n## ")[0]
    return re.search(f"```{language}\n(.*?)```", section, re.DOTALL)[1]


if __name__ == "__main__":
    for name in PROGRAMS:
        folder = Path(sys.argv[2], name)
        folder.mkdir()
        (folder / "main.go").write_text(code(name, sys.argv[1]))
