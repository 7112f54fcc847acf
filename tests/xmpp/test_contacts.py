"""Roster, subscriptions, presence, blocking, vCards, service discovery, and stanzas between clients."""

import base64
import hashlib
import os
import struct
import zlib

import pytest
from support.cluster import ApiError
from wire import condition
from world import until

ROSTER = "<query xmlns='jabber:iq:roster'/>"
BLOCKLIST = "<blocklist xmlns='urn:xmpp:blocking'/>"
INFO = "http://jabber.org/protocol/disco#info"
PING = "<ping xmlns='urn:xmpp:ping'/>"
QUERY = "<query xmlns='urn:example:query'/>"
VCARD = "<vCard xmlns='vcard-temp'/>"


def befriend(first, second):
    first.cluster.admin("Users/RequestContact", owner=first.id, user=second.id, accepted=True)
    until(lambda: contacts(second).get(first.id) == contacts(first).get(second.id) == "CONTACT")


def contacts(user):
    found = user.call("Users/ListContacts").get("contacts", [])
    return {entry["user"]: entry["state"].removeprefix("CONTACT_STATE_") for entry in found}


def roster(client):
    return {item.get("jid"): item.get("subscription") for item in client.get(ROSTER).iter("item")}


def pushed(client, user, subscription):
    path = f"query/item[@jid='{user.jid}'][@subscription='{subscription}']"
    push = client.expect(f"iq[@type='set']/{path}")
    assert push.get("from") is None
    return push.find(path)


def roster_set(client, jid, attributes=""):
    return client.iq("set", f"<query xmlns='jabber:iq:roster'><item jid='{jid}' {attributes}/></query>")


def presence_of(user):
    return f"presence[@from='{user.jid}/Stentor']"


def available(client, user, show=None, status=None):
    def fits(stanza):
        return (stanza.get("type"), stanza.findtext("show"), stanza.findtext("status")) == (None, show, status)

    return client.expect(presence_of(user), where=fits)


def unavailable(client, user):
    return client.expect(f"{presence_of(user)}[@type='unavailable']")


def status(user):
    own = user.call("Presence/Get", users=[user.id])["users"][0]
    return own["state"].removeprefix("PRESENCE_STATE_"), own.get("text", "")


def blocking(name, *jids):
    return f"<{name} xmlns='urn:xmpp:blocking'>" + "".join(f"<item jid='{jid}'/>" for jid in jids) + f"</{name}>"


def jids(stanza):
    return [item.get("jid") for item in stanza.iter("item")]


def forge(sender, conversation, recipient, xml, signal_id=None):
    """A native client sends what an XMPP session would."""
    body = base64.b64encode((signal_id or os.urandom(16)) + xml.encode()).decode()
    address = {"conversation": conversation, "toUser": recipient.id, "toDevice": "xmpp"}
    sender.call("Messages/Signal", contentType="application/vnd.stentor.xmpp-stanza", body=body, **address)


def png(size):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = chunk(b"IHDR", struct.pack(">IIBBBBB", size, size, 8, 0, 0, 0, 0))
    pixels = chunk(b"IDAT", zlib.compress(b"".join(b"\0" + os.urandom(size) for _ in range(size))))
    return b"\x89PNG\r\n\x1a\n" + header + pixels + chunk(b"IEND", b"")


def test_the_roster_has_contacts_requests_and_partners_with_their_names(user, ann, bob):
    asked, asking, partner, silent, member = (user(name) for name in ("Asked ", "asking", "partner", "silent", "m"))
    befriend(ann, bob)
    bob.call("Users/UpdateProfile", profile={"name": "Bob <&'>"})
    ann.call("Users/RequestContact", user=asked.id)
    asking.call("Users/RequestContact", user=ann.id)
    partner.say(partner.direct(ann), "hi")
    silent.direct(ann)
    member.say(member.group(ann), "hi")
    until(lambda: asking.id in contacts(ann))
    client = ann.connect()
    items = {
        it.get("jid"): (it.get("subscription"), it.get("ask"), it.get("name")) for it in client.roster.iter("item")
    }
    assert items == {
        bob.jid: ("both", None, "Bob <&'>"),
        asked.jid: ("none", "subscribe", None),
        partner.jid: ("both", None, None),
    }
    client.expect(f"presence[@type='subscribe'][@from='{asking.jid}']")
    bob.call("Users/UpdateProfile", profile={"name": "Robert"})
    assert pushed(client, bob, "both").get("name") == "Robert"


