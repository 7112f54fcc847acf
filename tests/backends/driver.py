"""Runs the Python SDK for the tests, with the argument `asyncio` its async clients. drivers.py describes the lines."""

import asyncio
import base64
import contextlib
import copy
import json
import re
import signal
import sys
import threading

import stentor
from google.protobuf.json_format import MessageToDict, ParseDict
from stentor import v1

IS_ASYNC = sys.argv[1:] == ["asyncio"]
backends = {}


def say(**line):
    print(json.dumps(line), flush=True)


def recovered(error):
    say(recovered=error.reason)


def as_json(value):
    return value if value is None or isinstance(value, str) else MessageToDict(value)


def snake(name):
    return re.sub("(?<!^)(?=[A-Z])", "_", name).lower()


def arguments(options):
    """Python's names and seconds."""
    return {
        snake(name.removesuffix("Ms")): value / 1000 if name.endswith("Ms") else value
        for name, value in options.items()
    }


def client_of(command):
    config, who = command["backend"], command["who"]
    if (key := json.dumps(config)) not in backends:
        kind = stentor.AsyncBackend if IS_ASYNC else stentor.Backend
        backends[key] = kind(**{**arguments(config), "signer": stentor.Signer(**config["signer"])})
    if "admin" in who:
        return backends[key].as_admin(who["admin"])
    if "user" in who:
        return backends[key].as_user(**who)
    tokens = who["token"].split()

    def next_token():
        if (token := tokens.pop(0) if len(tokens) > 1 else tokens[0]) == "fail":
            raise OSError("no token")
        return token

    function = (lambda: asyncio.to_thread(next_token)) if IS_ASYNC else next_token
    return backends[key].with_token(function if len(tokens) > 1 else tokens[0])


async def unary(command):
    service, name = command["method"].split("/")
    schema = v1.api_pb2.DESCRIPTOR.services_by_name[service].methods_by_name[name].input_type
    request = ParseDict(command["request"], getattr(v1, schema.name)())
    client, op, before = client_of(command), command["op"], copy.deepcopy(request)
    name = snake(name) + ("" if op == "call" else f"_{op}")
    try:
        result = (client.history if op == "history" else getattr(getattr(client, snake(service)), name))(request)
        if op == "call":
            return as_json(await result if IS_ASYNC else result)
        return [as_json(item) async for item in result] if IS_ASYNC else [as_json(item) for item in result]
    finally:
        assert request == before


@contextlib.contextmanager
def until_sigterm(stop):
    if IS_ASYNC:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asyncio.current_task().cancel)
    else:
        signal.signal(signal.SIGTERM, lambda *_: stop())
    with contextlib.suppress(asyncio.CancelledError):
        yield


async def subscribe(command):
    request = ParseDict(command["request"], v1.SubscribeRequest())
    subscription = client_of(command).subscribe(request, on_error=recovered)
    with until_sigterm(lambda: subscription.close()):
        if IS_ASYNC:
            async for response in subscription:
                say(item=as_json(response))
        else:
            for response in subscription:
                say(item=as_json(response))
    return [as_json(cursor) for cursor in subscription.cursors]


async def feed(command):
    def handle(entries):
        for entry in entries:
            if entry.event.text == command.get("failOn"):
                raise RuntimeError("HANDLER")
            say(item=as_json(entry))

    async def handle_async(entries):
        handle(entries)

    client, stop = client_of(command), threading.Event()
    options = {**arguments(command["feed"]), "on_error": recovered}
    with until_sigterm(stop.set):
        if IS_ASYNC:
            await client.consume_feed(handle=handle_async, **options)
        else:
            client.consume_feed(handle=handle, stop=stop, **options)


async def sign(command):
    return stentor.Signer(**command["signer"]).sign(**arguments(command["claims"]))


async def verify(command):
    verifier = stentor.WebhookVerifier(*command["secrets"])
    event = verifier.verify(base64.b64decode(command["body"]), command["headers"], now=command["nowMs"] / 1000)
    return {**vars(event), "entry": as_json(event.entry)}


async def verify_all(command):
    verifier = stentor.WebhookVerifier(*command["secrets"])
    events = verifier.verify_all(base64.b64decode(command["body"]), command["headers"], now=command["nowMs"] / 1000)
    return [{**vars(event), "entry": as_json(event.entry)} for event in events]


async def main():
    operations = {"sign": sign, "verify": verify, "verifyAll": verify_all, "subscribe": subscribe, "feed": feed}
    for command in map(json.loads, sys.stdin):
        try:
            say(result=await operations.get(command["op"], unary)(command))
        except stentor.StentorError as error:
            key = {"clientId": error.client_id, "firstTryMs": error.first_try_ms}
            state = {"unknown": error.outcome_unknown, "retryAfterMs": error.retry_after * 1000}
            say(error={"reason": error.reason, "message": error.message, "retryable": error.retryable, **key, **state})
        except RuntimeError as error:
            say(error={"reason": str(error)})
    for backend in backends.values():
        await backend.close() if IS_ASYNC else backend.close()


asyncio.run(main())
