"""A blocking WebSocket client.

`websockets.sync` uses one OpenSSL connection from two threads, and loses a write that coincides with the arrival of a
session ticket. Here the asyncio client does all IO on one thread.
"""

import asyncio
from collections.abc import Awaitable, Callable
from threading import Thread
from typing import Any

from websockets.asyncio.client import connect

LOOP = asyncio.new_event_loop()
Thread(target=LOOP.run_forever, daemon=True).start()


def run[T](start: Callable[[], Awaitable[T]], timeout: float = 60) -> T:
    async def call() -> T:
        return await asyncio.wait_for(start(), timeout)

    return asyncio.run_coroutine_threadsafe(call(), LOOP).result()


class WebSocket:
    def __init__(self, url: str, **options: Any) -> None:
        """The options are those of `websockets.asyncio.client.connect`."""
        self.connection = run(lambda: connect(url, proxy=None, open_timeout=None, **options))

    def send(self, data: str | bytes, text: bool | None = None) -> None:
        run(lambda: self.connection.send(data, text=text))

    def recv(self, timeout: float) -> bytes:
        return run(lambda: self.connection.recv(decode=False), timeout)

    def close(self, code: int) -> None:
        run(lambda: self.connection.close(code))
