"""The measurements that are repeated at each size."""

import shutil
import statistics
import time

from load import DELETIONS_PER_S, SENDS_PER_S, Load
from measured import MeasuredCluster
from report import Figure, Report
from support.cluster import BROKERS, Failure, Object

MB = 1e6
START = Figure("start time of a broker", "s", floor=1)
MEMORY = Figure("memory of a broker after a restart", "MB", floor=32)
DELETION = Figure("written per deletion", "MB", floor=0.1, limit=1)
AWAY = Figure("written by a broker after its absence", "MB", floor=32)
SNAPSHOTS = Figure("snapshots that it received", "count", limit=0)
P99 = Figure(f"p99 of {SENDS_PER_S} sends/s beside {DELETIONS_PER_S} deletions/s", "ms", floor=20)
USER = Figure("time to erase a user", "s", floor=0.25)
UNKNOWN_USER = Figure("time to erase an unknown user", "s", floor=0.25)
BACKUP = Figure("read by a second backup, as it reports", "MB", floor=4)
BACKUP_RCHAR = Figure("read by all brokers during a second backup", "MB", floor=16)


def start(cluster: MeasuredCluster, report: Report) -> None:
    """Restarts the brokers with the default configuration."""
    with report.measuring(START, MEMORY):
        report.record(START, statistics.median(cluster.restart_brokers()))
        cluster.settle()
        report.record(MEMORY, max(cluster.proc(broker, "status", "VmRSS") for broker in BROKERS) * 1024 / MB)


def away(load: Load, report: Report, seconds: float) -> None:
    """Deletes while one broker is stopped. The others show the cost of a deletion, and it shows that of its return."""
    cluster, (*others, absent) = load.cluster, BROKERS
    with report.measuring(DELETION, AWAY, SNAPSHOTS):
        # The fill leaves tables in level 0, whose merge any later flush may start. A batch merges them beforehand.
        load.delete_for(0)
        cluster.run("admin", "scrub", "--wait")
        cluster.settle()
        before = {broker: cluster.written(broker) for broker in others}
        cluster.run("cluster", "stop", absent)
        try:
            deletions = load.delete_for(seconds)
        finally:
            cluster.run("cluster", "start", absent)
        cluster.settle()
        report.record(DELETION, max(cluster.written(broker) - before[broker] for broker in others) / deletions / MB)
        report.record(AWAY, cluster.written(absent) / MB)
        report.record(SNAPSHOTS, cluster.metrics(absent, "stentor_broker_received_snapshots_total")[0])


def latency(load: Load, report: Report, seconds: float) -> None:
    with report.measuring(P99):
        with load.deleting():
            p99_ms = load.send_p99_ms(seconds, repeats=3)
        report.record(P99, p99_ms)


def erase_user(cluster: MeasuredCluster, user: str, expected_messages: int) -> float:
    """The time of an erasure, without its wait for the next second after the revocation."""
    time.sleep((0.5 - time.time()) % 1)
    began, messages = time.monotonic() + 1 - time.time() % 1, 0
    part: Object = {"next": ""}
    while "next" in part:
        part = cluster.call("Admin/EraseUser", {"user": user, "after": part["next"]})
        messages += int(part.get("messages", 0))
    if messages != expected_messages:
        raise Failure(f"the erasure of {user} found {messages} of {expected_messages} messages")
    return time.monotonic() - began


def user(cluster: MeasuredCluster, report: Report) -> None:
    """Erases three users with 5 messages in each of 10 conversations, and three who never existed."""
    with report.measuring(USER, UNKNOWN_USER):
        names = [f"erased-{report.size}-{n}" for n in range(3)]
        for name in names:
            for conversation in (f"of-{name}-{n}" for n in range(10)):
                create = {"conversation": conversation, "kind": "CONVERSATION_KIND_GROUP", "participants": ["stays"]}
                cluster.call("Conversations/Create", create | {"clientId": "create"}, name)
                for n in range(5):
                    send = {"conversation": conversation, "text": "hello", "clientId": f"send-{n}"}
                    cluster.call("Messages/Send", send, name)
        report.record(USER, statistics.median(erase_user(cluster, name, 50) for name in names))
        report.record(UNKNOWN_USER, statistics.median(erase_user(cluster, f"no-{name}", 0) for name in names))


def create_backup(cluster: MeasuredCluster) -> Object:
    return cluster.json("admin", "backup", "create", cluster.folder.with_name("backup"))


def next_backup(load: Load) -> tuple[int | None, int]:
    """Adds a message to each of 20 large conversations. Returns what the next backup and the brokers read."""
    cluster = load.cluster
    cluster.settle()
    for conversation in load.random.sample(sorted(load.large), 20):
        participants = cluster.call("Conversations/ListParticipants", {"conversation": conversation})["participants"]
        send = {"conversation": conversation, "text": "changed", "clientId": load.random.randbytes(8).hex()}
        cluster.call("Messages/Send", send, participants[0]["user"])
    before = sum(cluster.proc(broker, "io", "rchar") for broker in BROKERS)
    read_bytes = create_backup(cluster).get("read_bytes")
    return read_bytes, sum(cluster.proc(broker, "io", "rchar") for broker in BROKERS) - before


def backup(load: Load, report: Report) -> None:
    """The median of three backups after small changes, since a compaction may coincide with one."""
    with report.measuring(BACKUP, BACKUP_RCHAR):
        try:
            create_backup(load.cluster)
            reported, read = zip(*(next_backup(load) for _ in range(3)), strict=True)
        finally:
            shutil.rmtree(load.cluster.folder.with_name("backup"), ignore_errors=True)
        report.record(BACKUP_RCHAR, statistics.median(read) / MB)
        if None in reported:
            raise Failure("`admin backup create --json` has no read_bytes")
        report.record(BACKUP, statistics.median(reported) / MB)
