"""A bot on Stentor's own API, with commands, buttons, a private answer and a streamed one. See docs/features/bots.md.

STENTOR_URL=http://127.0.0.1:PORT BOT_TOKEN=… python3 examples/bots/commands/bot.py
"""

import json
import os
import sys
import time
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request, urlopen

Json = dict[str, Any]

COMMANDS = [
    {"name": "tea", "description": "Order a tea"},
    {"name": "story", "description": "Tell a story, word by word"},
    {"name": "whoami", "description": "Show your user id to you alone", "private": True},
]
TEAS = ["Green", "Black", "Mint"]
STORY = "Stentor was a herald whose voice was as loud as those of fifty men."


def call(method: str, **request: Any) -> Json:
    """Calls a method, and retries while the gateway is away or busy."""
    url = f"{os.environ['STENTOR_URL']}/stentor.v1.{method}"
    headers = {"authorization": f"Bearer {os.environ['BOT_TOKEN']}", "content-type": "application/json"}
    while True:
        try:
            with urlopen(Request(url, json.dumps(request).encode(), headers), timeout=60) as response:
                return dict(json.load(response))
        except (OSError, HTTPException) as error:
            if isinstance(error, HTTPError) and error.code not in (429, 503):
                raise RuntimeError(f"{method}: {error.read().decode()}") from None
            print(f"{method}: {error}; retrying", file=sys.stderr)
            time.sleep(1)


def say(update: Json, text: str, fields: Json | None = None) -> None:
    """With the update's number as the client id, neither a retry nor a restart sends the message twice."""
    client_id = f"update-{update['number']}"
    call("Messages/Send", conversation=update["conversation"], text=text, fields=fields or {}, clientId=client_id)


def answer(update: Json, text: str) -> None:
    """Only the user who has pressed or asked sees this."""
    call("Bots/Answer", conversation=update["conversation"], user=update["user"], update=update["number"], text=text)


def tell_story(update: Json) -> None:
    stream, words = f"story-{update['number']}", STORY.split()
    for count in range(1, len(words)):
        call("Bots/StreamText", conversation=update["conversation"], stream=stream, text=" ".join(words[:count]))
        time.sleep(0.1)
    say(update, STORY, {"stentor.stream": stream})


def handle(update: Json) -> None:
    kind = update["kind"].removeprefix("BOT_UPDATE_KIND_")
    if kind == "PRESS":
        answer(update, f"{update['data']} tea is on its way.")
    elif kind == "COMMAND":
        answer(update, f"You are {update['user']}.")
    elif kind == "MESSAGE":
        command = update["event"].get("text", "").split(" ")[0].split("@")[0]
        if command == "/tea":
            rows = [[{"text": tea, "data": tea} for tea in TEAS]]
            say(update, "Which tea?", {"stentor.buttons": json.dumps({"rows": rows})})
        elif command == "/story":
            tell_story(update)
        else:
            say(update, "I know /tea, /story and /whoami.")


def main() -> None:
    call("Bots/SetCommands", commands=COMMANDS)
    print("ready", flush=True)
    after = "0"
    while True:
        # `after` confirms the updates that are done. The others come again after a restart.
        for update in call("Bots/GetUpdates", after=after, waitMs=50_000).get("updates", []):
            try:
                handle(update)
            except RuntimeError as error:
                # For example, the bot has been removed from the conversation.
                print(error, file=sys.stderr)
            after = update["number"]


if __name__ == "__main__":
    main()
