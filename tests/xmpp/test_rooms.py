"""Groups and channels as rooms (XEP-0045), invitations, and bookmarks."""

import base64
import json

from support.cluster import ApiError
from wire import condition, matches, show
from world import User, until

MUC = "http://jabber.org/protocol/muc"
DISCO = "http://jabber.org/protocol/disco"
PUBSUB = "http://jabber.org/protocol/pubsub"
BOOKMARKS = "urn:xmpp:bookmarks:1"
PING = "<ping xmlns='urn:xmpp:ping'/>"
OWN = "presence/x/status[@code='110']"
GONE = "presence[@type='unavailable']"
CHANNEL = "CONVERSATION_KIND_CHANNEL"


def knock(client, room, nick="me"):
    client.send(f"<presence to='{room}/{nick}' id='join'><x xmlns='{MUC}'/></presence>")


def join(client, room, nick="me"):
    """Returns the own presence, once the subject has ended the join."""
    knock(client, room, nick)
    own = client.expect("presence[@id='join']")
    assert own.get("type") is None, show(own)
    client.expect(f"message[@from='{room}']/subject")
    return own


def enter(user, room, device="xmpp"):
    client = user.connect(device)
    join(client, room, user.id)
    return client


def refusal(client, room):
    knock(client, room)
    return condition(client.expect("presence[@type='error']/x"))


def codes(stanza):
    return {int(status.get("code")) for status in stanza.iterfind("x/status")}


def of(room, user):
    return f"presence[@from='{room}/{user.id}']"


def admin(client, room, attributes, reason="", kind="set"):
    reason = reason and f"<reason>{reason}</reason>"
    return client.iq(kind, f"<query xmlns='{MUC}#admin'><item {attributes}>{reason}</item></query>", room)


def listed(client, room, affiliation):
    response = client.result(admin(client, room, f"affiliation='{affiliation}'", kind="get"))
    return [item.get("jid") for item in response.iterfind("query/item")]


def configure(client, room, **fields):
    values = "".join(
        f"<field var='muc#roomconfig_{name}'><value>{value}</value></field>" for name, value in fields.items()
    )
    return client.iq(
        "set", f"<query xmlns='{MUC}#owner'><x xmlns='jabber:x:data' type='submit'>{values}</x></query>", room
    )


def roles(user, group):
    found = user.call("Conversations/ListParticipants", conversation=group)["participants"]
    return {entry["user"]: entry["role"].removeprefix("ROLE_").lower() for entry in found}


def shown(user, group):
    return user.call("Conversations/Show", conversation=group, linearizable=True)


def features(response):
    return {feature.get("var") for feature in response.iterfind("query/feature")}


def bookmarks(client):
    response = client.get(f"<pubsub xmlns='{PUBSUB}'><items node='{BOOKMARKS}'/></pubsub>")
    return {item.get("id"): item.find("conference") for item in response.iterfind("pubsub/items/item")}


def publish(client, room, autojoin):
    item = f"<item id='{room}'><conference xmlns='{BOOKMARKS}' autojoin='{autojoin}'/></item>"
    return client.iq("set", f"<pubsub xmlns='{PUBSUB}'><publish node='{BOOKMARKS}'>{item}</publish></pubsub>")


def private(client, kind, content=""):
    return client.iq(
        kind, f"<query xmlns='jabber:iq:private'><storage xmlns='storage:bookmarks'>{content}</storage></query>"
    )


def archived(user):
    return [entry["conversation"] for entry in user.call("Conversations/List", archived=True).get("conversations", [])]


