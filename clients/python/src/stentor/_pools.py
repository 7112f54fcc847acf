"""Decides whose slots an attempt takes (docs/sdks/backends.md, "Connections").

Each pool has its own. A send can wait for the application's hook, whose own calls must not queue behind it.
Transfers are slow, and must not delay calls.
"""

import contextlib
import threading
from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Literal

from ._errors import StentorError

Pool = Literal["calls", "user_sends", "token_sends", "transfers"]

MAX_TRANSFERS = 8
_DEFAULT_MAX_CALLS = 100
# A gateway calls the hook for so many senders at once, so a burst that it admits cannot block the hook's own sends here.
_MAX_OWN_SLOTS = 512
# These can wait for the hook before a send, unless an admin calls them.
_HOOKED_METHODS = {f"/stentor.v1.Messages/{name}" for name in ("Send", "Edit", "Schedule")}


@dataclass(eq=False)
class _Attempt:
    sender: str
    grant: Callable[[], None]
    slot: Literal["own", "shared"] | None = None


class Slots:
    """Shared slots, and one more for each of up to `max_own` senders. An attempt takes whichever is free first."""

    def __init__(self, count: int, max_own: int = 0) -> None:
        self._free, self._max_own = count, max_own
        self._lock = threading.Lock()
        self._waiting: OrderedDict[_Attempt, None] = OrderedDict()
        # The waiting attempts of the senders whose own slot is in use.
        self._own: dict[str, OrderedDict[_Attempt, None]] = {}

    @contextlib.contextmanager
    def request(self, sender: str, grant: Callable[[], None]) -> Iterator[None]:
        """Calls `grant` when the attempt has a slot. Leaving the context releases the slot, or ends the wait."""
        attempt = _Attempt(sender, grant)
        try:
            with self._lock:
                self._enter(attempt)
            yield
        finally:
            with self._lock:
                self._leave(attempt)

    def _enter(self, attempt: _Attempt) -> None:
        if attempt.sender not in self._own and len(self._own) < self._max_own:
            self._own[attempt.sender], attempt.slot = OrderedDict(), "own"
        elif self._free:
            self._free, attempt.slot = self._free - 1, "shared"
        else:
            self._waiting[attempt] = None
            if attempt.sender in self._own:
                self._own[attempt.sender][attempt] = None
            return
        attempt.grant()

    def _leave(self, attempt: _Attempt) -> None:
        if attempt.slot is None:
            self._dequeue(attempt)
        elif successor := next(iter(self._own[attempt.sender] if attempt.slot == "own" else self._waiting), None):
            self._dequeue(successor)
            successor.slot = attempt.slot
            successor.grant()
        elif attempt.slot == "own":
            del self._own[attempt.sender]
        else:
            self._free += 1

    def _dequeue(self, attempt: _Attempt) -> None:
        self._waiting.pop(attempt, None)
        if attempt.sender in self._own:
            self._own[attempt.sender].pop(attempt, None)


def check_limit(limit: int | None) -> int | None:
    if limit is not None and (not isinstance(limit, int) or limit < 1):
        raise StentorError("MALFORMED", "`max_concurrent_calls` must be 1 or more")
    return limit


def create_pools(limit: int | None) -> dict[Pool, Slots]:
    """A given limit is strict. Without one, senders have own slots."""
    max_calls, max_own = (_DEFAULT_MAX_CALLS, _MAX_OWN_SLOTS) if limit is None else (limit, 0)
    return {
        "calls": Slots(max_calls),
        "user_sends": Slots(max_calls, max_own),
        "token_sends": Slots(max_calls, max_own),
        "transfers": Slots(min(max_calls, MAX_TRANSFERS)),
    }


def pool_of(path: str, send_pool: Pool) -> Pool:
    """`send_pool` is that of the caller's sends and edits."""
    return send_pool if path in _HOOKED_METHODS else "calls"