def test_a_roster_of_several_pages_is_complete(cluster, user, ann):
    others = [user() for _ in range(105)]
    for other in others:
        cluster.admin("Users/RequestContact", owner=ann.id, user=other.id)
    assert roster(ann.connect(presence=False)) == {other.jid: "none" for other in others}


def test_a_subscription_is_a_contact_request(ann, bob):
    first, second, other_device = ann.connect(), bob.connect(), ann.connect("tablet")
    first.send(f"<presence type='subscribe' to='{bob.jid}'/>")
    assert pushed(first, bob, "none").get("ask") == pushed(other_device, bob, "none").get("ask") == "subscribe"
    second.expect(f"presence[@type='subscribe'][@from='{ann.jid}']")
    first.absent(presence_of(bob))
    with pytest.raises(ApiError, match="NOT_A_PARTICIPANT"):
        ann.call("Presence/Get", users=[bob.id])

    second.send(f"<presence type='subscribed' to='{ann.jid}'/>")
    for client, other in ((first, bob), (second, ann)):
        client.expect(f"presence[@type='subscribed'][@from='{other.jid}']")
        pushed(client, other, "both")
        available(client, other)
    assert contacts(ann) == {bob.id: "CONTACT"}
    assert ann.conversations() == []

    assert roster_set(first, bob.jid, "subscription='remove'").get("type") == "result"
    second.expect(f"presence[@type='unsubscribed'][@from='{ann.jid}']")
    for client, other in ((first, bob), (second, ann)):
        pushed(client, other, "remove")
        unavailable(client, other)
    assert contacts(bob) == {}


def test_a_request_is_repeated_at_each_login_until_it_is_declined(ann, bob):
    first = ann.connect()
    first.send(f"<presence type='subscribe' to='{bob.jid}'/>")
    until(lambda: contacts(bob))
    for _ in range(2):
        second = bob.connect()
        second.expect(f"presence[@type='subscribe'][@from='{ann.jid}']")
    second.send(f"<presence type='unsubscribed' to='{ann.jid}'/>")
    first.expect(f"presence[@type='unsubscribed'][@from='{bob.jid}']")
    bob.connect().absent("presence[@type='subscribe']")


def test_an_approval_without_a_request_does_nothing(ann, bob):
    client = ann.connect()
    client.send(f"<presence type='subscribed' to='{bob.jid}'/>")
    client.absent("iq[@type='set']")
    assert contacts(ann) == {}


def test_bad_roster_changes_are_refused(cluster, ann, bob):
    client = ann.connect()
    assert condition(roster_set(client, bob.jid, "subscription='remove'")) == "item-not-found"
    assert condition(roster_set(client, ann.jid)) == condition(roster_set(client, cluster.rooms)) == "not-allowed"
    assert condition(roster_set(client, "bob@other.example")) == "remote-server-not-found"
    assert condition(client.iq("set", ROSTER)) == "bad-request"
    assert condition(client.iq("get", ROSTER, bob.jid)) == "service-unavailable"
    roster_set(client, bob.jid, "subscription='both'")
    pushed(client, bob, "none")


