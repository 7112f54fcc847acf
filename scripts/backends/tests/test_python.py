"""What only Python has: forked workers, pickled exceptions, threads that share a backend."""

import json
import subprocess

import pytest
from drivers import PROJECTS, TIMEOUT_S

PROGRAM = """
import json, multiprocessing, sys
from concurrent.futures import ThreadPoolExecutor
from stentor import Backend, Signer, StentorError, v1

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
"""


@pytest.mark.parametrize("project", ["python", "asyncio"])
def test_forks_threads_and_closing(sdks, project):
    sdk = sdks[project]
    given = json.dumps([sdk.command()["backend"], sdk.group()])
    subprocess.run(
        [PROJECTS / project / "bin/python", "-c", PROGRAM], input=given, text=True, timeout=TIMEOUT_S, check=True
    )
