"""The one exception of this package, and its conversion from those of gRPC and HTTP."""

import json
import time
from email.message import Message

import grpc
from google.protobuf.message import DecodeError
from google.rpc import error_details_pb2, status_pb2  # type: ignore[import-untyped]

_IN_DOUBT = ("OUTCOME_UNKNOWN", "INTERNAL", "DEDUP_WINDOW_PASSED")
_REASONS_OF_PROXIES = {
    grpc.StatusCode.UNAUTHENTICATED: "UNAUTHENTICATED",
    grpc.StatusCode.PERMISSION_DENIED: "PERMISSION_DENIED",
    grpc.StatusCode.UNIMPLEMENTED: "MALFORMED",
}
# gRPC tells only in words that nothing was sent. With other words, the outcome counts as unknown.
_NOT_CONNECTED = ("failed to connect to all addresses", "DNS resolution failed", "errors resolving")
_BAD_CERTIFICATE = ("CERTIFICATE_VERIFY_FAILED", "Hostname Verification Check failed", "is not in peer certificate")


class StentorError(Exception):
    """A failed call, or invalid input.

    Attributes:
        reason: Stable: a refusal reason of the API, or one of the SDK such as `BAD_SIGNATURE`.
        retryable: The same call may succeed later.
        outcome_unknown: The call may have taken effect. Repeat it only with `client_id` and `first_try_ms`.
        retry_after: How many seconds the server asks the caller to wait, or 0.
    """

    def __init__(self, reason: str, message: str, *, retryable: bool = False, outcome_unknown: bool = False) -> None:
        super().__init__(reason, message)
        self.reason = reason
        self.message = message
        self.retryable = retryable
        self.outcome_unknown = outcome_unknown
        self.retry_after = 0.0
        self.client_id = ""
        self.first_try_ms = 0

    def __str__(self) -> str:
        return f"{self.reason}: {self.message}" + (" (the call may have taken effect)" if self.outcome_unknown else "")


def error_of(cause: grpc.RpcError | StentorError) -> StentorError:
    if isinstance(cause, StentorError):
        return cause
    message = cause.details() or cause.code().name
    trailers: dict[str, str | bytes] = dict(iter(cause.trailing_metadata() or ()))  # type: ignore[arg-type]
    until_ms = 0
    if info := _error_info(trailers.get("grpc-status-details-bin")):
        retryable = info.metadata.get("retryable") == "true"
        error = StentorError(info.reason, message, retryable=retryable, outcome_unknown=info.reason in _IN_DOUBT)
        until_ms = int(info.metadata.get("untilMs", "0"))
    elif reason := _REASONS_OF_PROXIES.get(cause.code()):
        error = StentorError(reason, message)
    else:
        reason = "BAD_CERTIFICATE" if any(words in message for words in _BAD_CERTIFICATE) else "UNAVAILABLE"
        error = StentorError(reason, message, retryable=True, outcome_unknown=not message.startswith(_NOT_CONNECTED))
    error.retry_after = _retry_after(until_ms, trailers.get("retry-after", ""))
    error.__cause__ = cause
    return error


def error_of_http(status: int, headers: Message, body: bytes) -> StentorError:
    """The refusal of a file request. One without a reason comes from a proxy."""
    try:
        found = json.loads(body)
        message, until_ms = str(found["message"]), int(found["details"][0]["debug"]["metadata"].get("untilMs", 0))
    except ValueError, LookupError, TypeError, AttributeError:
        message, until_ms = f"HTTP status {status}", 0
    if reason := headers.get("stentor-reason"):
        retryable = status in (423, 503) or reason == "WRONG_OFFSET"
        error = StentorError(reason, message, retryable=retryable, outcome_unknown=reason in _IN_DOUBT)
    elif status >= 500 or status in (408, 429):
        error = StentorError("UNAVAILABLE", message, retryable=True, outcome_unknown=True)
    else:
        error = StentorError({401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED"}.get(status, "MALFORMED"), message)
    error.retry_after = _retry_after(until_ms, headers.get("retry-after", ""))
    return error


def _retry_after(until_ms: int, asked: str | bytes) -> float:
    """`untilMs` is exact but depends on this machine's clock. `retry-after` is rounded up to seconds."""
    left = max(until_ms / 1000 - time.time(), 0.0)
    return min(max(left, int(asked) - 1), int(asked)) if asked.isdigit() else left


def _error_info(status: str | bytes | None) -> error_details_pb2.ErrorInfo | None:
    if not isinstance(status, bytes):
        return None
    info = error_details_pb2.ErrorInfo()
    try:
        details = status_pb2.Status.FromString(status).details
        return info if any(detail.Unpack(info) and info.domain == "stentor" for detail in details) else None
    except DecodeError:
        return None


def token_unavailable(cause: Exception) -> StentorError:
    error = StentorError("TOKEN_UNAVAILABLE", str(cause) or type(cause).__name__, retryable=True)
    error.__cause__ = cause
    return error
