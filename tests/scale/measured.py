"""What the scale tests add to a cluster: calls under load, process counters, and a wait for quiet brokers."""

import http.client
import os
import threading
import time
from contextlib import suppress
from pathlib import Path

from support.cluster import BROKERS, ApiError, Cluster, Failure, Object, until

SETTLE_TIMEOUT_S = 600
# A broker is quiet when it has written less than this for so long.
QUIET_BYTES, QUIET_S = 256_000, 4


def files(folder: Path) -> list[Path]:
    return [Path(root, name) for root, _, names in os.walk(folder) for name in names]


class MeasuredCluster(Cluster):
    def __init__(self, binary: Path, parent: Path) -> None:
        super().__init__(binary, parent)
        self.connections = threading.local()
        self.tokens: dict[str, str] = {}

    def token(self, user: str | None) -> str:
        key = user or ""
        if key not in self.tokens:
            identity = ["--user", user, "--device", "scale"] if user else ["--admin"]
            self.tokens[key] = self.run("token", *identity).strip()
        return self.tokens[key]

    def call(self, method: str, request: Object, user: str | None = None) -> Object:
        """Calls the API as a user or as the admin, and repeats the call after a retryable failure."""
        reason = ""
        for _ in range(40):
            if not hasattr(self.connections, "api"):
                self.connections.api = self.connect()
            try:
                return self.post(self.token(user), method, request, self.connections.api)
            except (OSError, http.client.HTTPException) as error:
                self.connections.api.close()
                reason = repr(error)
            except ApiError as error:
                if error.status not in (429, 503, 504):
                    raise
                reason = str(error)
            time.sleep(0.25)
        raise Failure(f"{method}: {reason}")

    def proc(self, broker: str, file: str, key: str) -> int:
        lines = Path(f"/proc/{self.node(broker)['pid']}/{file}").read_text().splitlines()
        return next(int(line.split()[1]) for line in lines if line.startswith(f"{key}:"))

    def written(self, broker: str) -> int:
        return self.proc(broker, "io", "write_bytes")

    def stored(self) -> int:
        """The bytes of the first broker's state database. Its log is not counted."""
        total = 0
        for path in files(self.folder / BROKERS[0] / "state"):
            with suppress(FileNotFoundError):
                total += path.stat().st_size
        return total

    def settle(self, checkpointed: bool = True) -> None:
        """Waits until all brokers have stopped writing and, with `checkpointed`, have checkpointed everything."""
        pending = (
            *(("stentor_store_undurable_log_bytes", "stentor_store_dirty_rows_bytes") if checkpointed else ()),
            "stentor_broker_apply_lag_entries",
            "stentor_broker_replication_lag_entries",
            'stentor_broker_task_backlog{kind="outbox"}',
        )
        since, base = time.monotonic(), 0

        def is_quiet() -> bool:
            nonlocal since, base
            written = sum(map(self.written, BROKERS))
            if written - base > QUIET_BYTES or any(any(self.metrics(broker, *pending)) for broker in BROKERS):
                since, base = time.monotonic(), written
            return time.monotonic() - since >= QUIET_S

        until(is_quiet, SETTLE_TIMEOUT_S, "the brokers to stop writing", 0.5)

    def restart_brokers(self, erase_within: str | None = None, erase_bytes_per_s: int | None = None) -> list[float]:
        """Restarts the brokers in turn with these keys of `[store]`. Returns their start times."""
        for broker in BROKERS:
            self.configure(broker, "store", erase_within=erase_within, erase_bytes_per_s=erase_bytes_per_s)
        return [self.restart(broker) for broker in BROKERS]