def test_a_join_has_occupants_own_presence_history_and_subject_in_this_order(tea, ann, bob, carol):
    group, room = tea
    ann.say(group, "earlier")
    a = enter(ann, room)
    b = bob.connect()
    a.expect(of(room, bob))
    # A second join is a request to synchronize, and gets the same.
    for _ in range(2):
        b.inbox.clear()
        knock(b, room, "bobby")
        other, own, history, subject = (b.expect(where=lambda stanza: room in stanza.get("from", "")) for _ in range(4))
        assert matches(other, of(room, ann), f"*/x/item[@affiliation='owner'][@role='moderator'][@jid='{ann.jid}']")
        assert matches(own, of(room, bob), "*[@id='join']/x/item[@affiliation='member'][@role='participant']")
        assert codes(own) == {100, 110, 210}
        assert history.findtext("body") == "earlier" and history.find("delay") is not None
        assert (
            history.find("occupant-id").get("id")
            == other.find("occupant-id").get("id")
            != own.find("occupant-id").get("id")
        )
        assert subject.findtext("subject") == ""
    assert listed(b, room, "member") == [bob.jid, carol.jid]


def test_any_user_id_is_a_valid_nickname(cluster, ann):
    odd = User(cluster, f"Zoë 😀 <{ann.id}>%")
    group = ann.group(odd)
    room = cluster.room(group)
    own = join(odd.connect(), room)
    assert own.get("from") == f"{room}/Zoë %f0%9f%98%80 <{ann.id}>%25"
    a = enter(ann, room)
    a.result(admin(a, room, f"nick='Zoë %f0%9f%98%80 &lt;{ann.id}>%25' role='visitor'"))
    assert roles(ann, group)[odd.id] == "reader"


def test_joining_an_unknown_room_creates_a_group_that_its_owner_configures(cluster, ann, bob):
    group = f"new-{ann.id}"
    room, a, b = cluster.room(group), ann.connect(), bob.connect()
    assert codes(join(a, room, ann.id)) == {100, 110, 201}
    assert roles(ann, group) == {ann.id: "owner"}
    a.result(configure(a, room))
    assert refusal(b, room) == "registration-required"
    assert condition(configure(a, room, membersonly=0, roomsecret="secret")) == "not-acceptable"
    assert not shown(ann, group)["permissions"].get("public")

    a.result(configure(a, room, roomname="Tea", roomdesc="Green", membersonly=0, allowinvites=1, persistentroom=1))
    a.expect("message/x/status[@code='104']")
    after = shown(ann, group)
    assert (after["details"]["title"], after["details"]["description"]) == ("Tea", "Green")
    assert after["permissions"]["public"] and after["permissions"]["invite"] == "ROLE_WRITER"
    form = a.get(f"<query xmlns='{MUC}#owner'/>", room)
    assert form.findtext("query/x/field[@var='muc#roomconfig_membersonly']/value") == "0"

    join(b, room)
    a.expect(of(room, bob))
    assert roles(ann, group)[bob.id] == "writer"
    assert condition(configure(b, room, roomname="Mine")) == "forbidden"


def test_cancelling_the_first_form_undoes_only_an_unused_group(cluster, ann):
    cancel = f"<query xmlns='{MUC}#owner'><x xmlns='jabber:x:data' type='cancel'/></query>"
    unused, used = cluster.room(f"unused-{ann.id}"), cluster.room(f"used-{ann.id}")
    a = ann.connect()
    join(a, used)
    ann.say(f"used-{ann.id}", "keep me")
    a.set(cancel, used)
    join(a, unused)
    a.set(cancel, unused)
    a.expect(of(unused, ann), "presence/x/destroy")
    assert ann.history(f"used-{ann.id}")[-1]["text"] == "keep me"


def test_exiting_is_seen_and_removes_no_participant(tea, ann, bob):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    b.send(f"<presence to='{room}/{bob.id}' type='unavailable'/>")
    b.expect(GONE, OWN)
    a.expect(GONE, of(room, bob), "*/x/item[@affiliation='member'][@role='none']")
    assert bob.id in roles(ann, group)
    assert condition(b.iq("get", PING, f"{room}/{bob.id}")) == "not-acceptable"
    b.send(f"<presence to='{room}/{bob.id}'><show>away</show></presence>")
    assert codes(b.expect(GONE)) == {110, 307, 333}

    join(b, room)
    assert a.expect(of(room, bob)).get("type") is None
    b.get(PING, f"{room}/{bob.id}")
    b.send(f"<presence to='{room}/{bob.id}'><show>dnd</show></presence>")
    b.expect(OWN, "presence/show[.='dnd']")
    b.absent("message/subject")


