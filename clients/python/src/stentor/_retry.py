"""Decides whether, when and where a call is repeated (docs/sdks/backends.md, "Retries"). It does no I/O."""

import random
import time
import uuid
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar, cast
from urllib.parse import urlsplit

from google.protobuf.message import Message

from . import v1
from ._budget import RetryBudget
from ._errors import StentorError

Request = TypeVar("Request", bound=Message)
Response = TypeVar("Response", bound=Message)

_MAX_REQUEST_BYTES = 4 << 20
_MIN_ATTEMPT_S = 10
_FIRST_BACKOFF_S, _MAX_BACKOFF_S = 0.05, 2
# Retryable only with another send number or offset.
_NEED_ANOTHER_REQUEST = ("OUT_OF_ORDER", "SEND_NO_TAKEN", "TOO_MANY_OPEN_SENDS", "WRONG_OFFSET")

CHANNEL_OPTIONS = [
    ("grpc.max_receive_message_length", 64 << 20),
    # Pings find a gateway that has gone silent, also under a subscription.
    ("grpc.keepalive_time_ms", 20_000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.ping_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    # By default, gRPC shuns a gateway for up to 2 minutes after its return.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.enable_retries", 0),
]


@dataclass(frozen=True)
class Method[Request: Message, Response: Message]:
    path: str
    retry: int
    request: type[Request]
    response: type[Response]

    def copy(self, request: Request | None) -> Request:
        """Keeps the caller's request unchanged: with a client id in it, its next use would count as a repeat."""
        copied = self.request()
        if request is not None:
            copied.CopyFrom(request)
        return copied


class Gateway(NamedTuple):
    target: str
    prefix: str
    is_secure: bool

    @property
    def url(self) -> str:
        return f"{'https' if self.is_secure else 'http'}://{self.target}{self.prefix}"


class Gateways:
    def __init__(self, urls: str | Sequence[str]) -> None:
        parsed = [urlsplit(url) for url in ([urls] if isinstance(urls, str) else urls)]
        if not parsed or any(url.scheme not in ("http", "https") or not url.hostname for url in parsed):
            raise StentorError("MALFORMED", "a gateway's URL is https://HOST:PORT")
        self.all = [
            Gateway(
                url.netloc if url.port else f"{url.netloc}:{443 if url.scheme == 'https' else 80}",
                url.path.rstrip("/"),
                url.scheme == "https",
            )
            for url in parsed
        ]
        self.current = 0
        # By gateway, so that a silent one does not delay the retries at another.
        self.budgets = [RetryBudget() for _ in self.all]

    def leave(self, index: int) -> None:
        """Concurrent calls that fail at one gateway move on by one, not by one each."""
        if self.current == index:
            self.current = (index + 1) % len(self.all)


class Failures:
    """Those in a row of one call or stream."""

    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._index = gateways.current
        self._must_renew = False
        self._began = time.monotonic()
        self.reset()

    def reset(self) -> None:
        self._count = self._bad_certificates = 0
        self.allow_renewal()

    def allow_renewal(self) -> None:
        """The next refusal of a token is not one in a row."""
        self._has_renewed = False

    def take_renewal(self) -> bool:
        """Begins an attempt. Returns whether it needs a new token."""
        self.gateway()
        renew, self._must_renew = self._must_renew, False
        return renew

    def gateway(self) -> Gateway:
        """Selects the gateway of an attempt that is sent now."""
        self._index, self._began = self._gateways.current, time.monotonic()
        return self._gateways.all[self._index]

    def record(self, error: StentorError | v1.Refusal | None, wait: float) -> None:
        """Gives the retry budget the result of an attempt, which had asked the server to wait `wait` seconds."""
        self._gateways.budgets[self._index].record(error, time.monotonic() - self._began - wait)

    def add(self, error: StentorError) -> float | None:
        """The seconds before the next attempt; `None` if the error is final."""
        if error.reason in ("TOKEN_EXPIRED", "TOKEN_REVOKED"):
            self._must_renew, self._has_renewed = not self._has_renewed, True
            return 0 if self._must_renew else None
        if not error.retryable or error.reason in _NEED_ANOTHER_REQUEST:
            return None
        if error.reason != "RATE_LIMITED":
            self._gateways.leave(self._index)
        self._bad_certificates += error.reason == "BAD_CERTIFICATE"
        return None if self._bad_certificates >= len(self._gateways.all) else error.retry_after + self.backoff()

    def backoff(self) -> float:
        ceiling = min(_FIRST_BACKOFF_S * (1 << min(self._count, 10)), _MAX_BACKOFF_S)
        self._count += 1
        return random.uniform(ceiling / 2, ceiling)


class Retries:
    """The attempts of one request. `wait` is how long it asks the server to wait."""

    def __init__(self, gateways: Gateways, name: str, retry: int, timeout: float, wait: float = 0) -> None:
        self.name = name
        self.failures = Failures(gateways)
        self.is_over = False
        # Long polls would keep the slots from other calls.
        self.needs_slot = wait == 0
        self._gateways = gateways
        gateways.budgets[gateways.current].first_attempt()
        self._retry, self._timeout, self._wait = retry, timeout, wait
        self._deadline = time.monotonic() + timeout + wait
        self._is_unknown = False

    @property
    def attempt_timeout(self) -> float:
        return min(max(self._timeout / 3, _MIN_ATTEMPT_S) + self._wait, self.left())

    def left(self) -> float:
        return self._deadline - time.monotonic()

    def no_slot(self) -> StentorError:
        """Ends the call without blaming a gateway."""
        self.is_over = True
        return StentorError("UNAVAILABLE", "the call has waited for earlier ones until its timeout", retryable=True)

    def answered(self, response: object) -> Iterator[float]:
        """Yields the pauses before a batch with retryable items is repeated. Sets `is_over` if it is the result."""
        results = response.results if isinstance(response, v1.BatchResponse) else []
        refusal = next((item.refusal for item in results if item.refusal.retryable), None)
        self.failures.record(refusal, self._wait)
        if refusal is None:
            self.is_over = True
        else:
            self._is_unknown = True
            yield from self._pauses(self.failures.backoff(), reserve=self._timeout / 2)

    def failed(self, error: StentorError) -> Iterator[float]:
        """Yields the pauses before the next attempt, or raises the error."""
        self._is_unknown |= error.outcome_unknown and self._retry != v1.RETRY_READ
        if not self.is_over:
            self.failures.record(error, self._wait)
            pause = self.failures.add(error)
            if pause is not None and not (self._is_unknown and self._retry == v1.RETRY_UNSPECIFIED):
                yield from self._pauses(pause, reserve=0)
                if not self.is_over:
                    return
        error.outcome_unknown = self._is_unknown
        raise error

    def _pauses(self, pause: float, reserve: float) -> Iterator[float]:
        """Yields `pause`, and more until the retry budget admits a retry or only `reserve` seconds would be left."""
        while pause < self.left() - reserve:
            yield pause
            if not (pause := self._gateways.budgets[self._gateways.current].delay()):
                return
        self.is_over = True


class Call(Retries):
    """One unary call. Every attempt has the same client id."""

    def __init__(
        self, gateways: Gateways, method: Method[Request, Response], request: Request | None, timeout: float
    ) -> None:
        super().__init__(gateways, method.path, method.retry, timeout, getattr(request, "wait_ms", 0) / 1000)
        self._request: Any = cast(Any, method.copy(request))
        if method.retry == v1.RETRY_KEYED and not self._request.client_id and not getattr(request, "send_no", 0):
            self._request.client_id = uuid.uuid4().hex
            if getattr(self._request, "first_try_ms", None) == 0:
                self._request.first_try_ms = time.time_ns() // 1_000_000

    @property
    def request(self) -> bytes:
        encoded: bytes = self._request.SerializeToString()
        # By gRPC, the server's refusal would look like a lost connection.
        if len(encoded) > _MAX_REQUEST_BYTES:
            raise StentorError("BODY_TOO_LARGE", f"the request has {len(encoded)} bytes; the limit is 4 MiB")
        return encoded

    def failed(self, error: StentorError) -> Iterator[float]:
        error.client_id = getattr(self._request, "client_id", "")
        error.first_try_ms = getattr(self._request, "first_try_ms", 0)
        yield from super().failed(error)
        if self._is_unknown and hasattr(self._request, "allow_missing"):
            self._request.allow_missing = True
