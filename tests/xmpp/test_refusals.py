"""Nothing is accepted and then ignored: the room form, hints, the app's policy, and stanzas without a route."""

import base64
import json

import pytest
from support.cluster import ApiError
from test_contacts import forge, png
from test_messages import said, send, texts
from test_pep import profile, publish_avatar, publish_nick
from test_rooms import DISCO, GONE, MUC, admin, configure, enter, features, join, of, roles, shown
from wire import condition
from world import until

HINTS = "xmlns='urn:xmpp:hints'"
RESTRICTIONS = [
    f"<no-store {HINTS}/>",
    f"<no-permanent-store {HINTS}/>",
    f"<no-copy {HINTS}/>",
    "<private xmlns='urn:xmpp:carbons:2'/>",
    "<amp xmlns='http://jabber.org/protocol/amp'><rule condition='deliver' action='drop' value='stored'/></amp>",
    "<headers xmlns='http://jabber.org/protocol/shim'><header name='Store'>false</header></headers>",
    "<securitylabel xmlns='urn:xmpp:sec-label:0'/>",
]
TIMER = "<ephemeral xmlns='urn:xmpp:ephemeral:0' timer='3600'/>"
# What each client sets in the form of a new group, if the form has the field.
GROUP = {"persistentroom": 1, "membersonly": 1, "whois": "anyone", "publicroom": 0, "allowinvites": 0}
CLIENTS = {
    "Conversations": GROUP | {"changesubject": 0, "enablearchiving": 1},
    "Monal": GROUP | {"enablelogging": 0, "getmemberlist": "participant", "moderatedroom": 0},
    "Gajim": GROUP | {"allowinvites": 1, "allowpm": "anyone", "changesubject": 1, "passwordprotectedroom": 0},
}


def error(client, name):
    return condition(client.expect(f"*[@id='{name}'][@type='error']"))


def attempt(client, kind, to, payload="", attributes=""):
    """The condition with which a stanza is refused."""
    client.send(f"<{kind} id='try' to='{to}' {attributes}>{payload}</{kind}>")
    return error(client, "try")


def room_form(client, room):
    fields = client.get(f"<query xmlns='{MUC}#owner'/>", room).iter("field")
    values = {it.get("var"): it.findtext("value") or "" for it in fields if it.get("var") != "FORM_TYPE"}
    return {name.removeprefix("muc#roomconfig_"): value for name, value in values.items()}


@pytest.mark.parametrize("client", CLIENTS)
def test_usual_clients_create_a_group(cluster, ann, client):
    room, a = cluster.room(f"new-{ann.id}"), ann.connect()
    join(a, room)
    offered = room_form(a, room)
    assert {"persistentroom", "whois", "moderatedroom", "passwordprotectedroom"} <= offered.keys()
    a.result(configure(a, room, **offered | CLIENTS[client]))
    info = a.get(f"<query xmlns='{DISCO}#info'/>", room)
    assert {"muc_nonanonymous", "muc_membersonly", "muc_persistent", "muc_hidden"} <= features(info)
    assert info.findtext(".//field[@var='muc#roomconfig_whois']/value") == "anyone"


def test_a_field_of_the_room_form_holds_or_refuses_the_form(tea, ann, bob):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    for fields in [
        {"persistentroom": 0},
        {"whois": "moderators"},
        {"passwordprotectedroom": 1},
        {"enablearchiving": 0},
        {"allowpm": "none"},
        {"maxusers": 10},
        {"getmemberlist": "moderator"},
        {"getmemberlist": ""},
        {"presencebroadcast": "moderator"},
        {"presencebroadcast": ""},
        {"roomowners": bob.jid},
        {"publicroom": 1},
        {"membersonly": 0, "publicroom": 0},
        {"membersonly": 0, "enablelogging": 0},
    ]:
        assert condition(configure(a, room, roomname="Changed", **fields)) == "not-acceptable", fields
    assert "details" not in shown(ann, group) and not shown(ann, group)["permissions"].get("public")
    a.result(configure(a, room, **room_form(a, room) | {"moderatedroom": 1, "membersonly": 0}))
    assert error(b, send(b, room, "hello")) == "forbidden"
    assert [room_form(a, room)[name] for name in ("moderatedroom", "publicroom")] == ["1", "1"]
    a.result(configure(a, room, **room_form(a, room) | {"moderatedroom": 0, "membersonly": 1}))
    send(b, room, "hello")
    a.expect(said("hello"))
    assert not shown(ann, group)["permissions"].get("public")


