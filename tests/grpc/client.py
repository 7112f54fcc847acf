"""A service on plain grpcio, with the settings of docs/sdks/grpc.md. restart.py describes its interface."""

import itertools
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from stentor.v1.api_pb2 import SendAnswer
from stentor.v1.client_pb2 import Send

METADATA = [("authorization", f"Bearer {os.environ['TOKEN']}")]
OPTIONS = [
    ("grpc.service_config", os.environ["SERVICE_CONFIG"]),
    ("grpc.keepalive_time_ms", 20_000),
    ("grpc.keepalive_timeout_ms", 10_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # A list of addresses has no name for the certificate.
    ("grpc.default_authority", "localhost"),
    ("grpc.ssl_target_name_override", "localhost"),
]


def message(mode, number):
    send = Send(conversation=os.environ["CONVERSATION"], text=str(number))
    if mode == "numbered":
        send.send_no, send.done_no = number, max(number - 512, 0)
    elif mode in ("keyed", "unary"):
        send.client_id = send.text
    return send


def send_unary(channel, count):
    send = channel.unary_unary("/stentor.v1.Messages/Send", Send.SerializeToString)
    numbers, may_end = itertools.count(1), threading.Event()

    def work():
        for number in numbers:
            send(message("unary", number), metadata=METADATA, timeout=30)
            if number >= count and may_end.is_set():
                break
        return number

    with ThreadPoolExecutor(16) as pool:
        workers = [pool.submit(work) for _ in range(16)]
        sys.stdin.read()
        may_end.set()
        return max(worker.result() for worker in workers)


def send_stream(channel, mode, count):
    stream = channel.stream_stream("/stentor.v1.Messages/SendStream", Send.SerializeToString, SendAnswer.FromString)
    for response in stream((message(mode, index + 1) for index in range(count)), metadata=METADATA):
        assert response.HasField("sent"), response
    return count


def main(mode, count):
    trust = grpc.ssl_channel_credentials(Path(os.environ["CA"]).read_bytes())
    with grpc.secure_channel(f"ipv4:{os.environ['NODES']}", trust, OPTIONS) as channel:
        began = time.monotonic()
        sent = send_unary(channel, count) if mode == "unary" else send_stream(channel, mode, count)
        print(sent, time.monotonic() - began)


main(sys.argv[1], int(sys.argv[2]))
