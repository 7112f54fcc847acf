"""Upgrades a search index node by node and rolls it back, on both engines. Every search must find every message.

Run it under `tests/servers/opensearch.sh run`, with the binary of 0.3.0 as its argument.
"""

import os
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path

from support.cluster import ApiError, Cluster, Failure, until

GATEWAYS = ("gateway-1", "gateway-2")
CONVERSATIONS = [f"room-{number}" for number in range(16)]


class Upgrade:
    def __init__(self, cluster: Cluster, engine: str) -> None:
        self.cluster, self.sent = cluster, 0
        cluster.up("--brokers", 1, "--gateways", 2, "--shards", 4, *(["--no-search"] if engine == "opensearch" else []))
        for node in GATEWAYS if engine == "opensearch" else ():
            url = (Path(os.environ["STENTOR_OPENSEARCH"]) / "url").read_text().strip()
            with (cluster.folder / f"config/{node}.toml").open("a") as config:
                config.write('\n[search]\nlisten = "127.0.0.1:0"\n')
                config.write(f'[search.opensearch]\nurl = "{url}"\nindex = "{cluster.scratch.name}"\nshards = 1\n')
            cluster.restart(node)
        self.token = cluster.run("token", "--admin").strip()
        for conversation in CONVERSATIONS:
            cluster.run("conversation", "create", "--kind", "group", "--id", conversation)
        self.send()

    def count(self, node: str, query: str) -> int:
        page = self.cluster.post(self.token, "Search/Messages", {"query": query, "limit": 100}, node)
        return len(page.get("hits", []))

    def responds(self, node: str) -> bool:
        with suppress(ApiError):
            return self.count(node, "invoice") >= 0
        return False

    def wait_for(self, query: str, expected: int) -> None:
        def is_found() -> bool:
            if min(counts := [self.count(node, "invoice") for node in GATEWAYS]) < self.sent:
                raise Failure(f"the gateways find {counts} of {self.sent} messages")
            return all(self.count(node, query) == expected for node in GATEWAYS)

        for node in GATEWAYS:
            until(partial(self.responds, node), 60, f"search at {node}", 0.1)
        until(is_found, 60, f"{expected} hits of `{query}`", 0.1)

    def send(self) -> None:
        sends = [{"sender": "ann", "message": {"conversation": it, "text": "invoice INV2024"}} for it in CONVERSATIONS]
        self.cluster.post(self.token, "Messages/SendBatch", {"sends": sends})
        self.wait_for("invoice", self.sent + len(sends))
        self.sent += len(sends)

    def replace(self, node: str, binary: Path) -> None:
        self.cluster.binary = binary
        self.cluster.restart(node)
        self.send()

    def logged(self, event: str) -> int:
        return sum((self.cluster.logs / f"{node}.log").read_text().count(event) for node in GATEWAYS)


def check(old: Path, new: Path, engine: str) -> None:
    with Cluster(old) as cluster:
        upgrade = Upgrade(cluster, engine)
        cluster.run("admin", "search", "status", "--wait")
        builds = upgrade.logged("search_building")
        # Only the new analyzer splits at digits.
        upgrade.wait_for("2024", 0)
        for steps in ([("gateway-1", new), ("gateway-2", new)], [("gateway-1", old), ("gateway-1", new)]):
            for node, binary in steps:
                upgrade.replace(node, binary)
            upgrade.wait_for("2024", upgrade.sent)
        if upgrade.logged("search_index_damaged") or upgrade.logged("search_building") != builds:
            raise Failure("the index was emptied")
        if not upgrade.logged("search_upgrading"):
            raise Failure("the upgrade was not logged")
    print(f"ok: {engine}")


if __name__ == "__main__":
    for name in ("embedded", "opensearch"):
        check(Path(sys.argv[1]).absolute(), Path(os.environ["STENTOR_BIN"]).absolute(), name)
