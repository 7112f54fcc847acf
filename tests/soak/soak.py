"""Runs the steps of steps.toml, and records their results outside the clone. docs/internals/simulation.md has the manual."""

import argparse
import hashlib
import json
import os
import re
import secrets
import shlex
import signal
import subprocess
import sys
import threading
import time
import tomllib
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import IO

TABLE = Path(__file__).with_name("steps.toml")
STATE = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / "stentor/soak"
RECORD = STATE / "record.jsonl"
# A step that hangs is stopped after this multiple of its minutes, plus the time of a cold build.
TIMEOUT_FACTOR, BUILD_MINUTES = 4, 60
STOP_TIMEOUT_S = 30
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@dataclass
class Step:
    name: str
    command: str
    minutes: float
    needs: list[str] = field(default_factory=list)
    seeds: int = 0

    @property
    def log(self) -> Path:
        return STATE / f"{self.name.replace('/', '.')}.log"


@dataclass
class Result:
    step: str
    # passed, failed or skipped
    outcome: str
    commit: str
    began: float
    seconds: float = 0
    seed: str = ""
    note: str = ""


def notify(text: str) -> None:
    print(f"soak: {text}", file=sys.stderr, flush=True)


def current_commit() -> str:
    """With uncommitted changes, a hash of those follows a plus sign."""
    head = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], text=True).strip()
    changes = subprocess.check_output(["git", "diff", "--binary", "HEAD"])
    return f"{head}+{hashlib.sha256(changes).hexdigest()[:4]}" if changes else head


def last_results() -> dict[str, Result]:
    lines = RECORD.read_text().splitlines() if RECORD.exists() else []
    return {result.step: result for result in (Result(**json.loads(line)) for line in lines)}


def choose_seeds(step: Step) -> dict[str, str]:
    """The variables of a step's seeds. Those of the caller take precedence."""
    given = os.environ.get("STENTOR_SEEDS")
    first = int(os.environ.get("STENTOR_SEED") or (given.partition("..")[0] if given else secrets.randbelow(1 << 30)))
    seeds = {"SEED": str(first), "PROPTEST_RNG_SEED": os.environ.get("PROPTEST_RNG_SEED", str(first))}
    return seeds | ({"STENTOR_SEEDS": given or f"{first}..{first + step.seeds}"} if step.seeds else {})


def copy(source: IO[bytes], *targets: IO[bytes]) -> None:
    with suppress(ValueError):
        while chunk := os.read(source.fileno(), 1 << 16):
            for target in targets:
                target.write(chunk)
                target.flush()


def stop(process: subprocess.Popen[bytes]) -> None:
    """Ends a step's process group. The interrupt lets the harnesses kill their clusters first."""
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGINT)
        deadline = time.monotonic() + STOP_TIMEOUT_S
        process.wait(STOP_TIMEOUT_S)
        while time.monotonic() < deadline:
            os.killpg(process.pid, 0)
            time.sleep(0.1)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Soak:
    def __init__(self, table: Path, args: list[str], shows_output: bool) -> None:
        content = tomllib.loads(table.read_text())
        self.steps = [Step(name, **row) for name, row in content["steps"].items()]
        self.prologue: str = content.get("prologue", "")
        self.needs: dict[str, str] = content.get("needs", {})
        self.builds: dict[str, dict[str, str]] = content.get("builds", {})
        self.args, self.shows_output = args, shows_output
        self.built: dict[tuple[str, str], bool] = {}

    def bash(self, script: str, log: IO[bytes], env: dict[str, str], timeout_s: float | None = None) -> str:
        """Runs a script. Returns why it failed, or an empty string."""
        inherited = {name: value for name, value in os.environ.items() if name != "STENTOR_SEEDS"}
        command = ["bash", "-c", f"set -euo pipefail\n{self.prologue}\n{script}", "soak", *self.args]
        pipe = subprocess.PIPE
        process = subprocess.Popen(
            command, env=inherited | env, stdin=subprocess.DEVNULL, stdout=pipe, stderr=pipe, start_new_session=True
        )
        copiers = [
            threading.Thread(target=copy, args=(source, log, *[shown.buffer] * self.shows_output), daemon=True)
            for source, shown in ((process.stdout, sys.stdout), (process.stderr, sys.stderr))
        ]
        # An interrupt waits until the threads have started, and then reaches only this one.
        signal.pthread_sigmask(signal.SIG_BLOCK, INTERRUPTS)
        for copier in copiers:
            copier.start()
        try:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, INTERRUPTS)
            return f"exit code {code}" if (code := process.wait(timeout_s)) else ""
        except subprocess.TimeoutExpired:
            return "timeout"
        finally:
            stop(process)
            for copier in copiers:
                copier.join(1)

    def missing_need(self, step: Step, log: IO[bytes]) -> str | None:
        checks = (need for need in step.needs if need not in self.builds)
        return next((need for need in checks if self.bash(f"{{ {self.needs[need]}; }} &>/dev/null", log, {})), None)

    def build_and_run(self, step: Step, commit: str, log: IO[bytes], result: Result) -> str:
        """Returns why the step failed, or an empty string."""
        script = step.command
        for name, build in ((name, self.builds[name]) for name in step.needs if name in self.builds):
            if "binary" in build:
                if os.environ.get("STENTOR_BIN"):
                    continue
                script = f'export STENTOR_BIN="{build["binary"]}"\n{script}'
            if (name, commit) not in self.built:
                self.built[name, commit] = not self.bash(f"exec >&2\n{build['command']}", log, {})
            if not self.built[name, commit]:
                return f"the build `{name}` has failed"
        seeds = choose_seeds(step)
        result.seed = seeds.get("STENTOR_SEEDS", seeds["SEED"])
        repeat = f"{'STENTOR_SEEDS' if step.seeds else 'STENTOR_SEED'}={result.seed} make soak ONLY={step.name}"
        repeat += f" ARGS={shlex.quote(shlex.join(self.args))}" if self.args else ""
        notify(f"{step.name}: about {step.minutes:g} min; repeat with: {repeat}")
        log.write(f"commit {commit}; repeat with: {repeat}\n".encode())
        began = time.monotonic()
        timeout_s = None if self.args else 60 * (TIMEOUT_FACTOR * step.minutes + BUILD_MINUTES)
        failure = self.bash(script, log, seeds, timeout_s)
        result.seconds = round(time.monotonic() - began, 1)
        return failure

    def run(self, step: Step) -> Result:
        result = Result(step.name, "skipped", current_commit(), time.time())
        # Arguments and ranges of another length make another test, which must not replace the step's result and log.
        first, _, end = os.environ.get("STENTOR_SEEDS", f"0..{step.seeds}").partition("..")
        is_smaller = step.seeds and (int(end) - int(first) < step.seeds or "STENTOR_SEED" in os.environ)
        is_recorded = not self.args and not is_smaller and "STENTOR_PRESENCE_USERS" not in os.environ
        path = step.log if is_recorded else step.log.with_suffix(".unrecorded.log")
        with path.open("wb") as log:
            if need := self.missing_need(step, log):
                result.note = f"it needs {need}"
            else:
                result.note = self.build_and_run(step, result.commit, log, result)
                result.outcome = "failed" if result.note else "passed"
                if binary := os.environ.get("STENTOR_BIN"):
                    result.note = f"{result.note} (STENTOR_BIN={binary})".strip()
        if result.outcome == "failed" and not self.shows_output:
            print(*path.read_text(errors="replace").splitlines()[-20:], sep="\n", file=sys.stderr)
        notify(
            f"{step.name}: {result.outcome} after {result.seconds:.0f} s; {result.note and f'{result.note}; '}{path}"
        )
        if is_recorded:
            with RECORD.open("a") as record:
                record.write(json.dumps(asdict(result)) + "\n")
        return result