def test_a_role_that_would_not_hold_as_asked_is_refused(tea, ann, bob):
    group, room = tea
    a = enter(ann, room)
    enter(bob, room)
    a.expect(of(room, bob))

    def is_refused(role):
        before = roles(ann, group)
        response = admin(a, room, f"nick='{bob.id}' role='{role}'")
        return response.get("type") == "error" and condition(response) == "not-allowed" and roles(ann, group) == before

    assert is_refused("moderator")
    a.result(configure(a, room, moderatedroom=1))
    assert is_refused("participant")
    a.result(admin(a, room, f"jid='{bob.jid}' affiliation='admin'"))
    a.result(admin(a, room, f"nick='{bob.id}' role='moderator'"))
    assert is_refused("participant")


def test_a_room_password_is_refused(cluster, tea, ann, user):
    a, dave, password = ann.connect(), user("dave"), "<password>secret</password>"
    room = cluster.room(f"locked-{ann.id}")
    assert attempt(a, "presence", f"{room}/ann", f"<x xmlns='{MUC}'>{password}</x>") == "not-acceptable"
    invitation = f"<x xmlns='{MUC}#user'><invite to='{dave.jid}'/>{password}</x>"
    assert attempt(a, "message", tea[1], invitation) == "not-acceptable"
    assert ann.conversations() == [tea[0]] and dave.id not in roles(ann, tea[0])


def test_a_message_that_must_not_be_stored_or_copied_is_refused(tea, ann, bob, user):
    (group, room), chat, dave = tea, ann.direct(bob), user("dave")
    a, b, no_store = enter(ann, room), bob.connect(), RESTRICTIONS[0]
    first = send(a, bob.jid, "kept", f"<store {HINTS}/>")
    b.expect(said("kept"))
    replace = f"<replace xmlns='urn:xmpp:message-correct:0' id='{first}'/>"
    refused = [(bob.jid, "secret", hint) for hint in [*RESTRICTIONS, replace + no_store, replace + TIMER]]
    for to, body, extra in [*refused, (room, "secret", no_store), (room, None, f"<subject>secret</subject>{no_store}")]:
        assert error(a, send(a, to, body, extra)) == "feature-not-implemented", extra
    assert "secret" not in str(ann.history(chat) + ann.history(group))

    hints = "".join(RESTRICTIONS[:4])
    send(a, bob.jid, extra=f"<composing xmlns='http://jabber.org/protocol/chatstates'/>{hints}")
    b.expect("message/composing")
    send(b, ann.jid, extra=f"<displayed xmlns='urn:xmpp:chat-markers:0' id='{first}'/>{hints}")
    a.expect("message/displayed")
    a.send(f"<message to='{dave.jid}/phone'><x xmlns='jabber:x:conference' jid='{room}'/>{hints}</message>")
    a.absent("message[@type='error']")
    assert dave.id in roles(ann, group)


def test_a_timer_makes_a_message_vanish(ann, bob):
    chat, a, b = ann.direct(bob), ann.connect(), bob.connect()
    send(a, bob.jid, "soon gone", TIMER)
    b.expect(said("soon gone"), "message/ephemeral[@timer='3600']")
    assert bob.history(chat, messagesOnly=True)[0]["vanishAfterReadMs"] == "3600000"


def test_other_requests_for_privacy_are_refused(cluster, ann, bob):
    a, prefs = ann.connect(), "<prefs xmlns='urn:xmpp:mam:2' default='{}'><never>{}</never></prefs>"
    a.set(prefs.format("always", ""))
    for request in [
        prefs.format("never", ""),
        prefs.format("roster", ""),
        prefs.format("always", f"<jid>{bob.jid}</jid>"),
        "<query xmlns='jabber:iq:privacy'><active name='invisible'/></query>",
        "<invisible xmlns='urn:xmpp:invisible:1'/>",
        "<vCard xmlns='vcard-temp'><FN>Secret</FN><CLASS><PRIVATE/></CLASS></vCard>",
    ]:
        assert a.iq("set", request).get("type") == "error", request
    a.send("<presence id='hide' type='invisible'/>")
    assert error(a, "hide") == "bad-request" and profile(ann) == {}


