"""Checks of charts.py for TURN and LiveKit. As a program, it prints the gateway's variables of the compose files."""

import os
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]

Object = dict[str, Any]
DEPLOY = Path(__file__).resolve().parents[2] / "deploy"


def chart_faults(items: list[Object]) -> Iterator[str]:
    """Brokers and gateways have the same [calls], and mount its secrets. coturn has their secret and their ports."""
    files = {name: text for it in items if it["kind"] == "ConfigMap" for name, text in it.get("data", {}).items()}
    calls, other = (tomllib.loads(files[f"{role}.toml"]).get("calls", {}) for role in ("broker", "gateway"))
    if calls != other:
        yield "brokers and gateways differ in [calls]"
    secrets: dict[str, set[str | None]] = {path: set() for key, path in calls.items() if key.endswith("_file")}
    for item in items:
        component = item["metadata"].get("labels", {}).get("app.kubernetes.io/component")
        if item["kind"] in ("Deployment", "StatefulSet") and component in ("broker", "gateway", "coturn"):
            pod = item["spec"]["template"]["spec"]
            names = {volume["name"]: volume.get("secret", {}).get("secretName") for volume in pod["volumes"]}
            mounted = {
                f"{it['mountPath']}/secret": names.get(it["name"]) for it in pod["containers"][0]["volumeMounts"]
            }
            for path in [calls["turn_secret_file"]] if component == "coturn" else secrets:
                secrets[path].add(mounted.get(path))
        elif (item["kind"], component) == ("Service", "coturn"):
            ports = {int(url.split("?")[0].rpartition(":")[2]) for url in calls["turn_urls"]}
            yield from (f"no URL has coturn's {it['name']}" for it in item["spec"]["ports"] if it["port"] not in ports)
    yield from (f"{path} comes from {found}" for path, found in secrets.items() if len(found) != 1 or None in found)


def script_faults() -> Iterator[str]:
    """A chart cannot read a file outside its folder, so there are two copies."""
    if (DEPLOY / "compose/coturn.sh").read_text() != (DEPLOY / "helm/stentor/files/coturn.sh").read_text():
        yield "deploy/compose/coturn.sh and deploy/helm/stentor/files/coturn.sh differ"


if __name__ == "__main__":
    for part in ("turn", "livekit"):
        gateway = yaml.safe_load((DEPLOY / f"compose.{part}.yaml").read_text())["services"]["gateway"]
        for name, value in gateway["environment"].items():
            print(f"{name}=" + re.sub(r"\$\{(\w+)[^}]*}", lambda found: os.environ[found[1]], value))