def test_a_user_who_has_exited_returns_with_a_message_from_another_device(tea, ann, bob):
    group, room = tea
    a, phone = enter(ann, room), enter(bob, room, "phone")
    a.expect(of(room, bob))
    phone.send(f"<presence to='{room}/{bob.id}' type='unavailable'/>")
    a.expect(GONE, of(room, bob))
    bob.say(group, "back")
    assert a.expect(of(room, bob)).get("type") is None


def test_occupants_show_the_presence_of_their_users(tea, ann, bob):
    _, room = tea
    a = enter(ann, room)
    a.absent(of(room, bob))
    bob.connect()
    a.expect(of(room, bob))
    bob.call("Presence/Set", state="PRESENCE_STATE_BUSY", text="writing")
    a.expect(of(room, bob), "*/show[.='dnd']", "*/status[.='writing']")
    bob.call("Presence/Set", hidden=True)
    a.expect(of(room, bob), GONE)


def test_a_new_nickname_lasts_for_the_visit_and_is_nobody_elses(tea, ann, bob, carol):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    b.send(f"<presence to='{room}/{carol.id.upper()}'/>")
    assert condition(b.expect("presence[@type='error']")) == "conflict"
    # The receiver checks too, since any participant can send this signal.
    forged = {"contentType": "application/vnd.stentor.occupant+json", "conversation": group}
    bob.call("Messages/Signal", **forged, body=base64.b64encode(json.dumps({"nick": carol.id}).encode()).decode())
    b.send(f"<presence to='{room}/Robert'/>")
    assert codes(b.expect(GONE, of(room, bob), "*/x/item[@nick='Robert']")) == {110, 303}
    b.expect(f"presence[@from='{room}/Robert']", OWN)
    assert a.expect(GONE, of(room, bob)).find("x/item").get("nick") == "Robert"
    bob.say(group, "hello")
    a.expect(f"message[@from='{room}/Robert']/body[.='hello']")
    assert join(b, room, "Robert").get("from") == f"{room}/{bob.id}"
    a.expect(GONE, f"presence[@from='{room}/Robert']/x/item[@nick='{bob.id}']")


def test_native_changes_of_roles_and_participants_arrive(tea, ann, bob, carol, user):
    group, room = tea
    b, dave = enter(bob, room), user("dave")
    ann.call("Conversations/AddParticipant", conversation=group, user=dave.id, role="ROLE_ADMIN")
    b.expect(f"message/x/item[@jid='{dave.jid}'][@affiliation='admin']")
    ann.call("Conversations/RemoveParticipant", conversation=group, user=carol.id)
    b.expect(f"message/x/item[@jid='{carol.jid}'][@affiliation='none']")
    mute = {"conversation": group, "user": bob.id, "restriction": "RESTRICTION_MUTE"}
    ann.call("Conversations/Restrict", **mute)
    b.expect(OWN, "*/x/item[@role='visitor']")
    ann.call("Conversations/Restrict", **mute, lift=True)
    b.expect(OWN, "*/x/item[@role='participant']")
    ann.call("Conversations/SetPermissions", conversation=group, permissions={"send": "ROLE_ADMIN"})
    b.expect(OWN, "*/x/item[@role='visitor']")
    ann.call("Conversations/RemoveParticipant", conversation=group, user=bob.id)
    assert codes(b.expect(GONE, f"*/x/item/actor[@nick='{ann.id}']")) == {110, 307}
    assert refusal(b, room) == "registration-required"


