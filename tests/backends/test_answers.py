"""Streamed answers of bots."""

import base64
import hashlib
import time

import pytest
from conftest import Sdk, fresh
from drivers import Driver, Failure
from support.cluster import until

TEXT = "grüße 👋 "


def parts_of(reader):
    """Offset, stream and bytes of each part that a subscription has had."""
    parts = []
    for signal in (item["signal"] for item in reader.items if "signal" in item):
        head, text = base64.b64decode(signal["body"]).split(b"\n", 1)
        offset, stream = head.decode().split(" ")
        parts.append((int(offset), stream, text))
    return parts


class Answer:
    """A bot's answer to ann, who follows the conversation."""

    def __init__(self, sdk, closing, **options):
        self.sdk, (self.bot, token) = sdk, sdk.bot()
        self.group = sdk.group("ann", self.bot)
        self.reader, self.writer = closing(Driver(sdk.language)), closing(Driver(sdk.language))
        self.reader.begin("subscribe", request={"conversation": self.group, "withSignals": True}, **sdk.command())
        self.command = sdk.command({"token": token}, **options)
        self.run("answer", request={"conversation": self.group, "fields": {"model": "m"}})
        self.reader.read_until(lambda: any("upToDate" in item for item in self.reader.items))

    def run(self, op, **fields):
        return self.writer.begin(op, **fields, **self.command).result()

    def parts(self, length):
        self.reader.read_until(lambda: sum(len(part[2]) for part in parts_of(self.reader)) >= length)
        return parts_of(self.reader)

    def held(self, stream):
        request = {"conversation": self.group, "user": self.bot, "stream": stream}
        held = self.sdk.cluster.http(self.sdk.token("ann"), "Bots/GetText", request)
        return isinstance(held, dict) and held.get("text")

    def end(self):
        seq = self.run("end")["seq"]
        return self.sdk.user("ann", "Messages/History", conversation=self.group, seqs=[seq])["events"][0]


def test_an_answer_grows_in_few_parts_and_ends_as_a_message(sdk, closing):
    answer, began = Answer(sdk, closing), time.monotonic()
    texts = [TEXT] * 50 + ["€" * 6000]
    for text in texts:
        answer.run("write", text=text)
    whole = "".join(texts)
    parts = answer.parts(len(whole.encode()))
    assert len(parts) <= 1 + 10 * (time.monotonic() - began)
    assert "".join(text.decode() for _, _, text in parts) == whole == answer.held(stream := parts[0][1])
    answer.run("write", text="end")
    message = answer.end()
    assert (message["text"], message["fields"]) == (whole + "end", {"model": "m", "stentor.stream": stream})
    assert answer.run("end")["repeat"]
    with pytest.raises(Failure, match="CLOSED"):
        answer.run("write", text="late")
    assert answer.writer.recovered == []


def test_a_word_that_a_filter_withholds_comes_with_the_next_part(sdk, closing):
    sdk = Sdk(sdk.cluster, sdk.language, sdk.driver)
    answer, other = Answer(sdk, closing, headers={"x-test": "1"}), Answer(sdk, closing)
    sdk.admin("Admin/PutWordFilter", filter={"name": "rude", "words": ["darn"]})
    probe, token = {"conversation": answer.group, "text": "darn"}, sdk.token("ann")
    sdk.cluster.everywhere(lambda gateway: sdk.cluster.http(token, "Messages/Send", probe, gateway) == "WORD_BLOCKED")
    answer.run("write", text="she is darn")
    stream = answer.parts(1)[0][1]
    until(lambda: answer.held(stream) == "she is ")
    # The waiting writer repeats nothing, while another one sends 8 parts.
    for length in range(1, 9):
        other.run("write", text=".")
        other.parts(length)
    answer.run("write", text="")
    assert 1 <= len(answer.writer.attempts) <= 3
    answer.run("write", text="ing socks")
    assert b"".join(text for _, _, text in answer.parts(20)) == b"she is darning socks"
    assert (answer.end()["text"], answer.writer.recovered) == ("she is darning socks", [])


def test_a_restarted_answer_replaces_its_parts_and_is_sent_once(sdk, closing):
    answer = Answer(sdk, closing)
    request = {"conversation": answer.group, "clientId": "update-1"}
    stream = hashlib.sha256(b"update-1").hexdigest()[:32]
    for text in "a first, longer try", TEXT:
        answer.run("answer", request=request)
        answer.run("write", text=text)
        until(lambda text=text: answer.held(stream) == text)
    first = answer.run("end")
    answer.run("answer", request={**request, "text": TEXT})
    again = answer.run("end")
    assert (again["seq"], again["repeat"]) == (first["seq"], True)
    answer.run("answer", request={**request, "text": "other words"})
    with pytest.raises(Failure, match="CLIENT_ID_REUSED"):
        answer.run("end")
    assert sdk.texts(answer.group) == [TEXT]


def test_an_answer_whose_parts_are_refused_still_ends(sdk, closing):
    """As at a cluster that does not have `Bots/AppendText` yet. Here, the parts come before the conversation."""
    (bot, token), group, writer = sdk.bot(), fresh(), closing(Driver(sdk.language))
    command = sdk.command({"token": token})
    writer.begin("answer", request={"conversation": group}, **command).result()
    until(lambda: writer.begin("write", text="a", **command).result() or writer.recovered)
    sdk.user("ann", "Conversations/Create", conversation=group, kind="CONVERSATION_KIND_GROUP", participants=[bot])
    writer.begin("write", text="b", **command).result()
    writer.begin("end", **command).result()
    assert writer.recovered == ["UNKNOWN_CONVERSATION"]
    assert [text.lstrip("a") for text in sdk.texts(group)] == ["b"]


def test_answers_continue_at_a_leader_that_has_lost_them(cluster, sdks, closing):
    answers = [Answer(sdk, closing) for sdk in sdks.values()]
    for answer in answers:
        answer.run("write", text=TEXT)
    streams = [answer.parts(len(TEXT.encode()))[0][1] for answer in answers]
    cluster.run("cluster", "kill", "broker-1")
    try:
        for answer in answers:
            answer.run("write", text="meanwhile")
    finally:
        cluster.run("cluster", "start", "broker-1")
    for answer, stream in zip(answers, streams, strict=True):
        until(lambda answer=answer, stream=stream: answer.held(stream) == TEXT + "meanwhile")
        assert answer.end()["text"] == TEXT + "meanwhile"
