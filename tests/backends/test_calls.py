"""Retries, errors and page iterators."""

import socket
import time

import pytest
from conftest import KEYS, Sdk, fresh
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from drivers import Failure
from support.cluster import until


def failure_of(function, *arguments, **options):
    with pytest.raises(Failure) as caught:
        function(*arguments, **options)
    return caught.value


def lose_response(sdk, relay, method, request, has_happened, who="ann", **options):
    """The gateway carries the call out, and the connection breaks before the response."""
    sdk.call("Users/CountUnread", {}, who, **options)
    relay.is_mute = True
    driver = sdk.begin(method, request, who, **options)
    until(has_happened)
    relay.cut()
    return driver


def test_a_lost_response_is_fetched_from_the_next_gateway(sdk, relay):
    send = {"conversation": (group := sdk.group()), "text": "once"}
    urls = [relay.url, sdk.cluster.urls[0]]
    assert lose_response(sdk, relay, "Messages/Send", send, lambda: sdk.texts(group), url=urls).result()["repeat"]
    assert sdk.texts(group) == ["once"]
    assert "repeat" not in sdk.call("Messages/Send", send, url=urls)


def test_an_unknown_outcome_is_reported_with_its_key(sdk, relay):
    send = {"conversation": (group := sdk.group()), "text": "once"}
    options = {"url": [relay.url], "timeoutMs": 1500}
    failure = failure_of(lose_response(sdk, relay, "Messages/Send", send, lambda: sdk.texts(group), **options).result)
    assert (failure.reason, failure.unknown, failure.retryable) == ("UNAVAILABLE", True, True)
    assert abs(failure.firstTryMs / 1000 - time.time()) < 60
    assert sdk.call("Messages/Send", {**send, "clientId": failure.clientId, "firstTryMs": failure.firstTryMs})["repeat"]
    assert sdk.texts(group) == ["once"]


def test_a_repeated_removal_of_a_device_succeeds(sdk, relay):
    user = fresh()
    sdk.call("Users/CreateDevicePassword", {"device": "tablet"}, user)
    assert sdk.user(user, "Users/ListDevices") != {}
    is_gone = lambda: sdk.user(user, "Users/ListDevices") == {}
    request, urls = {"device": "tablet"}, [relay.url, sdk.cluster.urls[0]]
    assert lose_response(sdk, relay, "Users/RemoveDevice", request, is_gone, user, url=urls).result() == {}
    assert failure_of(sdk.call, "Users/RemoveDevice", request, user).reason == "UNKNOWN_DEVICE"


def test_a_call_that_was_never_sent_has_a_known_outcome(sdk):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"https://127.0.0.1:{closed.getsockname()[1]}"
        failure = failure_of(sdk.call, "Messages/Send", {"conversation": "a", "text": "b"}, url=[url], timeoutMs=500)
    assert (failure.reason, failure.unknown) == ("UNAVAILABLE", False)


def test_a_read_that_times_out_has_a_known_outcome(sdk, relay):
    options = {"url": [relay.url], "timeoutMs": 500}
    relay.is_mute = True
    began = time.monotonic()
    failure = failure_of(sdk.call, "Users/CountUnread", {}, **options)
    assert (failure.reason, failure.unknown) == ("UNAVAILABLE", False)
    assert 0.4 < time.monotonic() - began < 8


def test_final_refusals_come_at_once(sdk):
    send, began = {"conversation": sdk.group(), "text": "a"}, time.monotonic()
    failure = failure_of(sdk.call, "Messages/Send", send, "eve")
    assert (failure.reason, failure.unknown, failure.retryable) == ("NOT_A_PARTICIPANT", False, False)
    assert "participant" in failure.message
    phone = {"user": "ann", "device": "phone"}
    assert failure_of(sdk.call, "Messages/Send", {**send, "sendNo": 5}, phone).reason == "OUT_OF_ORDER"
    assert failure_of(sdk.call, "Messages/Send", {**send, "text": "a" * 100_000}).reason == "BODY_TOO_LARGE"
    assert not failure_of(sdk.call, "Messages/Send", {**send, "text": "a" * 5_000_000}).retryable
    assert failure_of(sdk.call, "Messages/Send", send, "a/b").reason == "BAD_ID"
    assert failure_of(sdk.call, "Messages/Send", send, url=["chat.example:7443"]).reason == "MALFORMED"
    assert failure_of(sdk.call, "Messages/Send", send, {"token": "tökén"}).reason == "UNAUTHENTICATED"
    assert time.monotonic() - began < 20


def test_another_authority_is_refused_at_once(sdk):
    key, own = KEYS["ES256"], x509.load_pem_x509_certificate(sdk.cluster.ca.encode())
    name = x509.Name.from_rfc4514_string("CN=another")
    other = x509.CertificateBuilder(name, name, key.public_key(), 1, own.not_valid_before_utc, own.not_valid_after_utc)
    ca, began = other.sign(key, SHA256()).public_bytes(Encoding.PEM).decode(), time.monotonic()
    failure = failure_of(sdk.call, "Messages/Send", {"conversation": "a", "text": "b"}, ca=ca)
    assert (failure.reason, failure.unknown) == ("BAD_CERTIFICATE", False)
    assert time.monotonic() - began < 15


