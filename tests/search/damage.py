"""Removes blocks of events from a broker's disk, and checks that search serves all else.

It needs the shared RocksDB library in ROCKSDB_LIB_DIR.
"""

import ctypes
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from ctypes import byref, c_char_p, c_size_t, c_void_p
from typing import Any

from support.cluster import ApiError, Cluster, Failure, until

ROCKSDB = ctypes.CDLL(f"{os.environ['ROCKSDB_LIB_DIR']}/librocksdb.so")
EVENT_BLOCK = b"\x07"
MESSAGES = 80


def rocksdb(name: str, *args: object, result: Any = c_void_p) -> Any:
    """Calls a function of the C API. Numbers are pointers or sizes."""
    function = getattr(ROCKSDB, f"rocksdb_{name}")
    function.restype = result
    return function(*(c_void_p(arg) if isinstance(arg, int) else arg for arg in args))


def checked(name: str, *args: object) -> Any:
    error = c_char_p()
    value = rocksdb(name, *args, byref(error))
    if error.value:
        raise Failure(error.value.decode())
    return value


@contextmanager
def stopped_store(cluster: Cluster) -> Iterator[int]:
    """The gateway must be stopped. Both nodes run afterwards."""
    # The last line is that of the only data shard.
    applied = cluster.json("admin", "shards")["applied_index"]
    until(lambda: cluster.json("admin", "shards")["durable_checkpoint"] >= applied, 60, "a checkpoint", 0.5)
    cluster.run("cluster", "stop", "broker-1")
    [current] = cluster.folder.glob("**/state/CURRENT")
    db = checked("open", rocksdb("options_create"), bytes(current.parent))
    yield db
    checked("flush", db, rocksdb("flushoptions_create"))
    rocksdb("close", db)
    for node in ("broker-1", "gateway-1"):
        cluster.run("cluster", "start", node)


def remove_block(db: int, conversation: bytes, number: int) -> tuple[bytes, bytes]:
    cursor, size, blocks = rocksdb("create_iterator", db, rocksdb("readoptions_create")), c_size_t(), []
    getters = ("iter_key", "iter_value")
    rocksdb("iter_seek_to_first", cursor)
    while rocksdb("iter_valid", cursor, result=ctypes.c_bool):
        key, value = (ctypes.string_at(rocksdb(it, cursor, byref(size)), size.value) for it in getters)
        if key[:-8].endswith(conversation + EVENT_BLOCK):
            blocks.append((key, value))
        rocksdb("iter_next", cursor)
    rocksdb("iter_destroy", cursor)
    key, value = blocks[number]
    checked("delete", db, rocksdb("writeoptions_create"), key, len(key))
    return key, value


def readable_messages(cluster: Cluster, token: str, conversation: str) -> int:
    """Asks history for each event by itself."""
    count = 0
    for seq in range(MESSAGES + 10):
        try:
            page = cluster.post(token, "Messages/History", {"conversation": conversation, "afterSeq": seq, "limit": 1})
            count += sum(event.get("kind") == "EVENT_KIND_MESSAGE" for event in page.get("events", []))
        except ApiError as error:
            if error.reason != "DAMAGED":
                raise
    if not MESSAGES // 2 < count < MESSAGES:
        raise Failure(f"{count} of {MESSAGES} messages in {conversation} are readable")
    return count


def check(cluster: Cluster) -> None:
    cluster.up("--brokers", 1, "--gateways", 1, "--shards", 1)
    cluster.configure("broker-1", "store", checkpoint_interval_ms=1000)
    cluster.restart("broker-1")
    token = cluster.run("token", "--admin").strip()

    def send(conversation: str, text: str, count: int = 1) -> None:
        message = {"conversation": conversation, "text": text.ljust(3000, ".")}
        sends = [{"sender": "ann", "message": message}] * count
        cluster.post(token, "Messages/SendBatch", {"sends": sends}, "broker-1")

    def wait_for(what: str, query: str, count: int, is_partial: bool, conversation: str = "") -> None:
        states = []

        def is_found() -> bool:
            with suppress(ApiError):
                request = {"query": query, "conversation": conversation, "limit": 100}
                page = cluster.post(token, "Search/Messages", request)
                states.append((len(page.get("hits", [])), "partial" in page, "building" in page))
            return (count, is_partial, False) in states

        try:
            until(is_found, 30, what, 0.2)
        finally:
            print(f"{what}: (hits, partial, building) = {states[-1:]}")

    for conversation in ("indexed", "pending", "sound"):
        cluster.run("conversation", "create", "--kind", "group", "--id", conversation)
    send("indexed", "early", MESSAGES)
    send("sound", "early")
    wait_for("all is indexed", "early", MESSAGES + 1, False)
    cluster.run("cluster", "stop", "gateway-1")
    send("pending", "unread", MESSAGES)
    send("sound", "late")
    with stopped_store(cluster) as db:
        blocks = [remove_block(db, *block) for block in ((b"indexed", 2), (b"pending", 0), (b"pending", -1))]
    indexed, pending = (readable_messages(cluster, token, conversation) for conversation in ("indexed", "pending"))
    wait_for("the feed passes damaged events", "late", 1, False, "sound")
    wait_for("their neighbours are indexed", "unread", pending, True, "pending")
    wait_for("a search leaves out only damaged hits", "early", indexed, True, "indexed")
    status = cluster.json("admin", "search", "rebuild", "--wait")
    if "`indexed`, `pending`" not in status["problem"]:
        raise Failure(f"the status does not name the damage: {status}")
    wait_for("a rebuild skips only damaged events", "early", indexed + 1, True)
    wait_for("a search without hits is partial", "nothing", 0, True)
    send("indexed", "fresh")
    wait_for("a damaged conversation's new message is found", "fresh", 1, True)
    cluster.run("cluster", "stop", "gateway-1")
    with stopped_store(cluster) as db:
        for key, value in blocks:
            checked("put", db, rocksdb("writeoptions_create"), key, len(key), value, len(value))
    wait_for("repaired history is indexed", "early", MESSAGES + 1, False)
    wait_for("repaired events of the feed are indexed", "unread", MESSAGES, False)


if __name__ == "__main__":
    with Cluster() as running:
        check(running)
