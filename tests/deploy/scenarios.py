"""What operators do to a release without load: ports, autoscaling, GitOps, lost volumes, erasure and benchmarks."""

import json
import secrets
import subprocess
from collections.abc import Callable, Iterator
from functools import partial

from kube import CHART, NAME, RELEASE, Client, Failed, Release, Step, Values, eventually, expect, run

GATEWAY = f"{NAME}-gateway"
BROKERS = "--selector=app.kubernetes.io/component=broker"
SMALL: Values = {"cluster.shards": 2, "broker.replicas": 1, "gateway.replicas": 1, "gateway.forgetSeconds": 0}


def node_ips(release: Release) -> list[str]:
    addresses = (address for node in release.get("nodes")["items"] for address in node["status"]["addresses"])
    return [address["address"] for address in addresses if address["type"] == "InternalIP"]


def through_services(release: Release) -> str:
    """Checks the Services against the values, and sends messages through each of their ports."""
    values, client = release.values, release.client()
    port, is_separate = values.get("gateway.service.port", 443), values.get("gateway.service.separateUdp")
    udp_service = f"{GATEWAY}-udp" if is_separate else GATEWAY
    ports = [one for name in sorted({GATEWAY, udp_service}) for one in release.get("service", name)["spec"]["ports"]]
    expect("ports", [(one["protocol"], one["port"]) for one in ports], [("TCP", port), ("UDP", port)])
    if values.get("gateway.service.type") == "NodePort":
        tcp, udp = (one["nodePort"] for one in ports)
        expect("node port of TCP", tcp, values.get("gateway.service.nodePort") or tcp)
        expect("node port of UDP", udp, values.get("gateway.service.udpNodePort") or udp if is_separate else tcp)
        node = node_ips(release)[0]
        client.exchange(f"{node}:{tcp}", f"{node}:{udp}")
    return client.exchange(udp=f"{udp_service}.{release.space}:{port}")


def ports(release: Release) -> Iterator[Step]:
    """Changes the Service in every way, beginning with the released chart."""
    yield (
        "install the released chart",
        lambda: release.install_released(SMALL | {"gateway.hostnames": node_ips(release)}),
    )
    address = release.get("service", GATEWAY)["spec"]["clusterIP"]

    def change(service: Values, *flags: str) -> str:
        release.upgrade({f"gateway.service.{key}": value for key, value in service.items()}, ("--wait", *flags))
        expect("the Service's address", release.get("service", GATEWAY)["spec"]["clusterIP"], address)
        return through_services(release)

    def roll_back() -> str:
        before = dict(release.values)
        change({"port": 9443})
        release.helm("rollback", "--wait")
        release.values = before
        return through_services(release)

    yield "this chart and another port, with --reuse-values", partial(change, {"port": 8443}, "--reuse-values")
    yield "NodePort", partial(change, {"type": "NodePort"})
    yield "a nodePort", partial(change, {"nodePort": 30443})
    yield "another nodePort", partial(change, {"nodePort": 30444})
    yield "separateUdp", partial(change, {"separateUdp": True, "udpNodePort": 30445})
    yield "helm test with separateUdp", lambda: release.helm("test")
    yield "no change", partial(change, {})
    yield "one Service again", partial(change, {"separateUdp": False})
    yield "no nodePort", partial(change, {"nodePort": None})
    yield "another port, and a rollback", roll_back
    yield "ClusterIP and the first port", partial(change, {"type": "ClusterIP", "port": 443})


def host_port(release: Release) -> Iterator[Step]:
    """Removes, adds and changes the hostPort, beginning with the released chart."""

    def change(port: int | None) -> str:
        release.upgrade({"gateway.hostPort": port})
        release.wait_for_all()
        (container,) = release.get("deployment", GATEWAY)["spec"]["template"]["spec"]["containers"]
        found = {one["name"]: one.get("hostPort") for one in container["ports"]}
        expect("host ports", found, {"quic": port, "https": port, "http": None, "gossip": None})
        pod = release.get("pods", "--selector=app.kubernetes.io/component=gateway")["items"][-1]
        return release.client().exchange(f"{pod['status']['hostIP']}:{port}" if port else None)

    values = SMALL | {"gateway.hostnames": node_ips(release), "gateway.hostPort": 7001}
    yield "install the released chart with a hostPort", lambda: release.install_released(values)
    yield "this chart without it", partial(change, None)
    yield "a hostPort", partial(change, 7002)
    yield "another hostPort", partial(change, 7003)