def test_a_partner_comes_with_a_message_and_leaves_by_removal_or_deletion(cluster, ann, bob):
    client, _ = ann.connect(), bob.connect()
    conversation = bob.direct(ann)
    bob.say(conversation, "one")
    pushed(client, bob, "both")
    available(client, bob)
    roster_set(client, bob.jid, "subscription='remove'")
    pushed(client, bob, "remove")
    assert roster(ann.connect("tablet", presence=False)) == {}
    bob.say(conversation, "two")
    pushed(client, bob, "both")
    cluster.admin("Conversations/Delete", conversation=conversation)
    pushed(client, bob, "remove")


def test_an_erased_contact_leaves_and_the_others_are_still_watched(cluster, ann, bob, carol):
    befriend(ann, bob)
    befriend(ann, carol)
    client = ann.connect()
    cluster.admin("Admin/EraseUser", user=bob.id)
    pushed(client, bob, "remove")
    carol.connect()
    available(client, carol)


def test_one_refused_user_does_not_end_the_watch(cluster, ann, bob, carol):
    befriend(ann, carol)
    client, stranger = ann.connect(), bob.connect()
    stranger.send(f"<presence to='{ann.jid}'/>")
    client.expect(f"presence[@from='{stranger.jid}']")
    cluster.admin("Conversations/Delete", conversation=ann.conversations()[0])
    client.expect(f"presence[@from='{stranger.jid}'][@type='unavailable']")
    carol.connect()
    available(client, carol)


def test_show_and_status_reach_contacts_and_end_with_the_session(ann, bob):
    befriend(ann, bob)
    first, second = ann.connect(), bob.connect()
    second.expect(f"presence[@from='{second.jid}']")
    available(first, bob)
    second.send("<presence><show>away</show></presence>")
    available(first, bob, "away")
    second.send(f"<presence><show>dnd</show><status>a\nb{'c' * 200}</status></presence>")
    available(first, bob, "dnd", "a b" + "c" * 137)
    second.close()
    unavailable(first, bob)
    until(lambda: status(bob) == ("OFFLINE", ""))


def test_a_status_of_another_device_survives_a_session(ann):
    ann.call("Presence/Set", state="PRESENCE_STATE_BUSY", text="meeting")
    client = ann.connect()
    assert status(ann) == ("BUSY", "meeting")
    client.send("<presence><status>lunch</status></presence>")
    until(lambda: status(ann) == ("ONLINE", "lunch"))
    ann.call("Presence/Set", text="holiday")
    client.send("<presence type='unavailable'/>")
    client.sync()
    assert status(ann)[1] == "holiday"


def test_a_user_is_away_only_if_all_devices_are(ann, bob):
    befriend(ann, bob)
    watcher, phone, desktop = ann.connect(), bob.connect("phone"), bob.connect("desktop")
    phone.send("<presence><show>xa</show></presence>")
    phone.sync()
    desktop.send("<presence><status>here</status></presence>")
    available(watcher, bob, None, "here")
    desktop.send("<inactive xmlns='urn:xmpp:csi:0'/>")
    available(watcher, bob, "away", "here")


def test_presence_is_sent_only_to_an_available_client(ann, bob):
    befriend(ann, bob)
    client, other = ann.connect(), bob.connect()
    available(client, bob)
    client.send("<presence type='unavailable'/>")
    client.expect(f"presence[@type='unavailable'][@from='{client.jid}']")
    other.send("<presence><show>dnd</show></presence>")
    until(lambda: status(bob)[0] == "BUSY")
    client.absent(presence_of(bob))
    client.send("<presence/>")
    available(client, bob, "dnd")


def test_a_hidden_user_appears_offline(ann, bob):
    befriend(ann, bob)
    client, _ = ann.connect(), bob.connect()
    available(client, bob)
    bob.call("Presence/Set", hidden=True)
    unavailable(client, bob)