def test_what_has_no_route_gets_an_error(cluster, tea, ann, bob):
    a, payload = enter(ann, tea[1]), "<propose xmlns='urn:xmpp:jingle-message:0' id='1'/>"
    for to in ("bob@other.example", f"pubsub.{cluster.domain}", f"x@{cluster.uploads}"):
        for kind, attributes in (("message", ""), ("presence", ""), ("iq", "type='get'")):
            assert attempt(a, kind, to, payload, attributes) == "remote-server-not-found"
    for to in (cluster.domain, cluster.rooms, cluster.uploads, f"{ann.jid}/other", f"{bob.jid}/No Device"):
        for kind, attributes in (("message", ""), ("presence", ""), ("iq", "type='get'")):
            assert attempt(a, kind, to, payload, attributes) == "service-unavailable", (kind, to)
    for to in (ann.jid, bob.jid, f"{bob.jid}/Stentor"):
        assert attempt(a, "message", to, payload) == "service-unavailable"
    assert attempt(a, "message", tea[1], payload, "type='groupchat'") == "feature-not-implemented"
    assert attempt(a, "presence", tea[1], "", "type='subscribe'") == "bad-request"
    assert attempt(a, "presence", cluster.domain, "", "type='subscribe'") == "service-unavailable"
    a.send(f"<presence to='{bob.jid}' type='probe'/><message to='{cluster.domain}' type='error'/>")
    a.expect(f"presence[@from='{bob.jid}'][@type='unavailable']")
    a.absent("*[@type='error']")


def is_refused(call):
    try:
        call()
    except ApiError:
        return True
    return False


@pytest.fixture
def word_filter(cluster, user):
    """Blocks the word `darn` until the test ends."""

    def set_words(words):
        cluster.admin("Admin/PutWordFilter", filter={"name": "rude", "words": words})
        until(lambda: is_refused(lambda: user().call("Users/UpdateProfile", profile={"name": "darn"})) == bool(words))

    set_words(["darn"])
    yield
    set_words([])


def test_word_filters_hold_for_every_text(cluster, tea, ann, bob, user, word_filter):
    (group, room), chat, dave = tea, ann.direct(bob), user("dave")
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    slot = "<request xmlns='urn:xmpp:http:upload:0' filename='darn.txt' size='1'/>"
    responses = [
        a.iq("set", "<vCard xmlns='vcard-temp'><FN>darn</FN></vCard>"),
        publish_nick(a, "darn"),
        configure(a, room, roomname="darn"),
        a.iq("get", slot, cluster.uploads),
        a.iq("set", "<note xmlns='urn:example:note' title='darn'/>", b.jid),
    ]
    for kind, address, payload in [
        ("presence", f"to='{room}/darn'", ""),
        ("presence", "", "<status>darn</status>"),
        ("presence", f"to='{bob.jid}'", "<status>darn</status>"),
        ("message", f"to='{b.jid}'", "<note xmlns='urn:example:note'>darn</note>"),
        ("message", f"to='{room}' type='groupchat'", "<subject>darn</subject>"),
        (
            "message",
            f"to='{room}'",
            f"<x xmlns='{MUC}#user'><invite to='{dave.jid}'><reason>darn</reason></invite></x>",
        ),
        ("message", f"to='{dave.jid}'", f"<x xmlns='jabber:x:conference' jid='{room}' reason='darn'/>"),
    ]:
        a.send(f"<{kind} id='try' {address}>{payload}</{kind}>")
        responses.append(a.expect("*[@id='try'][@type='error']"))
    assert [it.findtext("error/reason") for it in responses] == ["WORD_BLOCKED"] * len(responses)
    assert bob.id in roles(ann, group) and dave.id not in roles(ann, group)

    for name in ("darn", "fine"):
        forge(ann, chat, bob, f"<iq xmlns='jabber:client' id='{name}' type='set'><a xmlns='urn:a'>{name}</a></iq>")
    b.expect("iq[@id='fine']")
    b.absent("iq[@id='darn']")
    for text in ("one", "darn", "two"):
        send(a, bob.jid, text)
    until(lambda: texts(bob, chat) == ["one", "two"])

    a.result(admin(a, room, f"nick='{bob.id}' role='none'", "said darn"))
    for client in (a, b):
        assert client.expect(of(room, bob), "*/x/status[@code='307']").find("x/item/reason") is None
    a.result(admin(a, room, f"jid='{bob.jid}' affiliation='outcast'", "said darn"))


def test_only_the_backend_names_users_if_the_policy_says_so(tea, ann, bob, user, policy):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    b.expect(of(room, ann))
    policy(backendWrittenFields=["@name", "@picture"])
    until(lambda: is_refused(lambda: user().call("Users/UpdateProfile", profile={"name": "Any"})))
    assert condition(publish_nick(a, "Boss")) == condition(publish_avatar(a, png(8))[1]) == "forbidden"
    assert attempt(a, "presence", f"{room}/Boss") == "not-acceptable"
    for body in ({"nick": "Boss"}, {"exit": "normal"}):
        encoded = base64.b64encode(json.dumps(body).encode()).decode()
        ann.call(
            "Messages/Signal", conversation=group, contentType="application/vnd.stentor.occupant+json", body=encoded
        )
    assert b.expect(GONE, of(room, ann)).find("x/item").get("nick") is None
