"""The headers of one attempt, and the application's hook around it."""

import asyncio
import contextlib
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import grpc

from ._errors import StentorError, error_of
from ._retry import Gateway

Headers = tuple[tuple[str, str], ...]


@dataclass(frozen=True)
class Attempt:
    """What `on_attempt` gets.

    Attributes:
        method: Such as `stentor.v1.Messages/Send`, or `PATCH /files`.
        gateway: The gateway's URL.
        headers: Add headers here. Those of the SDK cannot be replaced.
    """

    method: str
    gateway: str
    headers: dict[str, str] = field(default_factory=dict)


AttemptHook = Callable[[Attempt], Callable[[StentorError | None], object] | None]


@contextlib.contextmanager
def traced(hook: AttemptHook | None, method: str, gateway: Gateway, token: str) -> Iterator[Headers]:
    """Yields the attempt's headers, and turns gRPC's errors into `StentorError`."""
    attempt = Attempt(method.lstrip("/"), gateway.url)
    on_end = hook(attempt) if hook else None
    failure = None
    try:
        yield _headers(attempt.headers, token)
    except grpc.RpcError as error:
        raise (failure := error_of(error)) from error
    except StentorError as error:
        failure = error
        raise
    except asyncio.CancelledError:
        failure = StentorError("CANCELLED", "the call was cancelled")
        raise
    finally:
        if callable(on_end):
            on_end(failure)


def _headers(added: dict[str, str], token: str) -> Headers:
    if not re.fullmatch("[!-~]*", token := token.strip()):
        raise StentorError("UNAUTHENTICATED", "the token has characters that no token has")
    for name, value in added.items():
        if not (re.fullmatch("[A-Za-z0-9_.-]+", name) and isinstance(value, str) and re.fullmatch("[ -~]*", value)):
            raise StentorError("MALFORMED", f"the header {name!r} must have a name and a value in printable ASCII")
    return tuple(
        ({name.lower(): value for name, value in added.items()} | {"authorization": f"Bearer {token}"}).items()
    )
