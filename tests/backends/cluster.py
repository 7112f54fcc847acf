"""A cluster of real processes, and a relay that loses its responses."""

import contextlib
import json
import os
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request
from pathlib import Path

from drivers import TIMEOUT_S


def until(condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition has not come true"
        time.sleep(0.02)
    return value


class Cluster:
    def __init__(self, folder):
        self.folder = folder
        self.run("cluster", "up", "--brokers=1", "--gateways=2", "--shards=4")
        self.ca = Path(self.file["ca"]).read_text()
        self.addresses = [node["quic"] for node in self.file["nodes"] if node["role"] == "gateway"]
        self.urls = [f"https://{address}" for address in self.addresses]
        self._tls = ssl.create_default_context(cadata=self.ca)

    @property
    def file(self):
        return json.loads((self.folder / "cluster.json").read_text())

    def run(self, *words):
        env = {**os.environ, "STENTOR_DIR": str(self.folder)}
        done = subprocess.run([os.environ["STENTOR_BIN"], *words], env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def http(self, token, method, request, gateway=1):
        """A call without an SDK. Returns the response, or the reason of a refusal."""
        headers = {"authorization": f"Bearer {token}", "content-type": "application/json"}
        url = f"{self.urls[gateway]}/stentor.v1.{method}"
        try:
            asked = urllib.request.Request(url, json.dumps(request).encode(), headers)
            with urllib.request.urlopen(asked, context=self._tls, timeout=TIMEOUT_S) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            return json.load(error)["details"][0]["debug"]["reason"]


class Relay:
    """Passes TCP connections to a gateway. While `is_mute`, requests arrive and responses do not."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self._gateway = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = []
        self.url = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
        self.is_mute = self.is_down = False
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                if self.is_down:
                    near.close()
                    continue
                far = socket.create_connection(self._gateway)
                self._sockets += [near, far]
                for ends in (near, far, False), (far, near, True):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source, target, is_response):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if not (is_response and self.is_mute):
                    target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def cut(self):
        """Ends the connections, and refuses new ones until `mend`."""
        self.is_down = True
        while self._sockets:
            with contextlib.suppress(OSError), self._sockets.pop() as one:
                one.shutdown(socket.SHUT_RDWR)

    def mend(self):
        self.is_mute = self.is_down = False

    def close(self):
        self.cut()
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
