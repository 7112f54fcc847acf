#!/usr/bin/env python3
"""Checks that alerts and dashboard ask only for what the binary exposes.

It names every metric and label in a query that no node has, every alert without a test, and every alert without a
runbook section.

    PYTHONPATH=tests tests/deploy/dashboard.py STENTOR          # starts a cluster and a canary with this binary
    PYTHONPATH=tests tests/deploy/dashboard.py --metrics broker.txt gateway.txt http://127.0.0.1:7490/metrics
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from support.cluster import Cluster

ROOT = Path(__file__).resolve().parents[2]
FILES = ROOT / "deploy/helm/stentor/files"

# What Prometheus itself adds.
TARGET_LABELS = {"namespace", "job", "instance", "pod", "container", "endpoint", "service", "node", "alertname", "alertstate", "severity"}
OWN_METRICS = {"up", "ALERTS"}
# Metrics of kube-state-metrics begin with this.
OF_KUBERNETES = "kube_"

LABEL_LISTS = {"by", "without", "on", "ignoring", "group_left", "group_right"}
WORDS = {"and", "or", "unless", "bool", "offset", "inf", "nan"}
AGGREGATIONS = {"sum", "min", "max", "avg", "count", "group", "stddev", "stdvar", "topk", "bottomk", "quantile", "count_values"}
TOKEN = re.compile(r'"(?:[^"\\]|\\.)*"|\'(?:[^\'\\]|\\.)*\'|\$\{?\w+\}?|[A-Za-z_:][\w:]*|\d[\w.]*|\S')

Metrics = dict[str, set[str]]
"""The labels of each metric."""


@dataclass
class Query:
    """What an expression asks for."""

    selected: list[tuple[str, set[str]]] = field(default_factory=list)
    grouped: set[str] = field(default_factory=set)


def parse(expression: str) -> Query:
    """Finds metrics with the labels of their selectors, and the labels that results are grouped by."""
    tokens = TOKEN.findall(expression)
    query, place = Query(), 0

    def until(end: str) -> list[str]:
        nonlocal place
        start = place
        while place < len(tokens) and tokens[place] != end:
            place += 1
        place += 1
        return tokens[start : place - 1]

    while place < len(tokens):
        token = tokens[place]
        place += 1
        following = tokens[place] if place < len(tokens) else ""
        if token == "[":
            until("]")
        elif token in LABEL_LISTS:
            place += 1
            query.grouped.update(word for word in until(")") if word != ",")
        elif not re.match(r"[A-Za-z_:]", token) or token.lower() in WORDS or following == "(" or token in AGGREGATIONS:
            continue
        elif following == "{":
            place += 1
            matchers = until("}")
            labels = {word for word, then in zip(matchers, matchers[1:]) if then in ("=", "!") and re.match(r"\w", word)}
            query.selected.append((token, labels))
        else:
            query.selected.append((token, set()))
    return query


def exposed(text: str) -> Metrics:
    """The metrics of a `/metrics` text."""
    metrics: Metrics = {}
    for line in text.splitlines():
        found = re.match(r"([A-Za-z_:][\w:]*)(?:\{(.*)\})? \S+$", line)
        if found and not line.startswith("#"):
            labels = re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', found[2] or "")
            metrics.setdefault(found[1], set()).update(labels)
    return metrics


def problems_of(where: str, expression: str, metrics: Metrics) -> Iterator[str]:
    """Names what a query asks for and nobody has."""
    query = parse(expression)
    known = set(TARGET_LABELS)
    for metric, labels in query.selected:
        if metric in OWN_METRICS or metric.startswith(OF_KUBERNETES):
            continue
        if metric not in metrics:
            yield f"{where}: no node exposes {metric}"
            continue
        known |= metrics[metric]
        for label in sorted(labels - metrics[metric] - TARGET_LABELS):
            yield f"{where}: {metric} has no label {label}"
    for label in sorted(query.grouped - known):
        yield f"{where}: nothing in the query has the label {label}"


@dataclass
class Alert:
    """A rule of the alerts file."""

    name: str
    text: str

    def value(self, key: str) -> str:
        """A key's value, which may be folded over several lines."""
        found = re.search(rf"^( *){key}: *(.*)\n((?:\1 +.*\n)*)", self.text, re.MULTILINE)
        if not found:
            return ""
        first = "" if found[2] in (">", "|") else found[2]
        return " ".join([first, *(line.strip() for line in found[3].splitlines())]).strip()