def test_blocks_are_pushed_and_hold(ann, bob, carol):
    bob.say(bob.direct(ann), "hi")
    first, second = ann.connect(), bob.connect()
    available(first, bob)
    available(second, ann)
    assert jids(first.get(BLOCKLIST)) == []
    first.set(blocking("block", f"{bob.jid}/any", carol.jid, "spam@other.example"))
    assert jids(first.expect("iq[@type='set']/block")) == [bob.jid, carol.jid, "spam@other.example"]
    assert ann.call("Users/ListBlocked")["users"] == [bob.id, carol.id]
    unavailable(first, bob)
    unavailable(second, ann)
    until(lambda: not can_signal(bob, ann))
    assert condition(second.iq("get", PING, first.jid)) == "service-unavailable"

    first.set(blocking("unblock", bob.jid, "spam@other.example"))
    assert jids(first.expect("iq[@type='set']/unblock")) == [bob.jid, "spam@other.example"]
    available(first, bob)
    available(second, ann)
    assert jids(first.get(BLOCKLIST)) == [carol.jid]
    first.set(blocking("unblock"))
    assert jids(first.expect("iq[@type='set']/unblock")) == jids(first.get(BLOCKLIST)) == []


def can_signal(sender, recipient):
    try:
        sender.call("Messages/Signal", conversation=sender.conversations()[0], toUser=recipient.id, contentType="x/y")
    except ApiError as error:
        assert error.reason == "PERMISSION_DENIED"
        return False
    return True


def test_a_native_block_of_a_contact_is_pushed(ann, bob):
    befriend(ann, bob)
    client = ann.connect()
    client.get(BLOCKLIST)
    ann.call("Users/Block", user=bob.id)
    assert jids(client.expect("iq[@type='set']/block")) == [bob.jid]
    pushed(client, bob, "remove")


def test_a_block_that_cannot_hold_is_refused_whole(cluster, ann, bob):
    client = ann.connect()
    assert condition(client.iq("set", blocking("block"))) == "bad-request"
    for jid in (ann.jid, cluster.domain, f"tea@{cluster.rooms}/bob"):
        assert condition(client.iq("set", blocking("block", bob.jid, jid))) == "not-acceptable"
    assert jids(client.get(BLOCKLIST)) == []


def test_a_vcard_is_the_profile(ann, bob):
    first, second, image = ann.connect(), bob.connect(), png(16)
    assert len(second.get(VCARD, ann.jid).find("vCard")) == 0

    def card(name, nickname, data):
        photo = f"<PHOTO><BINVAL>\n {base64.encodebytes(data).decode()}</BINVAL></PHOTO>" if data else ""
        return f"<vCard xmlns='vcard-temp'><FN>{name}</FN><NICKNAME>{nickname}</NICKNAME>{photo}</vCard>"

    first.set(card("Ann", "", image))
    found = second.get(VCARD, ann.jid).find("vCard")
    assert (found.findtext("FN"), found.findtext("PHOTO/TYPE")) == ("Ann", "image/png")
    assert base64.b64decode(found.findtext("PHOTO/BINVAL")) == image
    assert condition(first.iq("set", card("Other", "", b"no image"))) == "not-acceptable"
    assert condition(second.iq("set", card("Other", "", None), ann.jid)) == "forbidden"
    first.set(card("Ann", "Annie", None))
    assert bob.call("Users/GetProfiles", users=[ann.id])["profiles"][0]["profile"] == {"name": "Annie"}


def verify_caps(client, jid, caps):
    """XEP-0115, 5.4."""
    node = f"{caps.get('node')}#{caps.get('ver')}"
    info = client.get(f"<query xmlns='{INFO}' node='{node}'/>", jid).find(f"query[@node='{node}']")
    identities = [f"{it.get('category')}/{it.get('type')}//{it.get('name', '')}" for it in info.iter("identity")]
    features = sorted(it.get("var") for it in info.iter("feature"))
    assert len(features) == len(set(features))
    text = "".join(f"{part}<" for part in identities + features)
    assert base64.b64encode(hashlib.sha1(text.encode()).digest()).decode() == caps.get("ver")
    assert condition(client.iq("get", f"<query xmlns='{INFO}' node='{node}x'/>", jid)) == "item-not-found"


