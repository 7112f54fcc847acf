"""An XMPP client has the rate limits of its user, and loses nothing to them."""

import time

from support.cluster import ApiError
from test_rooms import GONE, OWN, enter, join, knock, of, shown
from wire import TIMEOUT_S, condition
from world import until

RETRIES_S = 8


def is_limited(call):
    try:
        call(), call()
    except ApiError as error:
        assert error.reason == "RATE_LIMITED"
        return True
    return False


def test_sends_above_the_rate_are_stored_late_and_in_order(tea, ann, bob, carol, policy):
    group, _ = tea
    chat, client = ann.direct(bob), ann.connect()
    policy(userRates={"sends": {"perMinute": 240, "burst": 1}})
    until(lambda: is_limited(lambda: carol.say(group, "probe")))
    texts, began = [str(number) for number in range(6)], time.monotonic()
    for text in texts:
        client.send(f"<message type='chat' to='{bob.jid}' id='m{text}'><body>{text}</body></message>")

    def stored():
        return [event["text"] for event in bob.history(chat) if "text" in event]

    until(lambda: texts[-1] in stored())
    assert stored() == texts and time.monotonic() - began > 1
    client.absent("message[@type='error']")


def test_a_join_waits_for_the_rate_of_calls(tea, ann, bob, carol, policy):
    group, room = tea
    ann.say(group, "earlier")
    enter(ann, room)
    until(lambda: "PRESENCE_STATE_ONLINE" in str(bob.call("Presence/Get", conversations=[group])))
    client = bob.connect(presence=False)
    policy(userRates={"calls": {"perMinute": 300, "burst": 1}})
    until(lambda: is_limited(lambda: shown(carol, group)))
    knock(client, room)
    first = client.expect(where=lambda stanza: room in stanza.get("from", ""))
    assert first.get("from") == f"{room}/{ann.id}"
    client.expect("message/body[.='earlier']")


def test_a_return_is_seen_after_a_refused_join(tea, ann, bob, carol, policy):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    b.send(f"<presence to='{room}/{bob.id}' type='unavailable'/>")
    b.expect(GONE, OWN)
    a.expect(GONE, of(room, bob))
    # The join's first call passes, and its second one is refused.
    policy(userRates={"calls": {"perMinute": 1, "burst": 1}})
    until(lambda: is_limited(lambda: shown(carol, group)))
    knock(b, room)
    assert condition(b.expect("presence[@type='error']", timeout=RETRIES_S + TIMEOUT_S)) == "resource-constraint"
    policy()
    until(lambda: not is_limited(lambda: shown(carol, group)))
    a.absent(of(room, bob))
    join(b, room)
    assert a.expect(of(room, bob)).get("type") is None
