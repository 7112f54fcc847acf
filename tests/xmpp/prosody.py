"""A Prosody process on loopback, from Debian's unpacked package, to compare with."""

import contextlib
import os
import socket
import subprocess
import sysconfig
from pathlib import Path

from world import until

PASSWORD = "secret"
CONFIG = """
run_as_root = true
data_path = "{folder}/data"
certificates = "{folder}"
log = {{ info = "*console" }}
interfaces = {{ "127.0.0.1" }}
http_interfaces = {{ "127.0.0.1" }}
c2s_ports = {{ {port} }}
http_ports = {{ {http_port} }}
https_ports = {{ }}
modules_disabled = {{ "s2s" }}
modules_enabled = {{
  "admin_adhoc", "blocklist", "carbons", "disco", "mam", "pep", "ping", "private", "roster", "saslauth", "smacks",
  "tls", "uptime", "vcard", "version", "websocket"
}}
authentication = "internal_plain"
VirtualHost "localhost"
Component "rooms.localhost" "muc"
  modules_enabled = {{ "muc_mam" }}
Component "pubsub.localhost" "pubsub"
  autocreate_on_publish = true
  admins = {{ {admins} }}
Component "upload.localhost" "http_file_share"
"""


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Prosody:
    domain = "localhost"

    def __init__(self, folder, root, users):
        folder, root = Path(folder), Path(root)
        self.addresses = {"starttls": ("127.0.0.1", free_port())}
        accounts = folder / "data/localhost/accounts"
        accounts.mkdir(parents=True)
        for user in users:
            (accounts / f"{user}.dat").write_text(f'return {{ password = "{PASSWORD}" }}')
        certificate = [
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=localhost",
        ]
        files = ["-keyout", "localhost.key", "-out", "localhost.crt"]
        subprocess.run(["openssl", *certificate, *files], cwd=folder, check=True, capture_output=True)
        admins = ", ".join(f'"{user}@localhost"' for user in users)
        config = CONFIG.format(folder=folder, port=self.addresses["starttls"][1], http_port=free_port(), admins=admins)
        (folder / "prosody.cfg.lua").write_text(config)
        program = (root / "usr/bin/prosody").read_text().replace("'/usr/lib/", f"'{root}/usr/lib/")
        (folder / "prosody").write_text(program)
        libraries = root / "usr/lib" / sysconfig.get_config_var("MULTIARCH")
        env = os.environ | {
            "PATH": f"{root}/usr/bin:{os.environ['PATH']}",
            "LD_LIBRARY_PATH": str(libraries),
            "LUA_PATH": f"{root}/usr/share/lua/5.4/?.lua;;",
            "LUA_CPATH": f"{libraries}/lua/5.4/?.so;;",
        }
        with (folder / "log").open("w") as log:
            command = ["lua5.4", folder / "prosody", "-F", "--config", folder / "prosody.cfg.lua"]
            self.process = subprocess.Popen(command, env=env, stdout=log, stderr=log)
        until(lambda: self.process.poll() is not None or self.is_listening(), 30)
        assert self.process.poll() is None, (folder / "log").read_text()

    def is_listening(self):
        with contextlib.suppress(OSError), socket.create_connection(self.addresses["starttls"]):
            return True
        return False

    def token(self, user, device):
        return PASSWORD

    def close(self):
        self.process.kill()
        self.process.wait()
