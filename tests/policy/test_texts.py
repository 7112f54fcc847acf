"""Requires a decision in paths.txt for every text of every request, and sends listed words on each checked path."""

import itertools
import time
import zlib
from pathlib import Path

import pytest
from protocol import build, paths, put
from world import BLOCKED, CLEAN, HOOKED, MASKED

ANSWER = "application/vnd.stentor.bot-answer+json"
numbers = itertools.count()


def read_table():
    """The decision for each path."""
    known, table = set(), {}
    for line in Path(__file__).with_name("paths.txt").read_text().splitlines():
        if line.startswith("= "):
            known.add(line.split()[1])
        elif line and not line.startswith("#"):
            request, *groups = line.split("|")
            for decision, *fields in (group.replace(":", "").split() for group in groups):
                assert decision in known, line
                table |= {(request.strip(), field): decision for field in fields}
    return table


TABLE = read_table()
CHECKED = [(*path, decision) for path, decision in TABLE.items() if decision in ("refused", "masked")]
# Where a field takes no bare word, by the end of its path.
FORMS = {
    "content_type": "application/x-{}",
    "entities.value": "https://example.com/{}",
    "Bots/Answer url": "https://example.com/{}",
    "Bots/Invoke text": "/ask {}",
    "Signal body": '{{"update": 1, "text": "{}"}}',
}


class Scene:
    """A group in which the writer bob and a bot make requests, and its owner ann reads."""

    def __init__(self, world):
        self.world, self.ann, self.bob = world, world.user("ann"), world.user("bob")
        self.group = self.ann.group(self.bob, world.shop)
        allowed = {"invite": "ROLE_WRITER", "changeDetails": "ROLE_WRITER"}
        self.ann("Conversations/SetPermissions", conversation=self.group, permissions=allowed)
        self.seq = self.bob("Messages/Send", conversation=self.group, text="first")["seq"]
        checkout = self.ann("Payments/Checkout", conversation=self.group, seq=world.shop.invoice(self.group))
        self.payment = checkout["payment"]["id"]

    def caller(self, name):
        is_for_bots = name.startswith(("Bots/", "Payments/")) and name != "Bots/Invoke"
        return self.world.shop if is_for_bots else self.bob

    def request(self, name, field="", **content):
        """A valid request that lacks only `field`. `content` is added to a message."""
        here = {"conversation": self.group}
        if field.endswith("entities.value"):
            content["entities"] = [{"kind": "ENTITY_KIND_LINK", "length": 1}]
        message = here | content | ({} if field.endswith("body") else {"text": "hello"})
        requests = {
            "Conversations/Create": {"kind": "CONVERSATION_KIND_GROUP"},
            "Messages/Send": message,
            "Messages/SendStream": message,
            "Messages/Edit": message | {"seq": self.seq},
            "Messages/Schedule": {"message": message, "at_ms": int(time.time() + 3600) * 1000},
            "Messages/React": here | {"seq": self.seq},
            "Messages/Signal": here | {"content_type": ANSWER},
            "Users/CreateDevicePassword": {},
            "Users/UpdateProfile": {},
            "Presence/Set": {},
            "Files/Copy": here | {"to_conversation": self.group},
            "Bots/Invoke": here | {"bot": "shop"},
            "Bots/SetCommands": {"commands": [{"name": "ask"}]},
            "Bots/Answer": here | {"user": "ann"},
            "Bots/StreamText": here | {"stream": "a"},
            "Bots/AppendText": here | {"stream": "b"},
            "Payments/Confirm": here | {"payment": self.payment},
            "Send": message,
            "SendRun": here | {"items": [{"body": "aGk="}]},
            "Signal": here | {"content_type": ANSWER},
        }
        return build(name, **requests.get(name, here))

    def admins_file(self, content=b"text", filetype="text/plain", **metadata):
        """A sent file that the policy has not checked."""
        _, file = self.world.admin.upload(content, conversation=self.group, filetype=filetype, **metadata)
        self.world.admin("Messages/Send", conversation=self.group, files=[file])
        return file

    def outcome(self, transport, name, field, text):
        if name == "Upload":
            return self.bob.upload(conversation=self.group, filetype="text/plain", **{field: text})[0]
        form = next((form for end, form in FORMS.items() if f"{name} {field}".endswith(end)), "{}")
        request = self.request(name, field)
        put(request, field, self.admins_file(filename=text) if name == "Files/Copy" else form.format(text))
        return self.caller(name).outcome_by(transport, name, request)

    def messages(self):
        """The latest events and the scheduled messages, as text."""
        events = self.ann("Messages/History", conversation=self.group, limit=1, linearizable=True)
        scheduled = build("ListScheduledResponse", **self.bob("Messages/ListScheduled", conversation=self.group))
        return f"{events} {scheduled}"


@pytest.fixture(scope="module")
def scene(world):
    return Scene(world)


def test_every_text_of_every_request_has_a_decision():
    assert not paths() - TABLE.keys(), "add these to paths.txt"
    assert not TABLE.keys() - paths(), "remove these from paths.txt"


