"""Stentor's SDK for an application's backend (docs/sdks/backends.md). `stentor.v1` has the API's messages."""

from ._async import AsyncBackend, AsyncClient, AsyncSubscription
from ._errors import StentorError
from ._signer import Signer
from ._sync import Backend, Client, Subscription
from ._webhook import WebhookEvent, WebhookVerifier

__all__ = [
    "AsyncBackend",
    "AsyncClient",
    "AsyncSubscription",
    "Backend",
    "Client",
    "Signer",
    "StentorError",
    "Subscription",
    "WebhookEvent",
    "WebhookVerifier",
]
