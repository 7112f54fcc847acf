"""Sessions and device passwords on real processes: splits, failovers, outages, restores and public certificates."""

import contextlib
import os
import signal
import subprocess

import pytest
from conftest import accepts
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from test_archive import Page, walk
from test_contacts import status
from test_messages import bodies, join, position, said, send, texts
from test_passwords import create, is_refused
from wire import SM
from world import User, XmppCluster, until


@pytest.fixture
def start(request):
    """Starts a cluster that lasts until the test ends."""
    clusters, failed_before = [], request.session.testsfailed

    def start(**size):
        clusters.append(XmppCluster())
        return clusters[-1].up(**size)

    yield start
    for cluster in clusters:
        cluster.drop_clients()
        cluster.failed = request.session.testsfailed > failed_before
        cluster.close()


def explain(cluster, conversation):
    return cluster.json("admin", "explain", conversation)


@contextlib.contextmanager
def frozen_broker(cluster):
    pid = cluster.node("broker-1")["pid"]
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_sessions_and_passwords_outlast_a_split_and_a_killed_leader(start):
    cluster = start(brokers=3)
    ann, *readers = users = [User(cluster, f"user{number}") for number in range(8)]
    passwords = {user: create(user) for user in users}
    chats = [ann.direct(reader) for reader in readers]
    writer, *clients = [user.connect(password=passwords[user], sm=True) for user in users]
    sent = []

    def burst():
        for _ in range(10):
            sent.append(str(len(sent)))
            for reader in readers:
                send(writer, reader.jid, sent[-1])

    burst()
    cluster.run("admin", "split", "1")
    assert len({explain(cluster, chat)["shard"] for chat in chats}) == 2
    leader = explain(cluster, chats[0])["leader"]
    burst()
    cluster.run("cluster", "kill", leader)
    burst()
    for client in clients:
        assert [client.expect("message/body", timeout=60).findtext("body") for _ in sent] == sent
        assert bodies(client) == []
    writer.absent("message[@type='error']")
    for reader in readers:
        client = reader.connect(password=passwords[reader], presence=False)
        assert walk(client, False, 20) == sent
        reader.call("Users/RemoveDevice", device="gajim")
        client.stream_error()
        assert is_refused(reader, passwords[reader])


def test_one_password_works_at_two_gateways_at_once(start):
    cluster = start(gateways=2)
    ann, bob = User(cluster, "ann"), User(cluster, "bob")
    chat, password = ann.direct(bob), create(ann)
    first = ann.connect(password=password, resource="a")
    cluster.describe("gateway-2")
    second, script = (ann.connect(password=password, resource=name) for name in ("b", None))
    for number in range(20):
        for name, client in zip("abc", (first, second, script), strict=True):
            send(client, bob.jid, f"{name}{number}")
    until(lambda: len(texts(bob, chat)) == 60)
    for name in "abc":
        assert [text for text in texts(bob, chat) if text[0] == name] == [f"{name}{number}" for number in range(20)]
    script.close()
    seq = bob.say(chat, "answer")
    second.expect(said("answer"))
    second.close()
    first.send("<inactive xmlns='urn:xmpp:csi:0'/>")
    until(lambda: status(ann)[0] == "AWAY")
    first.expect(said("answer"))
    until(lambda: first.sync() or position(bob, chat, ann, "delivered") == seq)
    second = ann.connect(password=password)
    ann.call("Users/RemoveDevice", device="gajim")
    assert first.stream_error() == second.stream_error() == "not-authorized"


def backend_token(user):
    """A token of a key that a backup has. It lacks the key `dev`, and a password ends with its creator's key."""
    cluster = user.cluster
    pem = cluster.key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
    keys = [{"kid": kid, "algorithm": "EdDSA", "publicKeyPem": pem} for kid in ("dev", "backend")]
    cluster.admin("Admin/PutApp", app={"app": cluster.app, "keys": keys})
    token = user.token("web", kid="backend")
    until(lambda: accepts(cluster, token))
    return token


def test_a_restore_keeps_passwords_missed_messages_and_archive_ids(start, tmp_path):
    old = start()
    ann, bob = User(old, "ann"), User(old, "bob")
    password, chat, group = create(bob, token=backend_token(bob)), ann.direct(bob), ann.group(bob)
    room, missed = old.room(group), [str(number) for number in range(25)]
    client = bob.connect(password=password, presence=False)
    for text in missed:
        ann.say(chat, text)
        ann.say(group, text)
    old.run("admin", "backup", "create", tmp_path)
    ann.say(chat, "lost")
    ann.say(group, "lost")
    before = {archive: Page(client, to=archive) for archive in (None, room)}

    new = start(shards=2)
    new.run("admin", "restore", tmp_path)
    ann, bob = User(new, "ann"), User(new, "bob")
    assert min(ann.say(chat, "new"), ann.say(group, "new")) > 1_000_000, "seqs jump at a restore"
    client = bob.connect(password=password)
    assert [client.expect("message/body").findtext("body") for _ in range(26)] == [*missed, "new"]
    assert join(client, room) == [*missed, "new"]
    for archive, page in before.items():
        assert Page(client, to=archive).ids[:-1] == page.ids[:-1]
        assert Page(client, f"<after>{page.last}</after>", archive).texts == ["new"]
        assert walk(client, True, 10, archive) == [*missed, "new"]


def test_an_outage_acknowledges_nothing_and_is_reported_at_the_close(start):
    cluster = start()
    ann, bob = User(cluster, "ann"), User(cluster, "bob")
    carol = User(cluster, "carol")
    chat, other = ann.direct(bob), ann.direct(carol)
    carol.say(other, "ready")
    client = ann.connect(sm=True)
    client.expect(said("ready"))
    send(client, bob.jid, "stored")
    client.send(f"<r xmlns='{SM}'/>")
    client.expect("a[@h='4']")
    client.auto_ack = False
    with frozen_broker(cluster):
        name = send(client, bob.jid, "in doubt")
        send(client, carol.jid, "behind it")
        client.send(f"<r xmlns='{SM}'/></stream:stream>")
        client.expect("error/resource-constraint", timeout=60)
    assert {stanza.get("h") for stanza in client.inbox if stanza.tag == "a"} == {"4"}
    # The session has gone on without its client.
    until(lambda: "behind it" in texts(carol, other))
    again = ann.connect()
    send(again, bob.jid, "in doubt", name=name)
    send(again, bob.jid, "last")
    until(lambda: "last" in texts(bob, chat))
    assert texts(bob, chat) == ["stored", "in doubt", "last"]


def test_both_ports_show_the_public_certificate(start, tmp_path):
    cluster, cert, key = start(), tmp_path / "public.pem", tmp_path / "public.key"
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=public"
    name = f"subjectAltName=DNS:{cluster.domain}"
    subprocess.run([*request.split(), "-addext", name, "-keyout", key, "-out", cert], check=True)
    cluster.restart_gateway(public_tls__cert=cert, public_tls__key=key)
    cluster.ca = cert
    for transport in ("starttls", "tls"):
        client = User(cluster, "ann").connect(transport, transport)
        assert client.socket.getpeercert()["subject"] == ((("commonName", "public"),),)
