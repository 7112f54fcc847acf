"""The archives of an account and of a room (XEP-0313), and their paging (XEP-0059)."""

import datetime

import pytest
from test_messages import join, said, send, stanza_id
from wire import condition
from world import until

MAM = "urn:xmpp:mam:2"


def request(paging="", extra="", **fields):
    values = {"FORM_TYPE": MAM} | {name.rstrip("_"): value for name, value in fields.items()}
    form = "".join(f"<field var='{name}'><value>{value}</value></field>" for name, value in values.items())
    rsm = f"<set xmlns='http://jabber.org/protocol/rsm'>{paging}</set>"
    return f"<query xmlns='{MAM}' queryid='q'><x xmlns='jabber:x:data' type='submit'>{form}</x>{rsm}{extra}</query>"


class Page:
    def __init__(self, client, paging="", to=None, extra="", **fields):
        fin = client.set(request(paging, extra, **fields), to).find("fin")
        results = [message.find("result") for message in client.take("message/result[@queryid='q']")]
        self.ids = [result.get("id") for result in results]
        self.stamps = [result.find("forwarded/delay").get("stamp") for result in results]
        self.messages = [result.find("forwarded/message") for result in results]
        self.texts = [message.findtext("body") for message in self.messages]
        self.is_complete = fin.get("complete") == "true"
        self.first, self.last = fin.findtext("set/first"), fin.findtext("set/last")


def walk(client, backward, size, to=None):
    texts, anchor = [], ""
    for _ in range(100):
        bound = f"<before>{anchor}</before>" if backward else f"<after>{anchor}</after>" * bool(anchor)
        page = Page(client, f"<max>{size}</max>{bound}", to)
        texts, anchor = (page.texts + texts, page.first) if backward else (texts + page.texts, page.last)
        if page.is_complete:
            return texts
    raise AssertionError(f"the paging does not end: {texts}")


def say_later(user, conversation, text):
    """Sends a message, and waits until the clock has left its millisecond."""
    seq = user.say(conversation, text)
    time_ms = int(user.history(conversation, seqs=[seq])[0]["timeMs"])
    until(lambda: datetime.datetime.now(datetime.UTC).timestamp() * 1000 > time_ms + 1)
    return seq


def test_the_account_archive_merges_all_chats(ann, bob, carol):
    with_bob, with_carol, group = ann.direct(bob), ann.direct(carol), ann.group(bob)
    expected = [str(number) for number in range(12)]
    for text, (user, chat) in zip(expected, [(bob, with_bob), (ann, with_carol), (carol, with_carol)] * 4, strict=True):
        say_later(user, chat, text)
    ann.say(group, "not in the account's archive")
    a = ann.connect(presence=False)
    assert walk(a, False, 5) == walk(a, True, 5) == walk(a, False, 1) == expected
    whole = Page(a)
    assert whole.is_complete and (whole.first, whole.last) == (whole.ids[0], whole.ids[-1])
    addresses = [(it.get("from").partition("/")[0], it.get("to")) for it in whole.messages[:2]]
    assert addresses == [(bob.jid, ann.jid), (ann.jid, carol.jid)]
    assert Page(a, with_=bob.jid).texts == expected[::3]
    assert Page(a, f"<after>{whole.ids[1]}</after>", with_=bob.jid).texts == expected[3::3]
    assert Page(a, start=whole.stamps[2], end=whole.stamps[4]).texts == expected[2:5]
    assert Page(a, f"<after>{whole.ids[2]}</after><before>{whole.ids[6]}</before>").texts == expected[3:6]
    assert Page(a, "<max>2</max><before/>", extra="<flip-page/>").texts == ["11", "10"]
    after_all = Page(a, f"<after>{whole.last}</after>")
    assert after_all.is_complete and (after_all.texts, after_all.last) == ([], None)
    assert Page(a, with_=f"nobody@{ann.cluster.domain}").is_complete


def test_paging_loses_no_message_of_the_same_millisecond(ann, user):
    partners, a = [user() for _ in range(10)], ann.connect()
    expected = [f"{partner.id} {number}" for number in range(6) for partner in partners]
    for text, partner in zip(expected, partners * 6, strict=True):
        send(a, partner.jid, text)
    forward = walk(a, False, 7)
    assert sorted(forward) == sorted(expected) and walk(a, True, 7) == forward


