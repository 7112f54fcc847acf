"""Removes a block of one conversation's events from a broker's disk, and checks that search serves all else.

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
MESSAGES = 60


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
    cluster.run("cluster", "stop", "broker-1")
    [current] = cluster.folder.glob("**/state/CURRENT")
    db = checked("open", rocksdb("options_create"), bytes(current.parent))
    yield db
    checked("flush", db, rocksdb("flushoptions_create"))
    rocksdb("close", db)
    for node in ("broker-1", "gateway-1"):
        cluster.run("cluster", "start", node)


def remove_second_block(db: int, conversation: bytes) -> tuple[bytes, bytes]:
    cursor, size, blocks = rocksdb("create_iterator", db, rocksdb("readoptions_create")), c_size_t(), []
    getters = ("iter_key", "iter_value")
    rocksdb("iter_seek_to_first", cursor)
    while rocksdb("iter_valid", cursor, result=ctypes.c_bool):
        key, value = (ctypes.string_at(rocksdb(it, cursor, byref(size)), size.value) for it in getters)
        if key[:-8].endswith(conversation + EVENT_BLOCK):
            blocks.append((key, value))
        rocksdb("iter_next", cursor)
    rocksdb("iter_destroy", cursor)
    key, value = blocks[1]
    checked("delete", db, rocksdb("writeoptions_create"), key, len(key))
    return key, value


def check(cluster: Cluster) -> None:
    cluster.up("--brokers", 1, "--gateways", 1, "--shards", 1)
    token = cluster.run("token", "--admin").strip()

    def send(conversation: str, text: str, count: int = 1) -> None:
        message = {"conversation": conversation, "text": text.ljust(3000, ".")}
        sends = [{"sender": "ann", "message": message}] * count
        cluster.post(token, "Messages/SendBatch", {"sends": sends}, "broker-1")

    def wait_for(what: str, query: str, count: int, is_partial: bool = False) -> None:
        def is_found() -> bool:
            with suppress(ApiError):
                page = cluster.post(token, "Search/Messages", {"query": query, "limit": 100})
                state = (len(page.get("hits", [])), "partial" in page, "building" in page)
                return state == (count, is_partial, False)
            return False

        until(is_found, 30, what, 0.2)
        print(f"ok: {what}")

    for conversation in ("indexed", "pending", "sound"):
        cluster.run("conversation", "create", "--kind", "group", "--id", conversation)
    send("indexed", "early", MESSAGES)
    send("sound", "early")
    wait_for("all is indexed", "early", MESSAGES + 1)
    cluster.run("cluster", "stop", "gateway-1")
    send("pending", "unread", MESSAGES)
    send("sound", "late")
    with stopped_store(cluster) as db:
        blocks = [remove_second_block(db, conversation) for conversation in (b"indexed", b"pending")]
    wait_for("the feed passes damaged events", "late", 1)
    wait_for("a search leaves out damaged hits", "early", 1, is_partial=True)
    cluster.run("admin", "search", "rebuild")
    wait_for("a rebuild passes damaged conversations", "early", 1)
    send("indexed", "fresh")
    wait_for("a damaged conversation's new message is found", "fresh", 1)
    cluster.run("cluster", "stop", "gateway-1")
    with stopped_store(cluster) as db:
        for key, value in blocks:
            checked("put", db, rocksdb("writeoptions_create"), key, len(key), value, len(value))
    send("sound", "wake")
    wait_for("repaired history is indexed", "early", MESSAGES + 1)
    wait_for("repaired events of the feed are indexed", "unread", MESSAGES)


if __name__ == "__main__":
    with Cluster() as running:
        check(running)
