"""What other participants learn of an occupant's exits and nicknames."""

import contextlib
import json

from test_rooms import GONE, OWN, enter, join, of
from wire import condition


@contextlib.contextmanager
def signals(user, group):
    """The signals that a native device receives from now on."""
    with contextlib.closing(user.cluster.connect()) as connection:
        headers = {"Authorization": f"Bearer {user.token('native')}", "Content-Type": "application/json"}
        request = {"conversation": group, "withSignals": True}
        connection.request("POST", "/stentor.v1.Messages/Subscribe", json.dumps(request), headers)
        responses = map(json.loads, connection.getresponse())
        next(it for it in responses if it.get("upToDate"))
        yield (it["signal"] for it in responses if "signal" in it)


def test_a_hidden_user_exits_and_returns_without_a_signal(tea, ann, bob):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    bob.call("Presence/Set", hidden=True)
    a.expect(GONE, of(room, bob))
    with signals(ann, group) as received:
        b.send(f"<presence to='{room}/Robert'/>")
        assert condition(b.expect("presence[@type='error']")) == "not-acceptable"
        b.send(f"<presence to='{room}/{bob.id}' type='unavailable'/>")
        b.expect(GONE, OWN)
        join(b, room)
        b.sync()
        bob.call("Messages/Signal", conversation=group, contentType="text/plain")
        assert next(received)["contentType"] == "text/plain"


def test_a_nickname_ends_when_an_unavailable_client_joins_again(tea, ann, bob):
    _, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    b.send(f"<presence to='{room}/Robert'/>")
    a.expect(f"presence[@from='{room}/Robert']")
    b.send("<presence type='unavailable'/><presence/>")
    join(b, room)
    a.expect(GONE, f"presence[@from='{room}/Robert']/x/item[@nick='{bob.id}']")
