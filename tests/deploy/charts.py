"""Checks the chart in deploy/helm/stentor for the sets of values in cases.yaml, without a cluster. Prints a line for
each check and ends with the count of those that failed.

Usage: charts.py HELM STENTOR, Helm 3 and the binary that checks the rendered configurations.
"""

import functools
import json
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import calls
import kubernetes_validate
import options
import yaml
from helm import CHART, OLDEST_KUBERNETES, lint, render

HERE = Path(__file__).resolve().parent
VERSIONS = (OLDEST_KUBERNETES, "1.37")  # the oldest that the chart supports, and the newest
ROLES = ("broker", "gateway", "worker")
# Keys of nodes' configurations that are no settings of the chart: it makes them of other values.
MADE_BY_CHART = (
    *(
        "name",
        "broker",
        "data_dir",
        "log_dir",
        "peer_listen",
        "api_listen",
        "http_listen",
        "quic_listen",
        "address",
        "tls",
        "public_tls",
    ),
    *("peers", "brokers", "seeds", "bootstrap", "apps", "zone", "zone_file", "gossip", "development", "outbound"),
    *("search", "calls", "xmpp", "region"),
)
# Kinds that operators add to a cluster, whose schemas come with them.
FOREIGN = ("cert-manager.io/", "monitoring.coreos.com/", "gateway.networking.k8s.io/")

Object = dict[str, Any]


def objects(text: str) -> list[Object]:
    return [item for item in yaml.load_all(text, yaml.CSafeLoader) if item]


def pods(item: Object) -> Iterator[Object]:
    """The pods that an object makes, or is."""
    spec = item.get("spec", {})
    if item["kind"] == "Pod":
        yield item
    elif item["kind"] == "CronJob":
        yield spec["jobTemplate"]["spec"]["template"]
    elif item["kind"] in ("Deployment", "StatefulSet", "Job"):
        yield spec["template"]


@functools.cache
def schema_fault(text: str, version: str) -> str:
    """What Kubernetes has against an object. Most cases have most objects in common."""
    try:
        kubernetes_validate.validate(json.loads(text), version, strict=True)
    except (kubernetes_validate.ValidationError, kubernetes_validate.SchemaNotFoundError) as error:
        return str(error.message)
    return ""


def schema_faults(items: list[Object]) -> Iterator[str]:
    for item in items:
        if not item["apiVersion"].startswith(FOREIGN):
            for version in VERSIONS:
                if fault := schema_fault(json.dumps(item, sort_keys=True), version):
                    yield f"{item['kind']} {item['metadata']['name']}: Kubernetes {version}: {fault}"


def pod_faults(items: list[Object]) -> Iterator[str]:
    """Pod Security `restricted`, and what a pod needs to start: its volumes and ConfigMaps."""
    maps = {item["metadata"]["name"] for item in items if item["kind"] == "ConfigMap"} | {"kube-root-ca.crt"}
    for item in items:
        for pod in pods(item):
            name, spec = f"{item['kind']} {item['metadata']['name']}", pod["spec"]
            volumes = {volume["name"]: volume for volume in spec["volumes"]} if "volumes" in spec else {}
            claims = {claim["metadata"]["name"] for claim in item["spec"].get("volumeClaimTemplates", [])}
            security = spec["securityContext"]
            if not security["runAsNonRoot"] or security["seccompProfile"]["type"] != "RuntimeDefault":
                yield f"{name} may run as root"
            for container in spec["containers"] + spec.get("initContainers", []):
                own = container["securityContext"]
                added = {"add": ["NET_BIND_SERVICE"]} if container["name"] == "coturn" else {}
                if (
                    own["allowPrivilegeEscalation"]
                    or own["capabilities"] != {"drop": ["ALL"]} | added
                    or not own["readOnlyRootFilesystem"]
                ):
                    yield f"{name}: {container['name']} has rights that it does not need"
                if "memory" not in container["resources"]["limits"]:
                    yield f"{name}: {container['name']} has no limit of memory"
                for mount in container.get("volumeMounts", []):
                    if mount["name"] not in volumes.keys() | claims:
                        yield f"{name} mounts {mount['name']}, which is no volume"
            named = [volume["configMap"]["name"] for volume in volumes.values() if "configMap" in volume]
            yield from (f"{name} needs the ConfigMap {missing}" for missing in named if missing not in maps)


