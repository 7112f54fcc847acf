"""Starts processes under a memory limit of the kernel, as a container runtime does."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

MOUNT = Path("/sys/fs/cgroup")


class MemoryLimit:
    def __init__(self, mib: int) -> None:
        """Raises `OSError` if this user may not create a cgroup."""
        paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
        is_v1 = "memory" in paths
        self._own = Path(f"{MOUNT}/memory{paths['memory']}" if is_v1 else f"{MOUNT}{paths['']}")
        # In version 2, a group that has processes cannot limit child groups.
        self._limited = (self._own if is_v1 else self._own.parent) / f"stentor-{os.getpid()}"
        self._limited.mkdir()
        try:
            (self._limited / ("memory.limit_in_bytes" if is_v1 else "memory.max")).write_text(str(mib << 20))
        except OSError:
            self.close()
            raise

    @contextmanager
    def for_new_processes(self) -> Iterator[None]:
        (self._limited / "cgroup.procs").write_text("0")
        try:
            yield
        finally:
            (self._own / "cgroup.procs").write_text("0")

    def close(self) -> None:
        with suppress(OSError):
            self._limited.rmdir()
