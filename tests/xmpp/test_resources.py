"""Scripts that exit without waiting, and several connections of one device."""

import base64
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.cluster import ApiError
from test_contacts import QUERY, status
from test_messages import CARBONS, bodies, position, said, send
from test_passwords import create, is_refused
from test_rooms import MUC
from test_stream import SASL, chat, resumable, resume, texts
from wire import STREAMS, TRANSPORTS, condition
from world import until

BIND = "<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/>"


def reset(client):
    """Closes with a TCP reset, as a program does that exits with unread input."""
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.drop() if client.websocket else client.socket.close()


def alert(room, text):
    join = f"<presence to='{room}/cron'><x xmlns='{MUC}'/></presence>"
    return ["<presence/>", join, f"<message to='{room}' type='groupchat'><body>{text}</body></message>"]


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_a_script_that_exits_during_its_join_is_heard(tea, ann, bob, transport):
    (group, room), password = tea, create(ann)
    for number in range(3):
        client = ann.connect(transport=transport, password=password, presence=False)
        for stanza in alert(room, number):
            client.send(stanza)
        reset(client)
    until(lambda: sorted(texts(bob, group)) == ["0", "1", "2"])


def test_a_script_that_exits_during_its_login_is_heard(cluster, tea, ann, bob):
    (group, room), client = tea, cluster.dial("tls")
    header = f"<stream:stream xmlns='jabber:client' xmlns:stream='{STREAMS}' to='{cluster.domain}' version='1.0'>"
    plain = base64.b64encode(f"\0{ann.local}\0{ann.token()}".encode()).decode()
    login = f"{header}<auth xmlns='{SASL}' mechanism='PLAIN'>{plain}</auth>{header}<iq type='set' id='b'>{BIND}</iq>"
    client.send(login + "".join(alert(room, "early")))
    reset(client)
    until(lambda: texts(bob, group) == ["early"])


def test_a_script_that_exits_leaves_the_missed_messages_to_the_next_client(tea, ann, bob):
    (group, room), password, direct = tea, create(ann), bob.direct(ann)
    bob.say(direct, "missed")
    script = ann.connect(password=password, presence=False)
    script.send("".join(alert(room, "done")))
    reset(script)
    until(lambda: texts(bob, group) == ["done"])
    ann.connect(password=password).expect(said("missed"))


def test_a_script_that_only_sends_is_not_pinged(ann, bob):
    """Some crash at a ping."""
    direct, client = ann.direct(bob), ann.connect(presence=False)
    client.auto_ack = False
    client.send("<presence/>" + chat(bob, "alert"))
    until(lambda: position(bob, direct, ann, "delivered") > 1)
    client.absent("iq/ping")


@pytest.mark.parametrize("kind", ["password", "tokens"])
def test_resources_that_send_at_once_lose_and_reorder_nothing(ann, bob, kind):
    direct, password = ann.direct(bob), create(ann) if kind == "password" else None
    clients = [ann.connect(password=password, resource=it, presence=False) for it in (None, None, "a", "b")]
    assert len({client.jid for client in clients}) == 4

    def burst(name, client):
        # Equal texts without ids must not pass for repeats.
        same = f"<message type='chat' to='{bob.jid}'><body>same</body></message>"
        client.send(same + "".join(chat(bob, f"{name}{number}") for number in range(40)))
        client.close()

    with ThreadPoolExecutor() as pool:
        list(pool.map(burst, "wxyz", clients))
    stored = texts(bob, direct)
    assert stored.count("same") == 4
    for name in "wxyz":
        assert [text for text in stored if text[0] == name] == [f"{name}{number}" for number in range(40)]


def test_a_refused_message_holds_back_no_later_one(ann, bob):
    direct, client = ann.direct(bob), ann.connect(presence=False)
    bad = f"<message type='chat' to='{bob.jid}' id='bad'><body>x</body>{{}}</message>"
    short_timer = bad.format("<ephemeral xmlns='urn:xmpp:ephemeral:0' timer='1'/>")
    client.send(chat(bob, "0") + chat(bob, "1") + short_timer + chat(bob, "2") + chat(bob, "3"))
    client.expect("message[@id='bad']/error/reason[.='BAD_TIME']")
    until(lambda: texts(bob, direct) == list("0123"))


