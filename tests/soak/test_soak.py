"""The driver as make runs it, in a repository with a small table; and the inputs and checks of steps on small workspaces."""

import json
import os
import re
import signal
import subprocess
import sys
import tomllib
from pathlib import Path

import covered
import pytest
from support.workspace import Crate, Workspace
from table import Table

TABLE = """
unrelated = ["table.toml", "manual", "scenario"]
[needs]
key = "[ -e key ]"
[builds]
dev = { command = "echo build >>ran", binary = "$PWD/built", inputs = ["code/src"] }
broken = { command = "false" }
[steps."pair/a"]
command = 'echo a >>ran; echo "$STENTOR_SEEDS $PROPTEST_RNG_SEED"'
soak = { minutes = 1, seeds = 10 }
[steps."pair/b"]
command = 'echo b >>ran; echo "$STENTOR_BIN" "$@"'
needs = ["dev"]
inputs = ["scenario"]
soak = { minutes = 20, args = "--short" }
release-check = { minutes = 30, args = "--seed ${SEED:+fresh}" }
figures = { minutes = 30 }
[steps]
flaw = { command = "echo flaw >>ran; echo why >&2; [ -e mended ] | cat", needs = ["dev"], soak.minutes = 1 }
locked = { command = "echo locked >>ran", needs = ["key"], soak.minutes = 1 }
rate = { command = "echo rate >>ran", figures.minutes = 1 }
"""
FILES = {
    ".gitignore": "state\nran\nkey\nmended\ngiven\ngo\nCargo.lock",
    "Cargo.toml": 'workspace = { members = ["code"], resolver = "3" }',
    "code/Cargo.toml": 'package = { name = "code", edition = "2024" }',
    "code/src/lib.rs": "",
    "table.toml": TABLE,
    "given": "a prebuilt binary",
}


