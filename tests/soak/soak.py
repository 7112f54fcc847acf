"""Runs a suite of steps.toml, and records the results outside the clone. docs/internals/simulation.md has the manual."""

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
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import IO

from support import workspace
from table import PATH, SUITES, Build, Step, Table

STATE = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / "stentor/soak"
RECORD = STATE / "record.jsonl"
# A step that hangs is stopped after this multiple of its minutes, plus the time of a cold build.
TIMEOUT_FACTOR, BUILD_MINUTES = 4, 60
STOP_TIMEOUT_S = 30
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@dataclass
class Result:
    step: str
    # passed, failed or skipped
    outcome: str
    commit: str
    began: float
    suite: str = ""
    # The hash of the step's inputs. It is empty if they changed during the run.
    key: str = ""
    seconds: float = 0
    build_seconds: float = 0
    # The last seed or range of seeds, and the number of seeds that passed.
    seed: str = ""
    seeds: int = 0
    note: str = ""


def notify(text: str) -> None:
    print(f"soak: {text}", file=sys.stderr, flush=True)


def current_commit() -> str:
    """With uncommitted changes, a hash of those follows a plus sign."""
    head = subprocess.check_output(["git", "rev-parse", "--short=8", "HEAD"], text=True).strip()
    changes = subprocess.check_output(["git", "diff", "--binary", "HEAD"])
    return f"{head}+{hashlib.sha256(changes).hexdigest()[:4]}" if changes else head


def read_record() -> list[Result]:
    return [Result(**json.loads(line)) for line in RECORD.read_text().splitlines()] if RECORD.exists() else []


def current_keys(table: Table, steps: list[Step]) -> list[str]:
    tree, binary = workspace.load(), os.environ.get("STENTOR_BIN")
    digest = hashlib.sha256(Path(binary).read_bytes()).digest() if binary else b""
    return [table.key(step, tree, digest) for step in steps]


def standings(table: Table, steps: list[Step]) -> list[tuple[Step, str, Result | None]]:
    """Each step with its state and its last run on today's inputs. Without such a run, it has its last one."""
    record, rows = read_record()[::-1], list[tuple[Step, str, Result | None]]()
    for step, key in zip(steps, current_keys(table, steps), strict=True):
        runs = [result for result in record if result.step == step.name]
        if valid := next((result for result in runs if result.key == key), None):
            rows.append((step, valid.outcome, valid))
        else:
            last = next((result for result in runs if result.suite == step.suite), None)
            rows.append((step, "stale" if last else "not run", last))
    return rows


def seed_variables(step: Step) -> Iterator[dict[str, str]]:
    """The variables of each run of a step's command. Seeds of the caller take precedence, and make one run."""
    given, single = os.environ.get("STENTOR_SEEDS"), os.environ.get("STENTOR_SEED")
    first = int(single or (given.partition("..")[0] if given else secrets.randbelow(1 << 30)))
    count, began, batches = step.batch or step.seeds, time.monotonic(), 0
    while True:
        seeds = {"SEED": str(first), "PROPTEST_RNG_SEED": os.environ.get("PROPTEST_RNG_SEED", str(first))}
        yield seeds | ({"STENTOR_SEEDS": given or f"{first}..{first + count}"} if count else {})
        first, batches, elapsed = first + count, batches + 1, time.monotonic() - began
        if not step.batch or given or single or elapsed + elapsed / batches > 60 * step.minutes:
            return


