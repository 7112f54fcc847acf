"""Verifies requests that are signed by the Standard Webhooks specification (docs/features/webhooks.md)."""

import base64
import contextlib
import hmac
import json
import re
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Protocol

from google.protobuf import json_format

from . import v1
from ._errors import StentorError

# No secret of the server is shorter. Words such as `None` are valid base64.
_MIN_KEY_BYTES = 24


class Headers(Protocol):
    """A dict, or the headers of any web framework."""

    def items(self) -> Iterable[tuple[str, str]]: ...


@dataclass(frozen=True)
class WebhookEvent:
    """A verified request."""

    id: str
    """Equal in every attempt: drop repeats by it."""
    type: str
    """Such as `message.created`."""
    payload: dict[str, Any]
    """The whole body."""
    entry: v1.FeedEntry | None
    """The payload's `data`, if that is an entry of the feed."""


class WebhookVerifier:
    """During a rotation, pass the old and the new secret. `tolerance` limits a request's age, in seconds."""

    def __init__(self, *secrets: str, tolerance: float = 300) -> None:
        if not secrets:
            raise StentorError("MALFORMED", "a verifier needs a secret")
        self._keys = [_key(secret) for secret in secrets]
        self._tolerance = tolerance

    def verify(self, body: bytes, headers: Headers, *, now: float | None = None) -> WebhookEvent:
        """`body` must be exactly what has arrived. Raises `BAD_SIGNATURE`, `BAD_TIMESTAMP` or `MALFORMED`."""
        if not isinstance(body, bytes | bytearray):
            raise StentorError("MALFORMED", "the body must be the request's raw bytes, not text or parsed JSON")
        webhook_id, timestamp = _header(headers, "webhook-id"), _header(headers, "webhook-timestamp")
        signed = f"{webhook_id}.{timestamp}.".encode(errors="replace") + body
        expected = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in self._keys]
        given = _header(headers, "webhook-signature").encode(errors="replace").split(b" ")
        if not webhook_id or not any(hmac.compare_digest(one, other) for one in expected for other in given):
            raise StentorError("BAD_SIGNATURE", "the request has no valid signature")
        now = time.time() if now is None else now
        if not re.fullmatch("[0-9]{1,12}", timestamp) or not abs(now - int(timestamp)) <= self._tolerance:
            raise StentorError("BAD_TIMESTAMP", "the request's timestamp is too far from this machine's clock")
        try:
            return _event(webhook_id, json.loads(body))
        except (ValueError, json_format.ParseError) as error:
            raise StentorError("MALFORMED", f"the body is not a webhook's JSON: {error}") from error

    def verify_all(self, body: bytes, headers: Headers, *, now: float | None = None) -> list[WebhookEvent]:
        """As `verify`. Returns the events of a batch in order, or the one event of another request."""
        request = self.verify(body, headers, now=now)
        if request.type != "webhook.batch":
            return [request]
        match request.payload:
            case {"data": {"events": list(payloads)}}:
                return [_batched(payload) for payload in payloads]
        raise StentorError("MALFORMED", "the batch has no list of events")


def _batched(payload: object) -> WebhookEvent:
    match payload:
        case {"data": {"id": str(event_id)}} if event_id:
            try:
                return _event(event_id, payload)
            except json_format.ParseError as error:
                raise StentorError("MALFORMED", f"the body is not a webhook's JSON: {error}") from error
    raise StentorError("MALFORMED", "an event of the batch has no id")


def _key(secret: object) -> bytes:
    if isinstance(secret, str):
        with contextlib.suppress(ValueError):
            if len(key := base64.b64decode(secret.removeprefix("whsec_"), validate=True)) >= _MIN_KEY_BYTES:
                return key
    raise StentorError("MALFORMED", "a secret is `whsec_` and at least 24 bytes in base64")


def _header(headers: Headers, name: str) -> str:
    return " ".join(value for key, value in headers.items() if key.lower() == name)


def _event(webhook_id: str, payload: object) -> WebhookEvent:
    if not isinstance(payload, dict):
        raise StentorError("MALFORMED", "the body is not a JSON object")
    kind, data, entry = payload.get("type"), payload.get("data"), None
    if isinstance(data, dict) and str(data.get("kind")).startswith("FEED_ENTRY_KIND_"):
        entry = json_format.ParseDict(data, v1.FeedEntry(), ignore_unknown_fields=True)
    return WebhookEvent(webhook_id, kind if isinstance(kind, str) else "", payload, entry)
