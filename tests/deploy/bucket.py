"""An S3 bucket on this machine, which the pods of a Kubernetes cluster reach. It needs SeaweedFS's `weed`."""

import json
import secrets
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from kube import eventually, run

NAME = "chat"
PARTS = ("s3", "master", "volume", "filer")


def own_address() -> str:
    """The address from which this machine reaches Services. Nothing is sent."""
    service = run("kubectl", "get", "service/kubernetes", "--namespace=default", "--output=jsonpath={.spec.clusterIP}")
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.connect((service, 443))
        return str(probe.getsockname()[0])


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("", 0))).getsockname()[1] for _ in range(count)]


@contextmanager
def serve(folder: Path) -> Iterator[dict[str, str]]:
    """Yields the variables with which a pod uses the bucket."""
    address, ports = own_address(), free_ports(2 * len(PARTS))
    key, secret, endpoint = "stentor", secrets.token_hex(), f"http://{address}:{ports[0]}"
    identity = {"name": key, "credentials": [{"accessKey": key, "secretKey": secret}], "actions": ["Admin"]}
    folder.mkdir()
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    command = [
        *("weed", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", f"-dir={folder}"),
        *("-s3", f"-s3.ip.bind={address}", f"-s3.config={folder}/s3.json", "-s3.port.iceberg=0"),
        *("-volume.max=32", "-master.volumeSizeLimitMB=64"),
        *(f"-{part}.port={port}" for part, port in zip(PARTS, ports[::2], strict=True)),
        *(f"-{part}.port.grpc={port}" for part, port in zip(PARTS, ports[1::2], strict=True)),
        *(f"-{part}.localSocket={folder}/{part}.sock" for part in ("s3", "filer")),
    ]
    put = ("curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{key}:{secret}", "-XPUT")
    with (folder / "log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as server:
        try:
            eventually(lambda: run(*put, f"{endpoint}/{NAME}", timeout_s=10))
            yield {
                "AWS_ENDPOINT_URL": endpoint,
                "AWS_REGION": "us-east-1",
                "AWS_ACCESS_KEY_ID": key,
                "AWS_SECRET_ACCESS_KEY": secret,
            }
        finally:
            server.kill()
