"""The stream itself: TLS, logins, bad XML, stream management, and how sessions end."""

import base64
import contextlib
import json
import os
import signal
import socket
import time

import pytest
from support.websocket import WebSocket
from websockets.exceptions import InvalidStatus
from wire import SM, STREAMS, TRANSPORTS, condition
from world import User, XmppCluster, address, until

SASL = "urn:ietf:params:xml:ns:xmpp-sasl"
MUC_ADMIN = "http://jabber.org/protocol/muc#admin"
STARTTLS = "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>"
PING = "<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>"


@pytest.fixture(scope="module")
def strict_cluster(request):
    with XmppCluster() as cluster:
        cluster.up().restart_gateway(
            xmpp__resume_timeout_ms="200",
            xmpp__failed_logins_per_minute="4",
            limits__connections_per_address="6",
            trusted_proxies='["127.0.0.1"]',
        )
        yield cluster
        cluster.failed = request.session.testsfailed > 0


@pytest.fixture
def strict(strict_cluster):
    """A cluster with short timeouts and low limits."""
    yield strict_cluster
    while strict_cluster.clients:
        strict_cluster.clients.pop().drop()


def chat(to, body):
    return f"<message type='chat' to='{to.jid}' id='{body}'><body>{body}</body></message>"


def texts(user, conversation):
    events, after = [], 0
    while page := user.history(conversation, afterSeq=after, limit=1000):
        events, after = events + page, page[-1]["seq"]
    return [event["text"] for event in events if "text" in event]


def bodies(client, last):
    """The bodies of the messages up to the one with the body `last`."""
    found = []
    while last not in found:
        found.append(client.expect("message/body").findtext("body"))
    return found


def metric(cluster, name):
    return int(cluster.metrics("gateway-1", f"stentor_gateway_{name}")[0])


def resumable(user, **options):
    client = user.connect(presence=False, **options)
    client.previd = client.enable_sm(resume=True).get("id")
    client.send("<presence/>")
    client.sync()
    return client


def resume(user, old, count=None, **options):
    """A new connection, and the response to its <resume/>."""
    client = user.login(**options)
    client.previd, client.handled = old.previd, old.handled if count is None else count
    client.send(f"<resume xmlns='{SM}' previd='{old.previd}' h='{client.handled}'/>")
    return client, client.expect(f"*[@xmlns='{SM}']", where=lambda it: it.tag != "r")


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_the_credential_names_the_resource(cluster, user, transport):
    ann = user("Ann é")
    client = cluster.dial(transport).secure()
    assert [feature.tag for feature in client.features] == ["mechanisms"]
    assert client.authenticate(ann.local, ann.token("My Phone")).tag == "success"
    assert client.bind("ignored") == f"{ann.jid}/%4dy%20%50hone"
    client.set("<session xmlns='urn:ietf:params:xml:ns:xmpp-session'/>")
    client.send(" ")
    client.sync()
    client.close()


def test_direct_tls_names_its_protocol(cluster):
    assert cluster.dial("tls").socket.selected_alpn_protocol() == "xmpp-client"


def test_nobody_signs_in_without_tls(cluster, ann):
    client = cluster.dial()
    assert [(feature.tag, feature[0].tag) for feature in client.open()] == [("starttls", "required")]
    assert condition(client.authenticate(ann.local, ann.token())) == "encryption-required"
    assert client.stream_error() == "policy-violation"


def test_plaintext_after_starttls_is_refused(cluster):
    client = cluster.dial()
    client.open()
    client.send(STARTTLS + PING)
    client.wait_closed()
    assert [element.tag for element in client.inbox] == ["failure"]


