"""The figures of docs/operations/regions.md: latency across regions, the standby's lag, and the time of a promotion.

`stretched` and `standby` need the round trips of 60 ms that `stentor-chaos beside` provides:

    stentor-chaos beside region-a -- python3 tests/scale/regions.py stretched
    stentor-chaos beside standby-cut -- python3 tests/scale/regions.py standby
    python3 tests/scale/regions.py promotion --gigabytes 5
"""

import argparse
import http.client
import json
import os
import shutil
import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

from harness import Results, Row, conduct, log
from load import ONCE
from measured import MeasuredCluster
from support.cluster import Failure, Object, until

PRIMARY, STANDBY = ("broker-1", "broker-3", "broker-5"), ("broker-2", "broker-4", "broker-6")
FILL_BYTES = 50_000
TIMEOUT_S = 1_800


def attach(cluster: MeasuredCluster) -> None:
    """Uses the cluster of `stentor-chaos beside`, with the gateway of region a only."""
    cluster.folder = Path(os.environ["STENTOR_DIR"])
    cluster.env["STENTOR_DIR"] = str(cluster.folder)
    cluster.run("cluster", "remove", "gateway-2")
    cluster.run("admin", "search", "off")


def send_p50_ms(cluster: MeasuredCluster, rate: int, seconds: int) -> float:
    report = cluster.json("bench", "send", "--rate", rate, "--seconds", seconds, "--warm-up", 2, "--repeats", 1)
    run = report["phases"][0]["runs"][0]
    if run["errors"] or not run["count"]:
        raise Failure(f"{run['errors']} sends failed and {run['count']} succeeded: {run.get('first_error')}")
    return float(run["latency"]["p50_ms"])


def status(cluster: MeasuredCluster) -> Object:
    with suppress(Failure):
        return cluster.json("admin", "region", "status")
    return {}


def set_standby(cluster: MeasuredCluster) -> bool:
    with suppress(Failure):
        cluster.run("admin", "region", "set", "--standby", "b")
        return True
    return False


def await_standby(cluster: MeasuredCluster) -> None:
    until(lambda: status(cluster).get("standby_lag_ms") == 0, TIMEOUT_S, "the standby to catch up", 0.5)


def stretched(cluster: MeasuredCluster, results: Results) -> None:
    def a_leads_all() -> bool:
        leaders = [region["leaders"] for region in status(cluster).get("regions", [])]
        return bool(leaders) and leaders[0] == sum(leaders) > 0

    cluster.run("admin", "region", "set", "--leaders", "a")
    until(a_leads_all, 180, "region a to lead", 1)
    p50_ms = send_p50_ms(cluster, 300, 15)
    cluster.run("cluster", "kill", "broker-1")
    until(lambda: not a_leads_all(), 60, "other leaders", 1)
    began = time.monotonic()
    cluster.run("cluster", "start", "broker-1")
    until(a_leads_all, 300, "the leaders to return", 1)
    rows = [Row("send p50 at 300/s, ms", p50_ms, most=75), Row("leaders return, s", time.monotonic() - began, most=120)]
    results.table("three regions", rows)


def traffic(cluster: MeasuredCluster) -> list[float]:
    """The bytes of Raft messages to and from the standby, and those that compression has saved."""
    names = ('stentor_broker_region_bytes_total{region="b",kind="raft"}', "stentor_broker_region_saved_bytes_total")
    return [sum(values) for values in zip(*(cluster.metrics(broker, *names) for broker in PRIMARY), strict=True)]


