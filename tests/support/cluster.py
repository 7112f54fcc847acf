"""The cluster harness of the Python suites: real processes on loopback, their commands, API and metrics.

Programs find it with `PYTHONPATH=tests`. A cluster is a context manager. At its end all processes are killed and the
folder is removed. After a failure the logs are kept in `test-results/nodes/`.
"""

import http.client
import json
import os
import re
import resource
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from functools import cached_property
from pathlib import Path
from typing import Any, Self

Object = dict[str, Any]

BROKERS = ("broker-1", "broker-2", "broker-3")
# The TypeScript harness has the ports from 14,000, and the Rust tests those from 18,000.
PORT_BLOCKS = range(10_000, 14_000, 200)
NODE_PORTS = 180
KEPT_LOGS = Path(__file__).resolve().parents[2] / "test-results/nodes"


class Failure(Exception):
    """A command or a call has failed, or a condition has not come true."""


class ApiError(Failure):
    """A refused call. `code` is Connect's, and `reason` is Stentor's, such as NOT_A_PARTICIPANT."""

    def __init__(self, method: str, status: int, body: bytes) -> None:
        super().__init__(f"{method}: {body.decode()[:1000]}")
        error = json.loads(body)
        self.status, self.code = status, error["code"]
        self.reason = error["details"][0]["debug"]["reason"] if "details" in error else None


def until[Value](
    check: Callable[[], Value], timeout_s: float = 60, what: str = "a condition", every_s: float = 0.02
) -> Value:
    """Polls until `check` returns something true, and returns that."""
    deadline = time.monotonic() + timeout_s
    while not (value := check()):
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {timeout_s:.0f} s waiting for {what}; the last value was {value!r}")
        time.sleep(every_s)
    return value


def claim_ports() -> socket.socket:
    """Listens on the first port of a free block. That reserves the block, also against other processes."""
    for first in PORT_BLOCKS:
        with suppress(OSError):
            return socket.create_server(("127.0.0.1", first))
    raise Failure(f"all port blocks from {PORT_BLOCKS.start} to {PORT_BLOCKS.stop} are in use")


