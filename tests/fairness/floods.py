"""One flood for each port of a gateway and for each queue that its callers share. Each gets a new user."""

import asyncio
import base64
import re
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from wire import Load, Reader, Writer, device_frame, http2, message, protobuf, repeat, session, stall, websocket
from world import SLOW, Request, User, World, png, post

NOBODY = User("", "", "none")
XMPP_HEADER = b"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0'>"


@dataclass
class Devices:
    """Devices of the command line, which keep their windows full over QUIC."""

    user: User
    proof: str = "sent"

    async def run(self, world: World, counts: Counter[str]) -> None:
        lines = world.scratch / "lines"
        lines.write_text(("spam " * 200 + "\n") * 5_000)

        async def device(number: int) -> None:
            args = ["send", self.user.group, "--stdin", "--json", f"--user={self.user.name}", f"--device=d{number}"]
            with lines.open() as stdin:
                child = await asyncio.create_subprocess_exec(
                    world.binary, *args, env=world.env, stdin=stdin, stdout=asyncio.subprocess.PIPE
                )
            try:
                while child.stdout and (line := await child.stdout.readline()):
                    counts["sent"] += b'"seq"' in line
            finally:
                if child.returncode is None:
                    child.kill()
                await child.wait()

        async with asyncio.TaskGroup() as devices:
            for number in range(16):
                devices.create_task(device(number))


def searches(world: World, user: User) -> Load:
    for _ in range(10):
        world.ask(user.send("0 " * 30_000))
    world.index(user, "last")
    return Load(repeat(user.call("Search/Messages", query='"' + "0 " * 61 + '0"* 0 0*')), 250, "429")


