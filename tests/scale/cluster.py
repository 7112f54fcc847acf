"""A cluster of three brokers in a folder: its commands, API, metrics and process counters."""

import http.client
import json
import os
import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

Object = dict[str, Any]

BROKERS = ("broker-1", "broker-2", "broker-3")
SETTLE_TIMEOUT_S = 600
# A broker is quiet when it has written less than this for so long.
QUIET_BYTES, QUIET_S = 256_000, 4


class Failure(Exception):
    """A figure could not be measured."""


def wait_for(what: str, condition: Callable[[], bool], timeout_s: float) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {timeout_s:.0f} s waiting for {what}")
        time.sleep(0.5)


def files(folder: Path) -> list[Path]:
    return [Path(root, name) for root, _, names in os.walk(folder) for name in names]


class Cluster:
    def __init__(self, binary: Path, folder: Path) -> None:
        self.binary, self.folder = binary, folder
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("STENTOR_") or k == "STENTOR_PORTS"}
        self.env["STENTOR_DIR"] = str(folder)
        self.connections = threading.local()
        self.tokens: dict[str, str] = {}

    def run(self, *args: object) -> str:
        words = [str(arg) for arg in args]
        done = subprocess.run([self.binary, *words], env=self.env, capture_output=True, text=True, check=False)
        if done.returncode:
            reason = " ".join(done.stderr.split())[:300]
            raise Failure(f"`stentor {' '.join(words[:3])}` exited with {done.returncode}: {reason}")
        return done.stdout

    def json(self, *args: object) -> Object:
        result: Object = json.loads(self.run(*args, "--json").splitlines()[-1])
        return result

    def description(self) -> Object:
        result: Object = json.loads((self.folder / "cluster.json").read_text())
        return result

    def node(self, name: str) -> Object:
        nodes: list[Object] = self.description()["nodes"]
        return next(node for node in nodes if node["name"] == name)

    def kill(self) -> None:
        names = ["gateway-1", *BROKERS]
        with suppress(OSError, ValueError):
            names += [node["name"] for node in self.description()["nodes"] if node["name"] not in names]
        for name in names:
            with suppress(Failure):
                self.run("cluster", "kill", name)

    def token(self, user: str | None) -> str:
        key = user or ""
        if key not in self.tokens:
            identity = ["--user", user, "--device", "scale"] if user else ["--admin"]
            self.tokens[key] = self.run("token", *identity).strip()
        return self.tokens[key]

    def call(self, method: str, request: Object, user: str | None = None) -> Object:
        """Calls the API as a user or as the admin, and repeats the call after a retryable failure."""
        headers = {"Authorization": f"Bearer {self.token(user)}", "Content-Type": "application/json"}
        reason = ""
        for _ in range(40):
            if not hasattr(self.connections, "api"):
                tls = ssl.create_default_context(cafile=self.description()["ca"])
                gateway = self.node("gateway-1")["quic"]
                self.connections.api = http.client.HTTPSConnection(gateway, context=tls, timeout=60)
            try:
                self.connections.api.request("POST", f"/stentor.v1.{method}", json.dumps(request), headers)
                response = self.connections.api.getresponse()
                body = response.read()
            except (OSError, http.client.HTTPException) as error:
                self.connections.api.close()
                reason = repr(error)
            else:
                if response.status == 200:
                    result: Object = json.loads(body)
                    return result
                reason = body.decode()[:300]
                if response.status not in (429, 503, 504):
                    break
            time.sleep(0.25)
        raise Failure(f"{method}: {reason}")

    def metrics(self, broker: str, *names: str) -> list[float]:
        with closing(http.client.HTTPConnection(self.node(broker)["http"], timeout=30)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        values = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        if missing := [name for name in names if name not in values]:
            raise Failure(f"{broker} has no metric {missing[0]}")
        return [float(values[name]) for name in names]

    def proc(self, broker: str, file: str, key: str) -> int:
        lines = Path(f"/proc/{self.node(broker)['pid']}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{key}:"))

    def written(self, broker: str) -> int:
        return self.proc(broker, "io", "write_bytes")

    def stored(self) -> int:
        """The bytes of the first broker's state database. Its log is not counted."""
        total = 0
        for path in files(self.folder / BROKERS[0] / "state"):
            with suppress(FileNotFoundError):
                total += path.stat().st_size
        return total

    def settle(self, checkpointed: bool = True) -> None:
        """Waits until all brokers have stopped writing and, with `checkpointed`, have checkpointed everything."""
        pending = (
            *(("stentor_store_undurable_log_bytes", "stentor_store_dirty_rows_bytes") if checkpointed else ()),
            "stentor_broker_apply_lag_entries",
            "stentor_broker_replication_lag_entries",
            'stentor_broker_task_backlog{kind="outbox"}',
        )
        since, base = time.monotonic(), 0

        def is_quiet() -> bool:
            nonlocal since, base
            written = sum(map(self.written, BROKERS))
            if written - base > QUIET_BYTES or any(any(self.metrics(broker, *pending)) for broker in BROKERS):
                since, base = time.monotonic(), written
            return time.monotonic() - since >= QUIET_S

        wait_for("the brokers to stop writing", is_quiet, SETTLE_TIMEOUT_S)

    def restart(self, store: Object) -> list[float]:
        """Restarts the brokers in turn with these `erase_…` keys of `[store]`. Returns their start times."""
        seconds = []
        for broker in BROKERS:
            path = self.folder / "config" / f"{broker}.toml"
            lines = path.read_text().splitlines(keepends=True)
            kept = "".join(line for line in lines if not line.startswith(("erase_within ", "erase_bytes_per_s ")))
            added = "".join(f"{key} = {json.dumps(value)}\n" for key, value in store.items())
            draft = path.with_name("draft.toml")
            draft.write_text(kept.replace("[store]\n", f"[store]\n{added}"))
            self.run("config", "check", draft, "--role", "broker")
            draft.replace(path)
            self.run("cluster", "stop", broker)
            began = time.monotonic()
            self.run("cluster", "start", broker)
            seconds.append(time.monotonic() - began)
        return seconds
