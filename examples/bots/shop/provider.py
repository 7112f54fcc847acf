"""A payment provider for trying things out: its page has a button that pays, and no money moves.

See docs/features/payments.md.

STENTOR_URL=http://127.0.0.1:PORT ADMIN_TOKEN=… python3 examples/bots/shop/provider.py
"""

import base64
import hmac
import html
import json
import os
import sys
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.error import HTTPError
from urllib.parse import parse_qs, urlsplit
from urllib.request import Request, urlopen

Json = dict[str, Any]

NAME = "Test provider"
# What Admin/SetPaymentProvider has returned.
settings: Json = {}


def post(path: str, body: bytes, headers: dict[str, str]) -> Json:
    request = Request(os.environ["STENTOR_URL"] + path, body, {"content-type": "application/json", **headers})
    with urlopen(request, timeout=30) as response:
        return dict(json.load(response))


def admin(method: str, **request: Any) -> Json:
    headers = {"authorization": f"Bearer {os.environ['ADMIN_TOKEN']}"}
    return post(f"/stentor.v1.Admin/{method}", json.dumps(request).encode(), headers)


def sign(text: bytes) -> bytes:
    return hmac.digest(base64.b64decode(settings["secret"].removeprefix("whsec_")), text, "sha256")


def verified(token: str) -> Json | None:
    """The claims of a checkout token, a JWT with HS256, if Stentor has signed it and it has not expired."""
    signed, _, signature = token.rpartition(".")
    if not hmac.compare_digest(base64.urlsafe_b64encode(sign(signed.encode())).rstrip(b"="), signature.encode()):
        return None
    claims = dict(json.loads(base64.urlsafe_b64decode(signed.partition(".")[2] + "==")))
    return claims if time.time() < claims["exp"] else None


def report(event: str, checkout: Json) -> None:
    """Tells Stentor of a payment or a refund. A real provider retries until it gets a final response."""
    # One charge per payment, however often its page is opened.
    charge = uuid.uuid5(uuid.NAMESPACE_URL, f"{checkout['conversation']}/{checkout['payment']}").hex
    terms = {name: checkout[name] for name in ("conversation", "payment", "amount", "currency")}
    body = json.dumps({"type": event, "charge": charge, **terms}).encode()
    message, now = uuid.uuid4().hex, str(int(time.time()))
    signature = base64.b64encode(sign(f"{message}.{now}.".encode() + body)).decode()
    headers = {"webhook-id": message, "webhook-timestamp": now, "webhook-signature": f"v1,{signature}"}
    post(settings["callbackPath"], body, headers)


class Page(BaseHTTPRequestHandler):
    def checkout(self) -> Json | None:
        checkout = verified(parse_qs(urlsplit(self.path).query).get("checkout", [""])[0])
        if checkout is None:
            self.send_error(403, "The checkout is not valid")
        return checkout

    def show(self, checkout: Json, status: str, button: str) -> None:
        text = html.escape(f"{checkout['title']}, {checkout['amount']} minor units of {checkout['currency']}: {status}")
        form = f'<form method="post"><button name="action" value="{button}">{button}</button></form>' if button else ""
        self.send_response(200)
        self.send_header("content-type", "text/html; charset=utf-8")
        self.end_headers()
        self.wfile.write(f'<!doctype html><html lang="en"><title>{NAME}</title><p>{text}</p>{form}'.encode())

    def do_GET(self) -> None:
        if checkout := self.checkout():
            self.show(checkout, "open", "Pay")

    def do_POST(self) -> None:
        is_refund = self.rfile.read(min(int(self.headers.get("content-length", "0")), 64)) == b"action=Refund"
        if checkout := self.checkout():
            try:
                report("payment.refunded" if is_refund else "payment.paid", checkout)
                self.show(checkout, "refunded" if is_refund else "paid", "" if is_refund else "Refund")
            except HTTPError as error:
                self.show(checkout, f"refused with {error.headers['stentor-reason']}", "")

    def log_message(self, *_: Any) -> None:
        """Addresses hold checkout tokens, so they are not logged."""


def main() -> None:
    present = admin("GetPaymentProvider")
    if present.get("checkoutUrl") and present.get("name") != NAME:
        sys.exit("The app has another payment provider, which this example does not replace.")
    server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8091"))), Page)
    url = f"http://127.0.0.1:{server.server_port}/"
    settings.update(admin("SetPaymentProvider", name=NAME, checkoutUrl=url, newSecret=True))
    print("ready", url, flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
