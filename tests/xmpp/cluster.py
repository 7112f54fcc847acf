"""A `stentor dev --xmpp` process, its users and their tokens, and native calls by HTTP JSON."""

import base64
import http.client
import json
import os
import ssl
import subprocess
import time
from pathlib import Path

from cryptography.hazmat.primitives.serialization import load_pem_private_key
from wire import TIMEOUT_S, Client, show


class ApiError(AssertionError):
    """A refused native call. `code` is Connect's, and `reason` is Stentor's, such as NOT_A_PARTICIPANT."""

    def __init__(self, method, body):
        super().__init__(f"{method}: {body}")
        self.code, self.reason = body["code"], body["details"][0]["debug"]["reason"]


def localpart(name):
    """A user or conversation id as it stands in a JID."""
    plain = b"abcdefghijklmnopqrstuvwxyz0123456789._-"
    return "".join(chr(byte) if byte in plain else f"%{byte:02x}" for byte in name.encode())


def until(check, timeout=TIMEOUT_S):
    """Polls until `check` returns something true, and returns that."""
    deadline = time.monotonic() + timeout
    while not (value := check()):
        assert time.monotonic() < deadline, f"timeout: the last value was {value!r}"
        time.sleep(0.02)
    return value


def address(text):
    host, _, port = text.rpartition(":")
    return host, int(port)


class Cluster:
    def __init__(self, folder, *flags, env=None):
        self.dir, self.clients = Path(folder), []
        self.log = self.dir / "dev.log"
        command = [os.environ["STENTOR_BIN"], "dev", "--xmpp", "--brokers=1", "--shards=2", "--no-search", *flags]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [*command, "--json", "--dir", self.dir / "cluster"],
                stdout=subprocess.PIPE,
                stderr=log,
                env=os.environ | (env or {}),
            )
        line = self.process.stdout.readline()
        assert line, f"stentor dev has ended:\n{self.log.read_text()}"
        try:
            self.describe(json.loads(line))
        except BaseException:
            self.stop()
            raise

    def describe(self, file):
        self.file, self.ca, self.app = file, file["ca"], file["app"]
        self.gateway = next(node for node in file["nodes"] if node["role"] == "gateway")
        self.key = load_pem_private_key(Path(file["signing_key"]["private_key"]).read_bytes(), None)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.tls.load_verify_locations(self.ca)
        xmpp = self.gateway["xmpp"]
        self.domain, self.websocket_url = xmpp["domain"], xmpp["websocket"]
        self.rooms, self.uploads = f"rooms.{self.domain}", f"upload.{self.domain}"
        self.addresses = {
            "starttls": address(xmpp["starttls"]),
            "tls": address(xmpp["tls"]),
            "websocket": address(self.gateway["quic"]),
        }

    def stop(self):
        self.process.kill()
        self.process.communicate()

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
        connection = http.client.HTTPSConnection(self.gateway["quic"], context=self.tls, timeout=TIMEOUT_S)
        try:
            connection.request(method, path, body, headers or {})
            response = connection.getresponse()
            return response.status, response.headers, response.read()
        finally:
            connection.close()

    def call(self, token, method, /, **request):
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        status, _, body = self.http("POST", f"/stentor.v1.{method}", json.dumps(request), headers)
        if status != 200:
            raise ApiError(method, json.loads(body))
        return json.loads(body)

    def admin(self, method, /, **request):
        return self.call(self.file["admin_token"], method, **request)

    def room(self, conversation):
        return f"{localpart(conversation)}@{self.rooms}"

    def dial(self, transport="starttls"):
        """A connection on which nothing has been sent. It is dropped after the test."""
        self.clients.append(Client(self, transport))
        return self.clients[-1]


class Processes(Cluster):
    """A `stentor cluster`, whose nodes take their settings from the environment."""

    def __init__(self, folder):
        self.dir, self.clients = folder, []

    def command(self, *words, **settings):
        env = os.environ | {f"STENTOR__{key.upper()}": str(value) for key, value in settings.items()}
        return subprocess.check_output([os.environ["STENTOR_BIN"], *words, "--dir", self.dir], env=env)

    def run(self, *words, **settings):
        self.command("cluster", *words, **settings)
        self.describe(json.loads((self.dir / "cluster.json").read_text()))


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
