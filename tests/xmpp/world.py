"""A cluster with XMPP, its users and their tokens, and native calls by HTTP JSON."""

import base64
import json
import time
from contextlib import closing
from pathlib import Path

from cryptography.hazmat.primitives.serialization import load_pem_private_key
from support import cluster as harness
from wire import TIMEOUT_S, Client, show


def localpart(name):
    """A user or conversation id as it stands in a JID."""
    plain = b"abcdefghijklmnopqrstuvwxyz0123456789._-"
    return "".join(chr(byte) if byte in plain else f"%{byte:02x}" for byte in name.encode())


def until(check, timeout=TIMEOUT_S):
    return harness.until(check, timeout)


def address(text):
    host, _, port = text.rpartition(":")
    return host, int(port)


class XmppCluster(harness.Cluster):
    timeout_s = TIMEOUT_S

    def __init__(self):
        super().__init__()
        self.clients, self.log = [], self.logs / "dev.log"

    def dev(self):
        super().dev("--xmpp", "--brokers=1", "--shards=2", "--no-search")
        return self.describe()

    def up(self, brokers=1, shards=1, gateways=1):
        super().up("--xmpp", f"--brokers={brokers}", f"--shards={shards}", f"--gateways={gateways}", "--no-search")
        return self.describe()

    def restart_gateway(self, **settings):
        """Kills the gateway, and starts it with these settings in its environment."""
        self.run("cluster", "kill", "gateway-1")
        env = {f"STENTOR__{key.upper()}": str(value) for key, value in settings.items()}
        self.run("cluster", "start", "gateway-1", env=env)
        self.describe()

    def describe(self, gateway="gateway-1"):
        """Clients connect to this gateway from now on."""
        self.ca, self.app, self.gateway = self.file["ca"], self.file["app"], self.node(gateway)
        self.key = load_pem_private_key(Path(self.file["signing_key"]["private_key"]).read_bytes(), None)
        xmpp = self.gateway["xmpp"]
        self.domain, self.websocket_url = xmpp["domain"], xmpp["websocket"]
        self.rooms, self.uploads = f"rooms.{self.domain}", f"upload.{self.domain}"
        self.addresses = {
            "starttls": address(xmpp["starttls"]),
            "tls": address(xmpp["tls"]),
            "websocket": address(self.gateway["quic"]),
        }
        return self

    def drop_clients(self):
        while self.clients:
            self.clients.pop().drop()

    def token(self, user, device=None, kid=None, **claims):
        def encode(data):
            return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

        now = time.time()
        claims = {"app": self.app, "sub": user, "iat": now, "exp": int(now) + 3600} | claims
        header = {"alg": "EdDSA", "typ": "JWT", "kid": kid or self.file["signing_key"]["kid"]}
        parts = (header, claims | ({"dev": device} if device else {}))
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{encode(self.key.sign(signed.encode()))}"

    def http(self, method, path, body=None, headers=None):
        """A request to the gateway. Returns the status, the headers and the body."""
        with closing(self.connect()) as connection:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def call(self, token, method, /, **request):
        return self.post(token, method, request)

    def admin(self, method, /, **request):
        return self.call(self.file["admin_token"], method, **request)

    def room(self, conversation):
        return f"{localpart(conversation)}@{self.rooms}"

    def dial(self, transport="starttls"):
        """A connection on which nothing has been sent. It is dropped after the test."""
        self.clients.append(Client(self, transport))
        return self.clients[-1]


class User:
    def __init__(self, cluster, name):
        self.cluster, self.id, self.local = cluster, name, localpart(name)
        self.jid = f"{self.local}@{cluster.domain}"

    def token(self, device="xmpp", **claims):
        return self.cluster.token(self.id, device, **claims)

    def call(self, method, /, **request):
        """A native call from the user's device `native`."""
        return self.cluster.call(self.token("native"), method, **request)

    def login(self, device="xmpp", transport="starttls", password=None):
        """An authenticated connection that has not bound a resource."""
        client = self.cluster.dial(transport).secure()
        outcome = client.authenticate(self.local, password or self.token(device))
        assert outcome.tag == "success", show(outcome)
        return client

    def connect(self, device="xmpp", transport="starttls", password=None, resource=None, sm=False, presence=True):
        """A bound connection. With `presence`, it has requested the roster and sent its initial presence."""
        client = self.login(device, transport, password)
        client.bind(resource)
        if sm:
            client.enable_sm()
        if presence:
            client.roster = client.get("<query xmlns='jabber:iq:roster'/>")
            client.send("<presence/>")
            client.sync()
        return client

    def group(self, *others, **request):
        """Creates a group that this user owns, and returns its id once it is in all their lists."""
        return self.create(others, {"kind": "CONVERSATION_KIND_GROUP"} | request)

    def direct(self, other):
        return self.create([other], {"kind": "CONVERSATION_KIND_DIRECT"})

    def create(self, others, request):
        participants = [user.id for user in others]
        conversation = self.call("Conversations/Create", participants=participants, **request)["conversation"]
        for user in (self, *others):
            until(lambda user=user: conversation in user.conversations())
        return conversation

    def erase(self):
        request = {"user": self.id}
        while after := self.cluster.admin("Admin/EraseUser", **request).get("next"):
            request["after"] = after

    def conversations(self):
        return [entry["conversation"] for entry in self.call("Conversations/List").get("conversations", [])]

    def say(self, conversation, text, **request):
        """Sends a native message, and returns its seq."""
        return int(self.call("Messages/Send", conversation=conversation, text=text, **request)["seq"])

    def history(self, conversation, **request):
        return self.call("Messages/History", conversation=conversation, linearizable=True, **request).get("events", [])


def advertised(user, other):
    """The features that a client discovers, by the kind of entity."""
    cluster = user.cluster
    room = cluster.room(user.group(other))
    user.say(user.direct(other), "hello")
    other.connect()
    client = user.connect()
    contact = client.expect("presence", where=lambda it: it.get("from").startswith(f"{other.jid}/")).get("from")
    entities = {
        "server": cluster.domain,
        "account": user.jid,
        "contact": contact,
        "rooms": cluster.rooms,
        "room": room,
        "uploads": cluster.uploads,
    }
    features = {"stream": {feature.get("xmlns") for feature in client.features}}
    for entity, jid in entities.items():
        info = client.get("<query xmlns='http://jabber.org/protocol/disco#info'/>", jid)
        features[entity] = {feature.get("var") for feature in info.iter("feature")}
        features[entity] |= {f"{it.get('category')}/{it.get('type')}" for it in info.iter("identity")}
    return features
