"""Sends with grpc-go and grpcio through a rolling restart of all nodes, and measures `SendStream`.

A client takes a mode and a count, sends the texts 1, 2, 3 and so on, and prints their number and its seconds. In the
mode `unary` it continues until its input is closed. It has no retry of its own, and exits with an error if a call
fails.
"""

import os
import statistics
import subprocess
import sys
from pathlib import Path

from support.cluster import Cluster, until

HERE = Path(__file__).resolve().parent
SERVICE_CONFIG = (HERE.parents[1] / "docs/sdks/grpc.md").read_text().split("```json")[1].split("```")[0]
CLIENTS = {"grpc-go": [sys.argv[1]], "grpcio": [sys.executable, HERE / "client.py"]}
SENDS = 10_000
ROUNDS = int(sys.argv[2])


class Sender:
    def __init__(self, cluster, library, role, mode):
        self.cluster, self.name = cluster, f"{library} at {role}s"
        self.token = cluster.run("token", "--user", f"{library}-{role}", "--device", "service").strip()
        created = cluster.post(self.token, "Conversations/Create", {"kind": "CONVERSATION_KIND_GROUP"})
        self.conversation = created["conversation"]
        nodes = ",".join(node["quic" if role == "gateway" else "api"] for node in cluster.nodes(role))
        env = {"NODES": nodes, "CA": cluster.file["ca"], "TOKEN": self.token, "CONVERSATION": self.conversation}
        env |= {"SERVICE_CONFIG": SERVICE_CONFIG, "PYTHONPATH": os.environ["PYTHONPATH"]}
        command = [*CLIENTS[library], mode, str(SENDS)]
        self.child = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        cluster.children[self.name] = self.child

    def call(self, method, **request):
        return self.cluster.post(self.token, method, {"conversation": self.conversation, **request})

    def await_progress(self):
        head = self.call("Conversations/Show")["head"]
        until(lambda: self.child.poll() or self.call("Conversations/Show")["head"] != head, what=self.name)

    def finish(self):
        """The texts in the order of the history, and the rate."""
        output = self.child.communicate(timeout=300)[0]
        del self.cluster.children[self.name]
        assert self.child.returncode == 0, f"{self.name}: a send has failed"
        sent, seconds = map(float, output.split())
        texts = []
        while events := self.call("Messages/History", afterSeq=len(texts) + 1, limit=4096).get("events"):
            texts += [int(event["text"]) for event in events]
        assert sorted(texts) == list(range(1, int(sent) + 1)), f"{self.name}: sends are lost or doubled"
        return texts, sent / seconds


def rolling_restart(cluster):
    senders = [Sender(cluster, library, role, "unary") for library in CLIENTS for role in ("gateway", "broker")]
    for node in cluster.nodes():
        for sender in senders:
            sender.await_progress()
        cluster.restart(node["name"])
    for sender in senders:
        print(f"{sender.name}: {len(sender.finish()[0])} sends; none failed, none doubled", flush=True)


def stream_rate(cluster, library, mode):
    texts, rate = Sender(cluster, library, "gateway", mode).finish()
    assert texts == sorted(texts), f"{library}: {mode} sends are out of order"
    return rate


with Cluster() as cluster:
    cluster.up("--brokers=3", "--gateways=2", "--no-search")
    rolling_restart(cluster)
    for library in CLIENTS:
        for mode in ("numbered", "unnumbered", "keyed"):
            rate = statistics.median(stream_rate(cluster, library, mode) for _ in range(ROUNDS))
            print(f"{library}: SendStream, {mode}: {rate:,.0f} messages per second", flush=True)
