"""What only Python has: forked workers, pickled exceptions, threads that share a backend, two kinds of functions."""

import json
import subprocess

import pytest
from conftest import fresh
from drivers import PROJECTS, TIMEOUT_S
from scripted import SILENCE, ScriptedGateway

PROGRAM = """
import asyncio, json, multiprocessing, sys
from concurrent.futures import ThreadPoolExecutor
from stentor import AsyncBackend, Backend, Signer, StentorError, v1

config, conversation = json.load(sys.stdin)
backend = Backend(config["url"], ca=config["ca"], signer=Signer(**config["signer"]))

def send(user):
    return backend.as_user(user).messages.send(v1.Send(conversation=conversation, text="a")).seq

def reason_of(call):
    try:
        call()
    except StentorError as error:
        return error.reason

def in_worker(user):
    with multiprocessing.get_context("fork").Pool(1) as pool:
        return pool.apply_async(send, [user]).get(20)

assert reason_of(lambda: in_worker("eve")) == "NOT_A_PARTICIPANT"
with ThreadPoolExecutor(8) as pool:
    assert len(set(pool.map(send, ["ann"] * 40))) == 40
assert in_worker("ann") + 1 == send("ann")
backend.close()
assert reason_of(lambda: send("ann")) == "CLOSED"

backend = AsyncBackend(config["url"], ca=config["ca"], signer=Signer(**config["signer"]))
for _ in range(3):
    asyncio.run(backend.as_user("ann").users.count_unread())
asyncio.run(backend.close())
"""

LAZY_HANDLERS = """
import json, sys, threading
from stentor import Backend, StentorError

config, group, token = json.load(sys.stdin)
client, stop = Backend(config["url"], ca=config["ca"]).with_token(token), threading.Event()

async def coroutine(entries):
    pass

def generator(entries):
    yield

for lazy in coroutine, generator:
    try:
        client.consume_feed(group, lambda entries: stop.set() or lazy(entries), stop=stop)
        sys.exit("the handler was accepted")
    except StentorError as error:
        assert error.reason == "MALFORMED"
    stop.clear()
"""

# The caller dwells on the first response for longer than the gateway may be silent.
SILENT_GATEWAY = """
import asyncio, json, sys, time
import stentor

stentor._sync.MAX_SILENCE_S = stentor._async.MAX_SILENCE_S = 0.5
url, project = json.load(sys.stdin)
heard = []

def is_last(response):
    heard.append(response.conversation)
    time.sleep(0.6 if response.conversation == "a" else 0)
    return response.conversation == "c"

def subscribe(backend):
    return backend.with_token("t").subscribe(on_error=lambda error: heard.append(str(error)))

async def follow():
    async with stentor.AsyncBackend(url) as backend:
        async for response in subscribe(backend):
            if is_last(response):
                return

asyncio.run(follow()) if project == "asyncio" else any(map(is_last, subscribe(stentor.Backend(url))))
assert heard == ["a", "b", "UNAVAILABLE: no response within 45 s", "c"], heard
"""


def run(project, program, *given):
    command = [PROJECTS / project / "bin/python", "-c", program]
    subprocess.run(command, input=json.dumps(given), text=True, timeout=TIMEOUT_S, check=True)


@pytest.mark.parametrize("project", ["python", "asyncio"])
def test_forks_threads_event_loops_and_closing(sdks, project):
    run(project, PROGRAM, sdks[project].command()["backend"], sdks[project].group())


def test_a_handler_that_has_not_run_acknowledges_nothing(sdks):
    sdk, group = sdks["python"], fresh()
    conversation = sdk.group()
    token = sdk.admin("Feed/CreateGroup", group=group)["token"]
    sdk.say(conversation, "a")
    run("python", LAZY_HANDLERS, sdk.command()["backend"], group, token)
    assert "a" in [entry["event"].get("text") for entry in sdk.admin("Feed/Pull", group=group)["entries"]]


@pytest.mark.parametrize("project", ["python", "asyncio"])
def test_a_silent_stream_is_left_although_pings_are_answered(project, closing):
    a, b, c = ({"conversation": name, "afterSeq": 0} for name in "abc")
    run(project, SILENT_GATEWAY, closing(ScriptedGateway(project, [a, b, SILENCE], [c, SILENCE])).url, project)