class Clone:
    def __init__(self, folder):
        self.folder, self.state = folder, folder / "state/stentor/soak"
        kept = {name: os.environ[name] for name in os.environ if name in ("PATH", "HOME") or name.startswith("RUSTUP_")}
        self.env = kept | {"XDG_STATE_HOME": str(folder / "state"), "PYTHONPATH": str(Path(__file__).parents[1])}
        self.command = [sys.executable, Path(__file__).with_name("soak.py"), "--table=table.toml"]
        for name, text in FILES.items():
            self.write(name, text)
        self.git("init")
        self.commit()

    def write(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def mend(self):
        for name in ("mended", "key"):
            self.write(name, "")

    def git(self, *words):
        command = [
            "git",
            "-c",
            "commit.gpgsign=false",
            "-c",
            "user.name=test",
            "-c",
            "user.email=test@stentor.invalid",
            *words,
        ]
        subprocess.run(command, cwd=self.folder, env=self.env, check=True, capture_output=True)

    def commit(self):
        self.git("add", ".")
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
    assert "why" in done.stderr and "why" in (clone.state / "soak/flaw.log").read_text()
    (clone.folder / "mended").touch()
    done = clone.soak()
    assert (done.returncode, done.ran) == (1, ["build", "flaw"]), "a skipped step is not a pass"
    listed = clone.soak("--list").stdout
    assert re.search(r"locked .* skipped .* it needs key\nmake soak: INCOMPLETE: 3 passed, 1 skipped;", listed)
    (clone.folder / "key").touch()
    assert [(done.returncode, done.ran) for done in (clone.soak(), clone.soak())] == [(0, ["locked"]), (0, [])]


def test_the_verdict_sums_steps_and_builds(clone):
    assert "make soak: FAILED: 2 passed, 1 failed, 1 skipped;" in clone.soak().stdout
    clone.mend()
    clone.soak()
    record = [it | {"seconds": 60, "build_seconds": 30} for it in clone.record()]
    (clone.state / "record.jsonl").write_text("".join(f"{json.dumps(it)}\n" for it in record))
    assert "make soak: PASSED: 4 passed; 6.0 min, including 2.0 min of builds;" in clone.soak("--list").stdout
    clone.write("code/src/lib.rs", "// changed")
    assert "make soak: INCOMPLETE: 2 passed, 2 stale; 3.0 min" in clone.soak("--list").stdout
    assert "make figures: INCOMPLETE: 2 not run;" in clone.soak("--list", "--suite=figures").stdout


def test_a_result_is_valid_while_its_inputs_are_unchanged(clone):
    clone.mend()
    clone.soak()

    def ran_after(name, text):
        clone.write(name, text)
        return sorted(clone.soak().ran)

    for name in ("CHANGELOG.md", "manual/page.txt", "code/tests/other.rs"):
        assert ran_after(name, "text") == []
    clone.commit()
    assert ran_after("table.toml", f"{TABLE}# a comment") == []
    assert ran_after("table.toml", TABLE.replace("--short", "--shorter")) == ["b", "build"]
    assert ran_after("scenario/new.py", "text") == ["b", "build"]
    assert ran_after("code/src/lib.rs", "// changed") == ["b", "build", "flaw"]
    assert ran_after("code/src/lib.rs", "") == [], "the earlier results hold again"
    assert ran_after("unknown/file", "text") == ["a", "b", "build", "flaw", "locked"]
    assert sorted(clone.soak(STENTOR_BIN="given").ran) == ["b", "flaw"]
    clone.write("given", "another binary")
    assert sorted(clone.soak(STENTOR_BIN="given").ran) == ["b", "flaw"]


def test_an_edit_during_a_step_leaves_no_valid_result(clone):
    clone.write("table.toml", 'steps.edit = { command = "echo more >>input", soak.minutes = 1 }')
    clone.write("input", "")
    assert clone.soak().returncode == 1
    clone.write("input", "")
    assert "INCOMPLETE: 1 stale" in clone.soak("--list").stdout


def test_each_suite_has_its_own_steps_and_depth(clone):
    def arguments(*words):
        return clone.soak("--only=pair/b", *words).stdout.split()[1:]

    assert arguments("--suite=soak") == ["--short"]
    assert clone.soak("--suite=release-check").ran == ["build", "b"], "a short pass is not a full one"
    assert arguments("--suite=release-check") == ["--seed", "fresh"]
    assert arguments() == []
    assert clone.soak("--suite=figures").ran == ["rate"]
    assert clone.soak("--suite=figures", "--only=pair").ran == ["build", "b"]
    assert clone.soak("--suite=soak", "--only=rate").ran == ["rate"]


def test_a_budget_takes_the_stalest_steps_that_fit(clone):
    for name in ("flaw", "pair/a"):
        clone.soak("--only", name)
    clone.write("unknown", "")
    assert clone.soak("--budget=10m", STENTOR_BIN="given").ran == ["flaw", "a"]
    assert clone.soak("--budget=1h", STENTOR_BIN="given").ran == ["b", "flaw"]
    assert clone.soak("--budget=60").returncode == 2


def test_batches_of_seeds_fill_the_time_and_add_up(clone):
    command = "echo $STENTOR_SEEDS >>ran; [ -e mended ] || [ $(wc -l <ran) -lt 3 ]"
    clone.write("table.toml", f"steps.sim = {{ command = '{command}', soak = {{ minutes = 60, batch = 5 }} }}")
    done = clone.soak()
    first = int(done.ran[0].partition("..")[0])
    assert done.ran == [f"{first + at}..{first + at + 5}" for at in (0, 5, 10)]
    assert [(it["outcome"], it["seed"], it["seeds"]) for it in clone.record()] == [("failed", done.ran[2], 10)]
    assert clone.soak("--only=sim", STENTOR_SEEDS=done.ran[2]).ran == done.ran[2:] and len(clone.record()) == 1
    clone.mend()
    clone.write("table.toml", f"steps.sim = {{ command = '{command}', soak = {{ minutes = 0.01, batch = 5 }} }}")
    done = clone.soak()
    assert done.returncode == 0 and re.search(
        rf"sim .* passed .* {10 + 5 * len(done.ran)} ", clone.soak("--list").stdout
    )


def test_the_soak_replaces_a_build_that_other_suites_use(clone):
    clone.write(
        "table.toml",
        """
        builds.quick = { command = "echo quick >>ran" }
        builds.slow = { command = "echo slow >>ran", in_soak = "quick" }
        steps.it = { command = "true", needs = ["slow"], soak.minutes = 1, release-check.minutes = 1 }
        """,
    )
    assert clone.soak().ran == ["quick"]
    assert clone.soak("--suite=release-check").ran == ["slow"]


def test_a_filter_that_matches_no_rust_test_fails(clone):
    for count, code in ((0, 1), (2, 0)):
        prologue = f"cargo() {{ echo test result: ok. {count} passed; }}"
        clone.write(
            "table.toml", f'prologue = "{prologue}"\nsteps.it = {{ command = "cargo test --lib x", soak.minutes = 1 }}'
        )
        assert clone.soak().returncode == code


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
    (clone.folder / "table.toml").write_text("steps.long = { command = 'echo $$; exec sleep 600', soak.minutes = 1 }")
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
        found = covered.uncovered(
            tmp_path, Table({"steps": {"step": {"command": command, "soak": {"minutes": 1}}}} | table)
        )
        return " ".join(re.search(r"(test|feature|names) (\S+)", problem)[2] for problem in found)

    everything = "disk::tests::slow long a/also a/off"
    for command in ("cargo test -- slow", "cargo test -p b -- --ignored", "cargo test --lib -- --ignored --skip slow"):
        assert left(command) == everything
    assert left("cargo test --test wire -- --ignored --test-threads 1") == "disk::tests::slow a/also a/off"
    assert left("cargo test -p a --features off -- --ignored disk::tests") == "long"
    assert left("cargo test --features a/off -- --ignored slow", elsewhere={"long": "Cargo.toml"}) == "Cargo.toml"


WORKSPACE = Workspace(
    {
        "core": Crate("core", "core", test_targets={"model"}),
        "kit": Crate("kit", "tests/kit"),
        "sim": Crate("sim", "sim", {"core"}, {"kit"}, {"simulation"}),
        "app": Crate("app", "app", {"core"}),
    },
    {
        "core/src/lib.rs": b'\n#[cfg(test)]\nmod tests { include_str!("../../docs/page.md"); include_str!("../../web/cases.json");',
        "core/src/rate_tests.rs": b"",
        "core/tests/model.rs": b"",
        "core/tests/shared/mod.rs": b"",
        "core/tests/shared/dice.rs": b"",
        "sim/src/lib.rs": b"",
        "sim/tests/simulation.rs": b'#[path = "../../core/tests/shared/mod.rs"]',
        "app/src/main.rs": b'include_bytes!(concat!("../../web/dist", $path))',
    }
    | dict.fromkeys(
        ["tests/kit/src/lib.rs", "tests/run.py", "web/dist/chat.js", "web/cases.json", "docs/page.md"], b""
    ),
)


def table_of(row, rest=""):
    return Table(tomllib.loads(f'unrelated = ["tests", "web"]\n{rest}\n[steps.it]\n{row}'))


@pytest.mark.parametrize(
    "row, expected",
    [
        (
            'command = "cargo test --test simulation"',
            "sim/src/lib.rs sim/tests/simulation.rs core/tests/shared/mod.rs core/tests/shared/dice.rs tests/kit/src/lib.rs",
        ),
        ('command = "cargo test -p core --lib -- --skip -p app"', "core/src/rate_tests.rs web/cases.json"),
        ('command = "cargo build"', "sim/src/lib.rs tests/kit/src/lib.rs app/src/main.rs web/dist/chat.js"),
        (
            'command = "tests/run.py"\ninputs = ["app/src", "tests/run.py", "docs/page.md"]',
            "app/src/main.rs web/dist/chat.js tests/run.py docs/page.md",
        ),
    ],
)
def test_inputs_follow_commands_dependencies_and_includes(row, expected):
    table = table_of(f"{row}\nsoak.minutes = 1")
    assert table.inputs(table.steps[0], WORKSPACE) == {"core/src/lib.rs", *expected.split()}


@pytest.mark.parametrize(
    "row, flaw",
    [
        ('command = "cargo test --test gone -p core"', "unknown test target gone"),
        ('command = "cargo build -p gone"', "unknown crate gone"),
        ('command = "cargo build; tests/run.py"', "runs tests/run.py, which is not among its inputs"),
        ('command = "true"', "has no crate"),
        ('command = "cargo build"\ninputs = ["tests/gone"]', "tests/gone, which does not exist"),
        ('command = "cargo build"\nneeds = ["gone"]', "unknown need gone"),
        ('command = "cargo build"\nneeds = ["root"]', "can be skipped for root"),
        ('command = "cargo build"\nneeds = ["slow"]', "estimated at 121 min"),
        ('command = "cargo build"\nsoak.args = "--short"', "does not use its `args`"),
    ],
)
def test_a_step_that_breaks_a_rule_is_found(row, flaw):
    def flaws(row):
        rest = 'needs.root = "true"\nbuilds.slow = { command = "true", minutes = 120 }'
        return "\n".join(covered.flaws(table_of(f"{row}\nsoak.minutes = 1", rest), WORKSPACE))

    assert flaw in flaws(f"{row}\nrelease-check.minutes = 5")
    assert flaws('command = "cargo build"\nrelease-check.minutes = 5') == ""
    assert "not in release-check" in flaws('command = "cargo build"')