def test_a_token_is_renewed_once(sdk):
    user = fresh()
    expired, good = sdk.token(user, -3600), sdk.token(user)
    assert sdk.call("Users/CountUnread", {}, {"token": f"fail {expired} {good}"}) == {}
    assert failure_of(sdk.call, "Users/CountUnread", {}, {"token": expired}).reason == "TOKEN_EXPIRED"
    failure = failure_of(sdk.call, "Users/CountUnread", {}, {"token": "fail fail"}, timeoutMs=200)
    assert failure.reason == "TOKEN_UNAVAILABLE"


def test_a_rate_limit_is_waited_for_only_within_the_timeout(sdk):
    sdk = Sdk(sdk.cluster, sdk.language, sdk.driver)
    send = {"conversation": sdk.group(), "text": "a"}
    sdk.admin("Admin/SetAppConfig", config={"policy": {"userRates": {"sends": {"perMinute": 60, "burst": 1}}}})

    def refusal():
        try:
            sdk.call("Messages/Send", send, timeoutMs=700)
        except Failure as failure:
            return failure.reason == "RATE_LIMITED" and failure

    failure = until(refusal)
    assert (failure.retryable, failure.unknown) == (True, False)
    assert 300 < failure.retryAfterMs <= 1000
    assert "seq" in sdk.call("Messages/Send", send)


def test_pages(sdk):
    users = [f"user-{number:02}" for number in range(25)]
    request = {"conversation": sdk.group("ann", *users), "limit": 10}
    listed = sdk.call("Conversations/ListParticipants", request, op="all")
    assert [participant["user"] for participant in listed] == ["ann", *users]
    pages = sdk.call("Conversations/ListParticipants", request, op="pages")
    assert [len(page["participants"]) for page in pages] == [10, 10, 6]
    rest = sdk.call("Conversations/ListParticipants", {**request, "after": pages[1]["next"]}, op="all")
    assert rest == listed[20:]
    assert failure_of(sdk.call, "Conversations/ListParticipants", request, "eve", "all").reason == "NOT_A_PARTICIPANT"


def test_pages_of_mutes_and_of_filtered_conversations(sdk):
    users, team = ["bob", "carol", "dan"], {"team": fresh()}
    group, *others = sdk.group("ann", *users), sdk.group(), sdk.group()
    for user in users:
        sdk.user("ann", "Conversations/Restrict", conversation=group, user=user, restriction="RESTRICTION_MUTE")
    muted = sdk.call("Conversations/ListMutes", {"conversation": group, "limit": 2}, op="all")
    assert [it["user"] for it in muted] == users
    for other in others:
        sdk.user("ann", "Conversations/Update", conversation=other, details={"fields": team})
    request = {"fields": team, "withFields": True, "limit": 1}
    found = sdk.call("Admin/FindConversations", request, {"admin": "desk"}, "all")
    assert {it["conversation"]: it["details"]["fields"] for it in found} == dict.fromkeys(others, team)


def test_pages_continue_after_a_rate_limit(sdk):
    sdk = Sdk(sdk.cluster, sdk.language, sdk.driver)
    request = {"conversation": sdk.group("ann", "bob", "carol"), "limit": 1}
    sdk.admin("Admin/SetAppConfig", config={"policy": {"userRates": {"calls": {"perMinute": 600, "burst": 1}}}})
    until(
        lambda: (
            sdk.cluster.http(sdk.token("bob"), "Conversations/ListParticipants", request, "gateway-1") == "RATE_LIMITED"
        )
    )
    listed = sdk.call("Conversations/ListParticipants", request, op="all")
    assert [participant["user"] for participant in listed] == ["ann", "bob", "carol"]


def test_pages_of_an_erasure(sdk):
    user = fresh()
    group = sdk.group("ann", user)
    sdk.user(user, "Messages/Send", conversation=group, text="gone")
    pages = sdk.call("Admin/EraseUser", {"user": user}, {"admin": "shop"}, "pages")
    assert sum(int(page.get("messages", 0)) for page in pages) == 1
    assert sdk.texts(group) == []


def test_history_in_both_directions_across_hidden_events(sdk):
    group, texts = sdk.group(), [str(number) for number in range(12)]
    sdk.say(group, "before bob")
    sdk.user("ann", "Conversations/AddParticipant", conversation=group, user="bob")
    sdk.say(group, *texts)
    for seq in 7, 8, 9:
        sdk.user("ann", "Messages/Delete", conversation=group, seq=seq)
    events = sdk.user("bob", "Messages/History", conversation=group, afterSeq=0)["events"]
    kept = [event["text"] for event in events if "text" in event]
    assert len(kept) == 9
    for limit in 1, 3:
        for only in False, True:
            for bound, wanted in ({"afterSeq": 0}, kept), ({}, kept[::-1]):
                request = {"conversation": group, "limit": limit, "messagesOnly": only, **bound}
                events = sdk.call("Messages/History", request, "bob", "history")
                assert [event["text"] for event in events if "text" in event] == wanted, request


def test_history_of_a_thread_and_of_large_messages(sdk):
    group = sdk.group()
    large = [f"{number:02}" + "x" * 60_000 for number in range(12)]
    sdk.say(group, *large)
    events = sdk.call("Messages/History", {"conversation": group}, op="history")
    assert [event["text"] for event in events if "text" in event] == large[::-1]
    for text in "abcde":
        sdk.user("ann", "Messages/Send", conversation=group, text=text, replyTo=4)
    for bound, wanted in ({"afterSeq": 0}, "abcde"), ({}, "edcba"):
        events = sdk.call("Messages/History", {"conversation": group, "thread": 4, "limit": 2, **bound}, op="history")
        assert "".join(event["text"] for event in events) == wanted
