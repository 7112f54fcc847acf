"""A synchronous XMPP client that sends strings and finds received stanzas by ElementTree paths.

Received elements have plain tag names, and each has its namespace in the attribute `xmlns`. A path starts at the stanza:
`message[@type='chat']/body[.='hi']`, `iq/query[@xmlns='jabber:iq:roster']/item`.
"""

import base64
import contextlib
import itertools
import os
import socket
import ssl
import time
from xml.etree import ElementTree as ET

from support.websocket import WebSocket
from websockets.exceptions import ConnectionClosed

TIMEOUT_S = float(os.environ.get("XMPP_TIMEOUT", "10"))
TRANSPORTS = ("starttls", "tls", "websocket")
STREAMS = "http://etherx.jabber.org/streams"
FRAMING = "urn:ietf:params:xml:ns:xmpp-framing"
SM = "urn:xmpp:sm:3"
STANZAS = ("message", "presence", "iq")
ids = itertools.count(1)


class Closed(AssertionError):
    """The server closed the connection."""


def show(element):
    return ET.tostring(element, encoding="unicode")


def matches(stanza, *paths):
    parent = ET.Element("stream")
    parent.append(stanza)
    return all(parent.find(path) is not None for path in paths)


def condition(stanza):
    """The condition of an error stanza, a stream error or a SASL failure."""
    error = stanza.find("error") if stanza.tag in STANZAS else stanza
    assert error is not None, f"no error: {show(stanza)}"
    return error[0].tag


def without_prefixes(stanza):
    for element in stanza.iter():
        namespace, _, element.tag = element.tag.rpartition("}")
        element.set("xmlns", namespace[1:])
    return stanza