def keeps_gateways(release: Release, least: int, change: Callable[[], None]) -> str:
    """Fails if the Deployment wants fewer gateways at any moment of a change."""
    watch = ["kubectl", "--namespace", release.space, "get", "deployment", GATEWAY, "--watch"]
    with subprocess.Popen([*watch, '--output=jsonpath={.spec.replicas}{"\\n"}'], stdout=subprocess.PIPE) as watcher:
        assert watcher.stdout
        try:
            counts = [watcher.stdout.readline()]
            change()
            release.wait_for_all()
        finally:
            watcher.terminate()
        counts += watcher.stdout.readlines()
    expect("the least number of gateways", min(map(int, counts)), least)
    release.get("horizontalpodautoscaler", GATEWAY)
    return release.client().exchange()


def autoscaling(release: Release) -> Iterator[Step]:
    enable = partial(release.upgrade, {"gateway.autoscaling.enabled": True})
    yield "install the released chart", lambda: release.install_released(SMALL | {"gateway.replicas": 2})
    yield "enable it", lambda: keeps_gateways(release, 2, enable)
    release.kubectl("scale", "deployment", GATEWAY, "--replicas=3")
    yield "an upgrade keeps the scaled number", lambda: keeps_gateways(release, 3, enable)


def lose_volumes(release: Release) -> None:
    release.kubectl("delete", "pvc,pod", BROKERS, "--wait=false")


def brokers_wait(release: Release) -> None:
    """Every broker says that it has no cluster and will not create one."""

    def check() -> None:
        for index in range(release.values["broker.replicas"]):
            if "has no [bootstrap]" not in release.kubectl("logs", f"{NAME}-broker-{index}", "--container=broker"):
                raise Failed(f"broker {index} does not wait for the lost cluster")

    eventually(check, 180)
    expect("ready brokers", release.get("statefulset", f"{NAME}-broker")["status"].get("readyReplicas", 0), 0)


def lose_and_wait(release: Release) -> None:
    lose_volumes(release)
    brokers_wait(release)


def found_empty(release: Release) -> None:
    """The manual's way to an empty cluster without gateways."""
    release.upgrade({"gateway.replicas": 0, "cluster.founded": False}, flags=())
    lose_volumes(release)
    brokers = partial(release.get, "statefulset", f"{NAME}-broker")
    eventually(lambda: expect("ready brokers", brokers()["status"].get("readyReplicas"), 3), 180)


def lost(release: Release) -> Iterator[Step]:
    """All volumes are lost before the first upgrade."""

    def upgrade() -> None:
        release.upgrade({}, flags=())
        release.kubectl("delete", "pod", BROKERS)
        brokers_wait(release)

    def found_again() -> str:
        found_empty(release)
        release.upgrade({"gateway.replicas": 1, "cluster.founded": None})
        return release.client().exchange()

    yield "install", lambda: release.install(SMALL | {"broker.replicas": 3})
    yield "the brokers lose all volumes, and wait", partial(lose_and_wait, release)
    yield "they wait after an upgrade too", upgrade
    yield "cluster.founded=false creates an empty cluster", found_again
    yield "it loses all volumes, and its brokers wait", partial(lose_and_wait, release)


