"""Runs the SDKs as child processes, each in the project into which it was installed.

A driver reads one JSON command per line, and ends its answer with `result` or `error`. A stream and a feed
consumer also print `item` and `recovered`, until SIGTERM. `who.token` with spaces stands for a function that returns
those tokens in turn, and fails for `fail`. `backend.headers` stands for a hook that adds them, and prints `attempt`.
`backend.byConstructor` selects Node's `new Backend`.
`write` passes its text to the last `answer` in the language's smallest units. `burst` counts results by reason.
A command with `background` returns at once, and later prints its result or its error as an `item`.
"""

import json
import os
import queue
import subprocess
import threading
from pathlib import Path

LANGUAGES = ["go", "python", "asyncio", "node"]
PROJECTS = Path(os.environ["STENTOR_PROJECTS"])
TIMEOUT_S = int(os.environ.get("BACKENDS_TIMEOUT_S", "60"))


def command_of(language):
    driver = Path(__file__).with_name("driver.py")
    return {
        "go": [PROJECTS / "go/bin/driver"],
        "python": [PROJECTS / "python/bin/python", "-I", driver],
        "asyncio": [PROJECTS / "asyncio/bin/python", "-I", driver, "asyncio"],
        "node": ["node", PROJECTS / "node/driver.mjs"],
    }[language]


class Failure(Exception):
    def __init__(self, fields):
        super().__init__(fields)
        vars(self).update(fields)


class Process:
    def __init__(self, command, env=None):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "encoding": "utf-8"}
        self.child = subprocess.Popen(command, env={**os.environ, **(env or {})}, **pipes)
        self._lines = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.child.stdout:
            self._lines.put(line)
        self._lines.put(None)

    def line(self):
        line = self._lines.get(timeout=TIMEOUT_S)
        assert line is not None, f"{self.child.args} has ended with {self.child.wait()}"
        return line

    def close(self):
        self.child.kill()
        self.child.wait()


class Driver(Process):
    def __init__(self, language):
        super().__init__(command_of(language))
        self.items, self.recovered, self.attempts, self.unanswered = [], [], [], 0

    def begin(self, op, **fields):
        print(json.dumps({"op": op, **fields}), file=self.child.stdin, flush=True)
        self.unanswered += 1
        return self

    def _next(self):
        line = json.loads(self.line())
        self.unanswered -= "error" in line or "result" in line
        if "error" in line:
            raise Failure(line["error"])
        if "item" in line:
            self.items.append(line["item"])
        if "recovered" in line:
            self.recovered.append(line["recovered"])
        if "attempt" in line:
            self.attempts.append(tuple(line["attempt"]))
        return line

    def result(self):
        while "result" not in (line := self._next()):
            pass
        return line["result"]

    def read_until(self, condition):
        while not condition():
            assert "result" not in self._next()

    def stop(self):
        """Returns the result, and asserts that nothing keeps the process alive."""
        self.child.terminate()
        result = self.result()
        self.child.stdin.close()
        assert self.child.wait(TIMEOUT_S) == 0
        return result

    def texts(self):
        """Of the events in responses and feed entries."""
        events = [event for item in self.items for event in item.get("events", [item.get("event", {})])]
        return [event["text"] for event in events if "text" in event]
