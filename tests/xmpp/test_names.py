"""Display names, mentions and a bot's buttons."""

import json
import re
import uuid

import pytest
from support.cluster import ApiError
from test_messages import said, send, texts
from test_rooms import GONE, admin, bookmarks, codes, enter, join, roles
from wire import condition
from world import User, until


def named(cluster, name):
    """A user with an opaque id."""
    user = User(cluster, str(uuid.uuid4()))
    user.call("Users/UpdateProfile", profile={"name": name})
    return user


def nick(stanza):
    return stanza.get("from").partition("/")[2]


def reference(begin, end, jid):
    uri = "xmpp:" + jid.replace("%", "%25")
    return f"<reference xmlns='urn:xmpp:reference:0' type='mention' begin='{begin}' end='{end}' uri='{uri}'/>"


def mentions(user, conversation, count):
    """The mentioned words and users of the message with this number."""
    event = until(lambda: user.history(conversation, messagesOnly=True)[count - 1 :])[0]
    text = event["text"].encode()
    spans = [(it.get("start", 0), it["length"], it.get("value")) for it in event.get("entities", [])]
    return [(text[start : start + length].decode(), value) for start, length, value in spans]


def test_opaque_ids_speak_by_name_and_nobody_takes_anothers(cluster, ann, bob):
    kim, twin, poser = named(cluster, "Kim Lee"), named(cluster, "Kim Lee"), named(cluster, ann.id)
    bob.call("Users/UpdateProfile", profile={"name": "Bob B."})
    group = ann.group(kim, twin, poser, bob)
    room = cluster.room(group)
    kim.say(group, "kim")
    a = enter(ann, room)
    for text, user in (("twin", twin), ("poser", poser), ("bob", bob)):
        user.say(group, text)
    heard = {text: a.expect(said(text)) for text in ("kim", "twin", "poser", "bob")}
    nicks = {text: nick(message) for text, message in heard.items()}
    assert nicks["kim"].startswith("Kim Lee • ") and nicks["twin"].startswith("Kim Lee • ")
    assert len({*nicks.values(), ann.id}) == 5
    assert (nicks["bob"], heard["bob"].findtext("nick")) == (bob.id, "Bob B.")
    for name, expected in ((nicks["kim"], "not-acceptable"), ("kim lee", "conflict")):
        a.send(f"<presence to='{room}/{name}'/>")
        assert condition(a.expect("presence[@type='error']")) == expected

    a.send(f"<message to='{room}/{nicks['kim']}' type='chat'><body>psst</body></message>")
    until(lambda: len(kim.conversations()) == 2 and texts(kim, ann.direct(kim)) == ["psst"])
    a.result(admin(a, room, f"nick='{nicks['twin']}' role='visitor'"))
    a.result(admin(a, room, f"nick='{poser.id}' role='visitor'"))
    assert [roles(ann, group)[it.id] for it in (kim, twin, poser)] == ["writer", "reader", "reader"]


def test_an_occupant_follows_its_profile(cluster, ann):
    kim = named(cluster, "Kim")
    room = cluster.room(ann.group(kim))
    a, k = enter(ann, room), kim.connect()
    bookmarked = bookmarks(k)[room].findtext("nick")
    assert nick(join(k, room)) == bookmarked
    a.expect(f"presence[@from='{room}/{bookmarked}']/nick[.='Kim']")
    kim.call("Users/UpdateProfile", profile={"name": "Kimberly"})
    renamed = bookmarked.replace("Kim", "Kimberly")
    for client in (a, k):
        assert 303 in codes(client.expect(GONE, f"*[@from='{room}/{bookmarked}']/x/item[@nick='{renamed}']"))
        client.expect(f"presence[@from='{room}/{renamed}']/nick[.='Kimberly']")


def test_a_contact_request_has_the_name(cluster, ann):
    named(cluster, "Kim").call("Users/RequestContact", user=ann.id)
    ann.connect().expect("presence[@type='subscribe']/nick[.='Kim']")


