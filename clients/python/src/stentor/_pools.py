"""Decides whose slots an attempt takes (docs/sdks/backends.md, "Connections").

Each pool has its own. A send can wait for the application's hook, whose own calls must not queue behind it.
Transfers are slow, and must not delay calls.
"""

from typing import Literal

from ._errors import StentorError

Pool = Literal["calls", "user_sends", "token_sends", "transfers"]

_MAX_TRANSFERS = 8
# These can wait for the hook before a send, unless an admin calls them.
_HOOKED_METHODS = {f"/stentor.v1.Messages/{name}" for name in ("Send", "Edit", "Schedule")}


def pool_sizes(max_calls: int) -> dict[Pool, int]:
    if not isinstance(max_calls, int) or max_calls < 1:
        raise StentorError("MALFORMED", "`max_concurrent_calls` must be 1 or more")
    transfers = min(max_calls, _MAX_TRANSFERS)
    return {"calls": max_calls, "user_sends": max_calls, "token_sends": max_calls, "transfers": transfers}


def pool_of(path: str, send_pool: Pool) -> Pool:
    """`send_pool` is that of the caller's sends and edits."""
    return send_pool if path in _HOOKED_METHODS else "calls"
