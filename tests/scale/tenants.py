"""Measures what idle apps cost. Each has a signing key, a word list, a webhook, and a bot with a webhook of its own.

The bytes are those of the loopback interface, so nothing else may use it meanwhile.
"""

import argparse
import base64
import http.client
import os
import signal
import statistics
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from harness import Results, Row, conduct, cpu_s, log
from main import positive
from measured import MeasuredCluster
from support.cluster import BROKERS, ApiError, Failure, Object, until

GATEWAY = "gateway-1"
WORDS = [f"forbidden{number}" for number in range(100)]
BOT_SECRET = "whsec_" + base64.b64encode(os.urandom(32)).decode()
CHANGES, SESSIONS, WAKES = 20, 15, 5
# Workers look for unused consumers 30 s after a change.
SETTLE_S = 35


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--apps", type=positive, nargs=2, default=(500, 5000), metavar=("FEW", "MANY"), help="the sizes to compare")
    add("--shards", type=positive, default=16, help="the data shards")
    add("--seconds", type=positive, default=20, metavar="S", help="the length of the idle measurement")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    args = parser.parse_args()
    if not 4 * WAKES <= args.apps[0] < args.apps[1]:
        parser.error(f"--apps must ascend from at least {4 * WAKES}")
    return args


def loopback_bytes() -> int:
    lines = Path("/proc/net/dev").read_text().splitlines()
    return next(int(line.split(":")[1].split()[0]) for line in lines if line.strip().startswith("lo:"))