class Client:
    """One connection. The constructor only connects; `open`, `starttls`, `authenticate` and `bind` are the later steps."""

    def __init__(self, server, transport="starttls"):
        self.server, self.transport = server, transport
        self.jid = self.features = self.websocket = None
        self.inbox = []  # received, and not yet taken by `expect`
        self.auto_ack = True  # answer the server's pings and <r/>
        self.handled = 0  # stanzas received since <enabled/>; set it before resuming
        self.closed = False
        self.socket = socket.create_connection(server.addresses[transport], TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if transport == "tls":
            self.wrap("xmpp-client")
        elif transport == "websocket":
            context = self.context("http/1.1") if server.websocket_url.startswith("wss") else None
            self.websocket = WebSocket(
                server.websocket_url, sock=self.socket.dup(), ssl=context, subprotocols=["xmpp"], max_size=None
            )

    def context(self, alpn=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.server.ca)
        if alpn:
            context.set_alpn_protocols([alpn])
        return context

    def wrap(self, alpn=None):
        self.socket = self.context(alpn).wrap_socket(self.socket, server_hostname=self.server.domain)

    def restart_parser(self):
        self.parser, self.root, self.depth = ET.XMLPullParser(("start", "end")), None, 0

    def open(self, domain=None):
        """Starts or restarts the stream. Returns the features, or the stream error."""
        self.restart_parser()
        common = f"to='{domain or self.server.domain}' version='1.0'"
        if self.websocket:
            self.send(f"<open xmlns='{FRAMING}' {common}/>")
        else:
            self.send(f"<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='{STREAMS}' {common}>")
        self.features = self.expect(f"*[@xmlns='{STREAMS}']")
        return self.features

    def starttls(self):
        self.send("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
        self.expect("proceed")
        self.wrap()
        return self.open()

    def secure(self):
        """Runs the steps before SASL."""
        self.open()
        if self.transport == "starttls":
            self.starttls()
        return self

    def authenticate(self, name, password):
        """Returns <success/>, after restarting the stream, or <failure/>."""
        sasl = "urn:ietf:params:xml:ns:xmpp-sasl"
        plain = base64.b64encode(f"\0{name}\0{password}".encode()).decode()
        self.send(f"<auth xmlns='{sasl}' mechanism='PLAIN'>{plain}</auth>")
        outcome = self.expect(f"*[@xmlns='{sasl}']")
        if outcome.tag == "success":
            self.open()
        return outcome

    def bind(self, resource=None):
        wanted = f"<resource>{resource}</resource>" if resource else ""
        self.jid = self.set(f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>{wanted}</bind>").findtext("bind/jid")
        return self.jid

    def enable_sm(self, resume=False):
        self.send(f"<enable xmlns='{SM}' resume='{str(resume).lower()}'/>")
        return self.expect("enabled")

    def send(self, xml):
        """Sends a string or bytes. Over WebSocket a stanza gets `xmlns='jabber:client'` if its first tag has no xmlns."""
        if not self.websocket:
            self.socket.sendall(xml if isinstance(xml, bytes) else xml.encode())
            return
        for name in STANZAS if isinstance(xml, str) else ():
            if xml.startswith(f"<{name}") and "xmlns=" not in xml.partition(">")[0]:
                xml = f"<{name} xmlns='jabber:client'{xml[len(name) + 1 :]}"
        self.websocket.send(xml, text=True)

    def read(self, timeout):
        try:
            if self.websocket:
                self.received(ET.fromstring(self.websocket.recv(timeout)))
                return
            self.socket.settimeout(timeout)
            data = self.socket.recv(1 << 16)
        except ConnectionClosed, ConnectionError, ssl.SSLError:
            data = b""
        self.closed = not data
        self.parser.feed(data)
        for event, element in self.parser.read_events():
            self.depth += 1 if event == "start" else -1
            if self.root is None:
                self.root = element
            elif event == "end" and self.depth == 1:
                self.root.remove(element)
                self.received(element)
            elif self.depth == 0:
                self.closed = True

    def received(self, element):
        stanza = without_prefixes(element)
        if stanza.get("xmlns") == FRAMING:
            self.closed = stanza.tag == "close"
            return
        self.handled = 0 if stanza.tag == "enabled" else self.handled + (stanza.tag in STANZAS)
        if self.auto_ack and matches(stanza, f"r[@xmlns='{SM}']"):
            reply = f"<a xmlns='{SM}' h='{self.handled}'/>"
        elif self.auto_ack and matches(stanza, "iq[@type='get']/ping"):
            reply = f"<iq type='result' id='{stanza.get('id')}' to='{stanza.get('from', self.server.domain)}'/>"
        else:
            self.inbox.append(stanza)
            return
        # What the server sent before it closed the connection is still to be read.
        with contextlib.suppress(OSError, ConnectionClosed):
            self.send(reply)

    def expect(self, *paths, where=lambda stanza: True, timeout=TIMEOUT_S):
        """Takes the first stanza that matches all paths. The others stay in `inbox`."""
        deadline, checked = time.monotonic() + timeout, 0
        while True:
            for stanza in self.inbox[checked:]:
                if matches(stanza, *paths) and where(stanza):
                    self.inbox.remove(stanza)
                    return stanza
            checked = len(self.inbox)
            if self.closed:
                raise Closed(self.missing("closed", paths))
            try:
                self.read(max(deadline - time.monotonic(), 0.001))
            except TimeoutError:
                raise AssertionError(self.missing("timeout", paths)) from None

    def missing(self, why, paths):
        return "\n".join([f"{why}: {self.jid} expected {paths}, and has", *(show(s)[:900] for s in self.inbox[-15:])])

    def iq(self, kind, payload, to=None):
        """Returns the response, a result or an error."""
        name = f"iq{next(ids)}"
        self.send(f"<iq type='{kind}' id='{name}'" + (f" to='{to}'" if to else "") + f">{payload}</iq>")
        return self.expect(f"iq[@id='{name}']")

    def get(self, payload, to=None):
        return self.result(self.iq("get", payload, to))

    def set(self, payload, to=None):
        return self.result(self.iq("set", payload, to))

    def result(self, response):
        assert response.get("type") == "result", show(response)
        return response

    def sync(self):
        """A round trip to the server."""
        self.get("<ping xmlns='urn:xmpp:ping'/>", self.server.domain)

    def take(self, *paths):
        """After a round trip, takes all stanzas that match, in their order."""
        self.sync()
        found = [stanza for stanza in self.inbox if matches(stanza, *paths)]
        self.inbox = [stanza for stanza in self.inbox if stanza not in found]
        return found

    def absent(self, *paths):
        """Fails if a match has arrived. For another user's stanza, first expect a later one of the same conversation."""
        found = self.take(*paths)
        assert not found, f"unexpected: {show(found[0])}"

    def stream_error(self):
        """Waits for a stream error and the end of the stream. Returns the condition."""
        error = self.expect(f"error[@xmlns='{STREAMS}']")
        self.wait_closed()
        return condition(error)

    def wait_closed(self):
        while not self.closed:
            self.read(TIMEOUT_S)

    def close(self):
        """Ends the stream, and waits for the server to end its own."""
        self.auto_ack = False
        self.send(f"<close xmlns='{FRAMING}'/>" if self.websocket else "</stream:stream>")
        self.wait_closed()
        self.drop()

    def drop(self):
        """Cuts the connection without ending the stream."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()