def standby(cluster: MeasuredCluster, results: Results) -> None:
    await_standby(cluster)
    lags_s: list[float] = []
    before, seconds = traffic(cluster), 30
    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send_p50_ms, cluster, 1_000, seconds)
        while not sending.done():
            lags_s.append(max(cluster.metrics(it, "stentor_broker_standby_lag_seconds")[0] for it in PRIMARY))
            time.sleep(0.2)
    sent, saved = (after - earlier for after, earlier in zip(traffic(cluster), before, strict=True))
    rows = [
        Row(f"lag p99 of {len(lags_s)} samples, s", sorted(lags_s)[len(lags_s) * 99 // 100], most=1),
        Row("send p50, ms", sending.result()),
        Row("traffic to three standby replicas, kB/s", sent / (seconds + 2) / 1e3),
        Row("saved by compression, %", 100 * saved / (sent + saved)),
    ]
    results.table("a standby at 1,000 messages/s", rows)

    p50_ms = {"runs": send_p50_ms(cluster, 200, 10)}
    for state, sign in (("hangs", signal.SIGSTOP), ("is absent", signal.SIGKILL)):
        for broker in STANDBY:
            os.kill(cluster.node(broker)["pid"], sign)
        p50_ms[state] = send_p50_ms(cluster, 200, 10)
    cluster.run("admin", "region", "set", "--standby", "")
    base_ms = send_p50_ms(cluster, 200, 10)
    rows = [Row(f"the standby {it}", ms, base_ms, most=1.2) for it, ms in p50_ms.items()]
    results.table("send p50 at 200/s, ms", rows, ("no standby", "with it"))


def fill(cluster: MeasuredCluster, size: float) -> None:
    seconds = 2.0
    while (missing := size - cluster.stored()) > 0:
        log(f"{missing / 1e6:,.0f} MB left to send")
        options = ("--size", FILL_BYTES, "--window", 128, "--seconds", f"{seconds:.1f}")
        rate = cluster.json("bench", "send", *options, *ONCE)["phases"][0]["median"]["rate_per_s"] * FILL_BYTES
        seconds = max(2.0, min(missing / max(rate, 1) - seconds, 60))


def send_until_lost(cluster: MeasuredCluster, token: str, acknowledged: list[Object]) -> None:
    with closing(cluster.connect("broker-1")) as connection, suppress(OSError, http.client.HTTPException, Failure):
        while True:
            acknowledged.append(cluster.post(token, "Messages/Send", {"conversation": "tea", "text": "x"}, connection))


def kept_seqs(cluster: MeasuredCluster) -> set[int]:
    events = map(json.loads, cluster.run("history", "tea", "--kind", "message", "--json").splitlines())
    return {event["seq"] for event in events if "seq" in event}


def accepts_send(cluster: MeasuredCluster) -> bool:
    with suppress(Failure):
        cluster.run("send", "tea", "promoted")
        return True
    return False


def promotion(cluster: MeasuredCluster, results: Results, gigabytes: float, replicas: int) -> None:
    lost = [f"broker-{number + 1}" for number in range(replicas)]
    cluster.up("--no-search", "--regions", "a", "--brokers", replicas, "--gateways", 1)
    until(lambda: set_standby(cluster), what="the brokers' regions", every_s=0.5)
    for role in (*["broker"] * replicas, "gateway"):
        cluster.run("cluster", "add", "--role", role, "--region", "b")
    cluster.run("conversation", "create", "--id", "tea", "--participant", "bob")
    fill(cluster, gigabytes * 1e9)
    await_standby(cluster)
    stored = cluster.stored()
    acknowledged: list[Object] = []
    with ThreadPoolExecutor() as pool:
        pool.submit(send_until_lost, cluster, cluster.token("bob"), acknowledged)
        until(lambda: len(acknowledged) > 200, what="messages")
        for node in (*lost, "gateway-1"):
            os.kill(cluster.node(node)["pid"], signal.SIGKILL)
    began = time.monotonic()
    shards = cluster.json("admin", "region", "promote", "b", "--confirm-lost", ",".join(lost))["shards"]
    until(lambda: accepts_send(cluster), TIMEOUT_S, "the first send", 0.1)
    promoted_s, kept = time.monotonic() - began, kept_seqs(cluster)
    announced_ms = min(shard["complete_until_ms"] for shard in shards if shard["shard"])
    missing = [int(sent["stampMs"]) for sent in acknowledged if int(sent["seq"]) not in kept]

    began = time.monotonic()
    for broker in lost:
        shutil.rmtree(cluster.folder / broker)
    cluster.run("cluster", "up")
    await_standby(cluster)
    cluster.run("admin", "region", "switch", "a")
    rows = [
        Row("stored per replica, GB", stored / 1e9, least=gigabytes),
        Row("promotion until the first send, s", promoted_s, most=60),
        Row("announced loss, s", (max(int(sent["stampMs"]) for sent in acknowledged) - announced_ms) / 1e3),
        Row("lost messages", len(missing)),
        Row("of them outside the announcement", sum(ms < announced_ms for ms in missing), most=0),
        Row("refill and switch back, s", time.monotonic() - began),
        Row("messages lost by the switch", len(kept - kept_seqs(cluster)), most=0),
    ]
    results.table("a promotion", rows)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("part", choices=("stretched", "standby", "promotion"))
    parser.add_argument("--gigabytes", type=float, default=0.5, help="the data before a promotion")
    parser.add_argument("--replicas", type=int, choices=(1, 3), default=3, help="brokers in each region of a promotion")
    args = parser.parse_args()

    def run(folder: Path, results: Results) -> None:
        with MeasuredCluster(Path(os.environ["STENTOR_BIN"]), folder) as cluster:
            if args.part == "promotion":
                promotion(cluster, results, args.gigabytes, args.replicas)
            else:
                attach(cluster)
                {"stretched": stretched, "standby": standby}[args.part](cluster, results)

    return conduct("regions", Path(tempfile.gettempdir()), run)


if __name__ == "__main__":
    sys.exit(main())