def test_the_capabilities_of_server_and_contacts_verify(cluster, ann, bob):
    befriend(ann, bob)
    client, _ = ann.connect(), bob.connect()
    verify_caps(client, cluster.domain, client.features.find("c"))
    presence = available(client, bob)
    verify_caps(client, presence.get("from"), presence.find("c"))
    assert client.get("<query xmlns='jabber:iq:version'/>", cluster.domain).findtext("query/name") == "Stentor"


def test_an_iq_between_strangers_arrives_once_and_gets_its_response(ann, bob):
    first, second, other_device = ann.connect(), bob.connect("My Phone"), bob.connect()
    first.send(f"<iq type='get' id='q' to='{second.jid}'>{QUERY}</iq>")
    second.expect(f"iq[@id='q'][@from='{first.jid}'][@to='{second.jid}']/query[@xmlns='urn:example:query']")
    second.send(f"<iq type='result' id='q' to='{first.jid}'><query xmlns='urn:example:query'>42</query></iq>")
    first.expect(f"iq[@id='q'][@type='result'][@from='{second.jid}']/query[.='42']")
    second.send(f"<iq type='get' id='last' to='{first.jid}'>{QUERY}</iq>")
    first.expect("iq[@id='last']")
    for client in (first, second, other_device):
        client.absent("iq[@id='q']")
    assert roster(first) == {}


def test_relayed_stanzas_keep_their_order(ann, bob):
    first, second = ann.connect(), bob.connect()
    first.send("".join(f"<message to='{second.jid}'><n xmlns='urn:example:n'>{n}</n></message>" for n in range(20)))
    assert [second.expect("message/n").findtext("n") for _ in range(20)] == [str(n) for n in range(20)]
    assert [event["kind"] for event in ann.history(ann.conversations()[0])].count("EVENT_KIND_MESSAGE") == 0


def test_stanzas_to_the_own_address_loop_back(ann):
    client = ann.connect()
    client.get(PING, client.jid)
    assert condition(client.iq("get", PING, f"{ann.jid}/other")) == "service-unavailable"


def test_absent_and_hidden_devices_give_the_same_error(ann, bob, carol):
    carol.call("Presence/Set", hidden=True)
    client, hidden = ann.connect(), carol.connect()
    for number, jid in enumerate([f"{bob.jid}/xmpp", hidden.jid] * 3):
        client.send(f"<iq type='get' id='q{number}' to='{jid}'>{QUERY}</iq>")
    client.sync()
    assert not client.take("iq[@type='error']"), "later stanzas do not wait for them"
    errors = [client.expect(f"iq[@id='q{number}']") for number in range(6)]
    assert len({(condition(error), error.findtext("error/text")) for error in errors}) == 1
    assert condition(errors[0]) == "service-unavailable"
    hidden.absent("iq/query[@xmlns='urn:example:query']")
    hidden.send(f"<iq type='get' id='own' to='{client.jid}'>{QUERY}</iq>")
    client.expect("iq[@id='own']")
    client.send(f"<iq type='get' id='again' to='{hidden.jid}'>{QUERY}</iq>")
    hidden.expect("iq[@id='again']")


def test_the_policy_of_the_app_holds_for_relayed_stanzas(policy, user, ann, bob, carol):
    def is_in_force():
        try:
            user().call("Conversations/Create", kind="CONVERSATION_KIND_DIRECT", participants=[user().id])
        except ApiError as error:
            return error.reason == "NOT_A_CONTACT"
        return False

    befriend(ann, bob)
    policy(directMessages="REACH_CONTACTS")
    until(is_in_force)
    client, contact, stranger = ann.connect(), bob.connect(), carol.connect()
    assert condition(stranger.iq("get", QUERY, client.jid)) == "service-unavailable"
    contact.send(f"<iq type='get' id='q' to='{client.jid}'>{QUERY}</iq>")
    client.expect("iq[@id='q']")
    client.absent(f"iq[@from='{stranger.jid}']")


