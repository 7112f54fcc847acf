"""PEP: bookmarks, the nickname and the avatar, and the notice to a new device."""

import base64
import hashlib

import pytest
from test_contacts import INFO, VCARD, befriend, png, presence_of
from test_passwords import create
from test_rooms import BOOKMARKS, PUBSUB, enter, features, join, of
from wire import condition

NICK = "http://jabber.org/protocol/nick"
DATA, METADATA = "urn:xmpp:avatar:data", "urn:xmpp:avatar:metadata"
OMEMO = "eu.siacs.conversations.axolotl.devicelist"


def following(user, *nodes, **options):
    """A client whose capabilities ask for the notifications of these nodes."""
    client = user.connect(**options)
    client.send(
        "<presence><c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='urn:test' ver='1'/></presence>"
    )
    query = client.expect("iq[@type='get']/query[@node='urn:test#1']")
    wanted = "".join(f"<feature var='{node}+notify'/>" for node in nodes)
    info = f"<query xmlns='{INFO}' node='urn:test#1'>{wanted}</query>"
    client.send(f"<iq type='result' id='{query.get('id')}' to='{query.get('from')}'>{info}</iq>")
    client.sync()
    return client


def form(**options):
    fields = "".join(f"<field var='pubsub#{name}'><value>{value}</value></field>" for name, value in options.items())
    return f"<x xmlns='jabber:x:data' type='submit'>{fields}</x>"


def pubsub(client, kind, request, to=None, owner=False):
    return client.iq(kind, f"<pubsub xmlns='{PUBSUB}{'#owner' * owner}'>{request}</pubsub>", to)


def publish(client, node, payload, name="current", to=None, **options):
    item = f"<publish node='{node}'><item id='{name}'>{payload}</item></publish>"
    return pubsub(client, "set", f"{item}<publish-options>{form(**options)}</publish-options>", to)


def publish_nick(client, name, **options):
    return publish(client, NICK, f"<nick xmlns='{NICK}'>{name}</nick>", **options)


def publish_avatar(client, image):
    sha1 = hashlib.sha1(image).hexdigest()
    data = f"<data xmlns='{DATA}'>{base64.encodebytes(image).decode()}</data>"
    client.result(publish(client, DATA, data, sha1, access_model="open"))
    info = f"<info id='{sha1}' bytes='{len(image)}' type='image/png'/>"
    return sha1, publish(client, METADATA, f"<metadata xmlns='{METADATA}'>{info}</metadata>", sha1)


def event(user, node):
    return f"message[@from='{user.jid}'][@type='headline']/event/items[@node='{node}']/item"


def profile(user):
    return user.call("Users/GetProfiles")["profiles"][0].get("profile", {})


def test_the_account_has_what_monal_requires(ann):
    info = ann.connect().get(f"<query xmlns='{INFO}'/>", ann.jid)
    required = "filtered-notifications publish-options publish subscribe create-nodes delete-items delete-nodes"
    required += " persistent-items retrieve-items auto-create item-ids multi-items config-node-max"
    assert {f"{PUBSUB}#{name}" for name in required.split()} | {f"{BOOKMARKS}#compat-pep"} <= features(info)
    assert info.find("query/identity[@category='pubsub'][@type='pep']") is not None


def test_the_nickname_is_the_name_and_reaches_those_who_ask(ann, bob, carol):
    befriend(ann, bob)
    ann.call("Users/UpdateProfile", profile={"name": "Ann"})
    a, b, plain, stranger = following(ann, NICK), following(bob, NICK), bob.connect("plain"), following(carol, NICK)
    for client in (a, b):
        client.expect(f"{event(ann, NICK)}/nick[.='Ann']")
    a.result(publish_nick(a, "Annie", persist_items="true", access_model="open"))
    assert profile(ann) == {"name": "Annie"}
    for client in (a, b):
        client.expect(f"{event(ann, NICK)}/nick[.='Annie']")
    for client in (plain, stranger):
        client.absent("message/event")
    assert pubsub(stranger, "get", f"<items node='{NICK}'/>", ann.jid).findtext("pubsub/items/item/nick") == "Annie"
    assert condition(publish_nick(stranger, "Mine", to=ann.jid)) == "forbidden"
    stranger.result(pubsub(stranger, "set", f"<subscribe node='{NICK}' jid='{carol.jid}'/>", ann.jid))
    stranger.expect(f"{event(ann, NICK)}/nick[.='Annie']")
    a.result(pubsub(a, "set", f"<delete node='{NICK}'/>", owner=True))
    assert not b.expect(event(ann, NICK)).findtext("event/items/item/nick") and "name" not in profile(ann)


