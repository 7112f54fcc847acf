"""Measures what the users of one app cost, of whom a fifth are revoked, signed out or suspended.

The bytes are those of the loopback interface, so nothing else may use it meanwhile.
"""

import argparse
import base64
import hashlib
import os
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Results, Row, conduct, cpu_s, log
from main import positive
from measured import MeasuredCluster
from support.cluster import ApiError, Failure, Object
from tenants import GATEWAY, loopback_bytes

GROUP = 1000
CHANGES, SESSIONS = 150, 21
MONTH_MS = 30 * 86_400_000


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    add = parser.add_argument
    add("binary", type=Path, help="the stentor binary")
    add("--thousands", type=positive, nargs=2, default=(100, 1000), metavar=("FEW", "MANY"), help="of users")
    add("--seconds", type=positive, default=20, metavar="S", help="the length of the idle measurement")
    add("--dir", type=Path, default=tempfile.gettempdir(), help="where the temporary cluster goes")
    return parser.parse_args()


class Users:
    def __init__(self, cluster: MeasuredCluster) -> None:
        self.cluster, self.groups, self.app = cluster, 0, cluster.file["app"]

    def sign_out(self, user: str) -> Object:
        """A sign-out as a backup has it. Most are of tokens that nobody holds."""
        token = self.cluster.tokens.get(user, "").encode() or os.urandom(32)
        name = base64.urlsafe_b64encode(hashlib.sha256(f"{self.app}/{user}".encode()).digest()[:15]).decode()
        return {"user": f"/out:{name}", "token": base64.b64encode(hashlib.sha256(token).digest()).decode()}

    def add_group(self, number: int) -> None:
        """Creates 1,000 users as participants. The batch call of restores bars every fifth."""
        users, now_ms = [f"user-{number}-{index}" for index in range(GROUP)], int(time.time() * 1e3)
        group = {"conversation": f"group-{number}", "kind": "CONVERSATION_KIND_GROUP", "participants": users}
        self.cluster.call("Conversations/Create", {**group, "clientId": "create"})
        revoked = [*({"user": user} for user in users[::15]), *map(self.sign_out, users[5::15])]
        settings = {
            "app": self.app,
            "revocations": [{**it, "issuedMs": now_ms, "untilMs": now_ms + MONTH_MS} for it in revoked],
            "suspensions": [{"user": user, "sinceMs": now_ms} for user in users[10::15]],
        }
        self.cluster.call("Admin/RestoreSettings", {"settings": settings})

    def grow(self, groups: int) -> None:
        log(f"growing to {groups * GROUP} users")
        reasons = {0: "TOKEN_REVOKED", 1: None, 5: "TOKEN_REVOKED", 10: "USER_SUSPENDED"}
        samples = {f"user-{group}-{index}": reason for group in (0, groups - 1) for index, reason in reasons.items()}
        for user in samples:
            self.cluster.token(user)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(self.add_group, range(self.groups, groups)))
        self.groups = groups
        self.cluster.settle()
        if (found := {user: self.refusal(user) for user in samples}) != samples:
            raise Failure(f"expected {samples}, and found {found}")

    def refusal(self, user: str) -> str | None:
        try:
            self.cluster.call("Conversations/List", {}, user)
        except ApiError as error:
            return str(error.reason)
        return None

    def cpu_ms(self) -> float:
        return cpu_s(node["pid"] for node in self.cluster.nodes()) * 1e3

    def change_cost(self) -> tuple[float, float]:
        """The mean CPU ms and bytes of a revocation, a sign-out and a suspension, one call at a time."""
        users = [f"user-{self.groups - 1}-{5 * index + 2}" for index in range(CHANGES)]
        tokens = {user: self.cluster.token(user) for user in users[1::3]}
        cpu, sent, past_ms = self.cpu_ms(), loopback_bytes(), int(time.time() - 2) * 1000
        for user in users[::3]:
            self.cluster.call("Admin/Revoke", {"user": user, "issuedUptoMs": past_ms})
        for user, token in tokens.items():
            self.cluster.call("Users/SignOut", {"token": token}, user)
        for user in users[2::3]:
            self.cluster.call("Admin/SuspendUser", {"user": user})
        return (self.cpu_ms() - cpu) / CHANGES, (loopback_bytes() - sent) / CHANGES

    def session_ms(self, index: int) -> float:
        """The time of a command that connects a user whom no node has cached, and sends one message."""
        group, began = self.groups - 1 - index % self.groups, time.monotonic()
        self.cluster.run("send", f"group-{group}", "hello", "--user", f"user-{group}-{5 * index + 3}")
        return (time.monotonic() - began) * 1e3

    def measure(self, idle_s: int) -> dict[str, float]:
        before = self.cpu_ms()
        time.sleep(idle_s)
        idle = (self.cpu_ms() - before) / idle_s
        change_ms, change_bytes = self.change_cost()
        return {
            "idle, server CPU in ms/s": idle,
            "one change, server CPU in ms": change_ms,
            "one change, bytes": change_bytes,
            "a new session with one send, ms": statistics.median(map(self.session_ms, range(SESSIONS))),
            "a gateway's start, s": statistics.median(self.cluster.restart(GATEWAY) for _ in range(3)),
        }


def main() -> int:
    args = options()
    few, many = args.thousands

    def run(folder: Path, results: Results) -> None:
        with MeasuredCluster(args.binary, folder) as cluster:
            cluster.up("--brokers", 3, "--gateways", 1)
            users, figures = Users(cluster), []
            for groups in (few, many):
                users.grow(groups)
                figures.append(users.measure(args.seconds))
            rows = [Row(name, figures[1][name], base, most=2) for name, base in figures[0].items()]
            results.table("users", rows, (str(few * GROUP), str(many * GROUP)))

    return conduct("users", args.dir, run)


if __name__ == "__main__":
    sys.exit(main())
