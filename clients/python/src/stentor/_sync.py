"""The blocking clients. `_async.py` has the same for asyncio."""

import contextlib
import inspect
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Self

import grpc

from . import v1
from ._errors import StentorError, error_of, token_unavailable
from ._positions import (
    ACK_TIMEOUT_S,
    LAST_ACK_TIMEOUT_S,
    MAX_SILENCE_S,
    SUBSCRIBE,
    FeedPosition,
    OnError,
    StreamPosition,
    log_error,
    silent_gateway,
    turn_history,
)
from ._retry import CHANNEL_OPTIONS, Call, Failures, Gateway, Gateways, Method, Request, Response, authorization
from ._services import Services
from ._signer import ShortTokens, Signer

_PULL = Method("/stentor.v1.Feed/Pull", v1.RETRY_IDEMPOTENT, v1.PullRequest, v1.PullResponse)
_STOP_CHECK_S = 0.1


class Backend:
    """Keeps the connections. Make one for each process; clients are cheap. Both are safe for threads.

    Args:
        url: A gateway's URL. With several, a failed attempt goes to the next one.
        ca: The cluster's certificate authority as PEM. Without it, gRPC's own are trusted.
        signer: Needed for `as_user` and `as_admin`.
        timeout: Seconds for a call with all its retries.
        token_lifetime: Seconds for which the tokens of `as_user` and `as_admin` are valid.
    """

    def __init__(
        self,
        url: str | Sequence[str],
        *,
        ca: str | bytes | None = None,
        signer: Signer | None = None,
        timeout: float = 30,
        token_lifetime: float = 300,
    ) -> None:
        self._gateways = Gateways(url)
        self._ca = ca.encode() if isinstance(ca, str) else ca
        self._signer, self._timeout, self._token_lifetime = signer, timeout, token_lifetime
        self._channels: dict[Gateway, grpc.Channel] = {}
        self._lock = threading.Lock()
        self._pid = os.getpid()
        self._is_closed = False

    def as_user(self, user: str, device: str = "") -> "Client":
        """A client with the rights and rates of this user. Only send numbers and device settings need a `device`."""
        return Client(self, ShortTokens(self._signer, self._token_lifetime, user, device, admin=False))

    def as_admin(self, user: str) -> "Client":
        """A client with an admin token. `user` is its name in events and in the audit log."""
        return Client(self, ShortTokens(self._signer, self._token_lifetime, user, "", admin=True))

    def with_token(self, token: str | Callable[[], str]) -> "Client":
        """A client with a token from elsewhere, such as a feed group's. A function is called for each attempt."""
        return Client(self, lambda _renew: token if isinstance(token, str) else token())

    def close(self) -> None:
        """Ends the connections. Calls fail with `CLOSED` from then on."""
        with self._lock:
            self._is_closed = True
            while self._channels:
                self._channels.popitem()[1].close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _channel(self, gateway: Gateway) -> grpc.Channel:
        with self._lock:
            # A channel does not survive the fork of a web server's workers.
            if self._pid != os.getpid():
                self._pid, self._channels = os.getpid(), {}
            if self._is_closed:
                raise StentorError("CLOSED", "the backend is closed")
            if gateway not in self._channels:
                self._channels[gateway] = (
                    grpc.secure_channel(gateway.target, grpc.ssl_channel_credentials(self._ca), CHANNEL_OPTIONS)
                    if gateway.is_secure
                    else grpc.insecure_channel(gateway.target, CHANNEL_OPTIONS)
                )
            return self._channels[gateway]