def test_an_oversized_iq_is_refused(ann, bob):
    response = ann.connect().iq("set", f"<data xmlns='urn:example:data'>{'x' * 17_000}</data>", f"{bob.jid}/xmpp")
    assert condition(response) == "policy-violation"
    assert ann.conversations() == []


@pytest.mark.parametrize("ending", ["unavailable", "close", "drop"])
def test_directed_presence_gets_its_unavailable(ann, bob, ending):
    first, second, _ = ann.connect(), bob.connect(), ann.connect("tablet")
    first.send(f"<presence to='{bob.jid}'><show>chat</show><x xmlns='urn:example:x'/></presence>")
    second.expect(f"presence[@from='{first.jid}']/x", "presence/show[.='chat']")
    if ending == "unavailable":
        first.send("<presence type='unavailable'/>")
    else:
        getattr(first, ending)()
    second.expect(f"presence[@from='{first.jid}'][@type='unavailable']")


def test_a_forged_signal_cannot_pose_as_the_server_or_as_a_message(cluster, ann, bob):
    direct, group, client = bob.direct(ann), bob.group(ann), ann.connect()
    bob.say(direct, "hi")
    bob.say(group, "hi")
    client.expect("message/body[.='hi']")
    pushed_roster = f"<query xmlns='jabber:iq:roster'><item jid='evil@{cluster.domain}'/></query>"
    forwarded = (
        "<forwarded xmlns='urn:xmpp:forward:0'><message xmlns='jabber:client'><body>x</body></message></forwarded>"
    )
    for xml in [
        f"<iq xmlns='jabber:client' id='forged' type='set'>{pushed_roster}</iq>",
        f"<iq xmlns='jabber:client' id='forged' type='set'>{blocking('unblock')}</iq>",
        "<iq xmlns='jabber:client' id='forged' type='result'/>",
        "<message xmlns='jabber:client' id='forged' type='chat'><body>unmoderated</body></message>",
        f"<message xmlns='jabber:client' id='forged'><sent xmlns='urn:xmpp:carbons:2'>{forwarded}</sent></message>",
        f"<message xmlns='jabber:client' id='forged'><result xmlns='urn:xmpp:mam:2'>{forwarded}</result></message>",
        "<presence xmlns='jabber:client' id='forged' type='subscribed'/>",
        "<error xmlns='http://etherx.jabber.org/streams' id='forged'/>",
        "<!DOCTYPE x [<!ENTITY a 'b'>]><presence xmlns='jabber:client' id='forged'>&a;</presence>",
        f"<presence xmlns='jabber:client' id='forged'>{'<a>' * 2000}{'</a>' * 2000}</presence>",
        "<presence xmlns='jabber:client' id='forged'><xml:a/></presence>",
        "<presence xmlns='jabber:client' id='forged'><a xmlns='http://www.w3.org/2000/xmlns/'/></presence>",
        "<presence xmlns='jabber:client' id='forged'><a xmlns='x'><b xmlns='a}b'/></a></presence>",
        "<presence xmlns='jabber:client' id='forged'><😀 xmlns='x'/></presence>",
        "<presence xmlns='jabber:client' id='forged'>",
        "",
    ]:
        forge(bob, direct, ann, xml)
    forge(bob, group, ann, "<presence xmlns='jabber:client' id='forged'/>")
    for name, signal_id in [("twice", b"1" * 16), ("twice", b"1" * 16), ("last", None)]:
        xml = f"<iq xmlns='jabber:client' id='{name}' type='get' from='{cluster.domain}'>{QUERY}</iq>"
        forge(bob, direct, ann, xml, signal_id)
    assert client.expect("iq[@id='last']").get("from") == f"{bob.jid}/native"
    assert len(client.take("iq[@id='twice']")) == 1
    client.absent("*[@id='forged']")
