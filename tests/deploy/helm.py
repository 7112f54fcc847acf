"""Lints and renders the chart with Helm. A stub of Kubernetes' API server on loopback answers the chart's `lookup`."""

import json
import shutil
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

Object = dict[str, Any]

CHART = Path(__file__).resolve().parents[2] / "deploy/helm/stentor"
OLDEST_KUBERNETES = "1.30"
NAMESPACE = "chat"
# The kinds that the chart looks up, by the path of their API group.
KINDS = {
    "/api/v1": ["ConfigMap", "PersistentVolumeClaim", "Pod", "Service"],
    "/apis/apps/v1": ["Deployment", "StatefulSet"],
    "/apis/autoscaling/v2": ["HorizontalPodAutoscaler"],
}
# `helm template` omits the notes, so this template repeats them as a comment.
NOTES = '# {{ include (print .Template.BasePath "/NOTES.txt") . | replace "\\n" "\\n# " }}\n'


class ApiServer(BaseHTTPRequestHandler):
    """Serves `pages` by path."""

    pages: ClassVar[dict[str, Object]] = {}

    def do_GET(self) -> None:
        page = self.pages.get(self.path.partition("?")[0])
        missing = {"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}
        self.send_response(200 if page else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(page or missing).encode())

    def log_message(self, *_: Any) -> None:
        pass


def pages(objects: list[Object]) -> dict[str, Object]:
    """The discovery documents, and the objects at their paths."""
    found: dict[str, Object] = {}
    for group, kinds in KINDS.items():
        version = group.split("/", 2)[2]
        resources = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": True} for kind in kinds]
        found[group] = {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
        for item in (item for item in objects if item["kind"] in kinds):
            path = f"{group}/namespaces/{NAMESPACE}/{item['kind'].lower()}s/{item['metadata']['name']}"
            found[path] = {"apiVersion": version} | item
    version = "storage.k8s.io/v1"
    resources = [{"name": "storageclasses", "kind": "StorageClass", "namespaced": False}]
    classes = [{"apiVersion": version} | item for item in objects if item["kind"] == "StorageClass"]
    found[f"/apis/{version}"] = {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
    found[f"/apis/{version}/storageclasses"] = {"apiVersion": version, "kind": "StorageClassList", "items": classes}
    return found


def run(helm: str, values: Object, *words: str | Path) -> subprocess.CompletedProcess[str]:
    """Helm gets neither the user's environment nor a kubeconfig, so it cannot reach a real cluster."""
    command = [helm, *words, "--values=-", f"--namespace={NAMESPACE}", f"--kube-version={OLDEST_KUBERNETES}.0"]
    with tempfile.TemporaryDirectory() as home:
        env = {"HOME": home, "GOGC": "off"}
        return subprocess.run(command, env=env, input=json.dumps(values), capture_output=True, text=True, check=False)


def lint(helm: str, values: Object) -> str:
    """Helm's warnings and errors."""
    done = run(helm, values, "lint", "--strict", "--quiet", CHART)
    return done.stdout + done.stderr if done.returncode else ""


def render(helm: str, cases: list[Object], source: Path = CHART) -> list[Object]:
    """The `text` or the `error` of each case. A case has `values`. With the objects of a `cluster`, it is an upgrade."""
    results = []
    with tempfile.TemporaryDirectory() as folder, ThreadingHTTPServer(("127.0.0.1", 0), ApiServer) as server:
        chart = Path(shutil.copytree(source, Path(folder, source.name)))
        if (chart / "templates/NOTES.txt").exists():
            (chart / "templates/notes.yaml").write_text(NOTES)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        upgrade = ["--is-upgrade", "--dry-run=server", f"--kube-apiserver=http://127.0.0.1:{server.server_port}"]
        for case in cases:
            ApiServer.pages = pages(case.get("cluster", []))
            done = run(helm, case["values"], "template", "demo", chart, *(upgrade if "cluster" in case else ()))
            results.append(
                {"text": "", "error": done.stderr} if done.returncode else {"text": done.stdout, "error": ""}
            )
        server.shutdown()
    return results