def test_moderators_change_voice_and_affiliations_and_kick(tea, ann, bob, carol):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.expect(of(room, bob))
    assert condition(admin(b, room, f"nick='{carol.id}' role='none'")) == "forbidden"
    assert condition(admin(a, room, "nick='nobody' role='none'")) == "item-not-found"
    assert condition(admin(a, room, f"jid='{ann.jid}' affiliation='member'")) == "conflict"
    for change, role, seen in (
        (f"nick='{bob.id}' role='visitor'", "reader", "[@role='visitor']"),
        (f"nick='{bob.id}' role='participant'", "writer", "[@role='participant']"),
        (f"jid='{bob.jid}' affiliation='admin'", "admin", "[@affiliation='admin'][@role='moderator']"),
        (f"jid='{bob.jid}' affiliation='member'", "writer", "[@affiliation='member'][@role='participant']"),
    ):
        a.result(admin(a, room, change))
        for client in (a, b):
            client.expect(of(room, bob), f"*/x/item{seen}")
        assert roles(ann, group)[bob.id] == role
    a.result(admin(a, room, f"nick='{bob.id}' role='none'", "too loud"))
    for client in (a, b):
        client.expect(GONE, of(room, bob), "*/x/status[@code='307']", "*/x/item/reason[.='too loud']")
    assert bob.id not in roles(ann, group)


def test_a_ban_holds_in_a_public_room_and_is_confidential(cluster, ann, bob, carol):
    room = cluster.room(ann.group(bob, carol, permissions={"public": True}))
    a, b, c = (enter(user, room) for user in (ann, bob, carol))
    for client in (a, c):
        client.expect(of(room, bob))
    a.result(admin(a, room, f"jid='{bob.jid}' affiliation='outcast'", "spam"))
    for client in (a, b):
        client.expect(of(room, bob), "*/x/status[@code='301']", "*/x/item[@affiliation='outcast']/reason[.='spam']")
    seen = c.expect(GONE, of(room, bob))
    assert codes(seen) == {307} and seen.find("x/item/reason") is None
    assert refusal(b, room) == "forbidden"
    assert listed(a, room, "outcast") == [bob.jid]
    assert condition(admin(c, room, "affiliation='outcast'", kind="get")) == "forbidden"
    a.result(admin(a, room, f"jid='{bob.jid}' affiliation='none'"))
    join(b, room)
    b.send(f"<message to='{room}' type='groupchat'><body>back</body></message>")
    for client in (a, b):
        client.expect("message/body[.='back']")


def test_a_user_leaves_for_good_and_an_owner_destroys(tea, ann, bob, carol):
    group, room = tea
    a, b, c = (enter(user, room) for user in (ann, bob, carol))
    b.set("<query xmlns='jabber:iq:register'><remove/></query>", room)
    assert codes(b.expect(GONE, OWN)) == {110, 321}
    assert bob.id not in roles(ann, group)
    destroy = f"<query xmlns='{MUC}#owner'><destroy/></query>"
    assert condition(c.iq("set", destroy, room)) == "forbidden"
    a.set(destroy, room)
    for client in (a, c):
        client.expect(GONE, OWN, "presence/x/destroy")
    assert condition(c.iq("get", f"<query xmlns='{DISCO}#info'/>", room)) == "item-not-found"


def test_an_erased_user_leaves_the_room(tea, ann, bob):
    _, room = tea
    a = enter(ann, room)
    bob.connect()
    a.expect(of(room, bob))
    bob.erase()
    a.expect(GONE, of(room, bob))
    until(lambda: bob.jid not in listed(a, room, "member"))


