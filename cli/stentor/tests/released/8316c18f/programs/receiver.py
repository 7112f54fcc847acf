import os
from http.server import BaseHTTPRequestHandler, HTTPServer

from stentor import StentorError, WebhookVerifier

verifier = WebhookVerifier(os.environ["SECRET"])


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        try:
            events = verifier.verify_all(self.rfile.read(min(int(self.headers["content-length"]), 1 << 20)), self.headers)
        except StentorError as error:
            return self.send_error(401, error.reason)
        for event in events:
            if event.type == "message.created":
                print(event.entry.conversation, event.entry.event.text, flush=True)
        self.send_response(204)
        self.end_headers()


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Receiver).serve_forever()