def git_ops(release: Release) -> Iterator[Step]:
    """`helm template` alone, under Pod Security `restricted` and with a user id such as OpenShift assigns."""

    def sync(values: Values) -> str:
        release.sync(values)
        release.wait_for_all()
        return through_services(release)

    def enable_autoscaling() -> str:
        eventually(lambda: expect("gateways", release.get("deployment", GATEWAY)["spec"]["replicas"], 2))
        return keeps_gateways(release, 2, partial(release.sync, {"gateway.autoscaling.enabled": True}))

    def lose() -> None:
        lose_volumes(release)
        release.sync({})
        brokers_wait(release)

    release.kubectl("label", "namespace", release.space, "pod-security.kubernetes.io/enforce=restricted")
    pods = {
        "fixedUser": False,
        "podSecurityContext": {"runAsUser": 1000680000, "fsGroup": 1000680000},
        "extraVolumes": [{"name": "extra", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "extra", "mountPath": "/extra"}],
    }
    first = SMALL | {"gitOps": True, "broker.replicas": 3, "gateway.replicas": 2, "pods": pods}
    yield "the first sync, into an empty namespace", partial(sync, first)
    yield "another image and port", partial(sync, release.image(release.args.other) | {"gateway.service.port": 8443})
    yield "enable autoscaling", enable_autoscaling
    yield "the brokers lose all volumes, and wait", lose


def admin(release: Release, *args: str) -> str:
    """The manual's shell function."""
    command = ("/usr/local/bin/stentor", "admin", *args, "--server", f"{GATEWAY}:443")
    return release.kubectl("exec", f"deployment/{NAME}-canary", "--", *command)


def erase(release: Release, app: Client, user: str, *flags: str) -> None:
    """Erases a user who wrote to bob. A dry run must change nothing."""
    app.call("conversation", "create", "--id", user, "--kind", "group", "--user", "bob", "--participant", user)
    app.call("send", user, "forget this", "--user", user)
    app.call("send", user, "keep this", "--user", "bob")

    def texts() -> list[str]:
        lines = app.call("history", user, "--user", "bob", "--kind", "message", "--linearizable", "--json")
        return [event["body"] for event in map(json.loads, lines.splitlines()) if event.get("body")]

    admin(release, "erase-user", user, *flags, "--dry-run")
    expect("texts after a dry run", texts(), ["forget this", "keep this"])
    report = json.loads(admin(release, "erase-user", user, *flags, "--json").splitlines()[-1])
    expect("the app in the report", report["app"], app.app)
    expect("texts after the erasure", texts(), ["keep this"])


def finish(release: Release, job: str) -> None:
    release.kubectl("wait", f"job/{job}", "--for=jsonpath={.status.conditions[0].type}", "--timeout=600s")
    if release.get("job", job)["status"].get("failed"):
        raise Failed(release.kubectl("logs", f"job/{job}"))


def bench(release: Release, scenario: str) -> str:
    """Runs a benchmark as the manual says, and checks its report."""
    args = [*scenario.split(), "--rate", 40, "--seconds", 5, "--warm-up", 1, "--repeats", 1]
    job = json.dumps({"enabled": True, "workers": 2, "json": True, "args": args})
    place = ("--namespace", release.space)
    values = run("helm", "get", "values", RELEASE, *place, "--output", "yaml")
    only = ("--values", "-", "--show-only", "templates/bench.yaml", f"--set-json=bench={job}")
    release.kubectl(
        "create", "--filename", "-", text=run("helm", "template", RELEASE, CHART, *place, *only, text=values)
    )
    for name in (f"{NAME}-bench", f"{NAME}-bench-worker"):
        finish(release, name)
    log = release.kubectl("logs", f"job/{NAME}-bench").splitlines()
    (report,) = (json.loads(line) for line in log if line.startswith('{"format"'))
    outcome = report["phases"][0]["median"]
    expect("workers and errors", (len(report["workers"]), outcome["errors"] + outcome["unanswered"]), (2, 0))
    if not (outcome["count"] and outcome["server_cpu_us"]):
        raise Failed(f"the report has no messages, or no CPU time of the servers: {outcome}")
    has_search = any("search" in process for process in outcome["processes"])
    expect("the search pod is measured", has_search, scenario.startswith("day"))
    selector = f"--selector=app.kubernetes.io/instance={RELEASE},app.kubernetes.io/component=bench"
    release.kubectl("delete", "job,service,networkpolicy", "--cascade=foreground", selector)
    return f"2 workers, {outcome['count']} messages, processes {', '.join(outcome['processes'])}"


