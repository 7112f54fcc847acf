"""A relay that loses a gateway's responses."""

import contextlib
import socket
import threading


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