def test_the_subject_is_the_description(tea, ann, bob):
    group, room = tea
    a, b = enter(ann, room), enter(bob, room)
    b.send(f"<message to='{room}' type='groupchat'><subject>Mine</subject></message>")
    assert condition(b.expect("message[@type='error']")) == "forbidden"
    a.send(f"<message to='{room}' type='groupchat'><subject>Oolong</subject></message>")
    for client in (a, b):
        client.expect(f"message[@from='{room}/{ann.id}']/subject[.='Oolong']")
    assert shown(ann, group)["details"]["description"] == "Oolong"
    knock(b, room)
    b.expect(f"message[@from='{room}']/subject[.='Oolong']")
    ann.call("Conversations/Update", conversation=group, details={"description": ""})
    assert b.expect("message/subject").findtext("subject") == ""


def test_concealed_subscribers_stay_concealed(cluster, ann, bob, carol):
    group = ann.group(bob, carol, kind=CHANNEL, concealSubscribers=True)
    room = cluster.room(group)
    a, c = enter(ann, room), enter(carol, room)
    a.expect(of(room, carol))
    b = bob.connect()
    own = join(b, room, bob.id)
    assert codes(own) == {110} and own.find("x/item").get("role") == "visitor"
    assert {"muc_moderated", "muc_semianonymous"} <= features(b.get(f"<query xmlns='{DISCO}#info'/>", room))
    assert condition(admin(b, room, "affiliation='member'", kind="get")) == "forbidden"
    responses = [condition(b.iq("get", PING, f"{room}/{nick}")) for nick in (carol.id, "nobody")]
    assert responses[0] == responses[1]
    a.result(admin(a, room, f"nick='{carol.id}' role='none'", "bye"))
    c.expect(GONE, OWN)
    ann.say(group, "marker")
    b.expect("message/body[.='marker']")
    assert not [show(stanza) for stanza in b.take() if carol.id in show(stanza)]

    ann.call("Conversations/ChangeRole", conversation=group, user=bob.id, role="ROLE_ADMIN")
    b.expect(of(room, ann))
    ann.call("Conversations/ChangeRole", conversation=group, user=bob.id, role="ROLE_READER")
    b.expect(of(room, ann), GONE)


def test_a_large_room_lists_a_bounded_number_of_occupants(cluster, ann, bob, user):
    late = user("zoe")
    others = [bob.id, late.id, *(f"m{number}-{ann.id}" for number in range(600))]
    made = cluster.admin(
        "Conversations/Create",
        kind=CHANNEL,
        participants=[ann.id, *others],
        withoutCaller=True,
        roles={ann.id: "ROLE_OWNER"},
    )
    room = cluster.room(made["conversation"])
    z = enter(late, room)
    a = enter(ann, room)
    bob.connect()
    for client in (a, z):
        client.expect(of(room, bob))
    a.absent(of(room, late))
    assert len(listed(a, room, "member")) == len(others)


def test_discovery_tells_outsiders_nothing_of_a_private_room(cluster, ann, bob):
    secret = cluster.room(ann.group(details={"title": "Plans", "description": "Takeover"}))
    public = cluster.room(ann.group(details={"title": "Open"}, permissions={"public": True}))
    a, b = ann.connect(), bob.connect()
    info, items = f"<query xmlns='{DISCO}#info'/>", f"<query xmlns='{DISCO}#items'/>"
    assert MUC in features(b.get(info, cluster.rooms))
    own = a.get(info, secret)
    assert matches(own, "*/query/identity[@name='Plans']", "*/query/x/field/value[.='Takeover']")
    assert {"muc_membersonly", "muc_nonanonymous", "urn:xmpp:mam:2", "urn:xmpp:occupant-id:0"} <= features(own)
    assert "muc_open" in features(b.get(info, public))
    foreign = show(b.get(info, secret)) + show(b.get(items, secret))
    assert "muc_membersonly" in foreign and not [word for word in ("Plans", "Takeover", ann.id) if word in foreign]
    assert condition(admin(b, secret, "affiliation='owner'", kind="get")) == "forbidden"
    for client, expected in ((a, {secret, public}), (b, {public})):
        assert {item.get("jid") for item in client.get(items, cluster.rooms).iterfind("query/item")} & {
            secret,
            public,
        } == expected
    reserved = a.get(f"<query xmlns='{DISCO}#info' node='x-roomuser-item'/>", secret)
    assert reserved.find("query/identity").get("name") == ann.id
    assert condition(a.iq("get", "<vCard xmlns='vcard-temp'/>", secret)) == "item-not-found"
    assert refusal(a, cluster.room(ann.direct(bob))) == "item-not-found"