def test_each_resource_gets_messages_carbons_and_its_own_stanzas(ann, bob):
    direct, password, other = ann.direct(bob), create(ann), bob.connect()
    first, second = (ann.connect(password=password, resource=name) for name in "ab")
    assert first.jid == f"{ann.jid}/gajim" and second.jid.startswith(f"{first.jid}~")
    for client in (first, second):
        client.set(CARBONS)
    send(second, bob.jid, "question")
    first.expect("message/sent/forwarded/message/body[.='question']")
    seq = bob.say(direct, "answer")
    for client in (first, second):
        client.expect(said("answer"))
        assert bodies(client) == []
        client.absent("message/sent")
    until(lambda: first.sync() or position(bob, direct, ann, "delivered") == seq)
    for name, client in (("one", first), ("two", second)):
        other.send(f"<iq type='get' id='{name}' to='{client.jid}'>{QUERY}</iq>")
        client.expect(f"iq[@id='{name}']")
        client.send(f"<iq type='result' id='{name}' to='{other.jid}'/>")
        other.expect(f"iq[@id='{name}'][@type='result'][@from='{client.jid}']")
    first.absent("iq[@id='two']")
    second.absent("iq[@id='one']")


def test_a_script_leaves_a_client_its_resumption_and_its_presence(cluster, ann, bob):
    direct, password = ann.direct(bob), create(ann)
    phone = resumable(ann, password=password)
    phone.drop()
    until(lambda: status(ann)[0] == "AWAY")
    script = ann.connect(password=password, presence=False)
    until(lambda: status(ann)[0] == "ONLINE")
    script.close()
    until(lambda: status(ann)[0] == "AWAY")
    assert cluster.admin("Admin/InspectUser", user=ann.id)["devices"][0]["gateway"]
    bob.say(direct, "meanwhile")
    phone, resumed = resume(ann, phone, password=password)
    assert resumed.tag == "resumed"
    phone.expect(said("meanwhile"))


def test_the_same_resource_replaces_the_older_one_after_its_last_stanzas(tea, ann, bob):
    (group, room), password = tea, create(ann)
    other, old = (ann.connect(password=password, resource=name, presence=False) for name in ("other", "same"))
    new = ann.login(password=password)
    old.send("".join(alert(room, "last")))
    new.bind("same")
    assert old.stream_error() == "conflict"
    until(lambda: texts(bob, group) == ["last"])
    other.sync()


@pytest.mark.parametrize("cause", ["removal", "replacement", "revocation"])
def test_all_resources_end_with_their_password(cluster, ann, cause):
    password = create(ann)
    clients = [ann.connect(password=password, resource=name) for name in (None, "a", "b")]
    clients[0].sync()
    if cause == "removal":
        ann.call("Users/RemoveDevice", device="gajim")
    elif cause == "replacement":
        create(ann)
    else:
        cluster.admin("Admin/SuspendUser", user=ann.id)
    assert {client.stream_error() for client in clients} <= {"not-authorized", "conflict"}
    assert is_refused(ann, password)


def test_a_login_whose_password_has_ended_replaces_nobody(ann):
    old = ann.login(password=create(ann))
    new = ann.connect(password=create(ann), resource="same")
    request = BIND.replace("/>", "><resource>same</resource></bind>")
    old.send(f"<iq type='set' id='b'>{request}</iq>")
    assert old.stream_error() == "not-authorized"
    new.sync()


def test_a_displaced_device_returns_with_a_new_token(ann, policy):
    def is_limited_by_kind():
        try:
            create(ann, "probe", ann.token("web", dvk="tv"))
        except ApiError as error:
            return error.reason == "PERMISSION_DENIED"
        return False

    policy(devicesPerKind={"*": 1, "tv": 0})
    until(is_limited_by_kind)
    first, second = ann.connect("first"), ann.connect("second")
    first.stream_error()
    again = [ann.connect("first"), ann.connect("first")]
    second.stream_error()
    again[0].sync()


def test_a_device_has_a_bounded_number_of_connections(ann):
    token = ann.token()
    phone = resumable(ann, password=token)
    clients = [ann.connect(transport="tls", password=token, presence=False) for _ in range(31)]
    late = ann.login(password=token)
    assert condition(late.iq("set", BIND)) == "resource-constraint"
    phone.drop()
    until(lambda: late.iq("set", BIND).get("type") == "result")
    clients[0].sync()
