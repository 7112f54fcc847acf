"""Clients that repeat one request on many connections, or leave it unfinished."""

import asyncio
import os
import struct
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from dataclasses import dataclass

from world import Request, World, read_message

Reader = asyncio.StreamReader
Writer = asyncio.StreamWriter
# Uses one connection, and counts its outcomes.
Client = Callable[[Reader, Writer, Counter[str]], Awaitable[None]]
RECONNECT_DELAY_S = 1
WELCOME = 64
DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8


@dataclass
class Load:
    client: Client
    connections: int
    # The outcome that shows that the load has reached its target.
    proof: str = "200"
    # The gateway's public port by default.
    address: str = ""
    # Empty: without TLS.
    alpn: str = "http/1.1"

    async def run(self, world: World, counts: Counter[str]) -> None:
        host, port = (self.address or world.gateway["quic"]).rsplit(":", 1)
        world.tls.set_alpn_protocols([self.alpn or "http/1.1"])

        async def connect(delay_s: float) -> None:
            await asyncio.sleep(delay_s)
            while True:
                with suppress(OSError, EOFError):
                    reader, writer = await asyncio.open_connection(host, port, ssl=world.tls if self.alpn else None)
                    with closing(writer):
                        await self.client(reader, writer, counts)
                counts["closed"] += 1
                await asyncio.sleep(RECONNECT_DELAY_S)

        await asyncio.gather(*(connect(number / 1000) for number in range(self.connections)))


def repeat(request: Request) -> Client:
    encoded = request.encode()

    async def client(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        while True:
            writer.write(encoded)
            head, _ = await read_message(reader)
            counts[head.split()[1].decode()] += 1

    return client


async def discard(reader: Reader) -> None:
    while await reader.read(1 << 16):
        pass


def stall(message: bytes) -> Client:
    """Sends all but the last byte."""
    start = memoryview(message)[:-1]

    async def client(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        counts["stalled"] += 1
        for at in range(0, len(start), 1 << 16):
            writer.write(start[at : at + (1 << 16)])
            await writer.drain()
            await asyncio.sleep(0)
        await discard(reader)

    return client


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def http2(request: Request, streams: int, finish: bool) -> Client:
    """Keeps `streams` requests open, within the server's flow control."""

    def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
        return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload

    def literal(text: str) -> bytes:
        return (bytes([len(text)]) if len(text) < 127 else b"\x7f" + varint(len(text) - 127)) + text.encode()

    headers = {":method": "POST", ":scheme": "https", ":authority": "localhost", ":path": request.path}
    block = b"".join(b"\0" + literal(name) + literal(value) for name, value in (headers | request.headers).items())

    async def client(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b""))
        writer.write(frame(WINDOW_UPDATE, 0, 0, (1 << 30).to_bytes(4)))
        unsent: dict[int, memoryview] = {}
        credit, initial, last = Counter({0: 65_535}), 65_535, -1
        while True:
            while len(unsent) < streams:
                last += 2
                unsent[last] = memoryview(request.body)
                writer.write(frame(HEADERS, 4, last, block))
            for stream in list(unsent):
                while (size := min(len(unsent[stream]), 16_384, credit[0], initial + credit[stream])) > 0:
                    part, unsent[stream] = unsent[stream][:size], unsent[stream][size:]
                    writer.write(frame(DATA, finish and not unsent[stream], stream, bytes(part)))
                    credit.subtract({0: size, stream: size})
            await writer.drain()
            head = await reader.readexactly(9)
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            payload = await reader.readexactly(int.from_bytes(head[:3]))
            if kind == SETTINGS and not flags:
                initial = dict(struct.iter_unpack(">HI", payload)).get(4, initial)
                writer.write(frame(SETTINGS, 1, 0, b""))
            elif kind == PING and not flags:
                writer.write(frame(PING, 1, 0, payload))
            elif kind == WINDOW_UPDATE:
                credit[stream] += int.from_bytes(payload)
                counts["window"] += 1
            elif (kind == RESET or kind in (DATA, HEADERS) and flags & 1) and stream in unsent:
                del unsent[stream], credit[stream]
                counts["reset" if kind == RESET else "response"] += 1

    return client


def websocket(path: str, then: Client, protocol: str = "") -> Client:
    headers = {"connection": "upgrade", "upgrade": "websocket", "sec-websocket-version": "13"}
    headers |= {"sec-websocket-key": "A" * 22 + "=="} | ({"sec-websocket-protocol": protocol} if protocol else {})

    async def client(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        writer.write(Request(path, b"", headers, "GET").encode())
        if b" 101 " in (await read_message(reader))[0]:
            await then(reader, writer, counts)

    return client


def message(payload: bytes, opcode: int = 2) -> bytes:
    """A WebSocket message with a mask of zeros."""
    size = len(payload)
    length = b"\xff" + size.to_bytes(8) if size > 0xFFFF else b"\xfe" + size.to_bytes(2)
    return bytes([0x80 | opcode]) + (length if size > 125 else bytes([0x80 | size])) + bytes(4) + payload


def protobuf(*fields: tuple[int, int | bytes]) -> bytes:
    return b"".join(
        varint(tag << 3) + varint(value)
        if isinstance(value, int)
        else varint(tag << 3 | 2) + varint(len(value)) + value
        for tag, value in fields
    )


def device_frame(kind: int, *fields: tuple[int, int | bytes]) -> bytes:
    body = bytes([kind]) + protobuf(*fields)
    return message(len(body).to_bytes(4, "little") + body)


def session(token: str, frames: Callable[[int], bytes]) -> Client:
    """Opens a device's session, and writes `frames(1)`, `frames(2)` and so on, whatever the responses are."""

    async def write(writer: Writer, counts: Counter[str]) -> None:
        while True:
            counts["frames"] += 1
            writer.write(frames(counts["frames"]))
            await writer.drain()
            await asyncio.sleep(0)

    async def client(reader: Reader, writer: Writer, counts: Counter[str]) -> None:
        writer.write(device_frame(1, (1, 1), (2, 1), (3, token.encode()), (4, os.urandom(16))))
        start = await reader.read(1 << 16)
        if start[6 if start[1] < 126 else 8] == WELCOME:
            writer.write(device_frame(2))
            await asyncio.gather(discard(reader), write(writer, counts))

    return websocket("/stentor/1", client)
