"""The requests that a user or a bot can make, read from the sources, and a device's connection that sends them."""

import os
import re
import ssl
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor
from grpc_tools import protoc  # type: ignore[import-untyped]
from support.cluster import Object
from support.websocket import WebSocket

ROOT = Path(__file__).resolve().parents[2]


def compile_protos() -> Any:
    pool = descriptor_pool.DescriptorPool()
    with TemporaryDirectory() as folder:
        includes = [f"-I{ROOT}/proto/proto", f"-I{Path(protoc.__file__).parent}/_proto"]
        assert not protoc.main(["protoc", *includes, "--include_imports", f"-o{folder}/set", "stentor/v1/api.proto"])
        for file in descriptor_pb2.FileDescriptorSet.FromString(Path(folder, "set").read_bytes()).file:
            pool.Add(file)
    return pool


def frame_kinds(side: str) -> dict[str, int]:
    block = (ROOT / "proto/src/frame.rs").read_text().split(f"{side} {{")[1].split("}")[0]
    return {name: int(kind) for name, kind in re.findall(r"(\w+) = (\d+)", block)}


POOL = compile_protos()
CLIENT_FRAMES, SERVER_FRAMES = frame_kinds("ClientFrame"), frame_kinds("ServerFrame")
METHODS = {
    f"{service.name}/{method.name}": method.input_type
    for service in POOL.FindFileByName("stentor/v1/api.proto").services_by_name.values()
    if service.name not in ("Admin", "Feed")
    for method in service.methods
}
# The frame `Request` carries the requests of methods.
REQUESTS = METHODS | {
    name: POOL.FindMessageTypeByName(f"stentor.v1.{name}") for name in CLIENT_FRAMES.keys() - {"Request"}
}


def text_fields(descriptor: Any, prefix: str = "") -> Iterator[str]:
    for field in descriptor.fields:
        if field.message_type:
            yield from text_fields(field.message_type, f"{prefix}{field.name}.")
        elif field.type in (FieldDescriptor.TYPE_STRING, FieldDescriptor.TYPE_BYTES):
            yield prefix + field.name


def paths() -> set[tuple[str, str]]:
    """Each request with each of its strings and bytes. `Upload` stands for the header `Upload-Metadata`."""
    keys = re.findall(r'pairs\.text\("(\w+)"\)', (ROOT / "gateway/src/files/metadata.rs").read_text())
    fields = {(name, field) for name, descriptor in REQUESTS.items() for field in text_fields(descriptor)}
    return fields | {("Upload", key) for key in keys}


def build(name: str, /, **fields: object) -> Any:
    """A request, or any other message by its name."""
    descriptor = REQUESTS.get(name) or POOL.FindMessageTypeByName(f"stentor.v1.{name}")
    return json_format.ParseDict(fields, message_factory.GetMessageClass(descriptor)())


def put(message: Any, path: str, text: str) -> None:
    """Sets a field by its path. A list of messages must have its first entry already."""
    name, _, rest = path.partition(".")
    field, value = message.DESCRIPTOR.fields_by_name[name], getattr(message, name)
    if field.message_type and field.message_type.GetOptions().map_entry:
        value["key"] = text
    elif rest:
        put(value[0] if field.is_repeated else value, rest, text)
    elif field.is_repeated:
        value.append(text)
    else:
        setattr(message, name, text.encode() if field.type == FieldDescriptor.TYPE_BYTES else text)


def as_json(message: Any) -> Object:
    return json_format.MessageToDict(message)


class Device:
    """A session by WebSocket."""

    def __init__(self, address: str, tls: ssl.SSLContext, token: str) -> None:
        self.socket = WebSocket(f"wss://{address}/stentor/1", ssl=tls, max_queue=None)
        self.buffer, self.send_no = b"", 0
        hello = build("Hello", min_version=1, max_version=1, token=token)
        hello.session_nonce = os.urandom(16)
        self.write(hello)
        self.read("Welcome")
        self.write(build("Resume", only_listed=True))

    def write(self, message: Any) -> None:
        frame = bytes([CLIENT_FRAMES[message.DESCRIPTOR.name]]) + message.SerializeToString()
        self.socket.send(len(frame).to_bytes(4, "little") + frame)

    def read(self, *names: str) -> Any:
        """Skips frames until one of these comes."""
        wanted = {SERVER_FRAMES[name]: name for name in (*names, "Fatal")}
        while True:
            while len(self.buffer) < (end := 4 + int.from_bytes(self.buffer[:4], "little")):
                self.buffer += self.socket.recv(60)
            frame, self.buffer = self.buffer[4:end], self.buffer[end:]
            if frame[0] in wanted:
                message = build(wanted[frame[0]]).FromString(frame[1:])
                assert wanted[frame[0]] != "Fatal", message
                return message

    def outcome(self, name: str, message: Any) -> str:
        """Sends a frame, or a method's request. Returns the reason of its refusal, or `ok`."""
        if name in METHODS:
            request = build("Request", id=1, rpc={"method": f"/stentor.v1.{name}"})
            request.rpc.request = message.SerializeToString()
            self.write(request)
            response = self.read("Response")
        elif name == "Signal":
            # Only a refusal has a response, and that of a filter precedes the Pong.
            message.id = 1
            self.write(message)
            self.write(build("Ping"))
            if (response := self.read("SignalRefused", "Pong")).DESCRIPTOR.name != "Pong":
                self.read("Pong")
        else:
            self.send_no += 1
            message.send_no, message.done_no = self.send_no, self.send_no - 1
            self.write(message)
            response = self.read("Sent", "SendRefused")
        reason: str = as_json(response).get("refusal", {}).get("reason", "ok")
        return reason