class Cluster:
    timeout_s: float = 60
    # An exception sets this. A suite that catches its failures, as pytest does, sets it itself.
    failed = False

    def __init__(self, binary: Path | str | None = None, parent: Path | None = None) -> None:
        """`binary` defaults to STENTOR_BIN, and `parent` to the system's temporary folder."""
        self.binary = Path(binary or os.environ["STENTOR_BIN"]).absolute()
        self.scratch = Path(tempfile.mkdtemp(prefix="stentor-", dir=parent)).resolve()
        self.folder = self.scratch / "cluster"
        self.logs = self.folder / "logs"
        self.children: dict[str, subprocess.Popen[bytes]] = {}
        self._claim = claim_ports()
        first = self._claim.getsockname()[1]
        self._spare_ports = iter(range(first + NODE_PORTS, first + PORT_BLOCKS.step))
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("STENTOR_")}
        self.env |= {"STENTOR_DIR": str(self.folder), "STENTOR_PORTS": f"{first + 1}-{first + NODE_PORTS - 1}"}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: object, *_: object) -> None:
        self.failed |= error is not None
        self.close()

    def close(self) -> None:
        for child in self.children.values():
            child.kill()
            child.communicate()
        for node in self.nodes() if (self.folder / "cluster.json").exists() else ():
            self._kill(node)
        if self.failed and self.logs.exists():
            print(f"node logs: {shutil.copytree(self.logs, KEPT_LOGS / self.scratch.name)}", file=sys.stderr)
        shutil.rmtree(self.scratch, ignore_errors=True)
        self._claim.close()

    def _kill(self, node: Object) -> None:
        def is_running() -> bool:
            # A process id can be reused, so the command line must name this cluster.
            with suppress(OSError):
                return bytes(self.folder) in Path(f"/proc/{node.get('pid')}/cmdline").read_bytes()
            return False

        if is_running():
            with suppress(ProcessLookupError):
                os.kill(node["pid"], signal.SIGKILL)
            until(lambda: not is_running(), what=f"the end of {node['name']}")

    def port(self) -> int:
        """A port of this cluster's block for another server."""
        return next(self._spare_ports)

    def run(self, *args: object, env: Mapping[str, str] = {}, max_files: int | None = None) -> str:
        """Runs a command of `stentor`, and returns its output. Nodes that it starts inherit `env` and `max_files`."""
        words = [str(arg) for arg in args]
        limit = (lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))) if max_files else None
        done = subprocess.run(
            [self.binary, *words],
            env={**self.env, **env},
            preexec_fn=limit,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            output = (done.stdout + done.stderr)[-2000:]
            raise Failure(f"`stentor {' '.join(words[:3])}` exited with {done.returncode}: {output}")
        return done.stdout

    def json(self, *args: object) -> Object:
        result: Object = json.loads(self.run(*args, "--json").splitlines()[-1])
        return result

    def up(self, *options: object) -> None:
        self.run("cluster", "up", *options)

    def dev(self, *options: object) -> None:
        """Starts the cluster as one process, the child `dev`."""
        child = self.spawn("dev", "dev", "--json", "--dir", self.folder, *options, stdout=subprocess.PIPE)
        if not (child.stdout and child.stdout.readline()):
            raise Failure(f"`stentor dev` has ended:\n{(self.logs / 'dev.log').read_text()}")

    def spawn(self, name: str, *args: object, stdout: int | None = None) -> subprocess.Popen[bytes]:
        """Starts a command of `stentor` that runs until `end` or the end of the cluster."""
        self.logs.mkdir(parents=True, exist_ok=True)
        with (self.logs / f"{name}.log").open("ab") as log:
            command = [str(word) for word in (self.binary, *args)]
            self.children[name] = subprocess.Popen(command, env=self.env, stdout=stdout or log, stderr=log)
        return self.children[name]

    def end(self, name: str) -> None:
        self.children[name].terminate()
        self.children.pop(name).wait(self.timeout_s)

    def restart(self, node: str, env: Mapping[str, str] = {}, max_files: int | None = None) -> float:
        """Stops and starts a node. Returns the seconds of the start."""
        self.run("cluster", "stop", node)
        began = time.monotonic()
        self.run("cluster", "start", node, env=env, max_files=max_files)
        return time.monotonic() - began

    def configure(self, node: str, section: str, **settings: object) -> None:
        """Sets keys of a node's configuration for its next start. `None` removes a key."""
        path = self.folder / "config" / f"{node}.toml"
        before, header, after = path.read_text().partition(f"\n[{section}]\n")
        if not header:
            raise Failure(f"{path} has no section [{section}]")
        own, *others = re.split(r"(?m)^(?=\[)", after)
        kept = [line for line in own.splitlines(keepends=True) if line.split(" ")[0] not in settings]
        added = [f"{key} = {json.dumps(value)}\n" for key, value in settings.items() if value is not None]
        draft = path.with_name("draft.toml")
        draft.write_text("".join([before, header, *added, *kept, *others]))
        self.run("config", "check", draft, "--role", self.node(node)["role"])
        draft.replace(path)

    @property
    def file(self) -> Object:
        """The content of `cluster.json`."""
        result: Object = json.loads((self.folder / "cluster.json").read_text())
        return result

    def nodes(self, role: str | None = None) -> list[Object]:
        return [node for node in self.file["nodes"] if role in (None, node["role"])]

    def node(self, name: str) -> Object:
        return next(node for node in self.nodes() if node["name"] == name)

    @cached_property
    def tls(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.file["ca"])
        return context

    def connect(self, node: str = "gateway-1") -> http.client.HTTPSConnection:
        """A connection to the API of a gateway or a broker."""
        found = self.node(node)
        address = found["quic" if found["role"] == "gateway" else "api"]
        return http.client.HTTPSConnection(address, context=self.tls, timeout=self.timeout_s)

    def post(
        self, token: str, method: str, request: Object, via: str | http.client.HTTPConnection = "gateway-1"
    ) -> Object:
        """One API call, to a node or on an open connection. A refusal raises `ApiError`."""
        if isinstance(via, str):
            with closing(self.connect(via)) as connection:
                return self.post(token, method, request, connection)
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        via.request("POST", f"/stentor.v1.{method}", json.dumps(request), headers)
        response = via.getresponse()
        if response.status != 200:
            raise ApiError(method, response.status, response.read())
        result: Object = json.load(response)
        return result

    def everywhere(self, check: Callable[[str], object], role: str | None = "gateway") -> None:
        """Waits until a change has reached all nodes of a role: until `check` holds for each of their names."""
        for name in [node["name"] for node in self.nodes(role)]:
            until(lambda: check(name), self.timeout_s, f"a change to reach {name}")  # noqa: B023

    def metrics(self, node: str, *names: str) -> list[float]:
        with closing(http.client.HTTPConnection(self.node(node)["http"], timeout=30)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        values = dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))
        if missing := [name for name in names if name not in values]:
            raise Failure(f"{node} has no metric {missing[0]}")
        return [float(values[name]) for name in names]
