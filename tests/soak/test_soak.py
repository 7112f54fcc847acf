"""The driver as make runs it, in a repository with a small table; and the coverage check on a small workspace."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import covered
import pytest

TABLE = """
[needs]
key = "[ -e key ]"
[builds]
dev = { command = "echo build >>ran", binary = "$PWD/built" }
broken = { command = "false" }
[steps]
"pair/a" = { command = 'echo a >>ran; echo "$STENTOR_SEEDS $PROPTEST_RNG_SEED"', minutes = 1, seeds = 10 }
"pair/b" = { command = 'echo b >>ran; echo "$STENTOR_BIN" "$@"', minutes = 20, needs = ["dev"] }
flaw = { command = "echo flaw >>ran; echo why >&2; [ -e mended ] | cat", minutes = 1, needs = ["dev"] }
locked = { command = "echo locked >>ran", minutes = 1, needs = ["key"] }
"""


class Clone:
    def __init__(self, folder):
        self.folder, self.state = folder, folder / "state/stentor/soak"
        self.env = {"PATH": os.environ["PATH"], "XDG_STATE_HOME": str(folder / "state")}
        self.command = [sys.executable, Path(__file__).with_name("soak.py"), "--table=table.toml"]
        (folder / "table.toml").write_text(TABLE)
        self.git("init")
        self.commit()

    def git(self, *words):
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@stentor.invalid", *words]
        subprocess.run(command, cwd=self.folder, env=self.env, check=True, capture_output=True)

    def commit(self):
        self.git("add", "table.toml")
        self.git("commit", "--allow-empty", "--message=next")

    def soak(self, *words, **env):
        (self.folder / "ran").write_text("")
        done = subprocess.run(
            [*self.command, *words], cwd=self.folder, env=self.env | env, capture_output=True, text=True, check=False
        )
        done.ran = (self.folder / "ran").read_text().split()
        return done

    def record(self):
        return [json.loads(line) for line in (self.state / "record.jsonl").read_text().splitlines()]


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path)


def test_a_run_continues_after_a_failure_and_resumes(clone):
    done = clone.soak()
    assert (done.returncode, done.ran) == (1, ["a", "build", "b", "flaw"])
    assert [it["outcome"] for it in clone.record()] == ["passed", "passed", "failed", "skipped"]
    assert "why" in done.stderr and "why" in (clone.state / "flaw.log").read_text()
    (clone.folder / "mended").touch()
    done = clone.soak()
    assert (done.returncode, done.ran) == (1, ["build", "flaw"]), "a skipped step is not a pass"
    assert re.search(r"locked .* skipped .* it needs key\n3 of 4 steps", clone.soak("--list").stdout)
    (clone.folder / "key").touch()
    assert [(done.returncode, done.ran) for done in (clone.soak(), clone.soak())] == [(0, ["locked"]), (0, [])]
    (clone.folder / "table.toml").write_text(TABLE + "# an uncommitted change")
    assert len(clone.soak().ran) == 5


def test_a_budget_takes_the_stalest_steps_that_fit(clone):
    for name in ("flaw", "pair/a"):
        clone.soak("--only", name)
    clone.commit()
    assert clone.soak("--budget=10m", STENTOR_BIN="given").ran == ["flaw", "a"]
    assert clone.soak("--budget=1h", STENTOR_BIN="given").ran == ["b", "flaw"]
    assert clone.soak("--budget=60").returncode == 2


def test_seeds_are_fresh_printed_and_repeatable(clone):
    one, other = (clone.soak("--only=pair/a") for _ in range(2))
    seeds, first, end = re.match(r"((\d+)\.\.(\d+)) \2\n", one.stdout).groups()
    assert one.stdout != other.stdout and int(end) - int(first) == 10
    assert f"STENTOR_SEEDS={seeds} make soak ONLY=pair/a" in one.stderr and clone.record()[0]["seed"] == seeds
    assert clone.soak("--only=pair/a", STENTOR_SEEDS=seeds).stdout == one.stdout
    assert clone.soak("--only=pair/a", STENTOR_SEEDS="3..4", PROPTEST_RNG_SEED="7").stdout == "3..4 7\n"
    assert len(clone.record()) == 3, "fewer seeds are not the step"


def test_arguments_select_their_steps_and_are_not_recorded(clone):
    done = clone.soak("--only=pair", "--", "--size", "a b")
    assert (done.returncode, done.ran, done.stdout) == (0, ["build", "b"], f"{clone.folder}/built --size a b\n")
    assert not (clone.state / "record.jsonl").exists()
    assert [clone.soak(*words).returncode for words in (["--only=pai"], ["--only=flaw", "x"])] == [2, 2]


def test_a_failed_build_fails_its_steps(clone):
    (clone.folder / "table.toml").write_text(TABLE.replace('["dev"]', '["broken"]'))
    assert clone.soak("--only=pair").ran == ["a"]
    assert clone.record()[-1]["outcome"] == "failed"


def test_an_interrupt_ends_the_step_and_records_nothing(clone):
    (clone.folder / "table.toml").write_text("steps.long = { command = 'echo $$; exec sleep 600', minutes = 1 }")
    with subprocess.Popen(
        [*clone.command, "--only=long"], cwd=clone.folder, env=clone.env, stdout=subprocess.PIPE
    ) as soak:
        pid = int(soak.stdout.readline())
        soak.send_signal(signal.SIGTERM)
        assert soak.wait() == 130
    assert not Path(f"/proc/{pid}").exists() and not (clone.state / "record.jsonl").exists()


def test_ignored_tests_and_features_need_a_step(tmp_path):
    files = {
        "Cargo.toml": 'workspace.members = ["a"]',
        "a/Cargo.toml": 'package.name = "a"\nfeatures = { default = ["on"], on = [], off = ["also"], also = [] }',
        "a/src/disk.rs": "mod tests {\n    #[ignore]\n    #[test]\n    fn slow() {}\n}\n",
        "a/tests/wire.rs": '#[test]\n#[ignore = "long"]\nasync fn long() {}\n',
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    def left(command, **table):
        found = covered.problems(tmp_path, {"steps": {"step": {"command": command}}} | table)
        return " ".join(re.search(r"(test|feature|names) (\S+)", problem)[2] for problem in found)

    everything = "disk::tests::slow long a/also a/off"
    for command in ("cargo test -- slow", "cargo test -p b -- --ignored", "cargo test --lib -- --ignored --skip slow"):
        assert left(command) == everything
    assert left("cargo test --test wire -- --ignored --test-threads 1") == "disk::tests::slow a/also a/off"
    assert left("cargo test -p a --features off -- --ignored disk::tests") == "long"
    assert left("cargo test --features a/off -- --ignored slow", elsewhere={"long": "Cargo.toml"}) == "Cargo.toml"
