"""A gateway that plays given subscriptions and refusals, for states that a cluster reaches only slowly."""

import base64
import json
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import grpc
from google.protobuf.json_format import ParseDict
from google.rpc import error_details_pb2, status_pb2
from stentor import v1

SILENCE = "silence"


class ScriptedGateway:
    """Each stream is a list of responses, and ends with a refusal's reason or `SILENCE`.

    `requests` and `headers` have what came. A call of `Messages/History` takes a stream without responses.
    """

    def __init__(self, language, *streams):
        self.requests, self._streams, self._closed = [], list(streams), threading.Event()
        self.headers = []
        port = self._serve_grpc() if language in ("python", "asyncio") else self._serve_connect()
        self.url = f"http://127.0.0.1:{port}"

    def close(self):
        self._closed.set()
        self._stop()

    def _play(self, request, headers, refuse):
        self.headers.append(headers)
        self.requests.append(v1.SubscribeRequest.FromString(request))
        *responses, end = self._streams.pop(0) if self._streams else ["MALFORMED"]
        for response in responses:
            yield ParseDict(response, v1.SubscribeResponse()).SerializeToString()
        if end == SILENCE:
            self._closed.wait()
        else:
            metadata = {"retryable": json.dumps(end in ("UNAVAILABLE", "OVERLOADED"))}
            refuse(error_details_pb2.ErrorInfo(reason=end, domain="stentor", metadata=metadata))

    def _serve_grpc(self):
        def subscribe(request, context):
            def refuse(info):
                status = status_pb2.Status()
                status.details.add().Pack(info)
                context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
                context.set_code(grpc.StatusCode.ABORTED)

            return self._play(request, dict(context.invocation_metadata()), refuse)

        methods = dict.fromkeys(["Subscribe", "History"], grpc.unary_stream_rpc_method_handler(subscribe))
        handler = grpc.method_handlers_generic_handler("stentor.v1.Messages", methods)
        server = grpc.server(ThreadPoolExecutor(4), [handler])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self._stop = lambda: server.stop(None).wait()
        return port

    def _serve_connect(self):
        play = self._play

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                request = self.rfile.read(int(self.headers["content-length"]))[5:]
                self.is_unary = self.path.endswith("/History")
                self.send_response_only(409 if self.is_unary else 200)
                self.send_header("content-type", "application/json" if self.is_unary else "application/connect+proto")
                self.end_headers()
                for response in play(request, self.headers, self.refuse):
                    self.write(0, response)

            def refuse(self, info):
                debug = {"reason": info.reason, "domain": info.domain, "metadata": dict(info.metadata)}
                value = base64.b64encode(info.SerializeToString()).decode()
                details = [{"type": "google.rpc.ErrorInfo", "value": value, "debug": debug}]
                error = {"code": "aborted", "details": details}
                if self.is_unary:
                    self.wfile.write(json.dumps(error).encode())
                else:
                    self.write(2, json.dumps({"error": error}).encode())

            def write(self, flags, message):
                self.wfile.write(struct.pack(">BI", flags, len(message)) + message)

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        self._stop = lambda: (server.shutdown(), server.server_close())
        return server.server_port
