"""Runs the Python SDK for the tests, with the argument `asyncio` its async clients. drivers.py describes the lines."""

import asyncio
import base64
import collections
import contextlib
import copy
import io
import json
import re
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import stentor
from google.protobuf.json_format import MessageToDict, ParseDict
from stentor import v1

IS_ASYNC = sys.argv[1:] == ["asyncio"]
backends, writers, tasks = {}, [], []


def say(**line):
    # In one write, since threads print too.
    print(json.dumps(line) + "\n", end="", flush=True)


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


def hook_of(headers):
    def hook(attempt):
        attempt.headers.update(headers)
        return lambda error: say(attempt=[attempt.method, attempt.gateway, error.reason if error else ""])

    return hook


async def done(result):
    return await result if IS_ASYNC else result


def client_of(command):
    config, who = command["backend"], command["who"]
    if (key := json.dumps(config)) not in backends:
        kind = stentor.AsyncBackend if IS_ASYNC else stentor.Backend
        given = {**arguments(config), "signer": stentor.Signer(**config["signer"])}
        headers = given.pop("headers", None)
        backends[key] = kind(**given, on_attempt=headers and hook_of(headers))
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
            return as_json(await done(result))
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


async def follow(stream):
    with until_sigterm(lambda: stream.close()):
        if IS_ASYNC:
            async for response in stream:
                say(item=as_json(response))
        else:
            for response in stream:
                say(item=as_json(response))


async def subscribe(command):
    request = ParseDict(command["request"], v1.SubscribeRequest())
    await follow(subscription := client_of(command).subscribe(request, on_error=recovered))
    return [as_json(cursor) for cursor in subscription.cursors]


async def presence(command):
    request = ParseDict(command["request"], v1.GetPresenceRequest())
    await follow(client_of(command).watch_presence(request, on_error=recovered))


async def upload(command):
    content = io.BytesIO(Path(command["path"]).read_bytes())
    return await done(client_of(command).upload(command["conversation"], content, **arguments(command["file"])))


async def download(command):
    pieces = client_of(command).download(command["conversation"], command["id"])
    Path(command["path"]).write_bytes(b"".join([piece async for piece in pieces] if IS_ASYNC else pieces))


async def answer(command):
    writers.append(client_of(command).stream_answer(ParseDict(command["request"], v1.Send()), on_error=recovered))


async def write(command):
    for character in command["text"]:
        writers[-1].write(character)


async def end(_):
    return as_json(await done(writers[-1].end()))


async def burst(command):
    client, count = client_of(command), command["count"]
    sends = [v1.Send(conversation=command["conversation"], text=str(number)) for number in range(count)]
    if IS_ASYNC:
        results = await asyncio.gather(*map(client.messages.send, sends), return_exceptions=True)
    else:
        gate = threading.Lock()

        def send_in_turn(send):
            # Thousands of threads that wake at once would spend minutes contending for the interpreter's lock.
            with gate:
                pass
            client.messages.send(send)

        with ThreadPoolExecutor(count) as pool, gate:
            futures = [pool.submit(send_in_turn, send) for send in sends]
        results = [future.exception() for future in futures]
    return collections.Counter(getattr(it, "reason", repr(it)) if isinstance(it, Exception) else "" for it in results)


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


def in_background(operation, command):
    async def run():
        try:
            say(item=await operation(command))
        except stentor.StentorError as error:
            say(item=str(error))

    # Threads would each make a backend.
    client_of(command)
    if IS_ASYNC:
        tasks.append(asyncio.create_task(run()))
    else:
        threading.Thread(target=asyncio.run, args=[run()], daemon=True).start()


async def main():
    named = sign, verify, subscribe, presence, feed, upload, download, answer, write, end, burst
    operations = {"verifyAll": verify_all, **{function.__name__: function for function in named}}
    # An answer's task runs between commands.
    while line := await asyncio.to_thread(sys.stdin.readline) if IS_ASYNC else sys.stdin.readline():
        command = json.loads(line)
        try:
            operation = operations.get(command["op"], unary)
            say(result=in_background(operation, command) if "background" in command else await operation(command))
        except stentor.StentorError as error:
            key = {"clientId": error.client_id, "firstTryMs": error.first_try_ms}
            state = {"unknown": error.outcome_unknown, "retryAfterMs": error.retry_after * 1000}
            say(error={"reason": error.reason, "message": error.message, "retryable": error.retryable, **key, **state})
        except RuntimeError as error:
            say(error={"reason": str(error)})
    for backend in backends.values():
        await backend.close() if IS_ASYNC else backend.close()


asyncio.run(main())