def print_list(steps: list[Step]) -> None:
    last, commit = last_results(), current_commit()
    print(f"{'step':25}{'estimate':>9}  {'result':8}{'took':>9}  {'commit':14}{'date':17}seed or cause")
    for step in steps:
        line = f"{step.name:25}{step.minutes:>5g} min  "
        if result := last.get(step.name):
            date = time.strftime("%Y-%m-%d %H:%M", time.localtime(result.began))
            line += f"{result.outcome:8}{result.seconds / 60:5.1f} min  {result.commit:14}{date} "
        print(line + (f"{result.seed} {result.note}".strip() if result else "never run"))
    passed = [last[step.name] for step in steps if step.name in last and last[step.name].outcome == "passed"]
    here = sum(result.commit == commit for result in passed)
    print(f"{len(passed)} of {len(steps)} steps have passed, {here} at this commit ({commit}). Logs: {STATE}")


def due(steps: list[Step]) -> list[Step]:
    """The steps that have not passed at this commit. Those whose last run is oldest come first."""
    last, passed = last_results(), ("passed", current_commit())
    remaining = [it for it in steps if it.name not in last or (last[it.name].outcome, last[it.name].commit) != passed]
    return sorted(remaining, key=lambda step: last[step.name].began if step.name in last else 0)


def duration_s(text: str) -> float:
    if not (match := re.fullmatch(r"(\d+(?:\.\d+)?)([smh])", text)):
        raise argparse.ArgumentTypeError("expected a duration such as 90s, 60m or 8h")
    return float(match[1]) * {"s": 1, "m": 60, "h": 3600}[match[2]]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--list", action="store_true", help="show the record")
    parser.add_argument("--only", action="append", default=[], metavar="NAME", help="run this step or group")
    parser.add_argument("--budget", type=duration_s, default=float("inf"), help="start no step that would end later")
    parser.add_argument("--table", type=Path, default=TABLE)
    parser.add_argument("args", nargs="*", help="arguments for the commands, after --")
    options = parser.parse_args()
    soak = Soak(options.table, options.args, shows_output=bool(options.only))
    if options.list:
        print_list(soak.steps)
        return 0
    if not re.fullmatch(r"\d+\.\.\d+", os.environ.get("STENTOR_SEEDS", "0..0")):
        parser.error("STENTOR_SEEDS must be a range such as 100..200")
    steps = [] if options.only else due(soak.steps)
    for name in options.only:
        named = [step for step in soak.steps if name in (step.name, step.name.partition("/")[0])]
        if not named:
            parser.error(f"no step is named {name}; `make soak-list` shows the names")
        steps += [step for step in named if '"$@"' in step.command or not options.args]
    if options.args and not steps:
        parser.error("these steps take no arguments")

    STATE.mkdir(parents=True, exist_ok=True)
    deadline = time.monotonic() + options.budget
    results = [soak.run(step) for step in steps if time.monotonic() + 60 * step.minutes <= deadline]
    counts = {name: [it.step for it in results if it.outcome == name] for name in ("passed", "failed", "skipped")}
    summary = ", ".join(f"{len(names)} {outcome}" for outcome, names in counts.items())
    notify(f"{summary}, {len(steps) - len(results)} left for a later run" if steps else "all steps have passed")
    if not_passed := counts["failed"] + counts["skipped"]:
        notify(f"not passed: {' '.join(not_passed)}")
    return 1 if not_passed else 0


if __name__ == "__main__":
    # A background job ignores SIGINT. Its steps would inherit that, and `stop` could not interrupt them.
    for number in INTERRUPTS:
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        notify("interrupted; the next run resumes")
        sys.exit(130)
