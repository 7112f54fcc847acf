"""A chat client on slixmpp. It reads `CHAT TEXT` lines, and prints what it shows and its XML as JSON lines.

slixmpp forgets unacknowledged stanzas when a stream cannot be resumed. Like any reliable program on it, this one sends
them again with the same origin-id, and skips received messages whose stanza-id it knows.
"""

import asyncio
import json
import os
import sys
import uuid
from pathlib import Path

from slixmpp import ClientXMPP, Message

ACCOUNT = json.loads(os.environ["ACCOUNT"])


def report(**event):
    print(json.dumps(event), flush=True)


class Client(ClientXMPP):
    def __init__(self):
        super().__init__(ACCOUNT["jid"], ACCOUNT["password"])
        self.ca_certs, self.enable_starttls = Path(ACCOUNT["ca"]), False
        self.nick, self.ready, self.unacknowledged, self.seen = self.boundjid.user, False, {}, set()
        for plugin in ("xep_0045", "xep_0198", "xep_0199", "xep_0359"):
            self.register_plugin(plugin)
        self.add_event_handler("session_start", self.start)
        self.add_event_handler("disconnected", self.lost)
        self.add_event_handler("message", self.show)
        self.add_event_handler("stanza_acked", lambda stanza: self.unacknowledged.pop(stanza["id"], None))
        self.add_filter("in", self.trace)

    def trace(self, stanza):
        report(sent=False, xml=str(stanza))
        return stanza

    def send_raw(self, data):
        super().send_raw(data)
        report(sent=True, xml=str(data))

    def dial(self):
        self.connect("127.0.0.1", ACCOUNT["port"])

    def lost(self, _reason):
        self.ready = False
        self.loop.call_later(1, self.dial)

    async def start(self, _event):
        await self.get_roster()
        self.send_presence()
        await self.plugin["xep_0045"].join_muc_wait(ACCOUNT["group"], self.nick)
        self.ready = True
        for origin_id in self.unacknowledged:
            self.transmit(origin_id)

    def say(self, chat, text):
        origin_id = uuid.uuid4().hex
        self.unacknowledged[origin_id] = (chat, text)
        if self.ready:
            self.transmit(origin_id)

    def transmit(self, origin_id):
        chat, text = self.unacknowledged[origin_id]
        message = self.make_message(ACCOUNT[chat], text, mtype="chat" if chat == "direct" else "groupchat")
        message["id"] = message["origin_id"]["id"] = origin_id
        message.send()

    def show(self, message: Message):
        stanza_id = message["stanza_id"]["id"]
        if message["body"] and stanza_id not in self.seen:
            self.seen.add(stanza_id)
            report(chat="group" if message["type"] == "groupchat" else "direct", text=message["body"])


async def main():
    client = Client()
    client.dial()
    while line := await asyncio.to_thread(sys.stdin.readline):
        client.say(*line.strip().split(" ", 1))


asyncio.run(main())
