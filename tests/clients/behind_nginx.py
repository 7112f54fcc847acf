"""Runs clients through the nginx configuration of the manual, and through nginx as a TCP balancer with the PROXY protocol.

Usage: behind_nginx.py STENTOR NGINX_ROOT. The Python that runs it needs grpcio and the generated stubs.
"""

import gzip
import http.client
import re
import socket
import ssl
import subprocess
import sys
from pathlib import Path

from support.cluster import Cluster, until

HERE = Path(__file__).resolve().parent
MANUAL = HERE.parents[1] / "docs/operations/network.md"
CONNECTIONS_PER_ADDRESS = 3


def run(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True, timeout=90).stdout


class Setup(Cluster):
    """A cluster whose gateway trusts 127.0.0.1 as a proxy, and the two ports of nginx."""

    def start(self) -> None:
        self.http_port, self.tcp_port = self.port(), self.port()
        self.up("--brokers", 1, "--shards", 1)
        config = self.folder / "config/gateway-1.toml"
        text = config.read_text().replace("origins = []", 'origins = ["capacitor://localhost"]')
        config.write_text('trusted_proxies = ["127.0.0.1"]\n' + text)
        self.configure("gateway-1", "limits", connections_per_address=CONNECTIONS_PER_ADDRESS)
        self.run("cluster", "kill", "gateway-1")
        self.run("cluster", "start", "gateway-1")
        self.gateway, self.ca = self.node("gateway-1")["quic"], self.file["ca"]
        self.token = self.run("token", "--user", "ann", "--device", "backend").strip()

    def nginx_config(self, root: Path) -> str:
        recipe = re.findall(r"```nginx\n(.*?)```", MANUAL.read_text(), re.DOTALL)[0]
        for example, real in {
            "10.0.1.1:7443": self.gateway,
            "listen 443": f"listen 127.0.0.1:{self.http_port}",
            "/etc/stentor/public.pem": f"{self.folder}/pki/gateway-1.pem",
            "/etc/stentor/public.key": f"{self.folder}/pki/gateway-1.key",
            "/etc/stentor/ca.pem": self.ca,
        }.items():
            assert example in recipe, example
            recipe = recipe.replace(example, real)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        temporary = "".join(f"{kind}_temp_path {self.folder}/{kind};" for kind in kinds)
        return f"""load_module {root}/usr/lib/nginx/modules/ngx_stream_module.so;
            daemon off; master_process off; pid {self.folder}/nginx.pid; error_log stderr crit; events {{}}
            http {{ access_log {self.folder}/access.log; {temporary} {recipe} }}
            stream {{ server {{ listen 127.0.0.1:{self.tcp_port}; proxy_pass {self.gateway}; proxy_protocol on; }} }}"""

    def is_logged(self, *words: str) -> bool:
        lines = (line for log in self.folder.rglob("gateway-1*.log") for line in log.read_text().splitlines())
        return any(all(word in line for word in words) for line in lines)

    def request(self, path: str, headers: dict[str, str], body: bytes | None = None) -> http.client.HTTPResponse:
        connection = http.client.HTTPSConnection("127.0.0.1", self.http_port, context=self.tls, timeout=30)
        connection.request("GET" if body is None else "POST", path, body, headers)
        return connection.getresponse()

    def connect_from(self, source: str) -> ssl.SSLSocket | None:
        """A TLS connection through the TCP balancer, unless it is refused."""
        try:
            plain = socket.create_connection(("127.0.0.1", self.tcp_port), 30, (source, 0))
            return self.tls.wrap_socket(plain, server_hostname="127.0.0.1")
        except OSError:
            return None


def check_http_proxy(setup: Setup) -> None:
    address = f"127.0.0.1:{setup.http_port}"
    run("bash", HERE / "first_minute.sh", address, setup.ca, setup.token)
    run(sys.executable, HERE / "first_minute.py", address, setup.ca, setup.token)
    headers = {"Authorization": f"Bearer {setup.token}", "Content-Type": "application/json"}
    large = b"{}" + b" " * 3_000_000
    assert setup.request("/stentor.v1.Conversations/List", headers, large).status == 200
    headers |= {"Content-Encoding": "gzip", "Origin": "capacitor://localhost"}
    response = setup.request("/stentor.v1.Conversations/List", headers, gzip.compress(large))
    assert (response.status, response.getheader("Access-Control-Allow-Origin")) == (200, "capacitor://localhost")

    upgrade = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13"}
    upgrade["Sec-WebSocket-Key"] = "AAAAAAAAAAAAAAAAAAAAAA=="
    for origin, status in [("capacitor://localhost", 101), ("https://other.example", 403)]:
        assert setup.request("/stentor/1", {**upgrade, "Origin": origin}).status == status, origin
    assert setup.request("/stentor/1", {}).status == 400
    until(lambda: setup.is_logged("origin_refused", "https://other.example"), what="the origin is logged")
    until(lambda: setup.is_logged("upgrade_refused", "a proxy must"), what="the upgrade is logged")


def check_secret_paths(setup: Setup) -> None:
    for path, status in [("/bot1:secret/getMe", 401), ("/slack/1/secret/secret", 404)]:
        assert setup.request(path, {}, b"").status == status, path
    assert setup.request("/logged", {}).status == 404
    log = setup.folder / "access.log"
    until(lambda: "/logged" in log.read_text(), what="other paths are logged")
    assert "secret" not in log.read_text()


def check_tcp_balancer(setup: Setup) -> None:
    held = [setup.connect_from("127.0.0.2") for _ in range(CONNECTIONS_PER_ADDRESS)]
    assert all(held) and not setup.connect_from("127.0.0.2"), "the client's address is limited"
    assert setup.connect_from("127.0.0.3"), "another client behind the same balancer is not"
    until(lambda: setup.is_logged("address_limit_reached", "127.0.0.2"), what="the limit is logged")
    held.clear()
    until(lambda: setup.connect_from("127.0.0.2") is not None, what="closed connections stop counting")
    # An untrusted client cannot name another address: its header is taken for a plain HTTP request.
    host, port = setup.gateway.split(":")
    with socket.create_connection((host, int(port)), 30, ("127.0.0.4", 0)) as direct:
        direct.sendall(b"PROXY TCP4 127.0.0.9 127.0.0.1 1 2\r\n\r\n")
        assert direct.recv(100).startswith(b"HTTP/1.1 400")


def main(stentor: str, root: Path) -> None:
    with Setup(stentor) as setup:
        setup.start()
        config = setup.folder / "nginx.conf"
        config.write_text(setup.nginx_config(root))
        setup.children["nginx"] = subprocess.Popen([root / "usr/sbin/nginx", "-e", "stderr", "-c", config])
        until(lambda: setup.connect_from("127.0.0.1") is not None, what="nginx listens")
        check_http_proxy(setup)
        check_secret_paths(setup)
        check_tcp_balancer(setup)


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
