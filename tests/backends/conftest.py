"""One cluster for all tests. Each test runs for each SDK, in an app that only this SDK uses."""

import contextlib
import time
import uuid
from pathlib import Path

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
from drivers import LANGUAGES, TIMEOUT_S, Driver
from relay import Relay
from support.cluster import ApiError, Cluster

KEYS = {
    "EdDSA": ed25519.Ed25519PrivateKey.generate(),
    "ES256": ec.generate_private_key(ec.SECP256R1()),
    "RS256": rsa.generate_private_key(65537, 2048),
}


def pem(key, form=PrivateFormat.PKCS8):
    return key.private_bytes(Encoding.PEM, form, NoEncryption()).decode()


def public_pem(key):
    return key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()


def fresh():
    return uuid.uuid4().hex[:12]


class TwoGateways(Cluster):
    timeout_s = TIMEOUT_S

    def start(self):
        self.up("--brokers=1", "--gateways=2", "--shards=4")
        self.ca = Path(self.file["ca"]).read_text()
        self.addresses = [node["quic"] for node in self.nodes("gateway")]
        self.urls = [f"https://{address}" for address in self.addresses]

    def http(self, token, method, request, gateway="gateway-2"):
        """A call without an SDK. Returns the response, or the reason of a refusal."""
        try:
            return self.post(token, method, request, gateway)
        except ApiError as error:
            return error.reason


class Sdk:
    """One SDK with its app. `user` and `admin` make calls without it."""

    def __init__(self, cluster, language, driver):
        self.cluster, self.language, self.driver, self.app = cluster, language, driver, f"{language}-{fresh()}"
        self.signer = {"app": self.app, "kid": "EdDSA", "key": pem(KEYS["EdDSA"])}
        keys = [{"kid": name, "algorithm": name, "publicKeyPem": public_pem(key)} for name, key in KEYS.items()]
        assert cluster.http(cluster.file["admin_token"], "Admin/PutApp", {"app": {"app": self.app, "keys": keys}}) == {}
        cluster.everywhere(lambda gateway: cluster.http(self.token("ann"), "Conversations/List", {}, gateway) == {})

    def token(self, user, lifetime=3600, **claims):
        claims = {"app": self.app, "sub": user, "iat": time.time(), "exp": time.time() + lifetime, **claims}
        return jwt.encode(claims, KEYS["EdDSA"], "EdDSA", {"kid": "EdDSA"})

    def user(self, name, method, /, **request):
        return self._accepted(self.token(name), method, request)

    def admin(self, method, **request):
        return self._accepted(self.token("root", adm=True), method, request)

    def _accepted(self, token, method, request):
        response = self.cluster.http(token, method, request)
        assert isinstance(response, dict), response
        return response

    def group(self, owner="ann", *others):
        kind = "CONVERSATION_KIND_GROUP"
        return self.user(owner, "Conversations/Create", kind=kind, participants=others)["conversation"]

    def bot(self):
        """Returns its user id and its token."""
        token = self.admin("Admin/CreateBot", user=(user := fresh()))["token"]
        self.cluster.everywhere(lambda gateway: "bot" in self.cluster.http(token, "Bots/GetMe", {}, gateway))
        return user, token

    def say(self, conversation, *texts):
        sends = [{"message": {"conversation": conversation, "text": text}, "sender": "ann"} for text in texts]
        assert "refused" not in self.admin("Messages/SendBatch", sends=sends)

    def texts(self, conversation):
        events = self.user("ann", "Messages/History", conversation=conversation, afterSeq=0, limit=1000)["events"]
        return [event["text"] for event in events if "text" in event]

    def command(self, who="ann", **options):
        backend = {"url": self.cluster.urls, "ca": self.cluster.ca, "signer": self.signer, **options}
        return {"backend": backend, "who": {"user": who} if isinstance(who, str) else who}

    def begin(self, method, request, who="ann", op="call", **options):
        return self.driver.begin(op, method=method, request=request, **self.command(who, **options))

    def call(self, *arguments, **options):
        return self.begin(*arguments, **options).result()


@pytest.fixture(scope="session")
def cluster(request):
    with TwoGateways() as cluster:
        cluster.start()
        yield cluster
        cluster.failed = request.session.testsfailed > 0


@pytest.fixture(scope="session")
def sdks(cluster):
    sdks = {name: Sdk(cluster, name, Driver(name)) for name in LANGUAGES}
    yield sdks
    for sdk in sdks.values():
        sdk.driver.close()


@pytest.fixture(autouse=True)
def idle_drivers(sdks):
    """A failed test can leave a driver in the middle of a command."""
    for sdk in sdks.values():
        if sdk.driver.unanswered:
            sdk.driver.close()
            sdk.driver = Driver(sdk.language)


@pytest.fixture(params=LANGUAGES)
def sdk(request, sdks):
    return sdks[request.param]


@pytest.fixture
def closing():
    with contextlib.ExitStack() as stack:
        yield lambda thing: stack.enter_context(contextlib.closing(thing))


@pytest.fixture
def relay(cluster, closing):
    return closing(Relay(cluster.addresses[1]))
