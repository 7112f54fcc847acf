"""A shop: it sends invoices, confirms checkouts while it has stock, and hears of payments.

See docs/features/payments.md.

STENTOR_URL=http://127.0.0.1:PORT BOT_TOKEN=… python3 examples/bots/shop/bot.py
"""

import base64
import json
import os
import sys
import time
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

Json = dict[str, Any]

INVOICE = {
    "title": "Green tea",
    "description": "A tin of 100 g",
    "currency": "EUR",
    "prices": [{"label": "Tea", "amount": 900}, {"label": "Shipping", "amount": 350}],
    "payload": "green-tea",
    "confirm": True,
}
STOCK = 1
# An update can come twice, so a shop keeps its orders by the payment's id. A real one keeps them in a database.
orders: set[tuple[str, str]] = set()


def call(method: str, **request: Any) -> Json:
    """Calls a method, and retries while the gateway is away or busy."""
    url = f"{os.environ['STENTOR_URL']}/stentor.v1.{method}"
    headers = {"authorization": f"Bearer {os.environ['BOT_TOKEN']}", "content-type": "application/json"}
    while True:
        try:
            with urlopen(Request(url, json.dumps(request).encode(), headers), timeout=60) as response:
                return dict(json.load(response))
        except (OSError, HTTPException) as error:
            if isinstance(error, HTTPError) and error.code not in (429, 503):
                raise RuntimeError(f"{method}: {error.read().decode()}") from None
            print(f"{method}: {error}; retrying", file=sys.stderr)
            time.sleep(1)


def send(update: Json, **content: str) -> None:
    call("Messages/Send", conversation=update["conversation"], clientId=f"update-{update['number']}", **content)


def handle(update: Json) -> None:
    kind, payment = update["kind"].removeprefix("BOT_UPDATE_KIND_"), update.get("payment", {})
    if kind == "MESSAGE":
        body = base64.b64encode(json.dumps(INVOICE).encode()).decode()
        send(update, contentType="application/vnd.stentor.invoice+json", body=body)
    elif kind == "CHECKOUT":
        refusal = "" if len(orders) < STOCK else "Sold out"
        call("Payments/Confirm", conversation=update["conversation"], payment=payment["id"], refusal=refusal)
    elif payment.get("status") == "PAYMENT_STATUS_PAID":
        orders.add((update["conversation"], payment["id"]))
        send(update, text="Thank you. Your tea is on its way.")
    elif payment.get("status") == "PAYMENT_STATUS_REFUNDED":
        orders.discard((update["conversation"], payment["id"]))
        send(update, text="Your order is cancelled.")


def main() -> None:
    call("Bots/SetCommands", commands=[{"name": "buy", "description": "Buy a tin of tea"}])
    print("ready", flush=True)
    after = "0"
    while True:
        # `after` confirms the updates that are done. The others come again after a restart.
        for update in call("Bots/GetUpdates", after=after, waitMs=50_000).get("updates", []):
            try:
                handle(update)
            except RuntimeError as error:
                # For example, the bot has been removed from the conversation.
                print(error, file=sys.stderr)
            after = update["number"]


if __name__ == "__main__":
    main()
