"""Subscriptions and retries against a scripted gateway."""

import time

import pytest
from drivers import Failure
from scripted import ScriptedGateway


@pytest.fixture
def play(sdk, closing):
    def run(*streams, request=None):
        """Returns the final reason, the responses, and the cursors of each request."""
        gateway = closing(ScriptedGateway(sdk.language, *streams))
        sdk.driver.items.clear()
        with pytest.raises(Failure) as caught:
            sdk.driver.begin("subscribe", request=request or {}, **sdk.command(url=[gateway.url])).result()
        cursors = [{cursor.conversation: cursor.seq for cursor in asked.cursors} for asked in gateway.requests]
        return caught.value.reason, sdk.driver.items, cursors

    return run


def started(name):
    return {"conversation": str(name), "afterSeq": "7"}


def refused(name, reason="NOT_A_PARTICIPANT"):
    return {"conversation": str(name), "refusal": {"reason": reason}}


def cursors_of(names):
    return {"cursors": [{"conversation": str(name), "seq": 7} for name in names]}


def test_only_two_refused_tokens_in_a_row_are_final(play):
    expired, keep_alive = "TOKEN_EXPIRED", {}
    streams = [expired], [keep_alive, expired], [started("a"), expired], ["UNAVAILABLE"], [expired], [expired]
    reason, _, requests = play(*streams)
    assert (reason, len(requests)) == (expired, len(streams))


def test_a_refusal_is_repeated_only_after_a_return_or_with_another_reason(play):
    first = [started("a"), refused("a")]
    later = [refused("a", "UNKNOWN_CONVERSATION"), started("a"), refused("a", "UNKNOWN_CONVERSATION")]
    _, items, cursors = play([*first, "UNAVAILABLE"], [refused("a"), "UNAVAILABLE"], [*later, "UNAVAILABLE"])
    assert items == first + later
    assert cursors == [{}, {"a": 7}, {"a": 7}, {"a": 7}]


def test_the_oldest_refused_conversations_lose_their_cursors(play):
    stream = [refused(0), started(0), *map(refused, range(1, 1003)), "UNAVAILABLE"]
    _, _, cursors = play(stream, request=cursors_of(range(1003)))
    assert cursors[1] == {str(name): 7 for name in [0, *range(3, 1003)]}


def test_refused_conversations_make_room_in_a_full_request(play):
    _, _, cursors = play([refused(0), refused(1), started(10_000), "UNAVAILABLE"], request=cursors_of(range(10_000)))
    assert cursors[1] == {str(name): 7 for name in range(1, 10_001)}


def test_retries_after_overload_wait_for_the_budget(sdk, closing):
    calls, began = 13, time.monotonic()
    gateway = closing(ScriptedGateway(sdk.language, *[["OVERLOADED"], ["BAD_ID"]] * calls))
    for _ in range(calls):
        with pytest.raises(Failure, match="BAD_ID"):
            sdk.call("Messages/History", {}, url=[gateway.url])
    assert len(gateway.requests) - calls <= 10 + calls / 10 + (time.monotonic() - began)
