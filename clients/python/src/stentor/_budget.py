"""Limits the retries at an overloaded gateway (docs/sdks/api.md, "Retry budget")."""

import random
import time

from . import v1
from ._errors import StentorError

# Credit counts in retries. Each second adds one, so that a client without new calls still probes the server.
_FIRST_ATTEMPT_CREDIT, _MAX_CREDIT = 0.1, 10
# Any other result ends the overload, if it comes this long after the last sign of it.
_RECOVERY_S = 1
# An attempt that fails after this long counts as a timeout. An election is shorter.
_TIMEOUT_S = 5


class RetryBudget:
    """A token bucket. It has no lock, which a fork could inherit locked; a race miscounts by one retry."""

    def __init__(self) -> None:
        self._credit: float = _MAX_CREDIT
        self._refilled = time.monotonic()
        self._overloaded: float | None = None

    def first_attempt(self) -> None:
        self._credit = min(self._credit + _FIRST_ATTEMPT_CREDIT, _MAX_CREDIT)

    def record(self, error: StentorError | v1.Refusal | None, elapsed: float) -> None:
        """Takes the result of an attempt."""
        if error is not None and (error.reason == "OVERLOADED" or (error.retryable and elapsed >= _TIMEOUT_S)):
            self._overloaded = time.monotonic()
        elif time.monotonic() >= (self._overloaded or 0) + _RECOVERY_S:
            self._overloaded = None

    def delay(self) -> float:
        """Admits a retry that is due and returns 0, or returns the seconds before it may ask again."""
        if self._overloaded is None:
            return 0
        now = time.monotonic()
        self._credit, self._refilled = min(self._credit + now - self._refilled, _MAX_CREDIT), now
        if self._credit < 1:
            return random.uniform(0.25, 0.75)
        self._credit -= 1
        return 0
