"""Runs go-sendxmpp 100 times with one password: to a user and to a room, one after another and ten at once. One more listens."""

import os
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from support.cluster import Failure
from test_messages import position
from test_passwords import create
from test_stream import texts
from world import User, XmppCluster, until

RUNS = 100


def login(program: str, user: User) -> list[str]:
    host, port = user.cluster.addresses["starttls"]
    return [program, "-u", user.jid, "-p", create(user, "script"), "-j", f"{host}:{port}"]


def listen(cluster: XmppCluster, program: str) -> None:
    """A listener outlasts the server's requests to confirm its messages."""
    ann, bob = User(cluster, "ann"), User(cluster, "bob")
    chat = ann.direct(bob)
    with subprocess.Popen([*login(program, bob), "--listen"], stdout=subprocess.DEVNULL) as listener:
        try:
            for text in ("one", "two"):
                seq = ann.say(chat, text)
                until(lambda seq=seq: position(ann, chat, bob, "delivered") == seq)
        finally:
            listener.kill()


def deliver(cluster: XmppCluster, program: str, in_room: bool, at_once: int) -> bool:
    cron, reader = (User(cluster, f"{name}-{int(in_room)}-{at_once}") for name in ("cron", "reader"))
    conversation = reader.group(cron) if in_room else reader.direct(cron)
    recipient = ["--chatroom", cluster.room(conversation)] if in_room else [reader.jid]
    command = [*login(program, cron), *recipient]
    sent = [f"alert {number}" for number in range(RUNS)]

    def run(text: str) -> int:
        return subprocess.run(command, input=text, text=True, timeout=60, check=False).returncode

    with ThreadPoolExecutor(at_once) as pool:
        failed = sum(code != 0 for code in pool.map(run, sent))
    try:
        until(lambda: len(texts(reader, conversation)) >= RUNS, 30)
    except Failure as failure:
        print(failure)
    stored = Counter(text.strip() for text in texts(reader, conversation))
    once = sum(stored[text] == 1 for text in sent)
    print(
        f"to a {'room' if in_room else 'user'}, {at_once} at once: {once} of {RUNS} stored once, {failed} runs failed"
    )
    return once == RUNS and not failed


with XmppCluster() as cluster:
    cluster.dev()
    os.environ["SSL_CERT_FILE"] = cluster.ca
    listen(cluster, sys.argv[1])
    results = [deliver(cluster, sys.argv[1], in_room, at_once) for in_room in (False, True) for at_once in (1, 10)]
sys.exit(0 if all(results) else 1)