def test_a_live_message_has_its_archive_id(ann, bob):
    chat, a = ann.direct(bob), ann.connect()
    bob.say(chat, "live")
    live = a.expect(said("live"))
    name = send(a, bob.jid, "own")
    page = Page(a)
    assert page.ids[0] == stanza_id(live) and [it.get("id") for it in page.messages] == [live.get("id"), name]


def test_the_archive_shows_changes_and_no_removed_content(ann, bob):
    chat = ann.direct(bob)
    edited, deleted, hidden = (bob.say(chat, text) for text in ("secret 1", "secret 2", "secret 3"))
    bob.call("Messages/Edit", conversation=chat, seq=edited, text="secret 4")
    bob.call("Messages/Edit", conversation=chat, seq=edited, text="final")
    bob.call("Messages/Edit", conversation=chat, seq=deleted, text="secret 5")
    ann.call("Messages/React", conversation=chat, seq=edited, reaction="👍")
    bob.call("Messages/Delete", conversation=chat, seq=deleted)
    ann.call("Messages/DeleteForMe", conversation=chat, seq=hidden)
    a = ann.connect(presence=False)
    page = Page(a)
    assert page.texts == ["final", "final", None, "[A message was deleted.]"]
    original, correction, reaction, retraction = page.messages
    assert correction.find("replace").get("id") == reaction.find("reactions").get("id") == original.get("id")
    assert retraction.find("retract") is not None
    assert walk(a, False, 1) == walk(a, True, 1) == page.texts
    ann.call("Conversations/Clear", conversation=chat)
    until(lambda: Page(a).texts == [])


def test_an_erased_user_leaves_no_content(cluster, ann, bob):
    group, a = ann.group(bob), ann.connect(presence=False)
    bob.say(group, "personal")
    ann.say(group, "kept")
    cluster.admin("Admin/EraseUser", user=bob.id)
    until(lambda: Page(a, to=cluster.room(group)).texts == ["kept"])


def test_a_room_archive_is_for_participants_from_their_addition(cluster, ann, bob, carol):
    group = ann.group()
    room = cluster.room(group)
    ann.say(group, "before")
    ann.call("Conversations/AddParticipant", conversation=group, user=bob.id)
    b, expected = bob.connect(), [str(number) for number in range(7)]
    join(b, room)
    for text in expected:
        ann.say(group, text)
    live = [stanza_id(b.expect(said(text))) for text in expected]
    assert walk(b, False, 3, room) == walk(b, True, 3, room) == expected
    page = Page(b, to=room)
    assert page.ids == live and all(it.get("type") == "groupchat" and it.get("to") is None for it in page.messages)
    assert condition(carol.connect().iq("set", request(), room)) in ("forbidden", "item-not-found")
    assert condition(b.iq("set", request(f"<after>{live[0]}00</after>"), room)) == "item-not-found"
    assert condition(b.iq("set", request(), ann.jid)) == "forbidden"


def test_large_messages_make_short_pages(ann, bob):
    chat, expected = ann.direct(bob), [str(number) * 50_000 for number in range(9)]
    for text in expected:
        bob.say(chat, text)
    a = ann.connect(presence=False)
    assert not Page(a).is_complete
    assert walk(a, False, 50) == walk(a, True, 50) == expected


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        (request("<after>unknown</after>"), "item-not-found"),
        (request("<max>-1</max>"), "bad-request"),
        (request("<index>3</index>"), "feature-not-implemented"),
        (request(start="yesterday"), "bad-request"),
        (request(fulltext="tea"), "feature-not-implemented"),
        (request(with_="a b@"), "jid-malformed"),
    ],
    ids=["id", "max", "index", "time", "field", "with"],
)
def test_a_bad_query_is_refused(ann, query, expected):
    assert condition(ann.connect(presence=False).iq("set", query)) == expected


def test_the_form_names_the_filters(ann):
    form = ann.connect(presence=False).get(f"<query xmlns='{MAM}'/>")
    assert [field.get("var") for field in form.iter("field")] == ["FORM_TYPE", "with", "start", "end"]