def alerts_of(path: Path) -> list[Alert]:
    """The rules of a file that is written like ours: no YAML beyond blocks and folded lines."""
    parts = re.split(r"^ *- alert: *(\w+)\n", path.read_text(), flags=re.MULTILINE)
    return [Alert(name, text) for name, text in zip(parts[1::2], parts[2::2])]


def sections(page: Path) -> set[str]:
    """The names that a page's headings have in links."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}


def check_alerts(metrics: Metrics) -> Iterator[str]:
    """Queries, tests and runbook sections of all alerts."""
    tests = "".join(path.read_text() for path in FILES.glob("*.test.yaml"))
    alerts = alerts_of(FILES / "alerts.yaml")
    if not alerts:
        yield "alerts.yaml has no alerts"
    for alert in alerts:
        yield from problems_of(alert.name, alert.value("expr"), metrics)
        for key in ("severity", "summary", "description"):
            if not alert.value(key):
                yield f"{alert.name} has no {key}"
        page, _, section = alert.value("runbook_url").partition("#")
        if not (ROOT / page).is_file() or section not in sections(ROOT / page):
            yield f"{alert.name}: no runbook section {page}#{section}"
        if not re.search(rf'alertname(="|: ){alert.name}\b', tests):
            yield f"{alert.name}: no unit test makes it fire"


def check_dashboard(metrics: Metrics) -> Iterator[str]:
    """Queries of all panels and variables."""
    dashboard = json.loads((FILES / "dashboard.json").read_text())
    count = 0
    for panel in dashboard["panels"]:
        for target in panel.get("targets", []):
            count += 1
            yield from problems_of(f"panel \"{panel['title']}\"", target["expr"], metrics)
    if not count:
        yield "dashboard.json has no queries"
    for variable in dashboard["templating"]["list"]:
        if found := re.match(r"label_values\((.*), *(\w+)\)", str(variable.get("query", ""))):
            yield from problems_of(f"variable {variable['name']}", f"count by ({found[2]}) ({found[1]})", metrics)


def read(source: str) -> str:
    """A file, or a node's page."""
    if source.startswith("http://"):
        with urllib.request.urlopen(source, timeout=10) as page:
            return str(page.read().decode())
    return Path(source).read_text()


@contextmanager
def cluster(stentor: str) -> Iterator[list[str]]:
    """The `/metrics` addresses of a cluster and a canary, which run meanwhile."""
    with Cluster(stentor) as running:
        # Three brokers: fewer do not know whose clock is right.
        running.up("--brokers", 3, "--gateways", 1, "--workers", 1, "--shards", 4)
        canary = f"127.0.0.1:{running.port()}"
        running.spawn("canary", "canary", "--every", "1s", "--listen", canary)
        pages = [f"http://{address}/metrics" for address in [*(node["http"] for node in running.nodes()), canary]]
        wait_for(pages[-1], 'stentor_canary_messages_total{result="delivered"} 1')
        wait_for(f"http://{running.node('gateway-1')['http']}/metrics", 'stentor_worker_shards{consumer="search"}')
        yield pages


def wait_for(page: str, line: str) -> None:
    """Until a page has a line."""
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        try:
            if line in read(page):
                return
        except OSError:
            pass
        time.sleep(0.2)
    raise TimeoutError(f"{page} does not say {line}")


def check(sources: list[str]) -> int:
    """Prints the problems and returns how many there are."""
    metrics: Metrics = {}
    for source in sources:
        for name, labels in exposed(read(source)).items():
            metrics.setdefault(name, set()).update(labels)
    problems = [*check_alerts(metrics), *check_dashboard(metrics)]
    for problem in problems:
        print(problem)
    print(f"{len(metrics)} metrics, {len(problems)} problems", file=sys.stderr)
    return len(problems)


def main() -> int:
    """Exit code 1 if there are problems."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("stentor", nargs="?", help="the binary to start a cluster with")
    parser.add_argument("--metrics", nargs="+", help="files or http:// addresses with /metrics texts instead")
    parser.add_argument("--print", action="store_true", help="only print the cluster's metrics, for scripts/reference.py")
    args = parser.parse_args()
    if args.metrics:
        return min(check(args.metrics), 1)
    if not args.stentor:
        parser.error("give it the binary, or --metrics of a broker, a gateway and a canary")
    with cluster(args.stentor) as pages:
        if args.print:
            wait_for(pages[0], "stentor_broker_clock_offset_seconds")
            print("".join(map(read, pages)))
            return 0
        return min(check(pages), 1)


if __name__ == "__main__":
    sys.exit(main())
