"""Uploads by tus 1.0, and downloads by ranges. Each request moves one piece, and has the retries of a call."""

import base64
import functools
import http.client
import io
import re
import ssl
import urllib.error
import urllib.request
import uuid
from dataclasses import dataclass, field
from email.message import Message
from typing import IO, Literal

from . import v1
from ._attempt import Headers
from ._errors import StentorError, error_of_http

Kind = Literal["", "file", "picture", "video", "audio", "voice", "sticker"]

# The size of the pieces in the file store.
_PIECE_BYTES = 4 << 20
_MAX_RESPONSE_BYTES = 64 << 20
# Of requests in a row that store nothing.
_MAX_STALLS = 10


@dataclass(frozen=True)
class FileResponse:
    status: int
    headers: Message
    body: bytes


@dataclass(frozen=True)
class FileRequest:
    verb: str
    path: str
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes | None = None

    @property
    def name(self) -> str:
        return f"{self.verb} /files"

    @property
    def retry(self) -> int:
        """A piece is not sent again before the offset is known."""
        return {"GET": v1.RETRY_READ, "PATCH": v1.RETRY_UNSPECIFIED}.get(self.verb, v1.RETRY_IDEMPOTENT)

    def send(self, url: str, ca: bytes | None, headers: Headers, timeout: float) -> FileResponse:
        """One blocking attempt. The status 416, which an empty file has, is left to the caller."""
        all_headers = {**dict(headers), **self.headers, "tus-resumable": "1.0.0"}
        request = urllib.request.Request(url + self.path, self.body, all_headers, method=self.verb)
        try:
            with _opener(ca).open(request, timeout=max(timeout, 0.001)) as answer:
                response = FileResponse(answer.status, answer.headers, answer.read(_MAX_RESPONSE_BYTES))
                if len(response.body) == _MAX_RESPONSE_BYTES:
                    raise _damaged("the response is too large")
                if answer.length:
                    raise http.client.IncompleteRead(b"", answer.length)
        except (OSError, http.client.HTTPException) as error:
            cause = error.reason if isinstance(error, urllib.error.URLError) else error
            reason = "BAD_CERTIFICATE" if isinstance(cause, ssl.SSLCertVerificationError) else "UNAVAILABLE"
            was_sent = reason == "UNAVAILABLE" and not isinstance(cause, ConnectionRefusedError)
            raise StentorError(reason, str(cause), retryable=True, outcome_unknown=was_sent) from error
        if response.status >= 300 and response.status != 416:
            raise error_of_http(response.status, response.headers, response.body)
        return response


@functools.lru_cache(maxsize=8)
def _opener(ca: bytes | None) -> urllib.request.OpenerDirector:
    """It follows no redirect, which would pass the token on."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if ca:
        context.load_verify_locations(cadata=ca.decode("ascii", "ignore"))
    else:
        context.load_default_certs()
    opener = urllib.request.OpenerDirector()
    opener.add_handler(urllib.request.ProxyHandler())
    opener.add_handler(urllib.request.HTTPHandler())
    opener.add_handler(urllib.request.HTTPSHandler(context=context))
    return opener


def _damaged(message: str) -> StentorError:
    return StentorError("DAMAGED", message, outcome_unknown=True)


def _path(conversation: str, file: str) -> str:
    if not re.fullmatch(r"\w+", file, re.ASCII):
        raise StentorError("BAD_ID", "a file's id has only letters and digits")
    return f"/files/{base64.urlsafe_b64encode(conversation.encode()).decode().rstrip('=')}.{file}"


class Upload:
    """Send each `request()` and pass its result to `answered` or `failed`, until there is no request."""

    def __init__(self, conversation: str, content: bytes | IO[bytes], name: str, content_type: str, kind: Kind) -> None:
        self.id = ""
        self._conversation = conversation
        self._content = io.BytesIO(content) if isinstance(content, bytes | bytearray | memoryview) else content
        if isinstance(content, str | io.TextIOBase) or not getattr(self._content, "seekable", bool)():
            raise StentorError("MALFORMED", "the content must be bytes, or a binary file that can seek")
        self._start = self._content.tell()
        self._size = self._content.seek(0, io.SEEK_END) - self._start
        self._offset = self._stalls = 0
        # HEAD also completes an empty file.
        self._must_ask = self._size == 0
        described = {"filename": name, "filetype": content_type, "kind": kind}
        self._metadata = {"conversation": conversation, "client_id": uuid.uuid4().hex, **described}

    def request(self) -> FileRequest | None:
        if not self.id:
            pairs = [
                f"{key} {base64.b64encode(text.encode()).decode()}" for key, text in self._metadata.items() if text
            ]
            return FileRequest("POST", "/files", {"upload-length": str(self._size), "upload-metadata": ",".join(pairs)})
        path = _path(self._conversation, self.id)
        if self._must_ask:
            return FileRequest("HEAD", path)
        if self._offset == self._size:
            return None
        headers = {"upload-offset": str(self._offset), "content-type": "application/offset+octet-stream"}
        return FileRequest("PATCH", path, headers, self._read())

    def _read(self) -> bytes:
        try:
            self._content.seek(self._start + self._offset)
            if piece := self._content.read(min(_PIECE_BYTES, self._size - self._offset)):
                return piece
            raise OSError("the file has shrunk")
        except OSError as error:
            raise StentorError("UNREADABLE", f"the content cannot be read: {error}") from error

    def answered(self, response: FileResponse) -> None:
        if not self.id:
            if not (found := re.search(r"\.(\w+)$", response.headers.get("location", ""))):
                raise _damaged("the response has no Location of an upload")
            self.id = found[1]
            return
        self._must_ask = False
        stored = int(text) if (text := response.headers.get("upload-offset", "")).isdecimal() else -1
        self._stalls = 0 if stored > self._offset else self._stalls + 1
        if not self._offset <= stored <= self._size or self._stalls > _MAX_STALLS:
            raise _damaged("the upload does not advance")
        self._offset = stored

    def failed(self, error: StentorError) -> None:
        """Raises the error, unless it is that of a broken request, which may have stored some of its piece."""
        is_broken = error.retryable and (error.outcome_unknown or error.reason == "WRONG_OFFSET")
        if not (is_broken and self.id) or self._must_ask or self._stalls >= _MAX_STALLS:
            raise error
        self._must_ask = True


class Download:
    """Send each `request()`. `answered` returns the bytes of its response."""

    def __init__(self, conversation: str, file: str) -> None:
        self._path = _path(conversation, file)
        self._offset = 0
        self._is_complete = False

    def request(self) -> FileRequest | None:
        headers = {"range": f"bytes={self._offset}-{self._offset + _PIECE_BYTES - 1}"}
        return None if self._is_complete else FileRequest("GET", self._path, headers)

    def answered(self, response: FileResponse) -> bytes:
        if self._offset == 0 and response.status in (200, 416):
            self._is_complete = True
            return response.body if response.status == 200 else b""
        found = re.fullmatch(r"bytes (\d+)-\d+/(\d+)", response.headers.get("content-range", ""))
        if not found or int(found[1]) != self._offset or not response.body:
            raise _damaged("the response has another range")
        self._offset += len(response.body)
        self._is_complete = self._offset >= int(found[2])
        return response.body
