"""A local cluster with the rates for people and every feature that has a queue, and the requests of its users."""

import asyncio
import base64
import json
import struct
import zlib
from contextlib import closing, nullcontext, suppress
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPResponse

from cgroup import MemoryLimit
from support.cluster import Cluster, Failure, Object, until

GATEWAY = "gateway-1"
# The receiver takes `SLOW_S` for a request with this word.
SLOW, SLOW_S = "sluggish", 2


@dataclass
class Request:
    path: str
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    verb: str = "POST"

    def encode(self) -> bytes:
        headers = {"host": "localhost", "content-length": str(len(self.body)), **self.headers}
        lines = [f"{self.verb} {self.path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
        return "\r\n".join([*lines, "", ""]).encode() + self.body

    def send(self, connection: HTTPConnection) -> tuple[HTTPResponse, bytes]:
        connection.request(self.verb, self.path, self.body, self.headers)
        response = connection.getresponse()
        body = response.read()
        if response.status >= 300:
            raise Failure(f"{self.path}: {response.status} {body[:200]!r}")
        return response, body


def post(path: str, body: Object, token: str = "") -> Request:
    bearer = {"authorization": f"Bearer {token}"} if token else {}
    return Request(path, json.dumps(body).encode(), {"content-type": "application/json", **bearer})


def png(side: int) -> bytes:
    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    packer, row = zlib.compressobj(), b"\0" + b"\xff" * 4 * side
    pixels = b"".join(packer.compress(row) for _ in range(side)) + packer.flush()
    head = struct.pack(">IIBBBBB", side, side, 8, 6, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", pixels) + chunk(b"IEND", b"")


@dataclass
class User:
    name: str
    token: str
    group: str = ""

    def call(self, method: str, **fields: object) -> Request:
        return post(f"/stentor.v1.{method}", fields, self.token)

    def send(self, text: str) -> Request:
        return self.call("Messages/Send", conversation=self.group, text=text)

    def tus(self) -> dict[str, str]:
        return {"authorization": f"Bearer {self.token}", "tus-resumable": "1.0.0"}

    def upload(self, content: bytes) -> Request:
        headers = {
            "upload-length": str(len(content)),
            "upload-metadata": f"conversation {base64.b64encode(self.group.encode()).decode()}",
            "content-type": "application/offset+octet-stream",
        }
        return Request("/files", content, self.tus() | headers)


async def read_message(reader: asyncio.StreamReader) -> tuple[bytes, bytes]:
    """The head in lower case and the body of an HTTP/1 message."""
    head = (await reader.readuntil(b"\r\n\r\n")).lower()
    if b"transfer-encoding: chunked" in head:
        return head, await reader.readuntil(b"0\r\n\r\n")
    return head, await reader.readexactly(int(head.partition(b"content-length:")[2].split(b"\r")[0] or 0))


def run_receiver(port: int) -> None:
    """Serves as scanner, hook, webhook and push service, and accepts everything."""

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            while True:
                _, body = await read_message(reader)
                await asyncio.sleep(SLOW_S if SLOW.encode() in body else 0)
                writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")

    async def serve() -> None:
        await (await asyncio.start_server(respond, "127.0.0.1", port, backlog=1024)).serve_forever()

    asyncio.run(serve())


class World(Cluster):
    timeout_s = 10

    def start(self, receiver: str, settings: dict[str, str], limit: MemoryLimit | None) -> None:
        self.up("--brokers=1", "--shards=2", "--safeguards", "--xmpp")
        with limit.for_new_processes() if limit else nullcontext():
            self.restart(GATEWAY, {"STENTOR__FILES__SCANNER__URL": receiver, **settings})
        self.gateway = self.node(GATEWAY)
        self.run("admin", "filter", "set", "rude", "*darn*", "--mask")
        self.run("admin", "hook", "set", receiver, "--timeout-ms=3000")
        self.run("admin", "webhook", "add", receiver)
        self.run("admin", "push", "delivery", "--webhook", receiver, "--delay=1s")

    def user(self, name: str, *flags: str) -> User:
        """A new user with a group."""
        user = User(name, self.run("token", "--user", name, "--device", "web", *flags).strip())
        user.group = self.group(user)
        return user

    def group(self, owner: User, *others: str) -> str:
        request = owner.call("Conversations/Create", kind="CONVERSATION_KIND_GROUP", participants=others)
        return str(self.ask(request)["conversation"])

    def bot(self, owner: User) -> User:
        name = f"{owner.name}-bot"
        token = self.run("admin", "bot", "create", name, "--scope", "send,files").strip()
        return User(name, token, self.group(owner, name))

    def ask(self, request: Request) -> Object:
        with closing(self.connect()) as connection:
            result: Object = json.loads(request.send(connection)[1])
            return result

    def file_of(self, user: User, content: bytes) -> Object:
        """Uploads and sends a file."""
        with closing(self.connect()) as connection:
            ids = [user.upload(content).send(connection)[0].headers["location"].split(".")[-1]]
        self.ask(user.call("Messages/Send", conversation=user.group, files=ids))
        return dict(self.ask(user.call("Files/Get", conversation=user.group, ids=ids))["files"][0])

    def index(self, user: User, word: str) -> None:
        """Sends a word, and waits until it is found."""
        self.ask(user.send(word))
        until(lambda: self.ask(user.call("Search/Messages", query=word)).get("hits"), what="the index", every_s=0.3)