def service_faults(items: list[Object]) -> Iterator[str]:
    """Each port of a Service leads to one of a pod that it selects."""
    made = [pod for item in items for pod in pods(item)]
    for item in items:
        if item["kind"] != "Service":
            continue
        wanted = item["spec"]["selector"].items()
        chosen = [pod["spec"]["containers"] for pod in made if wanted <= pod["metadata"]["labels"].items()]
        ports = {
            (port["name"], port.get("protocol", "TCP"))
            for pod in chosen
            for one in pod
            for port in one.get("ports", [])
        }
        for port in item["spec"]["ports"]:
            if (port["targetPort"], port.get("protocol", "TCP")) not in ports:
                yield f"Service {item['metadata']['name']}: no pod has the port {port['targetPort']}"


def caller_faults(items: list[Object]) -> Iterator[str]:
    """The brokers' policy admits the pods that ask brokers themselves: those of backups, and the canary's, in which admin
    commands run."""
    policies = [item["spec"] for item in items if is_policy(item)]
    component = "app.kubernetes.io/component"
    for policy in policies:
        if policy["podSelector"]["matchLabels"][component] != "broker":
            continue
        rules = [rule["from"] for rule in policy["ingress"] if {"port": "api"} in rule["ports"]]
        admitted = [peer["podSelector"]["matchLabels"].items() for rule in rules for peer in rule if "podSelector" in peer]
        for pod in (pod for item in items for pod in pods(item)):
            labels = pod["metadata"]["labels"]
            if labels[component] in ("backup", "canary") and not any(own <= labels.items() for own in admitted):
                yield f"the pod {labels[component]} does not reach the API of brokers"


def gossip_faults(items: list[Object]) -> Iterator[str]:
    """Every node's policy admits the gossip of every other node, and the brokers' admits their connections."""
    component = "app.kubernetes.io/component"
    made = (pod for item in items for pod in pods(item))
    nodes = {pod["metadata"]["labels"][component] for pod in made if pod["spec"]["containers"][0]["args"][0] in ROLES}
    policies = {item["spec"]["podSelector"]["matchLabels"][component]: item["spec"] for item in items if is_policy(item)}
    for node in sorted(nodes if policies else ()):
        for port in {"broker": ["gossip", "peer"], "search": ["gossip", "search"]}.get(node, ["gossip"]):
            rules = [rule for rule in policies[node]["ingress"] if any(it["port"] == port for it in rule["ports"])]
            peers = [peer for rule in rules for peer in rule["from"] if "podSelector" in peer]
            admitted = {peer["podSelector"]["matchLabels"][component] for peer in peers}
            yield from (f"{other} does not reach the port {port} of {node}" for other in sorted(nodes - admitted))


def is_policy(item: Object) -> bool:
    """The policies of a benchmark only add to the others."""
    return item["kind"] == "NetworkPolicy" and "-bench-" not in item["metadata"]["name"]


def certify(stentor: str, folder: str) -> dict[str, str]:
    """Variables that name certificates of all roles, since a configuration is checked with them."""
    variables: dict[str, str] = {}
    for role in ROLES:
        made = [stentor, "config", "certificates", folder, "--name", role, "--role", role, "--json"]
        files = json.loads(subprocess.run(made, check=True, capture_output=True, text=True).stdout)
        variables |= {f"{role}:STENTOR__TLS__{key.upper()}": path for key, path in files.items()}
        variables |= {f"{role}:STENTOR__PUBLIC_TLS__{key.upper()}": files[key] for key in ("cert", "key")}
    return variables


def config_faults(items: list[Object], stentor: str, certificates: dict[str, str]) -> Iterator[str]:
    """Brokers, gateways and workers take their configurations, with the variables of their pods."""
    texts = {file: text for item in items if item["kind"] == "ConfigMap" for file, text in item.get("data", {}).items()}
    # As the init container joins them.
    texts["broker.toml"] += texts.get("bootstrap.toml", "")
    for pod in (pod for item in items for pod in pods(item)):
        container = pod["spec"]["containers"][0]
        role = container["args"][0]
        if (text := texts.get(f"{role}.toml")) is None:
            continue
        if role == "worker":
            # The pods of search have another file of the same name.
            own = next(volume["configMap"]["name"] for volume in pod["spec"]["volumes"] if volume["name"] == "config")
            text = next(it for it in items if (it["kind"], it["metadata"]["name"]) == ("ConfigMap", own))["data"]["worker.toml"]
        given = {entry["name"]: entry.get("value", f"demo-stentor-{role}-0") for entry in container["env"]}
        # Kubernetes replaces $(NAME) by the variable NAME.
        named = [(f"$({name})", value) for name, value in given.items()]
        variables = {
            key: functools.reduce(lambda text, pair: text.replace(*pair), named, value)
            for key, value in given.items()
            if key.startswith("STENTOR__")
        }
        for key, path in certificates.items():
            if key.startswith(role) and ("PUBLIC" not in key or "public_tls" in text):
                variables[key.partition(":")[2]] = path
        if fault := config_fault(stentor, role, text, tuple(variables.items())):
            yield fault


