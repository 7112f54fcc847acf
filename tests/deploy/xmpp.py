"""The chart's XMPP: a client on each port of the Service signs in, and sends a message that a native client reads."""

import socket
import ssl
from base64 import b64encode
from collections.abc import Iterator
from functools import partial

from kube import NAME, Failed, Release, Step, eventually, expect
from scenarios import SMALL

DOMAIN = "chat.example"
HEADER = (
    f"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='{DOMAIN}' version='1.0'>"
)
NS = "urn:ietf:params:xml:ns:xmpp"


def exchange(connection: socket.socket, request: str, marker: str) -> None:
    """Sends XML, and reads until the response contains `marker`."""
    connection.sendall(request.encode())
    response = b""
    while marker.encode() not in response:
        if not (data := connection.recv(4096)):
            raise Failed(f"the stream has ended without {marker}: {response!r}")
        response += data


def send(release: Release, port: int, is_starttls: bool, text: str) -> None:
    client = release.client()
    token = client.call("token", "--user", "ann", "--device", "xmpp").strip()
    login = b64encode(f"\0ann\0{token}".encode()).decode()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(client.ca)
    try:
        with socket.create_connection((f"{NAME}-xmpp.{release.space}", port), 10) as plain:
            if is_starttls:
                exchange(plain, HEADER, "</stream:features>")
                exchange(plain, f"<starttls xmlns='{NS}-tls'/>", "/>")
            with tls.wrap_socket(plain, server_hostname=DOMAIN) as secure:
                exchange(secure, HEADER, "PLAIN")
                exchange(secure, f"<auth xmlns='{NS}-sasl' mechanism='PLAIN'>{login}</auth>", "<success")
                exchange(secure, f"{HEADER}<iq type='set' id='bind'><bind xmlns='{NS}-bind'/></iq>", "</jid>")
                message = f"<message type='chat' to='bob@{DOMAIN}'><body>{text}</body></message>"
                exchange(secure, f"{message}</stream:stream>", "</stream:stream>")
    except OSError as error:
        raise Failed(f"port {port}: {error}") from error


def through_port(release: Release, port: int, is_starttls: bool) -> None:
    text, client = f"through port {port}", release.client()
    eventually(partial(send, release, port, is_starttls, text))
    eventually(lambda: expect("in the inbox", text in client.call("inbox", "--user", "bob", "--json"), True))


def scenario(release: Release) -> Iterator[Step]:
    """Turns XMPP on in a running release, whose certificates do not name the domain yet."""
    yield "install", partial(release.install, SMALL)
    yield "turn XMPP on", partial(release.upgrade, {"xmpp.enabled": True, "xmpp.domains": {DOMAIN: "operator"}})
    yield "STARTTLS", partial(through_port, release, 5222, True)
    yield "direct TLS", partial(through_port, release, 5223, False)