def start_receiver(received: list[tuple[str, str]]) -> str:
    """Accepts webhook requests, and records their paths and bodies. Returns the URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.append((self.path, self.rfile.read(int(self.headers["content-length"])).decode()))
            self.send_response_only(204)
            self.end_headers()

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


class Tenants:
    def __init__(self, cluster: MeasuredCluster) -> None:
        self.cluster, self.count, self.woken = cluster, 0, 0
        self.received: list[tuple[str, str]] = []
        self.url = start_receiver(self.received)
        self.operator = cluster.token(None)
        self.keys = self.call(self.operator, "Admin/ListApps", {})["apps"][0]["keys"]

    def call(self, token: str, method: str, request: Object, via: http.client.HTTPConnection | None = None) -> Object:
        """Calls the first broker. It retries while that is busy or has not heard of a new app."""
        for _ in range(200):
            try:
                return self.cluster.post(token, method, request, via or BROKERS[0])
            except ApiError as error:
                if error.status not in (401, 429, 503, 504) and error.reason != "WRONG_APP":
                    raise
            time.sleep(0.1)
        return self.cluster.post(token, method, request, via or BROKERS[0])

    def admin(self, number: int) -> str:
        return self.cluster.run("token", "--admin", "--app", f"tenant{number}").strip()

    def add(self, number: int) -> None:
        admin = self.admin(number)
        with closing(self.cluster.connect(BROKERS[0])) as via:
            self.call(self.operator, "Admin/PutApp", {"app": {"app": f"tenant{number}", "keys": self.keys}}, via)
            self.call(admin, "Admin/PutWordFilter", {"filter": {"name": "rude", "words": WORDS}}, via)
            webhook = {"settings": {"url": f"{self.url}/webhook/{number}"}, "clientId": "webhook"}
            self.call(admin, "Admin/CreateWebhook", webhook, via)
            bot = self.call(admin, "Admin/CreateBot", {"user": "bot", "clientId": os.urandom(16).hex()}, via)
            self.call(bot["token"], "Bots/SetWebhook", {"url": f"{self.url}/bot/{number}", "secret": BOT_SECRET}, via)

    def grow(self, count: int) -> None:
        log(f"growing to {count} apps")
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(self.add, range(self.count, count)))
        self.count = count
        self.wait_until_idle(SETTLE_S)

    def wait_until_idle(self, for_s: float) -> None:
        busy_at = time.monotonic()

        def is_idle() -> bool:
            nonlocal busy_at
            if any(self.cluster.metrics(GATEWAY, "stentor_worker_tasks", "stentor_worker_search_building_shards")):
                busy_at = time.monotonic()
            return time.monotonic() - busy_at >= for_s

        until(is_idle, 900, "all consumers to stop", 0.5)

    def cpu_ms(self) -> float:
        return cpu_s(node["pid"] for node in self.cluster.nodes()) * 1e3

    def change_cost(self) -> tuple[float, float]:
        """The CPU ms and the bytes of a changed word list. The pauses keep changes from sharing their work."""
        with closing(self.cluster.connect(BROKERS[0])) as via:
            admin, cpu, sent = self.admin(0), self.cpu_ms(), loopback_bytes()
            for number in range(CHANGES):
                words = [*WORDS, f"new{self.count}x{number}"]
                self.call(admin, "Admin/PutWordFilter", {"filter": {"name": "rude", "words": words}}, via)
                time.sleep(0.5)
            return (self.cpu_ms() - cpu) / CHANGES, (loopback_bytes() - sent) / CHANGES

    def session_ms(self) -> float:
        """The time of a command that connects a new device and sends one message."""
        group = {"conversation": "notes", "kind": "CONVERSATION_KIND_GROUP"}
        self.call(f"{self.admin(self.count - 1)}/tenant{self.count - 1}/ann", "Conversations/Create", group)
        times = []
        for number in range(SESSIONS):
            began = time.monotonic()
            identity = ("--app", f"tenant{self.count - 1}", "--user", "ann", "--device", f"d{self.count}x{number}")
            self.cluster.run("send", "notes", "hello", *identity)
            times.append((time.monotonic() - began) * 1e3)
        return statistics.median(times)

    def wake_ms(self) -> float:
        """The time from an idle app's first conversation until its webhook and its bot have the first message."""
        number, self.woken = self.woken, self.woken + 1
        ann, began = f"{self.admin(number)}/tenant{number}/ann", time.monotonic()
        direct = self.call(ann, "Conversations/Create", {"kind": "CONVERSATION_KIND_DIRECT", "participants": ["bot"]})
        self.call(ann, "Messages/Send", {"conversation": direct["conversation"], "text": "awake", "clientId": "first"})
        paths = {f"/webhook/{number}", f"/bot/{number}"}
        until(lambda: paths <= {path for path, body in self.received if "awake" in body}, 60, str(paths), 0.002)
        elapsed_ms = (time.monotonic() - began) * 1e3
        until(lambda: self.call(ann, "Search/Messages", {"query": "awake"}).get("hits"), 60, "the search hit", 0.2)
        return elapsed_ms

    def measure(self, idle_s: int) -> dict[str, float]:
        before = self.cpu_ms()
        time.sleep(idle_s)
        idle = (self.cpu_ms() - before) / idle_s
        change_ms, change_bytes = self.change_cost()
        return {
            "idle, server CPU in ms/s": idle,
            "one change and 0.5 s, server CPU in ms": change_ms,
            "one change and 0.5 s, bytes": change_bytes,
            "a new session with one send, ms": self.session_ms(),
            "first deliveries of an idle app, ms": statistics.median(self.wake_ms() for _ in range(WAKES)),
            "a gateway's start, s": statistics.median(self.cluster.restart(GATEWAY) for _ in range(3)),
        }

    def wake_after_failover_ms(self) -> float:
        self.wait_until_idle(5)
        os.kill(self.cluster.node(BROKERS[-1])["pid"], signal.SIGKILL)
        return max(self.wake_ms() for _ in range(WAKES))

    def wake_after_restart_ms(self) -> float:
        self.cluster.run("cluster", "stop", BROKERS[1])
        self.cluster.run("cluster", "stop", BROKERS[0])
        self.cluster.up()
        return max(self.wake_ms() for _ in range(WAKES))

    def check_suspended_bot(self) -> None:
        """Fails unless a suspended bot with a pending update has no task, and gets the update afterwards."""
        number = self.count - 1
        app, path = f"tenant{number}", f"/bot/{number}"
        ann = f"{self.admin(number)}/{app}/ann"
        direct = self.call(ann, "Conversations/Create", {"kind": "CONVERSATION_KIND_DIRECT", "participants": ["bot"]})
        self.cluster.run("admin", "suspend", "bot", "--app", app)

        def is_refused() -> bool:
            try:
                self.cluster.post(f"{self.admin(number)}/{app}/bot", "Conversations/List", {}, GATEWAY)
            except ApiError as error:
                return error.reason == "USER_SUSPENDED"
            return False

        until(is_refused, 10, "the gateway to refuse the bot", 0.05)
        self.call(ann, "Messages/Send", {"conversation": direct["conversation"], "text": "pending", "clientId": "late"})
        self.wait_until_idle(5)

        def is_delivered() -> bool:
            return any(at == path and "pending" in body for at, body in self.received)

        if is_delivered():
            raise Failure("a suspended bot has received an update")
        self.cluster.run("admin", "suspend", "bot", "--lift", "--app", app)
        until(is_delivered, 10, "the update after the suspension", 0.05)


def main() -> int:
    args = options()
    few, many = args.apps

    def run(folder: Path, results: Results) -> None:
        with MeasuredCluster(args.binary, folder) as cluster:
            cluster.up("--brokers", 3, "--gateways", 1, "--shards", args.shards)
            tenants, figures, memory_kib = Tenants(cluster), [], []
            for count in args.apps:
                tenants.grow(count)
                memory_kib.append(cluster.proc(GATEWAY, "status", "RssAnon"))
                figures.append(tenants.measure(args.seconds))
            rows = [Row(name, figures[1][name], base, most=2) for name, base in figures[0].items()]
            results.table("idle apps", rows, (str(few), str(many)))
            app_kb = (memory_kib[1] - memory_kib[0]) * 1.024 / (many - few)
            rows = [
                Row("gateway memory per app, kB", app_kb, most=20),
                Row("first deliveries after a broker's crash, ms", tenants.wake_after_failover_ms(), most=10_000),
                Row("first deliveries after all brokers' restart, ms", tenants.wake_after_restart_ms(), most=5_000),
            ]
            results.table(f"{many} apps", rows)
            tenants.check_suspended_bot()

    return conduct("tenants", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
