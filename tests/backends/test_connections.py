"""Bursts of calls, and the hook around attempts."""

import time

import pytest
from conftest import fresh
from drivers import Driver, Failure
from scripted import ScriptedGateway
from support.cluster import until


def burst(sdk, count, **options):
    """Sends as one user, with the default rates and timeout."""
    group = sdk.group()
    assert sdk.driver.begin("burst", conversation=group, count=count, **sdk.command(**options)).result() == {"": count}
    last = sdk.user("ann", "Messages/Send", conversation=group, text="last")
    assert int(last["seq"]) == int(sdk.user("ann", "Messages/Send", conversation=sdk.group(), text="a")["seq"]) + count


def test_a_burst_shares_few_connections(sdk, relay):
    burst(sdk, 100, url=[relay.url], maxConcurrentCalls=4)
    # Go may dial once more for a call that then gets a connection of another.
    assert relay.connections <= 8


@pytest.mark.slow
def test_ten_thousand_concurrent_calls_succeed(sdk, relay):
    began = time.monotonic()
    burst(sdk, 10_000, url=[relay.url])
    print(f"figure: {sdk.language}: {time.monotonic() - began:.1f} s, {relay.connections} connections")
    assert relay.connections <= 128


def test_calls_that_wait_for_a_silent_gateway_end_in_time(sdk, relay):
    relay.is_mute, began = True, time.monotonic()
    options = {"url": [relay.url], "maxConcurrentCalls": 1, "timeoutMs": 500}
    assert sdk.driver.begin("burst", conversation="a", count=30, **sdk.command(**options)).result() == {
        "UNAVAILABLE": 30
    }
    assert time.monotonic() - began < 10
    relay.cut()
    relay.mend()
    # No slot was lost.
    until(
        lambda: (
            sdk.driver.begin("burst", conversation="a", count=1, **sdk.command(**options)).result()
            == {"UNKNOWN_CONVERSATION": 1}
        )
    )


def test_a_hook_sees_each_attempt(sdk, relay, closing, tmp_path):
    driver, group = closing(Driver(sdk.language)), sdk.group()
    relay.cut()
    urls = [relay.url, gateway := sdk.cluster.urls[0]]
    command = sdk.command(url=urls, headers={"Authorization": "Bearer another"})
    driver.begin("call", method="Users/CountUnread", request={}, **command).result()
    with pytest.raises(Failure):
        driver.begin("subscribe", request={"conversation": fresh()}, **command).result()
    with pytest.raises(Failure):
        driver.begin("download", conversation=group, id="0" * 32, path=str(tmp_path / "file"), **command).result()
    assert driver.attempts == [
        ("stentor.v1.Users/CountUnread", relay.url, "UNAVAILABLE"),
        ("stentor.v1.Users/CountUnread", gateway, ""),
        ("stentor.v1.Messages/Subscribe", gateway, "UNKNOWN_CONVERSATION"),
        ("GET /files", gateway, "UNKNOWN_FILE"),
    ]
    with pytest.raises(Failure, match="MALFORMED"):
        sdk.call("Users/CountUnread", {}, headers={"x-note": "a\r\nb: c"})


def test_the_headers_of_a_hook_reach_the_gateway(sdk, closing):
    gateway = closing(ScriptedGateway(sdk.language, ["BAD_ID"], ["BAD_ID"]))
    command = sdk.command(url=[gateway.url], headers={"Traceparent": "00-1-2-01"})
    for op in "call", "subscribe":
        with pytest.raises(Failure, match="BAD_ID"):
            sdk.driver.begin(op, method="Messages/History", request={}, **command).result()
    assert [headers["traceparent"] for headers in gateway.headers] == ["00-1-2-01"] * 2
