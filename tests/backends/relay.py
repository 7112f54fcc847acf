"""A relay that loses a gateway's responses."""

import contextlib
import math
import socket
import threading


class Relay:
    """Passes TCP connections to a gateway. While `is_mute`, requests arrive and responses do not.

    `connections` counts those that it has passed. After `cut_after` bytes in one direction, it ends a connection.
    While `is_stalling`, new connections go into `stalled`, and are never served.
    """

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self._gateway = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=1024)
        self._sockets = []
        self.url = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
        self.is_mute = self.is_down = self.is_stalling = False
        self.stalled = []
        self.connections, self.cut_after = 0, math.inf
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                if self.is_down:
                    near.close()
                    continue
                if self.is_stalling:
                    self.stalled.append(near)
                    self._sockets.append(near)
                    continue
                far = socket.create_connection(self._gateway)
                self._sockets += [near, far]
                self.connections += 1
                for ends in (near, far, False), (far, near, True):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source, target, is_response):
        passed = 0
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if (passed := passed + len(data)) > self.cut_after:
                    source.shutdown(socket.SHUT_RDWR)
                    break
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