def count_seeds(seeds: str) -> int:
    first, _, end = seeds.partition("..")
    return int(end) - int(first)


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
    def __init__(self, table: Table, args: list[str], shows_output: bool) -> None:
        self.table, self.args, self.shows_output = table, args, shows_output
        self.built: dict[tuple[str, int], bool] = {}

    def bash(self, script: str, log: IO[bytes], env: dict[str, str], timeout_s: float | None = None) -> str:
        """Runs a script. Returns why it failed, or an empty string."""
        inherited = {name: value for name, value in os.environ.items() if name != "STENTOR_SEEDS"}
        command = ["bash", "-c", f"set -euo pipefail\n{self.table.prologue}\n{script}", "soak", *self.args]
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

    def builds(self, step: Step) -> dict[str, Build]:
        has_binary = bool(os.environ.get("STENTOR_BIN"))
        return {name: build for name, build in self.table.builds_of(step).items() if not (build.binary and has_binary)}

    def missing_need(self, step: Step, log: IO[bytes]) -> str | None:
        checks = {need: self.table.needs[need] for need in step.needs if need not in self.table.builds}
        return next((need for need, check in checks.items() if self.bash(f"{{ {check}; }} &>/dev/null", log, {})), None)

    def build(self, step: Step, log: IO[bytes], result: Result) -> str:
        """Returns why a build failed, or an empty string."""
        began, tree = time.monotonic(), hash(frozenset(workspace.load().files.items()))
        try:
            for name, build in self.builds(step).items():
                if (name, tree) not in self.built:
                    notify(f"{step.name}: waiting for the build `{name}`")
                    self.built[name, tree] = not self.bash(f"exec >&2\n{build.command}", log, {})
                if not self.built[name, tree]:
                    return f"the build `{name}` has failed"
            return ""
        finally:
            result.build_seconds = round(time.monotonic() - began, 1)

    def execute(self, step: Step, log: IO[bytes], result: Result) -> str:
        """Returns why the step's command failed, or an empty string."""
        lines = [f'export STENTOR_BIN="{build.binary}"' for build in self.builds(step).values() if build.binary]
        script = "\n".join([*lines, f"[ $# -gt 0 ] || set -- {step.args}", step.command])
        timeout_s = None if self.args else 60 * (TIMEOUT_FACTOR * step.minutes + BUILD_MINUTES)
        notify(f"{step.name}: about {step.minutes:g} min")
        began = time.monotonic()
        for variables in seed_variables(step):
            seeds = variables.get("STENTOR_SEEDS")
            result.seed = seeds or variables["SEED"]
            repeat = f"{'STENTOR_SEEDS' if seeds else 'STENTOR_SEED'}={result.seed} make {step.suite} ONLY={step.name}"
            repeat += f" ARGS={shlex.quote(shlex.join(self.args))}" if self.args else ""
            notify(f"{step.name}: repeat with: {repeat}")
            log.write(f"commit {result.commit}; repeat with: {repeat}\n".encode())
            failure = self.bash(script, log, variables, timeout_s)
            result.seconds = round(time.monotonic() - began, 1)
            if failure:
                return failure
            result.seeds += count_seeds(seeds) if seeds else 0
        # Cargo succeeds if a filter matches nothing, as after a test has moved.
        if re.search(r"cargo\S* test .*--(lib|test) ", f"{step.command} ") and not self.args:
            return "" if re.search(rb"test result: ok\. [1-9]", Path(log.name).read_bytes()) else "no test has run"
        return ""

    def is_recorded(self, step: Step) -> bool:
        """Arguments and fewer seeds make another test, which must not replace the step's result and log."""
        given, single = os.environ.get("STENTOR_SEEDS"), os.environ.get("STENTOR_SEED")
        if step.batch:
            has_fewer_seeds = bool(given or single)
        else:
            has_fewer_seeds = bool(step.seeds and (single or (given and count_seeds(given) < step.seeds)))
        return not (self.args or has_fewer_seeds or "STENTOR_PRESENCE_USERS" in os.environ)

    def run(self, step: Step) -> Result:
        [key], is_recorded = current_keys(self.table, [step]), self.is_recorded(step)
        result = Result(step.name, "skipped", current_commit(), time.time(), step.suite)
        path = STATE / step.suite / f"{step.name.replace('/', '.')}{'' if is_recorded else '.unrecorded'}.log"
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("wb") as log:
            if need := self.missing_need(step, log):
                result.note = f"it needs {need}"
            else:
                result.note = self.build(step, log, result) or self.execute(step, log, result)
                result.outcome = "failed" if result.note else "passed"
                if binary := os.environ.get("STENTOR_BIN"):
                    result.note = f"{result.note} (STENTOR_BIN={binary})".strip()
        if current_keys(self.table, [step]) == [key]:
            result.key = key
        else:
            result.note = f"{result.note} (its inputs changed meanwhile)".strip()
        if result.outcome == "failed" and not self.shows_output:
            print(*path.read_text(errors="replace").splitlines()[-20:], sep="\n", file=sys.stderr)
        notify(
            f"{step.name}: {result.outcome} after {result.seconds:.0f} s; {result.note and f'{result.note}; '}{path}"
        )
        if is_recorded:
            with RECORD.open("a") as record:
                record.write(json.dumps(asdict(result)) + "\n")
        return result