@pytest.mark.parametrize(("name", "field", "decision"), CHECKED)
def test_a_listed_word_reaches_nobody(scene, name, field, decision):
    expected = {CLEAN: "ok", BLOCKED: "WORD_BLOCKED", MASKED: "WORD_BLOCKED"}
    if decision == "masked":
        expected |= {MASKED: "ok", HOOKED: "HOOK_REFUSED"}
    for transport, word in itertools.product(scene.caller(name).transports(name), expected):
        text = f"{word}_{next(numbers)}"
        assert scene.outcome(transport, name, field, text) == expected[word], (transport, text)
        if decision == "masked" and expected[word] == "ok":
            assert (text in scene.messages()) == (word == CLEAN), (transport, text)


def test_signals_that_clients_show_are_filtered(scene):
    reader = scene.ann.device
    reader.write(build("Subscribe", conversation=scene.group, from_head=True))
    reader.read("ConversationState")
    cases = [
        (ANSWER, '{"text": "\\u0064arn"}', "WORD_BLOCKED"),
        (ANSWER, '\ufeff{"url": "https://darn.example", "number": 1e999}', "WORD_BLOCKED"),
        ("Application/vnd.stentor.stream+json; v=1", '{"stream": "a", "text": "darn"}', "WORD_BLOCKED"),
        ("application/vnd.stentor.occupant+json", '{"nick": "heck"}', "WORD_BLOCKED"),
        ("text/plain", "darn", "WORD_BLOCKED"),
        ("text/vnd.stentor.part", "2 a\nrn", "PERMISSION_DENIED"),
        (ANSWER, '{"text": "fine"}', "ok"),
        ("application/json", '{"sdp": "darn"}', "ok"),
    ]
    for (transport, name), (content_type, body, expected) in itertools.product(
        [("json", "Messages/Signal"), ("frame", "Signal")], cases
    ):
        signal = build(name, conversation=scene.group, content_type=content_type)
        signal.body = body.encode()
        assert scene.bob.outcome_by(transport, name, signal) == expected, (transport, body)
        if expected == "ok":
            assert reader.read("Signaled").body == signal.body


def test_escapes_hide_no_word_in_a_menu_button(scene):
    for text, expected in ("fine", "ok"), ("\\u0064arn", "WORD_BLOCKED"):
        fields = {"stentor.menu": f'{{"text": "{text}", "app": "https://shop.example/"}}'}
        assert scene.world.shop.outcome("Users/UpdateProfile", profile={"fields": fields}) == expected


def test_real_users_built_in_types_and_removals_pass(scene):
    here, admin = {"conversation": scene.group}, scene.world.admin
    admin("Users/UpdateProfile", user=BLOCKED, profile={"name": "Darn", "fields": {"motto": BLOCKED}})
    scene.bob("Conversations/AddParticipant", **here, user=BLOCKED)
    scene.world.user(BLOCKED)("Users/UpdateProfile", profile={"fields": {"motto": "", "contact": "by mail"}})
    scene.bob("Messages/Send", **here, contentType="application/vnd.stentor.contact+json", text='{"name": "Ann"}')
    scene.ann("Conversations/Restrict", **here, user=MASKED, restriction="RESTRICTION_BAN")
    assert scene.bob("Messages/React", **here, seq=scene.seq, reaction=BLOCKED, remove=True) == {}, "no event"
    # Neither of these makes an id that of a real user.
    scene.bob("Users/RequestContact", user=MASKED)
    direct = {"kind": "CONVERSATION_KIND_DIRECT", "participants": [MASKED]}
    assert scene.bob.outcome("Conversations/Create", **direct) == "WORD_BLOCKED"


@pytest.mark.parametrize("name", [name for name, field, _ in CHECKED if field.endswith("entities.value")])
def test_a_writer_cannot_mention_everybody(scene, name):
    for transport in scene.bob.transports(name):
        for kind, expected in ("ENTITY_KIND_BOLD", "ok"), ("ENTITY_KIND_MENTION_ALL", "MENTION_DENIED"):
            request = scene.request(name, entities=[{"kind": kind, "length": 1}])
            assert scene.bob.outcome_by(transport, name, request) == expected, transport


def test_only_the_backend_writes_reserved_profile_fields(scene):
    for field, expected in ("motto", "ok"), ("rank", "ADMIN_ONLY"), ("stentor.was_bot", "ADMIN_ONLY"):
        for caller in scene.bob, scene.world.shop:
            assert caller.outcome("Users/UpdateProfile", profile={"fields": {field: "high"}}) == expected


def test_limits_of_files_hold_for_uploads_copies_and_staged_uploads(scene):
    here, app = {"conversation": scene.group}, scene.world.file["app"]
    staged = "~uploads-" + format(zlib.crc32(f"{app}\0bob".encode()), "08x")
    for content, filetype, expected in [
        (b"text", "text/plain", "ok"),
        (b"x" * 101, "text/plain", "FILE_TOO_LARGE"),
        (b"<p>", "text/html", "FILE_TYPE_DENIED"),
        (b"\x7fELF" + bytes(60), "text/plain", "FILE_TYPE_DENIED"),
    ]:
        for conversation in scene.group, staged:
            assert scene.bob.upload(content, conversation=conversation, filetype=filetype)[0] == expected
        file = scene.admins_file(content, filetype)
        assert scene.bob.outcome("Files/Copy", **here, id=file, toConversation=scene.group) == expected
    for conversation in scene.group, staged:
        outcome, _ = scene.bob.upload(conversation=conversation, filetype="application/vnd.stentor.encrypted")
        assert outcome == "NOT_ENCRYPTED"
