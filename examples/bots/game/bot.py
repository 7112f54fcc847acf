"""A game as a mini-app: the bot offers it, serves its page, and announces the results. See docs/features/bots.md.

STENTOR_URL=http://127.0.0.1:PORT BOT_TOKEN=… python3 examples/bots/game/bot.py
"""

import hmac
import json
import os
import sys
import time
from http.client import HTTPException
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.error import HTTPError
from urllib.parse import parse_qsl
from urllib.request import Request, urlopen

Json = dict[str, Any]

TOKEN = os.environ["BOT_TOKEN"]
PORT = int(os.environ.get("PORT", "8090"))
# The best time of each conversation, in ms.
records: dict[str, int] = {}


def call(method: str, **request: Any) -> Json:
    """Calls a method, and retries while the gateway is away or busy."""
    url = f"{os.environ['STENTOR_URL']}/stentor.v1.{method}"
    headers = {"authorization": f"Bearer {TOKEN}", "content-type": "application/json"}
    while True:
        try:
            with urlopen(Request(url, json.dumps(request).encode(), headers), timeout=60) as response:
                return dict(json.load(response))
        except (OSError, HTTPException) as error:
            if isinstance(error, HTTPError) and error.code not in (429, 503):
                raise RuntimeError(f"{method}: {error.read().decode()}") from None
            print(f"{method}: {error}; retrying", file=sys.stderr)
            time.sleep(1)


def verified(launch_data: str) -> dict[str, str] | None:
    """The fields of launch data, if Stentor has signed them for this bot within the last hour."""
    fields = dict(parse_qsl(launch_data))
    given = fields.pop("hash", "")
    key = hmac.digest(b"WebAppData", TOKEN.encode(), "sha256")
    lines = "\n".join(f"{name}={value}" for name, value in sorted(fields.items()))
    is_signed = hmac.compare_digest(hmac.digest(key, lines.encode(), "sha256").hex().encode(), given.encode())
    return fields if is_signed and time.time() - int(fields["auth_date"]) < 3600 else None


class Pages(SimpleHTTPRequestHandler):
    def __init__(self, *args: Any) -> None:
        super().__init__(*args, directory=str(Path(__file__).parent / "page"))

    def do_POST(self) -> None:
        """Tells the page its player, and the record of the conversation that it was opened from."""
        launch = verified(self.headers.get("launch-data", ""))
        if launch is None:
            return self.send_error(403)
        self.send_response(200)
        self.end_headers()
        player = json.loads(launch["user"])["first_name"]
        self.wfile.write(json.dumps({"player": player, "record": records.get(launch["conversation"])}).encode())


def handle(update: Json, page: str) -> None:
    conversation, user = update["conversation"], update.get("user", "")
    message = {"conversation": conversation, "clientId": f"update-{update['number']}"}
    if update["kind"] == "BOT_UPDATE_KIND_MESSAGE":
        buttons = json.dumps({"rows": [[{"text": "Play", "app": page}]]})
        call("Messages/Send", **message, text="Catch the dot five times.", fields={"stentor.buttons": buttons})
    # Stentor vouches for the user. The data comes from that user's browser, so it can be anything.
    elif update["kind"] == "BOT_UPDATE_KIND_MINI_APP" and update["data"].isdecimal() and len(update["data"]) < 8:
        ms, name = int(update["data"]), update.get("names", {}).get(user, user)
        records[conversation] = min(ms, records.get(conversation, ms))
        call("Messages/Send", **message, text=f"{name} took {ms} ms. The record is {records[conversation]} ms.")


def main() -> None:
    server = ThreadingHTTPServer(("127.0.0.1", PORT), Pages)
    Thread(target=server.serve_forever, daemon=True).start()
    origin = f"http://127.0.0.1:{server.server_port}"
    call("Bots/SetCommands", commands=[{"name": "play", "description": "Play a round"}])
    print(f"ready at {origin}", flush=True)
    after = "0"
    while True:
        for update in call("Bots/GetUpdates", after=after, waitMs=50_000).get("updates", []):
            try:
                handle(update, f"{origin}/")
            except RuntimeError as error:
                print(error, file=sys.stderr)
            after = update["number"]


if __name__ == "__main__":
    main()