class Client(Services):
    """Calls the API with one identity, as in `client.messages.send(v1.Send(...))`. `Backend` makes one."""

    def __init__(self, backend: Backend, token: Callable[[bool], str]) -> None:
        self._backend, self._token = backend, token

    def _begin(self, failures: Failures) -> tuple[grpc.Channel, str, tuple[tuple[str, str]]]:
        gateway, renew = failures.begin()
        try:
            token = self._token(renew)
        except Exception as error:
            raise token_unavailable(error) from error
        return self._backend._channel(gateway), gateway.prefix, authorization(token)

    def _call(
        self,
        method: Method[Request, Response],
        request: Request | None,
        timeout: float | None,
        stop: threading.Event | None = None,
    ) -> Response:
        call = Call(self._backend._gateways, method, request, self._backend._timeout if timeout is None else timeout)
        while not (stop and stop.is_set()):
            try:
                channel, prefix, metadata = self._begin(call.failures)
                rpc: Any = channel.unary_unary(prefix + method.path, None, method.response.FromString)
                response: Response = (
                    _result(rpc.future(call.request, call.attempt_timeout, metadata), stop)
                    if stop
                    else rpc(call.request, call.attempt_timeout, metadata)
                )
                pauses = call.answered(response)
            except (grpc.RpcError, StentorError) as error:
                pauses = call.failed(error_of(error))
            for pause in pauses:
                if (stop.wait if stop else time.sleep)(pause):
                    break
            if call.is_over:
                return response
        raise StentorError("CANCELLED", "the call was cancelled")

    def _pages(
        self, method: Method[Request, Response], request: Request | None, timeout: float | None
    ) -> Iterator[Response]:
        asked: Any = method.copy(request)
        while True:
            page: Any = self._call(method, asked, timeout)
            asked.after = page.next
            yield page
            if not asked.after:
                return

    def history(self, request: v1.HistoryRequest, *, timeout: float | None = None) -> Iterator[v1.Event]:
        """A conversation's events: oldest first after `after_seq`, and without it newest first before `before_seq`."""
        asked, has_more = v1.HistoryRequest(), True
        asked.CopyFrom(request)
        while has_more:
            events, has_more = turn_history(asked, self.messages.history(asked, timeout=timeout))
            yield from events

    def subscribe(self, request: v1.SubscribeRequest | None = None, *, on_error: OnError = log_error) -> "Subscription":
        """`on_error` hears of each error from which the subscription recovers."""
        return Subscription(self, StreamPosition(self._backend._gateways, request, on_error))

    def consume_feed(
        self,
        group: str,
        handle: Callable[[list[v1.FeedEntry]], object],
        *,
        stop: threading.Event | None = None,
        part: int = 0,
        parts: int = 1,
        max_entries: int = 100,
        without_content: bool = False,
        skip_expired: bool = False,
        ack_every: float = 5,
        on_error: OnError = log_error,
    ) -> None:
        """Passes each batch to `handle`, and acknowledges it after that has returned. Entries come at least once.

        It raises a final refusal or the exception of `handle`. `stop` ends it after the current batch.
        An `async def` handler needs `AsyncBackend`, and is refused with `MALFORMED`.
        """
        pull = v1.PullRequest(group=group, part=part, parts=parts, max_entries=max_entries)
        pull.without_content, pull.skip_expired = without_content, skip_expired
        feed, stop = FeedPosition(pull, ack_every, on_error), stop or threading.Event()
        try:
            while not stop.is_set():
                if pulled := self._pull(feed, stop):
                    if entries := feed.entries(pulled):
                        _check_done(handle(entries))
                    pull.position = pulled.position
        except BaseException:
            with contextlib.suppress(StentorError):
                self._ack_last(feed)
            raise
        self._ack_last(feed)

    def _pull(self, feed: FeedPosition, stop: threading.Event) -> v1.PullResponse | None:
        try:
            if ack := feed.due_ack():
                self.feed.ack(ack, timeout=ACK_TIMEOUT_S)
                feed.acked()
            return self._call(_PULL, feed.pull, None, stop)
        except StentorError as error:
            if not stop.is_set():
                stop.wait(feed.failed(error))
            return None

    def _ack_last(self, feed: FeedPosition) -> None:
        try:
            if ack := feed.due_ack(is_last=True):
                self.feed.ack(ack, timeout=LAST_ACK_TIMEOUT_S)
        except StentorError as error:
            # The successor repeats those entries.
            if error.reason != "FEED_TAKEN":
                raise


def _check_done(result: object) -> None:
    """Refuses the result of a handler that has returned before its work, which would lose the batch."""
    if inspect.iscoroutine(result):
        result.close()
    if inspect.isawaitable(result) or inspect.isasyncgen(result) or inspect.isgenerator(result):
        raise StentorError("MALFORMED", "`handle` must finish before it returns; for `async def`, use `AsyncBackend`")


def _result(future: "grpc.Future[Response]", stop: threading.Event) -> Response:
    try:
        while not stop.is_set():
            with contextlib.suppress(grpc.FutureTimeoutError):
                return future.result(_STOP_CHECK_S)
        raise StentorError("CANCELLED", "the call was cancelled")
    finally:
        future.cancel()


class _Reader:
    """Reads a stream. gRPC has no timeout for a single read, so a thread cancels one that takes too long."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self._waiting_since: float | None = None
        self._is_silent = False
        self._closed = threading.Event()
        threading.Thread(target=self._watch, name="stentor-silence", daemon=True).start()

    def read(self) -> v1.SubscribeResponse | None:
        self._waiting_since = time.monotonic()
        try:
            return next(self._stream, None)
        except grpc.RpcError:
            if self._is_silent:
                raise silent_gateway() from None
            raise
        finally:
            # A slow caller is not a silent gateway.
            self._waiting_since = None

    def close(self) -> None:
        self._closed.set()
        self._stream.cancel()

    def _watch(self) -> None:
        waited = 0.0
        while not self._closed.wait(MAX_SILENCE_S - waited):
            since = self._waiting_since
            waited = 0 if since is None else time.monotonic() - since
            if waited >= MAX_SILENCE_S:
                self._is_silent = True
                self.close()


class Subscription:
    """Iterates over each event once and in order, also across lost gateways and expired tokens.

    The iteration raises only a final refusal. `close` ends it, also from another thread.
    """

    def __init__(self, client: Client, position: StreamPosition) -> None:
        self._client, self._position = client, position
        self._closed = threading.Event()
        self._stream: Any = None

    @property
    def cursors(self) -> list[v1.Cursor]:
        """The position after the responses so far. A later subscription continues from it."""
        return self._position.cursors()

    def close(self) -> None:
        self._closed.set()
        if self._stream is not None:
            self._stream.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Iterator[v1.SubscribeResponse]:
        while not self._closed.is_set():
            try:
                yield from self._follow()
                raise StentorError("UNAVAILABLE", "the gateway has ended the stream", retryable=True)
            except (grpc.RpcError, StentorError) as error:
                if not self._closed.is_set():
                    self._closed.wait(self._position.failed(error_of(error)))

    def _follow(self) -> Iterator[v1.SubscribeResponse]:
        channel, prefix, metadata = self._client._begin(self._position.failures)
        rpc: Any = channel.unary_stream(prefix + SUBSCRIBE, None, v1.SubscribeResponse.FromString)
        self._stream = rpc(self._position.request(), metadata=metadata)
        with contextlib.closing(_Reader(self._stream)) as reader:
            while not self._closed.is_set() and (response := reader.read()) is not None:
                if self._position.advance(response):
                    yield response
