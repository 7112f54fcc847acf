"""Stentor's SDK for an application's backend (docs/sdks/backends.md). `stentor.v1` has the API's messages."""

from ._answer import AnswerWriter, AsyncAnswerWriter
from ._async import AsyncBackend, AsyncClient, AsyncPresenceWatch, AsyncSubscription
from ._attempt import Attempt
from ._errors import StentorError
from ._signer import Signer
from ._sync import Backend, Client, PresenceWatch, Subscription
from ._webhook import WebhookEvent, WebhookVerifier

__all__ = [
    "AnswerWriter",
    "AsyncAnswerWriter",
    "AsyncBackend",
    "AsyncClient",
    "AsyncPresenceWatch",
    "AsyncSubscription",
    "Attempt",
    "Backend",
    "Client",
    "PresenceWatch",
    "Signer",
    "StentorError",
    "Subscription",
    "WebhookEvent",
    "WebhookVerifier",
]
