"""No payment begins with a seller who cannot deliver, and one that has begun is still recorded."""

import base64
import hmac
import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.cluster import until
from world import INVOICE

numbers = itertools.count()


class Sale:
    """An invoice of a new seller in a new group."""

    def __init__(self, world, people, by_admin=False, **terms):
        self.world, self.admin, (self.owner, self.payer) = world, world.admin, people
        name = f"seller{next(numbers)}"
        self.seller = world.user(name, "--admin") if by_admin else world.bot(name)
        self.group = self.owner.group(self.payer, self.seller)
        self.here = {"conversation": self.group}
        self.seq = self.seller.invoice(self.group, **terms)

    def checkout(self):
        return self.payer.outcome("Payments/Checkout", **self.here, seq=self.seq)

    def restrict(self, who, kind):
        self.owner("Conversations/Restrict", **self.here, user=who.name, restriction=f"RESTRICTION_{kind}")

    def administer(self, method, **request):
        return self.admin(f"Admin/{method}", user=self.seller.name, **request)

    def erase(self, after=None):
        if after := self.administer("EraseUser", after=after).get("next"):
            self.erase(after)

    def callback(self, payment):
        report = {"type": "payment.paid", "payment": payment, "amount": 900, "currency": "EUR", "charge": "a"}
        body, now = json.dumps(report | self.here).encode(), int(time.time())
        key = base64.b64decode(self.world.provider["secret"].removeprefix("whsec_"))
        signature = base64.b64encode(hmac.digest(key, f"id.{now}.".encode() + body, "sha256")).decode()
        headers = {"webhook-id": "id", "webhook-timestamp": str(now), "webhook-signature": f"v1,{signature}"}
        return self.world.http(self.world.provider["callbackPath"], body, headers)[0]


REFUSED = "CHECKOUT_REFUSED"
CHANGES = {
    "suspended": (lambda it: it.administer("SuspendUser"), REFUSED),
    "disabled": (lambda it: it.administer("UpdateBot", disabled=True), REFUSED),
    "without the scope": (lambda it: it.administer("UpdateBot", scopes=["BOT_SCOPE_SEND"]), REFUSED),
    "removed": (lambda it: it.administer("RemoveBot"), REFUSED),
    "erased": (Sale.erase, "UNKNOWN_EVENT"),
    "left": (lambda it: it.seller("Conversations/RemoveParticipant", **it.here, user=it.seller.name), REFUSED),
    "banned": (lambda it: it.restrict(it.seller, "BAN"), REFUSED),
    "muted": (lambda it: it.restrict(it.seller, "MUTE"), REFUSED),
    "blocked": (lambda it: it.payer("Users/Block", user=it.seller.name), REFUSED),
    "blocking": (lambda it: it.seller("Users/Block", user=it.payer.name), REFUSED),
    "invoice deleted": (lambda it: it.owner("Messages/Delete", **it.here, seq=it.seq), "UNKNOWN_EVENT"),
    "payer muted": (lambda it: it.restrict(it.payer, "MUTE"), "MUTED"),
    "payer banned": (lambda it: it.restrict(it.payer, "BAN"), "NOT_A_PARTICIPANT"),
}


@pytest.fixture(scope="module")
def people(world):
    return world.user("owner"), world.user("payer")


@pytest.mark.parametrize(
    ("change", "by_admin"), [*((name, False) for name in CHANGES), ("suspended", True), ("payer muted", True)]
)
def test_checkouts_end_and_an_open_payment_is_still_recorded(world, people, change, by_admin):
    sale, (apply, expected) = Sale(world, people, by_admin, repeatable=True), CHANGES[change]
    payment = sale.payer("Payments/Checkout", **sale.here, seq=sale.seq)["payment"]["id"]
    apply(sale)
    # A gateway that knows a later bot has the change too.
    world.bot(f"marker{next(numbers)}")
    assert sale.checkout() == expected
    assert sale.callback(payment) == "ok"
    (recorded,) = sale.admin("Payments/List", **sale.here, seq=sale.seq)["payments"]
    assert recorded["status"] == "PAYMENT_STATUS_PAID"


@pytest.mark.parametrize(
    ("change", "confirmation", "checkout"),
    [
        (None, "ok", "ok"),
        ("muted", "MUTED", REFUSED),
        ("invoice deleted", "UNKNOWN_EVENT", REFUSED),
        ("blocked", "ok", REFUSED),
        ("payer banned", "ok", "NOT_A_PARTICIPANT"),
    ],
)
def test_a_change_while_the_seller_decides(world, people, change, confirmation, checkout):
    sale = Sale(world, people, confirm=True)

    def asked():
        updates = sale.seller("Bots/GetUpdates").get("updates", [])
        return next((update["payment"]["id"] for update in updates if "payment" in update), None)

    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(sale.checkout)
        request = sale.here | {"payment": until(asked)}
        if change:
            CHANGES[change][0](sale)
        assert sale.seller.outcome("Payments/Confirm", **request) == confirmation
        if confirmation != "ok":
            # The seller's refusal spares the payer the timeout.
            sale.owner("Conversations/Restrict", **sale.here, user=sale.seller.name, restriction=2, lift=True)
            sale.seller("Payments/Confirm", **request, refusal="Sold out")
        assert waiting.result() == checkout


def test_an_invoice_is_neither_edited_nor_copied_nor_forwarded(world, people):
    sale = Sale(world, people)
    (invoice,) = sale.payer("Messages/History", **sale.here, seqs=[sale.seq])["events"]
    copy = sale.here | {"contentType": INVOICE, "body": invoice["body"]}
    own = sale.payer("Messages/Send", **sale.here, text="mine")["seq"]
    assert sale.seller.outcome("Messages/Edit", **copy, seq=sale.seq) == "BAD_CARD"
    assert sale.payer.outcome("Messages/Edit", **copy, seq=own) == "BAD_CARD"
    assert sale.payer.outcome("Messages/Send", **copy) == "PERMISSION_DENIED"
    assert (
        sale.payer.outcome("Messages/Schedule", message=copy, atMs=int(time.time() + 60) * 1000) == "PERMISSION_DENIED"
    )
    assert sale.checkout() == "ok"
    sale.seq = sale.seller.invoice(sale.group, {"stentor.forwarded_from": "shop"})
    assert sale.checkout() == REFUSED