def test_mentions_count_code_points_in_both_directions(cluster, ann, user):
    bob = user("Bob")
    group = ann.group(bob)
    room = cluster.room(group)
    a, b = enter(ann, room), enter(bob, room)
    name = send(a, room, "/me 🍵 für @bob", reference(10, 14, bob.jid) + reference(90, 99, ann.jid))
    assert mentions(bob, group, 1) == [("@bob", bob.id)]
    heard = b.expect("message/reference")
    assert [heard.find("reference").get(it) for it in ("begin", "end")] == ["10", "14"]
    assert heard.find("reference").get("uri") == "xmpp:" + bob.jid.replace("%", "%25")

    quote = "<fallback xmlns='urn:xmpp:fallback:0' for='urn:xmpp:reply:0'><body start='0' end='6'/></fallback>"
    reply = f"<reply xmlns='urn:xmpp:reply:0' id='{heard.find('stanza-id').get('id')}'/>{quote}"
    send(b, room, "> 🍵 @\nÅnn!", reply + reference(4, 5, bob.jid) + reference(6, 9, f"{room}/{ann.id}"))
    assert mentions(bob, group, 2) == [("Ånn", ann.id)]
    send(b, room, f"{ann.id}: tea?")
    assert mentions(bob, group, 3) == [(ann.id, ann.id)]
    send(b, room, "note: tea")
    assert mentions(bob, group, 4) == []
    send(a, room, "/me é all", f"<replace xmlns='urn:xmpp:message-correct:0' id='{name}'/>" + reference(6, 9, room))
    b.expect("message/replace", f"message/reference[@begin='6'][@end='9'][@uri='xmpp:{room}']")


def test_a_resend_is_stored_once_although_its_nickname_is_no_longer_known(tea, ann, bob):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    b.send(f"<presence to='{room}/bobby'/>")
    a.expect(f"presence[@from='{room}/bobby']")
    name = send(a, room, "bobby: tea?")
    assert mentions(bob, group, 1) == [("bobby", bob.id)]
    a.drop()
    a = enter(ann, room)
    send(a, room, "bobby: tea?", name=name)
    a.close()
    assert texts(bob, group) == ["bobby: tea?"]


@pytest.mark.parametrize("in_room", [False, True])
def test_a_bots_buttons_are_shown_and_pressed(cluster, ann, user, in_room):
    bot = user("bot")
    token = cluster.admin("Admin/CreateBot", user=bot.id)["token"]
    until(lambda: is_accepted(cluster, token))
    kind = "CONVERSATION_KIND_GROUP" if in_room else "CONVERSATION_KIND_DIRECT"
    chat = ann.call("Conversations/Create", kind=kind, participants=[bot.id])["conversation"]
    to = cluster.room(chat) if in_room else bot.jid
    a = enter(ann, to) if in_room else ann.connect()

    def fields(*buttons):
        return {"stentor.buttons": json.dumps({"rows": [buttons]})}

    def call(method, **request):
        return cluster.call(token, method, **request)

    def presses():
        return [it for it in call("Bots/GetUpdates").get("updates", []) if it["kind"] == "BOT_UPDATE_KIND_PRESS"]

    first = fields({"text": "Log", "url": "https://ci.example/7"}, {"text": "Approve", "data": "yes"})
    keyboard = {"stentor.keyboard": json.dumps({"rows": [[{"text": "Later"}]]})}
    seq = call("Messages/Send", conversation=chat, text="Release?", fields=first | keyboard)["seq"]
    shown = a.expect("message/response")
    assert shown.findtext("body") == f"Release?\n[Log] https://ci.example/7\n[Approve] send !{seq}.1\n[Later]"
    assert [it.get("value") for it in shown.iter("response")] == [f"!{seq}.1", "Later"]
    send(a, to, f"!{seq}.1")
    (press,) = until(presses)
    assert (press["data"], press["user"]) == ("yes", ann.id)
    call("Bots/Answer", conversation=chat, user=ann.id, update=press["number"], text="Approved")
    a.expect("message/body", where=lambda it: it.findtext("body").endswith("Approved"))

    call("Messages/Edit", conversation=chat, seq=seq, text="Sure?", fields=fields({"text": "Undo", "data": "undo"}))
    code = re.search(r"!\d+\.1", a.expect("message/replace").findtext("body"))[0]
    a.expect(f"message[@id='{send(a, to, f'!{seq}.1')}']/error/reason[.='UNKNOWN_BUTTON']")
    send(a, to, code)
    until(lambda: [it["data"] for it in presses()] == ["yes", "undo"])
    a.set("<query xmlns='urn:xmpp:mam:2'/>", to if in_room else None)
    assert {it.find(".//response").get("value") for it in a.take("message/result//response")} == {code}
    send(a, to, "!1.1")
    until(lambda: texts(ann, chat) == ["Sure?", "!1.1"])


def is_accepted(cluster, token):
    try:
        return cluster.call(token, "Bots/GetMe")
    except ApiError:
        return None


def test_only_a_bot_has_buttons(ann, bob):
    buttons = json.dumps({"rows": [[{"text": "Bank", "url": "https://evil.example"}]]})
    bob.say(bob.direct(ann), "hi", fields={"stentor.buttons": buttons})
    assert ann.connect().expect("message/body").findtext("body") == "hi"
