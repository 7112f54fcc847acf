"""Runs aioxmpp's end-to-end tests against Stentor and against Prosody, and prints both counts.

Fails unless the tests that Stentor does not pass are exactly those of conformance.toml, and each needs a feature that
Stentor does not advertise.
"""

import argparse
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

GAPS = Path(__file__).with_name("conformance.toml")
TESTS = 70
CONFIG = """
[global]
provisioner = provisioner.Provisioner
timeout = 5

[provisioner.Provisioner]
host = localhost
"""
# aioxmpp expects a current event loop, which Python no longer creates.
PYTEST = "import asyncio, sys, pytest; asyncio.set_event_loop(asyncio.new_event_loop()); sys.exit(pytest.main())"


def run(source: Path, prosody: Path | None, options: list[str]) -> dict[str, str]:
    """Returns `passed`, `failed` or `skipped` by the name of the test. With `options`, pytest's output is shown."""
    with tempfile.TemporaryDirectory() as folder:
        config, report = Path(folder, "e2e.ini"), Path(folder, "report.xml")
        config.write_text(CONFIG + (f"prosody = {prosody}\n" if prosody else ""))
        files = [*sorted(source.glob("tests/**/test_e2e.py")), source / "tests/im/test_p2p.py"]
        command = [sys.executable, "-c", PYTEST, "-p", "aioxmpp.e2etest", "-p", "no:cacheprovider", "-q"]
        command += [f"--e2etest-config={config}", f"--junitxml={report}", "-m", "aioxmpp_e2etest", "--tb=short"]
        command += ["--disable-warnings", *options, *map(str, files)]
        output = subprocess.run(command, cwd=source, capture_output=not options, text=True, check=False)
        if not report.exists():
            sys.exit(f"pytest did not start:\n{output.stdout}{output.stderr}")
        return {name(case): outcome(case) for case in ElementTree.parse(report).iter("testcase")}


def name(case: ElementTree.Element) -> str:
    parts = [*case.attrib["classname"].split("."), case.attrib["name"]]
    return ".".join(part for part in parts if part not in ("tests", "test_e2e"))


def outcome(case: ElementTree.Element) -> str:
    tags = {child.tag for child in case}
    return "failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"


def advertised() -> set[str]:
    program = Path(__file__).parent / "features.py"
    return set(subprocess.run([sys.executable, program], stdout=subprocess.PIPE, text=True, check=True).stdout.split())


def problems(results: dict[str, str]) -> list[str]:
    gaps = {test: gap for gap in tomllib.loads(GAPS.read_text())["gap"] for test in gap["tests"]}
    features = advertised()
    found = [] if len(results) == TESTS else [f"{len(results)} tests ran, not {TESTS}"]
    for test in sorted(gaps.keys() | results.keys()):
        result = results.get(test, "did not run")
        if test not in gaps and result != "passed":
            found.append(f"{test} {result}")
        elif test in gaps and result not in ("failed", "skipped"):
            found.append(f"{test} {result}, but is in {GAPS.name}")
        elif test in gaps and gaps[test]["feature"] in features:
            found.append(f"{test} {result}, but {gaps[test]['feature']} is advertised")
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other options go to pytest, such as -k test_kick.")
    parser.add_argument("--source", type=Path, required=True, help="aioxmpp's unpacked source archive")
    parser.add_argument("--prosody", type=Path, required=True, help="Prosody's unpacked Debian package")
    parser.add_argument("--only", choices=["stentor", "prosody"], help="test one server")
    args, options = parser.parse_known_args()
    servers = {"stentor": None, "prosody": args.prosody}
    results = {it: run(args.source, servers[it], options) for it in ([args.only] if args.only else servers)}
    for server, tests in results.items():
        for test, result in tests.items():
            if result != "passed":
                print(f"{server}: {result:7} {test}")
    for server, tests in results.items():
        count = Counter(tests.values())
        print(
            f"{server}: {count['passed']} of {len(tests)} passed, {count['failed']} failed, {count['skipped']} skipped"
        )
    if options or "stentor" not in results:
        return int(any(not tests or "failed" in tests.values() for tests in results.values()))
    found = problems(results["stentor"])
    for problem in found:
        print(f"error: {problem}")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