def test_a_private_message_goes_to_the_direct_conversation(tea, ann, bob):
    _, room = tea
    a, b = enter(ann, room), enter(bob, room)
    a.send(f"<message to='{room}/{bob.id}' type='chat'><body>psst</body><x xmlns='{MUC}#user'/></message>")
    b.expect(f"message[@type='chat'][@from='{room}/{ann.id}']/body[.='psst']")
    assert bob.history(f"direct/{ann.id}/{bob.id}")[-1]["text"] == "psst"
    a.send(f"<message to='{room}/nobody' type='chat'><body>psst</body></message>")
    assert condition(a.expect("message[@type='error']")) == "item-not-found"


def test_invitations_add_the_user_and_a_decline_leaves(cluster, ann, bob, carol, user):
    group = ann.group()
    room, dave = cluster.room(group), user("dave")
    a, b, c, d = enter(ann, room), bob.connect(), carol.connect(), dave.connect()

    def invite(client, invitee, reason=""):
        client.send(
            f"<message to='{room}'><x xmlns='{MUC}#user'><invite to='{invitee.jid}'>{reason}</invite></x></message>"
        )

    invite(a, bob, "<reason>Tea?</reason>")
    assert b.expect(f"message[@from='{room}']/x/invite[@from='{ann.jid}']").findtext("x/invite/reason") == "Tea?"
    join(b, room)
    b.absent("message/x/invite")
    invite(b, dave)
    assert condition(b.expect("message[@type='error']")) == "forbidden"

    a.send(f"<message to='{carol.jid}'><x xmlns='jabber:x:conference' jid='{room}' reason='Cake?'/></message>")
    c.expect(f"message[@from='{ann.jid}']/x[@jid='{room}'][@reason='Cake?']")
    assert carol.id in roles(ann, group)
    c.send(f"<message to='{room}'><x xmlns='{MUC}#user'><decline to='{ann.jid}'/></x></message>")
    a.expect(f"*/x/item[@jid='{carol.jid}'][@affiliation='none']")

    dave.call("Users/Block", user=ann.id)
    invite(a, dave, "<reason>Please</reason>")
    a.expect("message[@type='error']")
    d.expect(f"message[@from='{cluster.room(bob.group(dave))}']/x/invite[@from='{bob.jid}']")
    d.absent("message/x/invite")


def test_declining_the_invitation_of_an_outsider_leaves_no_group(cluster, ann, bob, carol):
    group = ann.group(bob)
    room, b = cluster.room(group), bob.connect()
    carol.say(carol.direct(bob), "Come", fields={"xmpp.invitation": group})
    b.expect(f"message[@from='{room}']/x/invite[@from='{carol.jid}']")
    b.send(f"<message to='{room}'><x xmlns='{MUC}#user'><decline to='{carol.jid}'/></x></message>")
    b.absent("message[@type='error']")
    assert bob.id in roles(ann, group)


def test_an_invitation_that_needs_consent_is_accepted_by_joining(cluster, ann, bob):
    group = ann.group()
    room = cluster.room(group)
    cluster.admin("Admin/SetAppConfig", config={"policy": {"addUsers": "REACH_CONSENT", "backendCreatesGroups": True}})
    try:
        b = bob.connect()
        until(lambda: refusal_of_creation(ann))
        assert refusal(b, cluster.room(f"denied-{bob.id}")) == "not-allowed"
        assert ann.call("Conversations/AddParticipant", conversation=group, user=bob.id)["invited"]
        for client in (b, bob.connect("phone")):
            client.expect(f"message[@from='{room}']/x/invite[@from='{ann.jid}']")
        assert bob.id not in roles(ann, group)
        join(b, room)
        assert bob.id in roles(ann, group)
    finally:
        cluster.admin("Admin/SetAppConfig", config={"policy": {}})
        until(lambda: not refusal_of_creation(ann))