def test_the_avatar_is_the_picture_in_pep_vcard_and_presence(tea, ann, bob):
    (_, room), image = tea, png(16)
    befriend(ann, bob)
    a, b = enter(ann, room), following(bob, METADATA)
    join(b, room)
    sha1, response = publish_avatar(a, image)
    a.result(response)
    assert base64.b64decode(bob.call("Users/GetAvatar", user=ann.id)["image"]) == image
    info = f"{event(ann, METADATA)}[@id='{sha1}']/metadata/info[@id='{sha1}'][@bytes='{len(image)}'][@type='image/png']"
    for client in (b, following(bob, METADATA, device="later")):
        client.expect(info)
        client.expect(f"{presence_of(ann)}/x/photo[.='{sha1}']")
    b.expect(f"{of(room, ann)}/x/photo[.='{sha1}']")
    data = pubsub(b, "get", f"<items node='{DATA}'><item id='{sha1}'/></items>", ann.jid)
    card = b.get(VCARD, f"{room}/{ann.id}")
    assert base64.b64decode(data.findtext(".//data")) == base64.b64decode(card.findtext(".//BINVAL")) == image

    old = f"node='{DATA}'><item id='{'0' * 40}'/>"
    assert condition(pubsub(b, "get", f"<items {old}</items>", ann.jid)) == "item-not-found"
    assert condition(pubsub(a, "set", f"<retract {old}</retract>")) == "item-not-found"
    assert condition(publish(a, DATA, f"<data xmlns='{DATA}'>bm8gaW1hZ2U=</data>")) == "not-acceptable"
    assert "picture" in profile(ann)
    a.result(publish(a, METADATA, f"<metadata xmlns='{METADATA}'/>"))
    assert len(b.expect(event(ann, METADATA)).find("event/items/item/metadata")) == 0


def test_a_large_avatar_is_scaled_down(ann, bob):
    a, image = ann.connect(), png(400)
    a.result(publish_avatar(a, image)[1])
    photo = f"<PHOTO><BINVAL>{base64.b64encode(image).decode()}</BINVAL></PHOTO>"
    b = bob.connect()
    b.result(b.iq("set", f"<vCard xmlns='vcard-temp'>{photo}</vCard>"))
    for user in (ann, bob):
        assert 0 < len(base64.b64decode(user.call("Users/GetAvatar")["image"])) <= 32 * 1024 < len(image)


def test_a_join_shows_the_avatar_of_an_occupant_who_is_no_contact(tea, ann, bob):
    sha1, _ = publish_avatar(enter(ann, tea[1]), png(16))
    b = following(bob, METADATA)
    join(b, tea[1])
    b.expect(f"{of(tea[1], ann)}/x/photo[.='{sha1}']")


def test_notify_brings_bookmarks_without_a_request(cluster, tea, ann, bob):
    legacy, native = following(bob, "storage:bookmarks"), following(bob, BOOKMARKS, "storage:bookmarks", device="new")
    legacy.expect(f"{event(bob, 'storage:bookmarks')}/storage/conference[@jid='{tea[1]}']")
    native.expect(f"{event(bob, BOOKMARKS)}[@id='{cluster.room(ann.group(bob))}']")
    assert condition(pubsub(ann.connect(), "get", f"<items node='{BOOKMARKS}'/>", bob.jid)) == "forbidden"


def test_the_options_of_usual_clients_hold_for_bookmarks(tea, ann):
    a, conference = ann.connect(), f"<conference xmlns='{BOOKMARKS}' autojoin='true'/>"
    options = {"persist_items": "true", "max_items": "max", "send_last_published_item": "never", "notify_retract": 1}
    a.result(publish(a, BOOKMARKS, conference, tea[1], access_model="whitelist", **options))
    assert condition(publish(a, BOOKMARKS, conference, tea[1], access_model="open")) == "conflict"
    shown = pubsub(a, "get", f"<configure node='{BOOKMARKS}'/>", owner=True)
    assert shown.findtext(".//field[@var='pubsub#access_model']/value") == "whitelist"


@pytest.mark.parametrize("option", [{"access_model": "presence"}, {"item_expire": 60}, {"persist_items": 0}])
def test_a_restriction_of_the_profile_is_refused(ann, option):
    a = ann.connect()
    assert publish_nick(a, "Secret", **option).find("error/precondition-not-met") is not None
    configured = pubsub(a, "set", f"<configure node='{NICK}'>{form(**option)}</configure>", owner=True)
    assert condition(configured) == "not-acceptable" and profile(ann) == {}


def test_a_new_device_that_tries_omemo_gets_errors_and_one_notice(cluster, ann, bob):
    notice, password = f"message[@from='{cluster.domain}']/body", create(ann)
    first = following(ann, OMEMO, password=password)
    refused = publish(first, OMEMO, "<list xmlns='eu.siacs.conversations.axolotl'/>")
    assert condition(refused) == "feature-not-implemented" and "OMEMO" in refused.findtext("error/text")
    assert condition(pubsub(first, "get", f"<items node='{OMEMO}'/>", bob.jid)) == "item-not-found"
    assert ["OMEMO" in it.findtext("body") for it in first.take(notice)] == [True]
    first.close()
    following(ann, OMEMO, password=password).absent(notice)
    following(ann, NICK, device="bot").absent(notice)
    following(ann, OMEMO, device="phone").expect(notice)
    following(ann, OMEMO, device="phone").absent(notice)
