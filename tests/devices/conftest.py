"""One cluster, and one driver process for each SDK whose command is in a variable such as DRIVER_RUST.

A driver holds one client. It reads a command per line, and answers `ok` with a list of values, or `error` with a
reason, which is UNSUPPORTED for a command that the SDK lacks. Tabs separate the words.
Its paths are relative to DRIVERS_DIR, which has `ca.pem`.

    open FOLDER GATEWAY USER    keeps its store in FOLDER; the token callback reads FOLDER/token, and fails without it
    log                         `online`, `offline`, `up-to-date` and `message TEXT`, since `open`
    show CONVERSATION [THREAD]  opens the timeline; `watch` opens a live room instead
    shown                       its messages, each as `TEXT[ REACTION]…`
    inbox                       `CONVERSATION UNREAD TEXT` for each entry
    send, reply                 wait for the server, and return the seq; `reply` stays in its thread
    enqueue, edit, delete, react    use the outbox, whose length `pending` returns
"""

import os
import queue
import shlex
import shutil
import subprocess
import threading
import uuid
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from support.cluster import Cluster, Object, until
from table import SDKS, gaps_of

TIMEOUT_S = int(os.environ.get("DEVICES_TIMEOUT_S", "60"))
COMMANDS = {sdk: shlex.split(command) for sdk in SDKS if (command := os.environ.get(f"DRIVER_{sdk.upper()}"))}
FOLDER = Path(os.environ.get("DRIVERS_DIR", ""))


class Refused(Exception):
    """An error of the SDK, with its reason."""


def fresh() -> str:
    return uuid.uuid4().hex[:12]


class Driver:
    def __init__(self, command: list[str]) -> None:
        self.command = command
        self.start()

    def start(self) -> None:
        pipe = subprocess.PIPE
        self.child = subprocess.Popen(self.command, cwd=FOLDER, stdin=pipe, stdout=pipe, encoding="utf-8")
        self.lines: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self._read, args=(self.child.stdout, self.lines), daemon=True).start()

    @staticmethod
    def _read(output: Iterator[str], lines: queue.Queue[str]) -> None:
        for line in output:
            lines.put(line.removesuffix("\n"))
        lines.put("the driver has ended")

    def __call__(self, *words: object) -> list[str]:
        print(*words, sep="\t", file=self.child.stdin, flush=True)
        status, *values = self.lines.get(timeout=TIMEOUT_S).split("\t")
        if status == "error":
            raise Refused(*values)
        assert status == "ok", status
        return values

    def close(self) -> None:
        self.child.kill()
        self.child.wait()


class Device:
    """A new user's device. Calling it runs a command of the driver."""

    def __init__(self, cluster: Cluster, driver: Driver) -> None:
        self.cluster, self.driver, self.user = cluster, driver, fresh()
        self.folder = FOLDER / self.user
        self.folder.mkdir()

    def __call__(self, *words: object) -> list[str]:
        return self.driver(*words)

    def issue_token(self, lifetime: str = "1h") -> str:
        token = self.cluster.run("token", "--user", self.user, "--device=phone", "--for", lifetime).strip()
        (draft := self.folder / "draft").write_text(token)
        draft.replace(self.folder / "token")
        return token

    def open_offline(self, gateway: str = "gateway-1") -> None:
        (self.folder / "token").unlink(missing_ok=True)
        self("open", self.user, self.cluster.node(gateway)["quic"], self.user)

    def go_online(self, lifetime: str = "1h") -> str:
        """Returns the token."""
        token = self.issue_token(lifetime)
        self("reconnect")
        until(lambda: "up-to-date" in self("log"), TIMEOUT_S, "the connection")
        return token

    def open(self, gateway: str = "gateway-1") -> None:
        """It starts offline, so that the driver listens before the first event."""
        self.open_offline(gateway)
        self.go_online()

    def crash(self) -> None:
        self.driver.close()
        self.driver.start()

    def file(self, name: str, content: bytes = b"") -> str:
        """Writes a file, and returns its path for the driver."""
        (self.folder / name).write_bytes(content)
        return f"{self.user}/{name}"

    def received(self) -> list[str]:
        return [line.removeprefix("message ") for line in self("log") if line.startswith("message ")]


class Peer:
    """Another new user, who calls the API without an SDK."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.user, self.connection = cluster, fresh(), cluster.connect()
        self.token = cluster.run("token", "--user", self.user, "--device=desk").strip()

    def __call__(self, method: str, **request: object) -> Object:
        return self.cluster.post(self.token, method, request, self.connection)

    def create(self, kind: str, **request: object) -> str:
        return str(self("Conversations/Create", kind=f"CONVERSATION_KIND_{kind}", **request)["conversation"])

    def live_room(self) -> str:
        return self.create("CHANNEL", permissions={"public": True, "live": True})

    def say(self, conversation: str, *texts: str) -> str:
        """Returns the last seq."""
        return str([self("Messages/Send", conversation=conversation, text=text) for text in texts][-1]["seq"])

    def events(self, conversation: str, after: object = 0) -> list[Object]:
        request = {"conversation": conversation, "afterSeq": after, "limit": 250, "linearizable": True}
        return list(self("Messages/History", **request).get("events", []))

    def texts(self, conversation: str) -> list[str]:
        return [event["text"] for event in self.events(conversation) if "text" in event]


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "driver" in metafunc.fixturenames:
        gap, gaps = pytest.mark.xfail(strict=True, raises=(Refused, AssertionError)), gaps_of(metafunc.function)
        sdks = [pytest.param(sdk, marks=[gap] if sdk in gaps else []) for sdk in COMMANDS]
        metafunc.parametrize("driver", sdks, indirect=True)


@pytest.fixture(scope="session")
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with Cluster() as cluster:
        cluster.up("--brokers=1", "--gateways=2", "--shards=2")
        cluster.run("admin", "config", "set", "encryption.mode=allow")
        shutil.copy(cluster.file["ca"], FOLDER / "ca.pem")
        yield cluster
        cluster.failed = request.session.testsfailed > 0


@pytest.fixture(scope="session")
def drivers() -> Iterator[dict[str, Driver]]:
    drivers = {sdk: Driver(command) for sdk, command in COMMANDS.items()}
    yield drivers
    for driver in drivers.values():
        driver.close()


@pytest.fixture
def driver(request: pytest.FixtureRequest, drivers: dict[str, Driver]) -> Iterator[Driver]:
    driver, failures = drivers[request.param], request.session.testsfailed
    yield driver
    if request.session.testsfailed == failures:
        driver("close")
    else:
        # It can be in the middle of a command.
        driver.close()
        driver.start()


@pytest.fixture
def ann(cluster: Cluster, driver: Driver) -> Device:
    return Device(cluster, driver)


@pytest.fixture
def bob(cluster: Cluster) -> Iterator[Peer]:
    peer = Peer(cluster)
    with closing(peer.connection):
        yield peer


@pytest.fixture
def chat(ann: Device, bob: Peer) -> str:
    return bob.create("GROUP", participants=[ann.user])
