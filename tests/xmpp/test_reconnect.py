"""What users of other servers and clients have reported about reconnecting and signing in."""

import pytest
from wire import SM, condition
from world import until


def join(client, room, user, history=""):
    """Returns the subject, which ends a join."""
    muc = f"<x xmlns='http://jabber.org/protocol/muc'>{history}</x>"
    client.send(f"<presence to='{room}/{user.local}'>{muc}</presence>")
    return client.expect("message[@type='groupchat']/subject")


@pytest.mark.parametrize("resumable", [False, True])
def test_messages_to_a_dead_connection_arrive_in_order_on_the_next(ann, bob, resumable):
    conversation = ann.direct(bob)
    dead = bob.connect()
    dead.auto_ack = False
    if resumable:
        dead.enable_sm(resume=True)
    ann.say(conversation, "written to the socket")
    dead.expect("message/body")
    dead.drop()
    ann.say(conversation, "sent while away")
    client = bob.connect()
    assert [client.expect("message/body").findtext("body") for _ in range(2)] == [
        "written to the socket",
        "sent while away",
    ]


def test_a_client_that_miscounts_can_sign_in_again_and_loses_nothing(ann, bob):
    conversation = ann.direct(bob)
    client = bob.connect(sm=True)
    client.auto_ack = False
    ann.say(conversation, "hello")
    client.expect("message/body")
    client.send(f"<a xmlns='{SM}' h='377'/>")
    assert client.stream_error() == "undefined-condition"
    bob.connect(sm=True).expect("message/body[.='hello']")


def test_the_right_password_works_after_a_wrong_one(cluster, ann):
    client = cluster.dial("websocket").secure()
    assert [mechanism.text for mechanism in client.features.iter("mechanism")] == ["PLAIN"]
    assert condition(client.authenticate(ann.local, "wrong")) == "not-authorized"
    assert client.authenticate(ann.local, ann.token()).tag == "success"
    assert client.bind().startswith(f"{ann.jid}/")


def test_a_reloaded_page_resumes_its_session(ann, bob):
    conversation = ann.direct(bob)
    token = bob.token()
    page = bob.connect(transport="websocket", password=token)
    session = page.enable_sm(resume=True).get("id")
    page.websocket.close(1001)
    ann.say(conversation, "during the reload")
    reloaded = bob.login(transport="websocket", password=token)
    reloaded.handled = page.handled
    reloaded.send(f"<resume xmlns='{SM}' previd='{session}' h='{page.handled}'/>")
    reloaded.expect("resumed")
    reloaded.expect("message/body[.='during the reload']")


def test_a_rejoin_brings_missed_and_own_messages(cluster, ann, bob):
    conversation = ann.group(bob)
    room = cluster.room(conversation)
    first = bob.connect()
    join(first, room, bob)
    first.send(f"<message type='groupchat' to='{room}' id='own'><body>own</body></message>")
    first.expect("message/body[.='own']")
    first.drop()
    ann.say(conversation, "missed")
    second = bob.connect()
    second.send(f"<presence to='{room}/{bob.local}'/>")
    second.expect("presence[@type='unavailable']/x/status[@code='110']")
    join(second, room, bob)
    assert [second.expect("message/body").findtext("body") for _ in range(2)] == ["own", "missed"]


def test_a_rejoin_without_history_brings_what_was_in_flight(cluster, ann, bob):
    conversation = ann.group(bob)
    room = cluster.room(conversation)
    first = bob.connect(sm=True)
    join(first, room, bob)
    seq = ann.say(conversation, "confirmed")
    first.expect("message/body[.='confirmed']")

    def delivered():
        participants = ann.call("Conversations/ListParticipants", conversation=conversation)["participants"]
        first.sync()
        return any(it["user"] == bob.id and int(it.get("delivered", 0)) == seq for it in participants)

    until(delivered)
    first.auto_ack = False
    ann.say(conversation, "in flight")
    first.expect("message/body[.='in flight']")
    first.drop()
    second = bob.connect(sm=True)
    join(second, room, bob, "<history maxstanzas='0'/>")
    assert second.expect("message/body[.='in flight']").find("delay") is None


def test_an_old_subject_is_marked_as_old_on_each_join(cluster, ann, bob):
    conversation = ann.group(bob)
    ann.call("Conversations/Update", conversation=conversation, details={"title": "Tea", "description": "Tea"})
    subject = join(bob.connect(), cluster.room(conversation), bob)
    assert subject.findtext("subject") == "Tea" and subject.find("body") is None
    assert subject.find("delay") is not None or "/" not in subject.get("from")