def verdict(suite: str, rows: list[tuple[Step, str, Result | None]]) -> str:
    states = [state for _, state, _ in rows]
    counts = ", ".join(
        f"{states.count(it)} {it}" for it in ("passed", "failed", "skipped", "stale", "not run") if it in states
    )
    word = "PASSED" if set(states) == {"passed"} else "FAILED" if "failed" in states else "INCOMPLETE"
    valid = [result for _, state, result in rows if result and state != "stale"]
    steps, builds = sum(it.seconds for it in valid) / 60, sum(it.build_seconds for it in valid) / 60
    commits = " ".join(dict.fromkeys(result.commit for result in valid)) or "no commit"
    return (
        f"make {suite}: {word}: {counts}; {steps + builds:.1f} min, including {builds:.1f} min of builds; at {commits}"
    )


def print_list(table: Table, suite: str) -> None:
    rows, record = standings(table, table.suite(suite)), read_record()
    print(f"Logs: {STATE / suite}. The seeds are those that passed, in all runs of all suites.")
    print(
        f"{'step':25}{'estimate':>9}  {'result':8}{'took':>9}{'builds':>10}{'seeds':>8}  {'commit':14}{'date':17}seed or cause"
    )
    for step, state, result in rows:
        line = f"{step.name:25}{step.minutes:>5g} min  {state:8}"
        if result:
            seeds = sum(it.seeds for it in record if it.step == step.name) or ""
            date = time.strftime("%Y-%m-%d %H:%M", time.localtime(result.began))
            line += f"{result.seconds / 60:5.1f} min{result.build_seconds / 60:6.1f} min{seeds:>8}  {result.commit:14}{date} "
            line += f"{result.seed} {result.note}".strip()
        print(line.rstrip())
    print(verdict(suite, rows))


def due(table: Table, suite: str) -> list[Step]:
    """The steps without a valid pass. Those whose last run is oldest come first."""
    rows = sorted(standings(table, table.suite(suite)), key=lambda row: row[2].began if row[2] else 0)
    return [step for step, state, _ in rows if state != "passed"]


def duration_s(text: str) -> float:
    if not (match := re.fullmatch(r"(\d+(?:\.\d+)?)([smh])", text)):
        raise argparse.ArgumentTypeError("expected a duration such as 90s, 60m or 8h")
    return float(match[1]) * {"s": 1, "m": 60, "h": 3600}[match[2]]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--suite", choices=SUITES, help="the default is soak, and with --only a step's deepest")
    parser.add_argument("--list", action="store_true", help="show the record and the verdict")
    parser.add_argument("--only", action="append", default=[], metavar="NAME", help="run this step or group")
    parser.add_argument("--budget", type=duration_s, default=float("inf"), help="start no step that would end later")
    parser.add_argument("--table", type=Path, default=PATH)
    parser.add_argument("args", nargs="*", help="arguments for the commands, after --")
    options = parser.parse_args()
    table, suite = Table.read(options.table), options.suite or "soak"
    if not re.fullmatch(r"\d+\.\.\d+", os.environ.get("STENTOR_SEEDS", "0..0")):
        parser.error("STENTOR_SEEDS must be a range such as 100..200")
    if (binary := os.environ.get("STENTOR_BIN")) and not Path(binary).is_file():
        parser.error(f"STENTOR_BIN names {binary}, which is no file")
    if options.list:
        print_list(table, suite)
        return 0
    steps = [] if options.only else due(table, suite)
    for name in options.only:
        if not (named := table.named(name, options.suite)):
            parser.error(f"no step is named {name}; `make soak-list SUITE={suite}` shows the names")
        steps += [step for step in named if '"$@"' in step.command or not options.args]
    if options.args and not steps:
        parser.error("these steps take no arguments")

    soak, deadline = Soak(table, options.args, shows_output=bool(options.only)), time.monotonic() + options.budget
    results = [soak.run(step) for step in steps if time.monotonic() + 60 * step.minutes <= deadline]
    if not_passed := [result.step for result in results if result.outcome != "passed"]:
        notify(f"not passed: {' '.join(not_passed)}")
    if len(results) < len(steps):
        notify(f"{len(steps) - len(results)} left for a later run")
    if not options.only:
        print(verdict(suite, standings(table, table.suite(suite))))
    return 1 if not_passed or (not options.only and not all(result.key for result in results)) else 0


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
