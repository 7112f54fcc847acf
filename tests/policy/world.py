"""A cluster whose app has word filters, a hook, a policy and a payment provider, and its callers on each transport."""

import base64
import json
from contextlib import closing
from functools import cached_property
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import grpc
from google.rpc.error_details_pb2 import ErrorInfo  # type: ignore[import-untyped]
from google.rpc.status_pb2 import Status  # type: ignore[import-untyped]
from protocol import METHODS, Device, as_json, build
from support.cluster import ApiError, Cluster, Object, until

BLOCKED, MASKED, HOOKED, CLEAN = "darn", "heck", "spam", "fine"
POLICY = {
    "mentionEverybody": "ROLE_ADMIN",
    "maxFileBytes": 100,
    "fileTypes": ["text/plain"],
    "backendWrittenFields": ["rank"],
}
LIMITS = {"botRates": {rate: {"perMinute": 100_000, "burst": 100_000} for rate in ("sends", "calls")}}
INVOICE = "application/vnd.stentor.invoice+json"


class Hook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        event = self.rfile.read(int(self.headers["content-length"])).decode()
        body = json.dumps({"action": "refuse" if HOOKED in event else "allow"}).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class World(Cluster):
    def start(self) -> None:
        self.dev("--brokers=1", "--shards=2", "--no-search")
        self.address = self.node("gateway-1")["quic"]
        self.channel = grpc.secure_channel(
            self.address, grpc.ssl_channel_credentials(Path(self.file["ca"]).read_bytes())
        )
        self.admin = Caller(self, "admin", self.file["admin_token"])
        hook = ThreadingHTTPServer(("127.0.0.1", self.port()), Hook)
        Thread(target=hook.serve_forever, daemon=True).start()
        self.admin("Admin/SetAppConfig", config={"policy": POLICY, "limits": LIMITS})
        self.admin("Admin/SetSendHook", hook={"url": f"http://127.0.0.1:{hook.server_port}/", "timeoutMs": 3000})
        self.admin("Admin/PutWordFilter", filter={"name": "rude", "words": [BLOCKED, "contact"]})
        self.admin("Admin/PutWordFilter", filter={"name": "mild", "words": [MASKED], "action": "FILTER_ACTION_MASK"})
        self.provider = self.admin("Admin/SetPaymentProvider", checkoutUrl="https://pay.example/")
        # A gateway that knows this bot has all earlier changes too.
        self.shop = self.bot("shop")

    def user(self, name: str, *flags: str) -> Caller:
        return Caller(self, name, self.run("token", "--user", name, "--device", "desk", *flags).strip())

    def bot(self, name: str, *more_scopes: str) -> Caller:
        scopes = [f"BOT_SCOPE_{scope}" for scope in ("SEND", "RECEIVE", "PAYMENTS", *more_scopes)]
        bot = Caller(self, name, self.admin("Admin/CreateBot", user=name, scopes=scopes)["token"])
        until(lambda: bot.outcome("Bots/GetMe") == "ok", what="the bot's token")
        return bot

    def http(self, path: str, body: bytes, headers: dict[str, str]) -> tuple[str, str]:
        """Returns the reason of a POST's refusal or `ok`, and its `Location`."""
        with closing(self.connect()) as connection:
            connection.request("POST", path, body, headers)
            response = connection.getresponse()
            reason = "ok" if response.status < 300 else response.headers["stentor-reason"]
            return reason, response.headers.get("location", "")


class Caller:
    def __init__(self, world: World, name: str, token: str) -> None:
        self.world, self.name, self.token = world, name, token

    def __call__(self, method: str, /, **request: object) -> Object:
        return self.world.post(self.token, method, request)

    def outcome(self, method: str, /, **request: object) -> str:
        """The reason of a refusal, or `ok`."""
        try:
            self(method, **request)
        except ApiError as error:
            return str(error.reason)
        return "ok"

    def group(self, *others: Caller) -> str:
        participants = [other.name for other in others]
        return str(
            self("Conversations/Create", kind="CONVERSATION_KIND_GROUP", participants=participants)["conversation"]
        )

    def invoice(self, conversation: str, fields: dict[str, str] | None = None, **terms: object) -> str:
        body = json.dumps({"title": "Tea", "currency": "EUR", "prices": [{"label": "Tin", "amount": 900}], **terms})
        return str(
            self("Messages/Send", conversation=conversation, contentType=INVOICE, text=body, fields=fields)["seq"]
        )

    def upload(self, content: bytes = b"text", **metadata: str) -> tuple[str, str]:
        """Returns the outcome and the file's id."""
        pairs = (f"{key} {base64.b64encode(value.encode()).decode()}" for key, value in metadata.items())
        headers = {
            "Authorization": f"Bearer {self.token}",
            "Tus-Resumable": "1.0.0",
            "Upload-Metadata": ",".join(pairs),
        }
        headers |= {"Upload-Length": str(len(content)), "Content-Type": "application/offset+octet-stream"}
        outcome, location = self.world.http("/files", content, headers)
        return outcome, location.rpartition(".")[2]

    @cached_property
    def device(self) -> Device:
        return Device(self.world.address, self.world.tls, self.token)

    def transports(self, name: str) -> list[str]:
        """The transports on which this caller can make a request."""
        if name not in METHODS:
            return ["frame"]
        if name == "Messages/SendStream":
            return ["grpc"]
        is_bot = ":" in self.token
        return ["json", "grpc"] if is_bot or name == "Messages/Send" else ["json", "grpc", "frame"]

    def outcome_by(self, transport: str, name: str, message: Any) -> str:
        if transport == "frame":
            return self.device.outcome(name, message)
        if transport == "json":
            return self.outcome(name, **as_json(message))
        # A unary call is a stream of one message in each direction.
        call: Any = self.world.channel.stream_stream(f"/stentor.v1.{name}")
        responses = call(iter([message.SerializeToString()]), 60, [("authorization", f"Bearer {self.token}")])
        try:
            (response,) = responses
        except grpc.RpcError:
            status = Status.FromString(dict(responses.trailing_metadata())["grpc-status-details-bin"])
            return str(ErrorInfo.FromString(status.details[0].value).reason)
        refused = build("SendAnswer").FromString(response).refused if name == "Messages/SendStream" else None
        return refused and refused.refusal.reason or "ok"