def downloads(world: World, user: User) -> Load:
    request = Request("/" + world.file_of(user, bytes(20 << 20))["url"].lstrip("/"), verb="GET")

    async def pause(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        writer.write(request.encode())
        counts[(await reader.readuntil(b"\n")).split()[1].decode()] += 1
        await asyncio.Event().wait()

    return Load(pause, 200)


def grants(world: World, user: User) -> Load:
    file = world.file_of(user, b"notes")
    return Load(repeat(Request("/" + file["url"].lstrip("/").replace(file["id"], "0" * 32), verb="GET")), 200, "404")


def copies(world: World, user: User) -> Load:
    file = world.file_of(user, bytes(8 << 20))["id"]
    return Load(repeat(user.call("Files/Copy", conversation=user.group, id=file, toConversation=user.group)), 100)


def slack(world: World, user: User) -> Load:
    bot = world.bot(user)
    path = re.findall(r"/slack/\S+", world.run("admin", "bot", "address", bot.name, bot.group))[0]
    return Load(repeat(post(path, {"text": "*a* " * 1_000, "unused": [{"": 0}] * 100_000})), 50)


def telegram(world: World, user: User) -> Load:
    bot = world.bot(user)
    body = {"chat_id": f"@{bot.group}", "text": "&amp; " * 5_000, "parse_mode": "HTML", "unused": [{"": 0}] * 24_000}
    return Load(repeat(post(f"/bot{bot.token}/sendMessage", body)), 100)


def telegram_files(world: World, user: User) -> Load:
    headers = {"content-type": "multipart/form-data; boundary=b"}
    return unfinished(Request(f"/bot{world.bot(user).token}/sendDocument", bytes(40 << 20), headers), 30)


def sign_in_codes(world: World, user: User) -> Load:
    code = base64.urlsafe_b64encode(bytes(16) + f"{world.file['app']}/{user.name}".encode()).decode().rstrip("=")
    return Load(repeat(NOBODY.call("Gateways/RedeemSignInCode", code=code)), 100, "401")


def passwords(world: World, user: User) -> Load:
    plain = base64.b64encode(f"\0{user.name}\0{'0' * 32}".encode())

    async def guess(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        writer.write(XMPP_HEADER)
        while True:
            writer.write(b"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>" + plain + b"</auth>")
            counts["wrong" if b"not-authorized" in await reader.readuntil(b"</failure>") else "refused"] += 1

    return Load(guess, 300, "wrong", world.gateway["xmpp"]["tls"], "xmpp-client")


def receipts(world: World, user: User) -> Load:
    groups = [world.group(user).encode() for _ in range(40)]
    return frames(user, lambda seq: device_frame(6, *((2, protobuf((1, group), (2, seq))) for group in groups)))


def audit(world: World, user: User) -> Load:
    admin = world.user("auditor", "--admin")
    return Load(repeat(admin.call("Admin/PutWordFilter", filter={"name": "other", "words": ["heck"]})), 50)


def deliveries(world: World, user: User) -> Load:
    """A backend's messages, for which the webhook and the push service are slow."""
    backend, readers = world.user("backend", "--admin"), [world.user(f"reader{number}") for number in range(20)]
    for reader in readers:
        world.ask(reader.call("Push/Register", token={"provider": "PUSH_PROVIDER_CUSTOM", "token": reader.name}))
    backend.group = world.group(backend, *(reader.name for reader in readers))
    return Load(repeat(backend.send(SLOW)), 8)


def unfinished(request: Request, connections: int) -> Load:
    return Load(stall(request.encode()), connections, "stalled")


def large(user: User) -> Request:
    return user.call("Messages/SendBatch", clientId="x" * 4_000_000)


def frames(user: User, frame: Callable[[int], bytes]) -> Load:
    return Load(session(user.token, frame), 1, "frames")


FLOODS: dict[str, Callable[[World, User], Load | Devices]] = {
    "http1": lambda _, user: Load(repeat(user.send("spam")), 200),
    "http1-no-token": lambda *_: Load(repeat(NOBODY.send("spam")), 200, "401"),
    "http1-health": lambda *_: Load(repeat(post("/grpc.health.v1.Health/Check", {})), 1_000),
    "http1-unfinished": lambda _, user: unfinished(large(user), 300),
    "http1-unfinished-no-token": lambda *_: unfinished(large(NOBODY), 300),
    "http2": lambda _, user: Load(http2(user.send("spam"), 100, True), 8, "response", alpn="h2"),
    "http2-no-token": lambda *_: Load(http2(NOBODY.send("spam"), 100, True), 8, "response", alpn="h2"),
    "http2-unfinished": lambda _, user: Load(http2(large(user), 40, False), 8, "window", alpn="h2"),
    "http2-unfinished-no-token": lambda *_: Load(http2(large(NOBODY), 40, False), 8, "window", alpn="h2"),
    "websocket": lambda _, user: frames(user, lambda no: device_frame(5, (1, user.group.encode()), (2, no), (9, b"x"))),
    "websocket-no-token": lambda *_: Load(websocket("/stentor/1", stall(message(bytes(60_000)))), 2_000, "stalled"),
    "quic": lambda _, user: Devices(user),
    "xmpp": lambda world, _: Load(
        stall(XMPP_HEADER + b"<auth>" + b"A" * 15_000), 2_000, "stalled", world.gateway["xmpp"]["starttls"], ""
    ),
    "xmpp-websocket": lambda *_: Load(
        websocket("/xmpp-websocket", stall(message(b"A" * 260_000, 1)), "xmpp"), 2_000, "stalled"
    ),
    "probes": lambda world, _: Load(repeat(Request("/metrics", verb="GET")), 50, "200", world.gateway["http"], ""),
    "payments": lambda *_: unfinished(Request("/payments/none", bytes(16_000), {"webhook-signature": "v1,x"}), 1_000),
    "sign-in-codes": sign_in_codes,
    "passwords": passwords,
    "signals": lambda _, user: frames(user, lambda _: device_frame(128, (1, user.group.encode()), (3, bytes(16_000)))),
    "receipts": receipts,
    "audit": audit,
    "avatars": lambda _, user: Load(
        repeat(user.call("Users/SetAvatar", image=base64.b64encode(png(1024)).decode())), 100
    ),
    "word-filters": lambda _, user: Load(repeat(user.send("därn " * 10_000)), 100),
    "hook": lambda _, user: Load(repeat(user.send(SLOW)), 600),
    "slack": slack,
    "telegram": telegram,
    "telegram-files": telegram_files,
    "searches": searches,
    "uploads": lambda _, user: unfinished(user.upload(bytes(4 << 20)), 100),
    "downloads": downloads,
    "grants": grants,
    "copies": copies,
    # These come last, since their work outlasts their connections.
    "push-and-webhooks": deliveries,
    "scanner": lambda _, user: Load(repeat(user.upload(SLOW.encode())), 8, "201"),
    "pictures": lambda _, user: Load(repeat(user.upload(png(7_000))), 150, "503"),
}