def operate(release: Release) -> Iterator[Step]:
    """The manual's commands, on a cluster whose users live in an app with its own key."""
    key = release.folder / "backend.key"
    run("openssl", "genpkey", "-algorithm", "ed25519", "-out", key)
    apps = [{"name": "my-app", "keys": {key.stem: run("openssl", "pkey", "-in", key, "-pubout")}}]
    yield "install", lambda: release.install(SMALL | {"broker.replicas": 3, "apps": apps})
    operator = release.client()
    app = Client(operator.stentor, operator.server, operator.ca, key, "my-app")
    yield "the app's users write", app.exchange
    yield "erase a user with --for-app", partial(erase, release, app, "cat", "--for-app", "my-app")
    yield "set canary.adminApp", lambda: release.upgrade({"canary.adminApp": "my-app"})
    yield "erase a user without --for-app", partial(erase, release, app, "dan")
    for via in ("gateway", "grpc", "json"):
        yield f"a bench Job via {via}", partial(bench, release, f"send --conversations 8 --window 32 --via {via}")
    yield "a live room as a bench Job", partial(bench, release, "live --viewers 100 --commenters 10 --guests")
    yield "enable search", lambda: release.upgrade({"search.enabled": True})
    yield "a day as a bench Job", partial(bench, release, "day --users 100")


def run_job(release: Release, name: str, cron_job: str, *args: str, flags: tuple[str, ...] = ()) -> None:
    source = f"--from=cronjob/{NAME}-{cron_job}"
    job = json.loads(release.kubectl("create", "job", name, source, "--dry-run=client", "--output=json"))
    container = job["spec"]["template"]["spec"]["containers"][0]
    container["args"] = [*(args or container["args"]), *flags]
    release.kubectl("create", "--filename", "-", text=json.dumps(job))
    finish(release, name)


def create_backup_volume(release: Release) -> None:
    """Creates the claim `backups`, and the Secret `key` for their encryption."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": spec}
    release.kubectl("create", "--filename", "-", text=json.dumps(claim))
    release.kubectl("create", "secret", "generic", "key", f"--from-literal=backup.key={secrets.token_hex()}")


def restore(release: Release) -> Iterator[Step]:
    """An encrypted backup, its drill, and the manual's restore after the loss of all volumes."""

    def bring_back() -> None:
        found_empty(release)
        server = f"{NAME}-broker.{release.space}:7410"
        run_job(release, "restore", "backup", "admin", "restore", "/backup", "--server", server)
        release.upgrade({"gateway.replicas": 1, "cluster.founded": None})
        eventually(lambda: expect("kept", "before the loss" in client.call("history", "kept", "--user", "ann"), True))

    create_backup_volume(release)
    backup = {"enabled": True, "url": "/backup", "claim": "backups", "encryptionSecret": "key"}
    yield "install", lambda: release.install(SMALL | {"broker.replicas": 3, "backup": backup})
    client = release.client()
    eventually(lambda: client.call("conversation", "create", "--id", "kept", "--user", "ann"))
    client.call("send", "kept", "before the loss", "--user", "ann")
    yield "an encrypted backup", partial(run_job, release, "backup", "backup")
    yield "a backup of the healthy shards", partial(run_job, release, "partial", "backup", flags=("--partial",))
    yield "its drill", partial(run_job, release, "drill", "drill")
    yield "the brokers lose all volumes, and wait", partial(lose_and_wait, release)
    yield "restore", bring_back


ALL: dict[str, Callable[[Release], Iterator[Step]]] = {
    "ports": ports,
    "host-port": host_port,
    "autoscaling": autoscaling,
    "lost": lost,
    "gitops": git_ops,
    "operate": operate,
    "restore": restore,
}