def refusal_of_creation(user):
    try:
        user.call("Conversations/Create", kind="CONVERSATION_KIND_GROUP")
    except ApiError as error:
        return error.reason
    return None


def test_bookmarks_follow_the_users_groups(cluster, ann, bob):
    first = ann.group(bob, details={"title": "Tea"})
    ann.direct(bob)
    b = bob.connect()
    assert f"{BOOKMARKS}#compat" in features(b.get(f"<query xmlns='{DISCO}#info'/>", bob.jid))
    ((room, conference),) = bookmarks(b).items()
    assert (room, conference.get("name"), conference.get("autojoin")) == (cluster.room(first), "Tea", "true")
    assert conference.findtext("nick") == bob.id

    second = ann.group(bob)
    event = f"message[@from='{bob.jid}']/event/items[@node='{BOOKMARKS}']"
    item = f"{event}/item[@id='{cluster.room(second)}']/conference"
    b.expect(f"{item}[@autojoin='true']")
    ann.call("Conversations/Update", conversation=second, details={"title": "Cake"})
    b.expect(f"{item}[@name='Cake']")
    bob.call("Users/SetView", conversation=second, archived=True)
    b.expect(f"{item}[@autojoin='false']")
    ann.call("Conversations/RemoveParticipant", conversation=second, user=bob.id)
    b.expect(f"{event}/retract[@id='{cluster.room(second)}']")
    ann.call("Conversations/Delete", conversation=first)
    b.expect(f"{event}/retract[@id='{room}']")
    b.expect(f"{event}/item[@id='{cluster.room(bob.group())}']")


def test_publishing_bookmarks_archives_and_never_leaves(tea, ann, bob):
    group, room = tea
    b, phone = bob.connect(), bob.connect("phone")
    bookmarks(phone)
    b.result(publish(b, room, "false"))
    phone.expect("message/event/items/item/conference[@autojoin='false']")
    assert archived(bob) == [group]
    b.result(publish(b, room, "1"))
    assert archived(bob) == []
    b.set(f"<pubsub xmlns='{PUBSUB}'><retract node='{BOOKMARKS}'><item id='{room}'/></retract></pubsub>")
    assert archived(bob) == [group] and bob.id in roles(ann, group)
    for number in range(32):
        b.result(publish(b, f"room{number}@elsewhere.example", "true"))
    assert condition(publish(b, "more@elsewhere.example", "true")) == "policy-violation"
    assert len(bookmarks(b)) == 33 and len(bookmarks(phone)) == 1


def test_legacy_bookmarks_and_a_stale_list(cluster, tea, ann, bob):
    group, room = tea
    b, phone = bob.connect(), bob.connect("phone")
    assert private(b, "get").find("query/storage/conference").get("jid") == room
    pep = phone.get(f"<pubsub xmlns='{PUBSUB}'><items node='storage:bookmarks'/></pubsub>")
    assert matches(pep, f"*/pubsub/items/item[@id='current']/storage/conference[@jid='{room}']")
    unknown = cluster.room(ann.group(bob))
    phone.expect(*(f"message/event/items/item/storage/conference[@jid='{jid}']" for jid in (room, unknown)))
    b.result(private(b, "set"))
    assert archived(bob) == [group]
    notes = "<query xmlns='jabber:iq:private'><storage xmlns='storage:rosternotes'/></query>"
    assert matches(b.get(notes), "*/query/storage[@xmlns='storage:rosternotes']")
    assert condition(b.iq("set", notes)) == "feature-not-implemented"