@pytest.mark.parametrize(
    ("header", "expected"),
    [
        (f"<s:stream xmlns:s='{STREAMS}' xmlns='jabber:client' to='other.example' version='1.0'>", "host-unknown"),
        (f"<s:stream xmlns:s='{STREAMS}' xmlns='jabber:server' to='localhost' version='1.0'>", "invalid-namespace"),
        (f"<s:stream xmlns:s='{STREAMS}' xmlns='jabber:client' to='localhost'>", "unsupported-version"),
        ("<?xml version='1.0' encoding='utf-16'?>", "unsupported-encoding"),
        ("<?xml version='1.0'?><!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "restricted-xml"),
        ("GET / HTTP/1.1\r\n\r\n", "not-well-formed"),
    ],
)
def test_a_bad_header_gets_its_stream_error(cluster, header, expected):
    client = cluster.dial()
    client.restart_parser()
    client.send(header)
    assert client.stream_error() == expected


BAD_XML = {
    "entity": ("<message><body>&big;</body></message>", "restricted-xml"),
    "comment": ("<message><!-- --></message>", "restricted-xml"),
    "mismatch": ("<message></iq>", "not-well-formed"),
    "deep": ("<message>" + "<a>" * 40 + "</a>" * 40 + "</message>", "policy-violation"),
    "wide": ("<message>" + "<a/>" * 9000 + "</message>", "policy-violation"),
    "long": ("<message><body>" + "x" * 270_000 + "</body></message>", "policy-violation"),
    "bytes": (b"<message>\xff</message>", "unsupported-encoding"),
    "unknown": ("<other xmlns='urn:other'/>", "unsupported-stanza-type"),
    "forged": ("<message from='other@localhost' to='a@localhost'/>", "invalid-from"),
}


@pytest.mark.parametrize("transport", ["tls", "websocket"])
@pytest.mark.parametrize("case", BAD_XML)
def test_bad_xml_ends_the_stream_after_the_stanzas_before_it(ann, bob, transport, case):
    client = ann.connect(transport=transport, presence=False)
    client.send(chat(bob, "before"))
    client.send(BAD_XML[case][0])
    assert client.stream_error() == BAD_XML[case][1]
    assert texts(ann, until(ann.conversations)[0]) == ["before"]


@pytest.mark.parametrize(("text", "expected"), [("<a>" + "x" * 17_000, "policy-violation"), (PING, "not-authorized")])
def test_a_stranger_gets_tighter_limits(cluster, text, expected):
    client = cluster.dial("tls").secure()
    client.send(text)
    assert client.stream_error() == expected


def test_a_stanza_before_the_bind_is_refused(ann):
    client = ann.login()
    client.send(PING)
    assert client.stream_error() == "not-authorized"


def test_only_a_device_token_of_this_user_and_app_signs_in(cluster, ann, bob, policy):
    def refusal(name, password):
        failure = cluster.dial("tls").secure().authenticate(name, password)
        return condition(failure), failure.findtext("text")

    assert refusal(ann.local, ann.token(None)) == ("not-authorized", "the token names no device in `dev`")
    assert "another user" in refusal(ann.local, bob.token())[1]
    assert refusal(ann.local, ann.token(exp=int(time.time()) - 600, iat=time.time() - 900))[0] == "credentials-expired"
    keys = next(app["keys"] for app in cluster.admin("Admin/ListApps")["apps"] if app["app"] == cluster.app)
    cluster.admin("Admin/PutApp", app={"app": "second", "keys": keys})
    until(lambda: "another app" in refusal(ann.local, ann.token(app="second"))[1])
    bot = cluster.admin("Admin/CreateBot", user=f"{ann.id}bot")["token"]
    until(lambda: "bot" in refusal(f"{ann.id}bot", bot)[1])
    policy(guests=True)
    until(lambda: "user's own token" in refusal(ann.local, ann.token(gst=True))[1])


def test_an_admins_token_has_only_its_users_rights(cluster, ann, bob, carol):
    group = bob.group(carol)
    room = cluster.room(group)
    client = ann.connect(password=ann.token(adm=True))
    archive, members = (
        "<query xmlns='urn:xmpp:mam:2'/>",
        f"<query xmlns='{MUC_ADMIN}'><item affiliation='owner'/></query>",
    )
    assert [client.iq(*request, room).get("type") for request in [("set", archive), ("get", members)]] == ["error"] * 2
    assert cluster.call(ann.token(adm=True), "Conversations/ListParticipants", conversation=group)["participants"]


def test_a_connection_has_three_attempts(cluster):
    client = cluster.dial("tls").secure()
    forged = base64.b64encode(b"bob@localhost\0ann\0secret").decode()
    for mechanism, message, expected in [
        ("SCRAM-SHA-1", "=", "invalid-mechanism"),
        ("PLAIN", "!", "incorrect-encoding"),
        ("PLAIN", forged, "invalid-authzid"),
    ]:
        client.send(f"<auth xmlns='{SASL}' mechanism='{mechanism}'>{message}</auth>")
        assert condition(client.expect("failure")) == expected
    assert client.stream_error() == "policy-violation"


def test_a_login_may_wait_for_the_challenge_and_may_be_pipelined(cluster, ann):
    client = cluster.dial("websocket").secure()
    client.send(f"<auth xmlns='{SASL}' mechanism='PLAIN'/>")
    message = base64.b64encode(f"{ann.jid}\0{ann.jid}\0{ann.token()}".encode()).decode()
    client.send(f"<response xmlns='{SASL}'>{message}</response>")
    assert client.open().find("bind") is not None
    assert [element.tag for element in client.inbox] == ["challenge", "success"]


def behind_proxy(cluster, ip):
    client = cluster.dial()
    client.send(f"PROXY TCP4 {ip} 127.0.0.1 4000 5222\r\n")
    return client


def test_an_address_has_limits_of_connections_and_failed_logins(strict):
    ann = User(strict, "ann")
    clients = [behind_proxy(strict, "192.0.2.1").secure() for _ in range(6)]
    refused = behind_proxy(strict, "192.0.2.1")
    refused.restart_parser()
    refused.wait_closed()
    # The count starts anew each minute, so up to 7 failures may be needed.
    attempts = (client for client in clients for _ in range(2))
    until(lambda: condition(next(attempts).authenticate("ann", "wrong")) == "temporary-auth-failure")
    assert behind_proxy(strict, "192.0.2.2").secure().authenticate("ann", ann.token()).tag == "success"


def test_websocket_is_found_and_checks_origin_and_subprotocol(cluster):
    status, headers, body = cluster.http("GET", "/.well-known/host-meta.json", headers={"Origin": "https://a.example"})
    url = f"wss://{cluster.gateway['quic']}/xmpp-websocket"
    assert (status, headers["Access-Control-Allow-Origin"], json.loads(body)["links"][0]["href"]) == (200, "*", url)
    assert f"href='{url}'" in cluster.http("GET", "/.well-known/host-meta")[2].decode()
    for options, expected in [({"origin": "https://a.example", "subprotocols": ["xmpp"]}, 403), ({}, 400)]:
        with pytest.raises(InvalidStatus) as refused:
            WebSocket(cluster.websocket_url, **options)
        assert refused.value.response.status_code == expected


def accepted_without_reading(connection, unit):
    """How many bytes the server takes, of at most 64 MB, from a client that reads nothing."""
    connection.settimeout(0.5)
    block, sent = unit * (65_536 // len(unit)), 0
    with contextlib.suppress(TimeoutError):
        while sent < 64 << 20:
            connection.sendall(block)
            sent += len(block)
    return sent


@pytest.mark.parametrize("path", ["/xmpp-websocket", "/stentor/1"])
def test_a_websocket_that_pings_and_never_reads_is_not_read(cluster, path):
    with socket.create_connection(address(cluster.gateway["quic"])) as connection:
        connection.sendall(
            f"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
            "Sec-WebSocket-Protocol: xmpp\r\n\r\n".encode()
        )
        assert connection.recv(4096).startswith(b"HTTP/1.1 101")
        assert accepted_without_reading(connection, b"\x89\xfd" + bytes(4 + 125)) < 48 << 20


def test_a_client_that_never_reads_is_not_read_and_delays_nobody(ann, bob):
    client = ann.connect(sm=True)
    assert accepted_without_reading(client.socket, PING.replace("'p'", f"'{'p' * 4000}'").encode()) < 48 << 20
    bob.connect().sync()


def test_an_acknowledgement_means_that_the_messages_are_stored(ann, bob):
    conversation, client = ann.direct(bob), ann.connect(sm=True, presence=False)
    sent = [f"m{number}" for number in range(1500)]
    client.send("".join(chat(bob, body) for body in sent) + f"<r xmlns='{SM}'/>")
    assert int(client.expect("a").get("h")) == len(sent)
    assert texts(bob, conversation) == sent


@pytest.mark.parametrize("ending", ["</stream:stream>", ""])
def test_messages_right_before_the_end_are_stored(ann, bob, ending):
    client = ann.connect(presence=False)
    client.send(chat(bob, "one") + chat(bob, "two") + ending)
    client.socket.shutdown(socket.SHUT_WR)
    conversation = until(bob.conversations)[0]
    until(lambda: texts(bob, conversation) == ["one", "two"])


@pytest.mark.parametrize("sm", [True, False])
def test_only_unconfirmed_messages_are_delivered_again(ann, bob, sm):
    conversation, client = ann.direct(bob), bob.connect(sm=sm)
    seq = ann.say(conversation, "confirmed")
    client.expect("message/body[.='confirmed']")

    def is_confirmed():
        client.sync()
        participants = ann.call("Conversations/ListParticipants", conversation=conversation)["participants"]
        return any(it["user"] == bob.id and it.get("delivered") == str(seq) for it in participants)

    until(is_confirmed)
    client.auto_ack = False
    ann.say(conversation, "open")
    client.expect("message/body[.='open']")
    client.close()
    client = bob.connect(sm=sm)
    ann.say(conversation, "last")
    assert bodies(client, "last") == ["open", "last"]


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_a_resumption_repeats_exactly_what_was_not_acknowledged(cluster, ann, bob, transport):
    conversation, token = ann.direct(bob), bob.token()
    old = resumable(bob, password=token)
    old.auto_ack = False
    ann.say(conversation, "one")
    old.expect("message/body[.='one']")
    count = old.handled
    ann.say(conversation, "two")
    old.expect("message/body[.='two']")
    old.send(chat(ann, "reply"))
    until(lambda: "reply" in texts(ann, conversation))
    old.drop()
    ann.say(conversation, "three")
    new, resumed = resume(bob, old, count, transport=transport, password=token)
    assert (resumed.tag, resumed.get("previd"), resumed.get("h")) == ("resumed", old.previd, "3")
    assert bodies(new, "three") == ["two", "three"]
    again, resumed = resume(bob, new, password=token)
    new.wait_closed()
    ann.say(conversation, "four")
    assert (resumed.tag, bodies(again, "four")) == ("resumed", ["four"])


def test_only_the_same_login_resumes(ann, bob):
    token = bob.token()
    old = resumable(bob, password=token)
    for user, options in [(ann, {}), (bob, {"device": "other"})]:
        client, failed = resume(user, old, **options)
        assert (failed.tag, condition(failed), failed.get("h")) == ("failed", "item-not-found", None)
        client.bind()
    old.sync()
    old.close()
    assert resume(bob, old, password=token)[1].tag == "failed"


def test_a_session_that_nobody_resumes_ends_and_loses_nothing(strict):
    ann, bob = User(strict, "ann"), User(strict, "bob")
    conversation, token = ann.direct(bob), bob.token()
    old = resumable(bob, password=token)
    old.drop()
    ann.say(conversation, "meanwhile")
    until(lambda: metric(strict, "sessions") == 0)
    client, failed = resume(bob, old, password=token)
    assert (failed.tag, failed.get("h")) == ("failed", "2")
    client.bind()
    client.send("<presence/>")
    client.expect("message/body[.='meanwhile']")


def test_a_client_that_never_acknowledges_is_served_but_cannot_resume(ann, bob):
    conversation, token = ann.direct(bob), bob.token()
    old = resumable(bob, password=token)
    old.auto_ack, count = False, old.handled
    sent = [f"{number}{'x' * 50_000}" for number in range(24)]
    for text in sent:
        ann.say(conversation, text)
    assert bodies(old, sent[-1]) == sent
    client, failed = resume(bob, old, count, password=token)
    assert failed.tag == "failed"
    client.bind()
    client.send("<presence/>")
    assert bodies(client, sent[-1]) == sent


def test_acknowledging_too_much_is_an_error(ann):
    client = ann.connect(sm=True)
    client.send(f"<enable xmlns='{SM}'/>")
    assert condition(client.expect("failed")) == "unexpected-request"
    client.send(f"<a xmlns='{SM}' h='1000'/>")
    client.expect("error/undefined-condition", "error/handled-count-too-high[@h='1000']")


def test_an_inactive_or_disconnected_client_is_away(ann):
    def state():
        return ann.call("Presence/Get", users=[ann.id])["users"][0].get("state")

    client = resumable(ann)
    for element, expected in [("inactive", "PRESENCE_STATE_AWAY"), ("active", "PRESENCE_STATE_ONLINE")]:
        client.send(f"<{element} xmlns='urn:xmpp:csi:0'/>")
        until(lambda expected=expected: state() == expected)
    client.drop()
    until(lambda: state() == "PRESENCE_STATE_AWAY")


def test_a_second_connection_of_a_resource_ends_the_first(ann):
    first, other, second = (ann.connect(device, resource="same") for device in ("xmpp", "tablet", "xmpp"))
    assert first.jid == second.jid
    assert first.stream_error() == "conflict"
    other.sync()
    second.sync()


@pytest.mark.parametrize("method", ["Admin/Revoke", "Admin/SuspendUser"])
def test_a_revocation_ends_sessions_and_logins_in_progress(cluster, ann, method):
    token = ann.token()
    client, detached = ann.connect("tablet"), resumable(ann, password=token)
    detached.drop()
    binding, resuming = ann.login("laptop"), ann.login(password=token)
    cluster.admin(method, user=ann.id)
    assert client.stream_error() == "not-authorized"
    binding.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>")
    assert binding.stream_error() == "not-authorized"
    resuming.send(f"<resume xmlns='{SM}' previd='{detached.previd}' h='{detached.handled}'/>")
    assert resuming.expect("*").tag in ("failed", "error")


def test_an_expired_token_ends_the_stream(ann):
    client = ann.connect(password=ann.token(exp=int(time.time()) + 2), presence=False)
    client.expect("error/reset", "error/reason[.='TOKEN_EXPIRED']")


def test_a_gateway_that_stops_says_so(strict):
    """It comes last, since it stops the gateway of `strict`."""
    clients = [User(strict, "ann").connect(it, it, sm=True) for it in TRANSPORTS] + [strict.dial().secure()]
    os.kill(strict.gateway["pid"], signal.SIGTERM)
    for client in clients:
        assert client.stream_error() == "system-shutdown"
        client.drop()
