"""Streams a bot's answer by Bots/AppendText, and ends it with a message."""

import asyncio
import contextlib
import contextvars
import hashlib
import threading
import uuid
from concurrent.futures import Future
from typing import Self

from . import v1
from ._async_services import AsyncServices
from ._errors import StentorError
from ._positions import OnError
from ._services import Services

_MAX_PART_BYTES = 16_000
# No gateway can be configured for a larger message.
_MAX_ANSWER_BYTES = 2 << 20
_PART_INTERVAL_S = 0.1
# Short, since the message waits for the part in flight.
_PART_TIMEOUT_S = 5


class _Answer:
    """The text, and how much of it the conversation's leader holds. It does no I/O."""

    def __init__(self, message: v1.Send, on_error: OnError) -> None:
        self._sent = 0
        # The text's length at the last part, and at the last one that a word filter withheld until more text follows.
        self._asked_at, self._withheld_at = 0, -1
        self.is_open = True
        self._is_refused = False
        self._message = v1.Send()
        self._message.CopyFrom(message)
        # So that `end` can be repeated.
        self._message.client_id = message.client_id or uuid.uuid4().hex
        # A restarted answer must be the same request. Its first part, at offset 0, replaces the earlier text.
        self._stream = hashlib.sha256(self._message.client_id.encode()).hexdigest()[:32]
        self._message.fields["stentor.stream"] = self._stream
        self._text = bytearray(message.text.encode())
        self._on_error = on_error

    def add(self, text: str) -> None:
        if not self.is_open:
            raise StentorError("CLOSED", "the answer has ended")
        if len(self._text) + len(encoded := text.encode()) > _MAX_ANSWER_BYTES:
            raise StentorError("BODY_TOO_LARGE", "the answer is larger than any message")
        self._text += encoded

    def part(self) -> v1.AppendTextRequest | None:
        self._asked_at = len(self._text)
        # "ignore" drops a character that the limit has cut.
        text = self._text[self._sent : self._sent + _MAX_PART_BYTES].decode(errors="ignore")
        if not text or self._is_refused or not self.is_open or self._asked_at == self._withheld_at:
            return None
        conversation = self._message.conversation
        return v1.AppendTextRequest(conversation=conversation, stream=self._stream, offset=self._sent, text=text)

    def answered(self, length: int) -> None:
        if length == self._sent:
            self._withheld_at = self._asked_at
        self._sent = length

    def failed(self, error: StentorError) -> float:
        """Returns the seconds before the next part."""
        self._is_refused = not error.retryable
        self._on_error(error)
        return _PART_INTERVAL_S + error.retry_after

    def message(self) -> v1.Send:
        self._message.text = self._text.decode()
        return self._message


class AnswerWriter:
    """As a context manager, it calls `end`, or `abort` after an exception."""

    def __init__(self, client: Services, message: v1.Send, on_error: OnError) -> None:
        self._client, self._answer = client, _Answer(message, on_error)
        self._lock = threading.Lock()
        self._ended = threading.Event()
        # Of the thread that sends parts. The thread ends when all are sent, so an abandoned writer keeps none.
        self._sending: Future[None] | None = None
        self.write("")

    def write(self, text: str) -> None:
        """Adds text, and returns at once."""
        with self._lock:
            self._answer.add(text)
            if self._sending is None and self._answer.part():
                self._sending = Future()
                arguments = self._send_parts, self._sending
                threading.Thread(target=contextvars.copy_context().run, args=arguments, daemon=True).start()

    def end(self) -> v1.Sent:
        """Sends the whole text as the message that replaces the stream."""
        self.abort()
        # A part that arrived after the message would show the stream again.
        if sending := self._sending:
            sending.result()
        return self._client.messages.send(self._answer.message())

    def abort(self) -> None:
        """Sends no further part."""
        with self._lock:
            self._answer.is_open = False
        self._ended.set()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if error:
            self.abort()
        elif self._answer.is_open:
            self.end()

    def _next_part(self) -> v1.AppendTextRequest | None:
        with self._lock:
            if not (part := self._answer.part()):
                self._sending = None
            return part

    def _send_parts(self, done: Future[None]) -> None:
        try:
            while part := self._next_part():
                pause = _PART_INTERVAL_S
                try:
                    self._answer.answered(self._client.bots.append_text(part, timeout=_PART_TIMEOUT_S).length)
                except StentorError as error:
                    pause = self._answer.failed(error)
                self._ended.wait(pause)
            done.set_result(None)
        except BaseException as error:  # noqa: BLE001 (`end` raises it)
            done.set_exception(error)


class AsyncAnswerWriter:
    """`AnswerWriter` for `async with`."""

    def __init__(self, client: AsyncServices, message: v1.Send, on_error: OnError) -> None:
        self._client, self._answer = client, _Answer(message, on_error)
        self._ended = asyncio.Event()
        self._sending: asyncio.Task[None] | None = None
        self.write("")

    def write(self, text: str) -> None:
        """Adds text, and returns at once."""
        self._answer.add(text)
        if self._sending is None and self._answer.part():
            self._sending = asyncio.create_task(self._send_parts())

    async def end(self) -> v1.Sent:
        """Sends the whole text as the message that replaces the stream."""
        self.abort()
        if self._sending:
            await self._sending
        return await self._client.messages.send(self._answer.message())

    def abort(self) -> None:
        """Sends no further part."""
        self._answer.is_open = False
        self._ended.set()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, error: object, *_: object) -> None:
        if error:
            self.abort()
        elif self._answer.is_open:
            await self.end()

    async def _send_parts(self) -> None:
        while part := self._answer.part():
            pause = _PART_INTERVAL_S
            try:
                self._answer.answered((await self._client.bots.append_text(part, timeout=_PART_TIMEOUT_S)).length)
            except StentorError as error:
                pause = self._answer.failed(error)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._ended.wait(), pause)
        self._sending = None
