"""Calls that wait for long do not take the slots of others."""

import json
import queue
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from conftest import Sdk
from drivers import TIMEOUT_S, Driver
from support.cluster import until


class SendHook:
    """Refuses the text `probe`. Each number, as ann's burst sends it, puts an event into `held`, and waits until it is set."""

    def __init__(self):
        self.held = held = queue.Queue()

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                message = json.loads(self.rfile.read(int(self.headers["content-length"])))["data"]
                if (text := message["text"]).isdigit() and message["sender"] == "ann":
                    held.put(decided := threading.Event())
                    decided.wait(TIMEOUT_S)
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(json.dumps({"action": "refuse" if text == "probe" else "allow"}).encode())

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.socket.listen(256)
        threading.Thread(target=self._server.serve_forever, args=[0.02], daemon=True).start()
        self.url = f"http://127.0.0.1:{self._server.server_port}"

    def close(self):
        self._server.shutdown()
        self._server.server_close()


def hooked(sdk, closing):
    """Returns the SDK in an app of its own, since the hook sees all sends, with the hook and a group."""
    sdk, hook = Sdk(sdk.cluster, sdk.language, closing(Driver(sdk.language))), closing(SendHook())
    group, token = sdk.group("ann", "moderator"), sdk.token("ann")
    sdk.admin("Admin/SetSendHook", hook={"url": hook.url, "timeoutMs": 3000})
    probe = {"conversation": group, "text": "probe"}
    sdk.cluster.everywhere(lambda gateway: sdk.cluster.http(token, "Messages/Send", probe, gateway) == "HOOK_REFUSED")
    return sdk, hook, group


@pytest.mark.parametrize("identity", ["user", "token"])
def test_a_hook_sends_as_a_user_during_a_burst(sdk, closing, identity):
    sdk, hook, group = hooked(sdk, closing)
    options = {"byConstructor": True} if sdk.language == "node" else {}
    ann, moderator = (
        sdk.command(user if identity == "user" else {"token": sdk.token(user)}, **options)
        for user in ("ann", "moderator")
    )
    sdk.driver.begin("burst", conversation=group, count=120, background=True, **ann).result()
    first = hook.held.get(timeout=TIMEOUT_S)
    assert sdk.driver.begin("burst", conversation=group, count=3, **moderator).result() == {"": 3}
    first.set()
    for _ in range(119):
        hook.held.get(timeout=TIMEOUT_S).set()
    sdk.driver.read_until(lambda: sdk.driver.items)
    assert sdk.driver.items == [{"": 120}]


def test_the_hook_before_a_send_makes_calls_during_a_burst(sdk, closing):
    sdk, hook, group = hooked(sdk, closing)
    note = {"conversation": group, "text": "note"}
    calls = [
        ("Users/CountUnread", {}, "ann"),
        ("Messages/Send", {**note, "system": True}, {"admin": "shop"}),
        ("Messages/Send", {**note, "system": True}, {"token": sdk.token("shop", adm=True)}),
    ]
    sdk.driver.begin(
        "burst", conversation=group, count=3, background=True, **sdk.command(maxConcurrentCalls=1)
    ).result()
    for call in calls:
        decided = hook.held.get(timeout=TIMEOUT_S)
        sdk.call(*call, maxConcurrentCalls=1)
        decided.set()
    sdk.driver.read_until(lambda: sdk.driver.items)
    assert sdk.driver.items == [{"": 3}]


def test_a_long_poll_does_not_delay_calls(sdk, closing):
    driver, (bot, token) = closing(Driver(sdk.language)), sdk.bot()
    poll = {"method": "Bots/GetUpdates", "request": {"waitMs": 50_000}, "background": True}
    driver.begin("call", **poll, **sdk.command({"token": token}, maxConcurrentCalls=1)).result()
    command = sdk.command(maxConcurrentCalls=1)
    for _ in range(5):
        driver.begin("call", method="Users/CountUnread", request={}, **command).result()
    assert driver.items == []
    direct = sdk.user("ann", "Conversations/Create", kind="CONVERSATION_KIND_DIRECT", participants=[bot])
    sdk.user("ann", "Messages/Send", conversation=direct["conversation"], text="a")
    driver.read_until(lambda: driver.items)
    assert driver.items[0]["updates"]


def test_stalled_uploads_do_not_delay_calls(sdk, relay, closing, tmp_path):
    driver, group, token = closing(Driver(sdk.language)), sdk.group(), sdk.token("ann")
    (path := tmp_path / "file").write_bytes(b"a")
    options, relay.is_stalling = {"url": [relay.url], "maxConcurrentCalls": 10, "timeoutMs": 600_000}, True
    upload = {"conversation": group, "path": str(path), "file": {}, "background": True}
    for _ in range(40):
        driver.begin("upload", **upload, **sdk.command(**options)).result()
    until(lambda: len(relay.stalled) >= 8)
    relay.is_stalling = False
    # With asyncio, the token function needs a thread of the default executor.
    command = sdk.command({"token": f"{token} {token}"}, **options)
    driver.begin("call", method="Users/CountUnread", request={}, **command).result()
    assert len(relay.stalled) == 8