@functools.cache
def config_fault(stentor: str, role: str, text: str, variables: tuple[tuple[str, str], ...]) -> str:
    """What a node has against a configuration. Most cases have the same ones."""
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(text)
        file.flush()
        check = [stentor, "config", "check", file.name, "--role", role]
        told = subprocess.run(check, env=dict(variables), capture_output=True, text=True)
    return f"{role}: {told.stdout}{told.stderr}" if told.returncode != 0 else ""


@functools.cache
def print_help(stentor: str, *args: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([stentor, *args, "--help"], capture_output=True, text=True)


def command_faults(items: list[Object], stentor: str) -> Iterator[str]:
    """The binary knows the chart's commands: help is printed once what stands before it is understood."""
    for pod in (pod for item in items for pod in pods(item)):
        for container in pod["spec"]["containers"] + pod["spec"].get("initContainers", []):
            if container["name"] == "coturn":
                continue
            # Kubernetes puts the values of variables in.
            args = [re.sub(r"\$\(\w+\)", "x", arg) for arg in container["args"]]
            told = print_help(stentor, *args)
            if told.returncode != 0:
                yield f"{' '.join(container['args'])}: {told.stderr.splitlines()[0]}"


def leaves(table: Object, path: str = "") -> set[str]:
    """The keys of nested tables, with the tables that they are in."""
    found: set[str] = set()
    for key, value in table.items():
        found |= leaves(value, f"{path}{key}.") if isinstance(value, dict) and value else {path + key}
    return found


def setting_faults(stentor: str) -> Iterator[str]:
    """The schema knows the same settings as the binary, but for those that the chart makes itself."""
    schema = json.loads((CHART / "values.schema.json").read_text())

    def table(part: Object) -> Object:
        part = schema["definitions"][part["$ref"].rpartition("/")[2]] if "$ref" in part else part
        return {key: table(value) for key, value in part.get("properties", {}).items()}

    for role in ROLES:
        default = subprocess.run([stentor, "config", "print-default", role], check=True, capture_output=True, text=True)
        # Keys without a default are there as comments.
        known = tomllib.loads(re.sub(r"(?m)^#(?=[a-z\[])", "", default.stdout))
        binary = leaves({key: value for key, value in known.items() if key not in MADE_BY_CHART})
        chart = leaves(table(schema["properties"][role]["properties"]["settings"]))
        yield from (f"{role}.settings.{key} is missing in the schema" for key in sorted(binary - chart))
        yield from (f"{role}.settings.{key} is no key of the binary" for key in sorted(chart - binary))


def upgrade_faults(case: Object, told: Object) -> Iterator[str]:
    if told["error"] or "says" in case:
        if case.get("says", "\n") not in told["error"]:
            yield told["error"] or "taken"
        return
    text = told["text"]
    yield from (f"`{line}` is missing" for line in case.get("has", []) if line not in text)
    yield from (f"`{line}` is there" for line in case.get("lacks", []) if line in text)


def subchart_faults(tool: str) -> Iterator[str]:
    """Below a parent, with the keys that Helm adds there, and a name as aliases have it."""
    with tempfile.TemporaryDirectory() as folder:
        parent = Path(folder)
        own = shutil.copytree(CHART, parent / "charts/chatBackbone") / "Chart.yaml"
        own.write_text(own.read_text().replace("name: stentor", "name: chatBackbone"))
        (parent / "Chart.yaml").write_text("{ apiVersion: v2, name: parent, version: 1.0.0 }")
        values = {"global": {"team": "chat"}, "chatBackbone": {"enabled": True, "broker": {"replicas": 5}}}
        (told,) = render(tool, [{"values": values}], parent)
    if told["error"]:
        yield told["error"]
        return
    brokers = [(one["metadata"]["name"], one["spec"]["replicas"]) for one in objects(told["text"]) if one["kind"] == "StatefulSet"]
    if brokers != [("demo-chatbackbone-broker", 5)]:
        yield f"its brokers are {brokers}"


def reused_value_faults(tool: str, defaults: Path) -> Iterator[str]:
    """`helm upgrade --reuse-values` renders this chart with the defaults of a released one."""
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(CHART, Path(folder, "stentor"))
        shutil.copy(defaults, chart / "values.yaml")
        backup = {"backup": {"enabled": True, "url": "s3://a/b"}}
        turn = {"calls": {"turnSecret": "turn", "coturn": {"enabled": True, "host": "turn.example"}}}
        xmpp = {"xmpp": {"enabled": True, "domains": {"chat.example": "chat"}}}
        cases: list[Object] = [{}, backup, backup | {"files": {"enabled": True}}, turn, xmpp, {"region": {"name": "eu"}}]
        for told in render(tool, [{"values": it} for it in cases], chart):
            yield from [told["error"]] if told["error"] else pod_faults(objects(told["text"]))


def main() -> None:
    tool, stentor = sys.argv[1:]
    cases = yaml.safe_load((HERE / "cases.yaml").read_text())
    failed = 0

    def check(name: str, faults: list[str]) -> None:
        nonlocal failed
        print("".join(f"  {fault}\n" for fault in faults) + f"check {name} ... {'FAILED' if faults else 'ok'}")
        failed += bool(faults)

    good = dict(
        zip(cases["good"], render(tool, [{"values": values} for values in cases["good"].values()]), strict=True)
    )
    check(
        "chart lint",
        [
            f"{name}: {fault}"
            for name, told in good.items()
            for fault in [lint(tool, cases["good"][name]), told["error"]]
            if fault
        ],
    )
    made = {name: objects(told["text"]) for name, told in good.items() if told["text"]}

    def check_all(name: str, look: Callable[[list[Object]], Iterator[str]]) -> None:
        check(name, [f"{case}: {fault}" for case, items in made.items() for fault in look(items)])

    check_all(f"manifests against the schemas of Kubernetes {' and '.join(VERSIONS)}", schema_faults)
    foreign = {item["kind"] for items in made.values() for item in items if item["apiVersion"].startswith(FOREIGN)}
    print(f"check schemas of {', '.join(sorted(foreign))} ... skipped: operators bring them")
    check_all("pods have few rights and all that they mount", pod_faults)
    check_all("services lead to pods", service_faults)
    check_all("pods reach the brokers that they ask", caller_faults)
    check_all("nodes reach each other", gossip_faults)
    check_all("nodes and coturn agree on calls", calls.chart_faults)
    check("the chart and Compose start coturn alike", list(calls.script_faults()))
    check_all("routes lead to services", options.route_faults)
    check_all("pods have their accounts", lambda items: options.account_faults(items, [p for i in items for p in pods(i)]))
    every_pod = [pod for item in made.get("a platform", []) for pod in pods(item)]
    check("every pod takes the options", list(options.pod_option_faults(every_pod, cases["good"]["a platform"])))
    check("the chart as a subchart", list(subchart_faults(tool)))
    for defaults in sorted((HERE / "released-values").iterdir()):
        check(f"the chart with the defaults of {defaults.stem}", list(reused_value_faults(tool, defaults)))
    compose = yaml.safe_load((HERE.parents[1] / "deploy/compose.yaml").read_text())
    check("no node of the compose file gets the authority's key", list(options.authority_faults(compose)))
    with tempfile.TemporaryDirectory() as folder:
        certificates = certify(stentor, folder)
        check_all("configurations of the chart", lambda items: config_faults(items, stentor, certificates))
    check_all("commands of the chart", lambda items: command_faults(items, stentor))
    check("settings of the chart", list(setting_faults(stentor)))
    upgrades = cases["upgrades"]
    answers = zip(
        upgrades.items(),
        render(tool, [{key: case[key] for key in ("values", "cluster")} for case in upgrades.values()]),
        strict=True,
    )
    check(
        "upgrades of the chart",
        [f"{name}: {fault}" for (name, case), told in answers for fault in upgrade_faults(case, told)],
    )
    answers = zip(cases["wrong"], render(tool, [{"values": case["values"]} for case in cases["wrong"]]), strict=True)
    check(
        "wrong values are refused",
        [
            f"{case['values']}: {told['error'] or 'taken'}"
            for case, told in answers
            if case["says"] not in told["error"]
        ],
    )
    sys.exit(failed)


main()
