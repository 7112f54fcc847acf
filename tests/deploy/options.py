"""Checks of charts.py for what platforms ask of a chart: pod options, routes, GitOps and Compose's volumes."""

from collections.abc import Iterator
from typing import Any

Object = dict[str, Any]
COMPONENT = "app.kubernetes.io/component"


def pod_option_faults(pods: list[Object], values: Object) -> Iterator[str]:
    """Every pod has what `pods` sets, and what its own component adds. `values` is the case "a platform"."""
    common = values["pods"]
    for pod in pods:
        spec, component = pod["spec"], pod["metadata"]["labels"][COMPONENT]
        key = component.removesuffix("-worker")
        own = values.get(
            key if key in ("broker", "gateway", "worker", "search", "canary", "backup", "bench") else "jobs", {}
        )
        if key == "coturn":
            own = values["calls"]["coturn"]
        main, security = spec["containers"][0], spec["securityContext"]
        holds = {
            "tolerations": spec.get("tolerations") == common["tolerations"] + own.get("tolerations", []),
            "nodeSelector": spec.get("nodeSelector") == common["nodeSelector"] | own.get("nodeSelector", {}),
            "priorityClassName": spec.get("priorityClassName") == common["priorityClassName"],
            "podLabels": common["podLabels"].items() <= pod["metadata"]["labels"].items(),
            "podAnnotations": common["podAnnotations"].items() <= pod["metadata"].get("annotations", {}).items(),
            "fixedUser": not {"runAsUser", "runAsGroup", "fsGroup"} & security.keys(),
            "podSecurityContext": common["podSecurityContext"].items() <= security.items(),
            "securityContext": all(
                common["securityContext"].items() <= container["securityContext"].items()
                for container in spec["containers"] + spec.get("initContainers", [])
            ),
            "extraVolumes": all(volume in spec.get("volumes", []) for volume in common["extraVolumes"]),
            "extraVolumeMounts": all(mount in main.get("volumeMounts", []) for mount in common["extraVolumeMounts"]),
        }
        yield from (f"the pod {component} ignores {key}" for key, is_kept in holds.items() if not is_kept)


def route_faults(items: list[Object]) -> Iterator[str]:
    """Each backend of an Ingress or a route is a port of a Service, with the route's protocol."""
    ports = {
        (item["metadata"]["name"], port[key], port.get("protocol", "TCP"))
        for item in items
        if item["kind"] == "Service"
        for port in item["spec"]["ports"]
        for key in ("name", "port")
    }
    for item in items:
        backends = []
        if item["kind"] == "Ingress":
            services = (path["backend"]["service"] for rule in item["spec"]["rules"] for path in rule["http"]["paths"])
            backends = [(service["name"], service["port"]["name"], "TCP") for service in services]
        elif item["kind"].endswith("Route"):
            protocol = "UDP" if item["kind"] == "UDPRoute" else "TCP"
            backends = [(one["name"], one["port"], protocol) for one in item["spec"]["rules"][0]["backendRefs"]]
        yield from (f"{item['kind']}: no Service has {backend}" for backend in backends if backend not in ports)


def account_faults(items: list[Object], pods: list[Object]) -> Iterator[str]:
    accounts = {item["metadata"]["name"] for item in items if item["kind"] == "ServiceAccount"}
    for pod in pods:
        name = pod["spec"].get("serviceAccountName")
        if name and name not in accounts:
            yield f"the ServiceAccount {name} is missing"


def authority_faults(compose: Object) -> Iterator[str]:
    """Only the services that sign certificates mount the volume in which they keep the authority."""
    signers = [service for service in compose["services"].values() if service["command"][0] == "config"]
    mounts = ((signer["command"][2], volume.split(":")) for signer in signers for volume in signer["volumes"])
    secret = {source for folder, (source, target, *_) in mounts if target == folder}
    if not secret:
        yield "no volume keeps the authority"
    for name, service in compose["services"].items():
        if service not in signers and secret & {volume.split(":")[0] for volume in service["volumes"]}:
            yield f"{name} mounts the authority's key"
