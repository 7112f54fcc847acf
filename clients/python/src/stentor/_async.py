"""The clients for asyncio. `_sync.py` has the same for threads."""

import asyncio
import contextlib
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Any, Self

import grpc
import grpc.aio

from . import v1
from ._async_services import AsyncServices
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
from ._signer import ShortTokens, Signer


class AsyncBackend:
    """`Backend` for asyncio, with the same arguments. Each event loop has its own channels."""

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
        self._channels: dict[tuple[asyncio.AbstractEventLoop, Gateway], grpc.aio.Channel] = {}
        self._is_closed = False

    def as_user(self, user: str, device: str = "") -> "AsyncClient":
        """A client with the rights and rates of this user. Only send numbers and device settings need a `device`."""
        return AsyncClient(self, ShortTokens(self._signer, self._token_lifetime, user, device, admin=False))

    def as_admin(self, user: str) -> "AsyncClient":
        """A client with an admin token. `user` is its name in events and in the audit log."""
        return AsyncClient(self, ShortTokens(self._signer, self._token_lifetime, user, "", admin=True))

    def with_token(self, token: str | Callable[[], str | Awaitable[str]]) -> "AsyncClient":
        """A client with a token from elsewhere, such as a feed group's. A function is called for each attempt."""
        return AsyncClient(self, lambda _renew: token if isinstance(token, str) else token())

    async def close(self) -> None:
        """Ends the connections, and cancels the calls in progress. Later ones fail with `CLOSED`."""
        self._is_closed = True
        while self._channels:
            await self._channels.popitem()[1].close(None)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _channel(self, gateway: Gateway) -> grpc.aio.Channel:
        if self._is_closed:
            raise StentorError("CLOSED", "the backend is closed")
        key = asyncio.get_running_loop(), gateway
        if key not in self._channels:
            # A channel works only in its own loop, and each `asyncio.run` leaves a closed one behind.
            for loop, target in self._channels.copy():
                if loop.is_closed():
                    self._channels.pop((loop, target), None)
            self._channels[key] = (
                grpc.aio.secure_channel(gateway.target, grpc.ssl_channel_credentials(self._ca), CHANNEL_OPTIONS)
                if gateway.is_secure
                else grpc.aio.insecure_channel(gateway.target, CHANNEL_OPTIONS)
            )
        return self._channels[key]


class AsyncClient(AsyncServices):
    """`Client` for asyncio. A call whose task is cancelled may still take effect."""

    def __init__(self, backend: AsyncBackend, token: Callable[[bool], str | Awaitable[str]]) -> None:
        self._backend, self._token = backend, token

    async def _begin(self, failures: Failures, timeout: float) -> tuple[grpc.aio.Channel, str, tuple[tuple[str, str]]]:
        gateway, renew = failures.begin()
        try:
            token = self._token(renew)
            if inspect.isawaitable(token):
                async with asyncio.timeout(timeout):
                    token = await token
        except Exception as error:
            raise token_unavailable(error) from error
        return self._backend._channel(gateway), gateway.prefix, authorization(token)

    async def _call(
        self, method: Method[Request, Response], request: Request | None, timeout: float | None
    ) -> Response:
        call = Call(self._backend._gateways, method, request, self._backend._timeout if timeout is None else timeout)
        while True:
            try:
                channel, prefix, metadata = await self._begin(call.failures, call.attempt_timeout)
                rpc: Any = channel.unary_unary(prefix + method.path, None, method.response.FromString)
                response: Response = await rpc(call.request, timeout=call.attempt_timeout, metadata=metadata)
                pauses = call.answered(response)
            except (grpc.RpcError, StentorError) as error:
                pauses = call.failed(error_of(error))
            for pause in pauses:
                await asyncio.sleep(pause)
            if call.is_over:
                return response

    async def _pages(
        self, method: Method[Request, Response], request: Request | None, timeout: float | None
    ) -> AsyncIterator[Response]:
        asked: Any = method.copy(request)
        while True:
            page: Any = await self._call(method, asked, timeout)
            asked.after = page.next
            yield page
            if not asked.after:
                return

    async def history(self, request: v1.HistoryRequest, *, timeout: float | None = None) -> AsyncIterator[v1.Event]:
        """A conversation's events: oldest first after `after_seq`, and without it newest first before `before_seq`."""
        asked, has_more = v1.HistoryRequest(), True
        asked.CopyFrom(request)
        while has_more:
            events, has_more = turn_history(asked, await self.messages.history(asked, timeout=timeout))
            for event in events:
                yield event

    def subscribe(
        self, request: v1.SubscribeRequest | None = None, *, on_error: OnError = log_error
    ) -> "AsyncSubscription":
        """`on_error` hears of each error from which the subscription recovers."""
        return AsyncSubscription(self, StreamPosition(self._backend._gateways, request, on_error))

    async def consume_feed(
        self,
        group: str,
        handle: Callable[[list[v1.FeedEntry]], Awaitable[object]],
        *,
        part: int = 0,
        parts: int = 1,
        max_entries: int = 100,
        without_content: bool = False,
        skip_expired: bool = False,
        ack_every: float = 5,
        on_error: OnError = log_error,
    ) -> None:
        """Passes each batch to `handle`, and acknowledges it after that has returned. Entries come at least once.

        It raises a final refusal or the exception of `handle`. Cancel its task to stop: it then acknowledges the
        batches that are handled.
        """
        pull = v1.PullRequest(group=group, part=part, parts=parts, max_entries=max_entries)
        pull.without_content, pull.skip_expired = without_content, skip_expired
        feed = FeedPosition(pull, ack_every, on_error)
        try:
            while True:
                if pulled := await self._pull(feed):
                    if entries := feed.entries(pulled):
                        await handle(entries)
                    pull.position = pulled.position
        finally:
            if ack := feed.due_ack(is_last=True):
                with contextlib.suppress(StentorError):
                    await self.feed.ack(ack, timeout=LAST_ACK_TIMEOUT_S)

    async def _pull(self, feed: FeedPosition) -> v1.PullResponse | None:
        try:
            if ack := feed.due_ack():
                await self.feed.ack(ack, timeout=ACK_TIMEOUT_S)
                feed.acked()
            return await self.feed.pull(feed.pull)
        except StentorError as error:
            await asyncio.sleep(feed.failed(error))
            return None


async def _read(stream: Any) -> Any:
    try:
        async with asyncio.timeout(MAX_SILENCE_S):
            return await stream.read()
    except TimeoutError:
        raise silent_gateway() from None


class AsyncSubscription:
    """`Subscription` for `async for`. Leave the loop or cancel its task to end it."""

    def __init__(self, client: AsyncClient, position: StreamPosition) -> None:
        self._client, self._position = client, position

    @property
    def cursors(self) -> list[v1.Cursor]:
        """The position after the responses so far. A later subscription continues from it."""
        return self._position.cursors()

    async def __aiter__(self) -> AsyncIterator[v1.SubscribeResponse]:
        while True:
            try:
                timeout = self._client._backend._timeout
                channel, prefix, metadata = await self._client._begin(self._position.failures, timeout)
                rpc: Any = channel.unary_stream(prefix + SUBSCRIBE, None, v1.SubscribeResponse.FromString)
                stream = rpc(self._position.request(), metadata=metadata)
                try:
                    while (response := await _read(stream)) is not grpc.aio.EOF:
                        if self._position.advance(response):
                            yield response
                finally:
                    stream.cancel()
                raise StentorError("UNAVAILABLE", "the gateway has ended the stream", retryable=True)
            except (grpc.RpcError, StentorError) as error:
                await asyncio.sleep(self._position.failed(error_of(error)))
