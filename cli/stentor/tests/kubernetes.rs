//! Tests `stentor kubernetes` against a fake Kubernetes API with optimistic locking, conflicts and its own TLS CA.

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::Command,
    sync::{Arc, Mutex},
};

use axum::{
    Json, Router,
    extract::{Path as Named, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
    routing::get,
};
use serde_json::{Value, json};
use stentor_transport::{
    bind,
    examine::Certificates,
    grpc::{self, Routes},
    pki::Pki,
    tls::ServerTls,
};
use tempfile::TempDir;

use crate::support::{Ended, stentor};

const TOKEN: &str = "the pod's token";

/// The objects of a namespace, of all kinds.
#[derive(Default)]
struct Objects {
    secrets: BTreeMap<String, Value>,
    version: u64,
    /// Calls that are answered as by a control plane that is being upgraded.
    outages: usize,
}

impl Objects {
    fn store(&mut self, name: String, mut secret: Value) -> Response {
        self.version += 1;
        secret["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.secrets.insert(name, secret.clone());
        Json(secret).into_response()
    }
}

type Shared = Arc<Mutex<Objects>>;

struct Kubernetes {
    objects: Shared,
    addr: SocketAddr,
    account: TempDir,
    _runtime: tokio::runtime::Runtime,
}

impl Kubernetes {
    fn start() -> Self {
        let (account, runtime) = (tempfile::tempdir().unwrap(), tokio::runtime::Runtime::new().unwrap());
        let files = Pki::create(account.path()).unwrap().issue("apiserver", account.path()).unwrap();
        fs::copy(&files.ca, account.path().join("ca.crt")).unwrap();
        fs::write(account.path().join("token"), format!("{TOKEN}\n")).unwrap();
        fs::write(account.path().join("namespace"), "chat").unwrap();
        let objects = Shared::default();
        let router = Router::new()
            .route("/api/v1/namespaces/chat/secrets", axum::routing::post(create))
            .route("/api/v1/namespaces/chat/secrets/{name}", get(read).put(replace))
            .route("/api/v1/namespaces/chat/configmaps/{name}", get(read).put(replace))
            .route("/api/v1/namespaces/chat/services/{name}", get(read).put(replace))
            .route("/api/v1/nodes/{name}", get(node))
            .with_state(objects.clone());
        let inside = runtime.enter();
        let listener = bind::tcp((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let addr = listener.local_addr().unwrap();
        let tls = ServerTls::api(&files).unwrap();
        tokio::spawn(grpc::serve(listener, &tls, Routes::from(router), std::future::pending()));
        drop(inside);
        Self { objects, addr, account, _runtime: runtime }
    }

    /// A command in a pod.
    fn command(&self, args: &[&str]) -> Command {
        let mut command = stentor(&[&["kubernetes"], args].concat());
        command.arg("--service-account").arg(self.account.path()).arg("--json");
        let port = self.addr.port().to_string();
        command.env("KUBERNETES_SERVICE_HOST", "127.0.0.1").env("KUBERNETES_SERVICE_PORT", port);
        command
    }

    fn run(&self, args: &[&str]) -> Ended {
        Ended::new(self.command(args).output().unwrap())
    }

    fn secret(&self, name: &str) -> Value {
        self.objects.lock().unwrap().secrets[name].clone()
    }

    fn text(&self, name: &str, key: &str) -> String {
        use base64::{Engine, prelude::BASE64_STANDARD};
        String::from_utf8(BASE64_STANDARD.decode(self.secret(name)["data"][key].as_str().unwrap()).unwrap()).unwrap()
    }
}

fn failure(status: StatusCode, message: &str) -> Response {
    (status, Json(json!({ "kind": "Status", "status": "Failure", "message": message }))).into_response()
}

/// What is said before anybody looks for an object.
fn refused(objects: &Shared, headers: &HeaderMap) -> Option<Response> {
    if headers["authorization"] != format!("Bearer {TOKEN}") {
        return Some(failure(StatusCode::UNAUTHORIZED, "Unauthorized"));
    }
    let mut objects = objects.lock().unwrap();
    let is_out = objects.outages > 0;
    objects.outages = objects.outages.saturating_sub(1);
    is_out.then(|| failure(StatusCode::SERVICE_UNAVAILABLE, "apiserver is shutting down"))
}

async fn read(State(objects): State<Shared>, Named(name): Named<String>, headers: HeaderMap) -> Response {
    if let Some(refused) = refused(&objects, &headers) {
        return refused;
    }
    let found = objects.lock().unwrap().secrets.get(&name).cloned();
    found.map_or_else(|| failure(StatusCode::NOT_FOUND, "not found"), |found| Json(found).into_response())
}

async fn create(State(objects): State<Shared>, headers: HeaderMap, Json(secret): Json<Value>) -> Response {
    if let Some(refused) = refused(&objects, &headers) {
        return refused;
    }
    let name = secret["metadata"]["name"].as_str().unwrap().to_owned();
    let mut objects = objects.lock().unwrap();
    match objects.secrets.contains_key(&name) {
        true => failure(StatusCode::CONFLICT, "already exists"),
        false => objects.store(name, secret),
    }
}

async fn replace(
    State(objects): State<Shared>,
    Named(name): Named<String>,
    headers: HeaderMap,
    Json(secret): Json<Value>,
) -> Response {
    if let Some(refused) = refused(&objects, &headers) {
        return refused;
    }
    let mut objects = objects.lock().unwrap();
    let known = objects.secrets.get(&name).cloned().unwrap_or_default();
    let version = |secret: &Value| secret["metadata"]["resourceVersion"].clone();
    match version(&known) == version(&secret) && known["type"] == secret["type"] {
        true => objects.store(name, secret),
        false => failure(StatusCode::CONFLICT, "the object has been modified"),
    }
}

async fn node(State(objects): State<Shared>, Named(name): Named<String>, headers: HeaderMap) -> Response {
    if let Some(refused) = refused(&objects, &headers) {
        return refused;
    }
    match name.as_str() {
        "node-1" => {
            Json(json!({ "metadata": { "labels": { "topology.kubernetes.io/zone": "eu-1a" } } })).into_response()
        }
        "node-2" => Json(json!({ "metadata": {} })).into_response(),
        "node-3" => failure(StatusCode::FORBIDDEN, "nodes is forbidden"),
        _ => failure(StatusCode::NOT_FOUND, "not found"),
    }
}

const SECRETS: [&str; 13] = [
    "secrets",
    "--authority",
    "ca",
    "--broker",
    "broker",
    "--gateway",
    "gateway",
    "--host",
    "*.brokers.chat.svc",
    "--operator-key",
    "operator",
    "--label",
    "app.kubernetes.io/name=stentor",
];

#[test]
fn jobs_at_the_same_time_make_one_authority() {
    let kubernetes = Kubernetes::start();
    kubernetes.objects.lock().unwrap().outages = 1;
    let jobs: Vec<_> = (0..4)
        .map(|_| {
            let mut job = kubernetes.command(&SECRETS);
            std::thread::spawn(move || Ended::new(job.output().unwrap()).well().rows())
        })
        .collect();
    let told: Vec<Value> = jobs.into_iter().flat_map(|job| job.join().unwrap()).collect();
    for secret in ["ca", "broker", "gateway", "operator"] {
        let made = told.iter().filter(|row| row["secret"] == secret && row["change"] == "created");
        assert_eq!(made.count(), 1, "{secret}: {told:#?}");
    }
    let authority = Certificates::of_pem(&kubernetes.text("ca", "ca.crt")).unwrap();
    let now_s = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    for name in ["broker", "gateway"] {
        let own = Certificates::of_pem(&kubernetes.text(name, "tls.crt")).unwrap();
        assert!(own.is_signed_by(&authority, now_s) && own.names("broker-0.brokers.chat.svc"));
        assert_eq!(kubernetes.text(name, "ca.crt"), kubernetes.text("ca", "ca.crt"));
        assert_eq!(kubernetes.secret(name)["type"], "kubernetes.io/tls");
        assert_eq!(kubernetes.secret(name)["metadata"]["labels"]["app.kubernetes.io/name"], "stentor");
    }
    let before = kubernetes.secret("broker");
    assert!(kubernetes.run(&SECRETS).well().rows().iter().all(|row| row["change"] == "kept"));
    assert_eq!(kubernetes.secret("broker"), before);
    let renewed = kubernetes.run(&[&SECRETS[..], &["--host", "chat.example"]].concat()).well().rows();
    let changes: Vec<_> = renewed.iter().map(|row| row["change"].as_str().unwrap()).collect();
    assert_eq!(changes, ["kept", "renewed", "renewed", "kept"]);
    the_operators_key_signs(&kubernetes);
}

#[test]
fn certificates_of_somebody_else_need_no_authority() {
    let kubernetes = Kubernetes::start();
    assert_eq!(kubernetes.run(&["secrets", "--operator-key", "operator"]).well().rows().len(), 1);
    assert_eq!(kubernetes.objects.lock().unwrap().secrets.keys().collect::<Vec<_>>(), ["operator"]);
    assert_eq!(kubernetes.run(&["secrets", "--broker", "b", "--operator-key", "operator"]).code, 2);
    assert_eq!(kubernetes.run(&["secrets"]).code, 2);
}

fn the_operators_key_signs(kubernetes: &Kubernetes) {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("operator.key");
    fs::write(&key, kubernetes.text("operator", "operator.key")).unwrap();
    let args = ["token", "--admin", "--app", "operator", "--signing-key", key.to_str().unwrap()];
    let token = crate::support::run(&args, b"").well().stdout;
    let public = kubernetes.text("operator", "operator.pub");
    let key = stentor_proto::internal::SigningKey {
        kid: "operator".into(),
        algorithm: "EdDSA".into(),
        public_key_pem: public.into(),
        dev: false,
    };
    let app = stentor_transport::view::AppInfo { app: "operator".into(), keys: vec![key], ..Default::default() };
    let now_s = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    let claims = stentor_transport::token::Keys::new(vec![app], false).verify(token.trim(), now_s).unwrap();
    assert!(claims.admin && claims.expires_s - now_s <= 3_600);
}

#[test]
fn a_nodes_zone_is_written_for_its_pods() {
    let (kubernetes, folder) = (Kubernetes::start(), tempfile::tempdir().unwrap());
    let file = folder.path().join("zone");
    let zone = |node: &str| kubernetes.run(&["zone", "--node", node, "--to", file.to_str().unwrap()]);
    let written = |file: &Path| fs::read_to_string(file).unwrap();
    assert_eq!(zone("node-1").well().rows()[0]["zone"], "eu-1a");
    assert_eq!(written(&file), "eu-1a");
    zone("node-2").well();
    assert_eq!(written(&file), "", "it has no label");
    for (node, why) in [("node-3", "nodes is forbidden"), ("node-4", "no node node-4")] {
        let ended = zone(node);
        assert!(ended.code == 1 && ended.stderr.contains(why), "{}", ended.stderr);
    }
    assert_eq!(zone("../secrets").code, 2);
}

#[test]
fn only_a_brokers_first_volume_may_create_a_cluster() {
    let (kubernetes, folder) = (Kubernetes::start(), tempfile::tempdir().unwrap());
    let path = |name: &str| folder.path().join(name);
    fs::write(path("config"), "data_dir = \"d\"").unwrap();
    fs::write(path("section"), "[bootstrap]\n").unwrap();
    let start = |broker: &str, volume: &str| {
        fs::create_dir_all(path(volume)).unwrap();
        let mut command = kubernetes.command(&["bootstrap", "--name", broker, "--record", "volumes"]);
        command.current_dir(folder.path()).args(["--config", "config", "--section", "section"]);
        Ended::new(command.args(["--data-dir", volume, "--to", broker]).output().unwrap())
    };
    let may_found = |broker: &str, volume: &str| {
        start(broker, volume).well();
        let config: toml::Table = fs::read_to_string(path(broker)).unwrap().parse().unwrap();
        assert!(config.contains_key("data_dir"));
        config.contains_key("bootstrap")
    };
    let unrecorded = start("b-0", "v0");
    assert!(unrecorded.code == 1 && unrecorded.stderr.contains("volumes is missing"), "{}", unrecorded.stderr);
    assert!(!path("b-0").exists());

    kubernetes.objects.lock().unwrap().store("volumes".into(), json!({ "metadata": {} }));
    std::thread::scope(|scope| {
        for (broker, volume) in [("b-0", "v0"), ("b-1", "v1"), ("b-2", "v2")] {
            scope.spawn(move || assert!(may_found(broker, volume)));
        }
    });
    assert_eq!(kubernetes.secret("volumes")["data"].as_object().unwrap().len(), 3);
    assert!(may_found("b-0", "v0"), "a restart before the cluster exists");
    assert!(!may_found("b-0", "replacement"));
    assert!(!may_found("b-0", "replacement"), "a restart on the replacement");

    fs::remove_file(path("section")).unwrap();
    kubernetes.objects.lock().unwrap().secrets.clear();
    assert!(!may_found("b-1", "v1"), "the cluster is known to exist, and no record is needed");
}

#[test]
fn a_service_gets_both_protocols_on_one_node_port() {
    let kubernetes = Kubernetes::start();
    let ports = json!([{ "port": 8443, "protocol": "TCP" }, { "port": 8443, "protocol": "UDP" }]);
    let update = |kind: &str| {
        let spec = json!({ "type": kind, "ports": ports }).to_string();
        kubernetes.run(&["service", "--name", "gateway", "--spec", &spec, "--annotations", r#"{"a":"b"}"#]).well()
    };
    assert!(update("NodePort").rows()[0]["ports"].is_null(), "a missing Service is not created");

    let spec = json!({ "type": "NodePort", "clusterIP": "10.0.0.9", "ports": [{ "port": 443, "nodePort": 30001 }] });
    kubernetes.objects.lock().unwrap().store("gateway".into(), json!({ "metadata": {}, "spec": spec }));
    update("LoadBalancer");
    let service = kubernetes.secret("gateway");
    assert_eq!(service["metadata"]["annotations"]["a"], "b");
    assert_eq!(service["spec"]["clusterIP"], "10.0.0.9");
    for (index, protocol) in ["TCP", "UDP"].into_iter().enumerate() {
        assert_eq!(service["spec"]["ports"][index], json!({ "port": 8443, "protocol": protocol, "nodePort": 30001 }));
    }
    update("ClusterIP");
    assert_eq!(kubernetes.secret("gateway")["spec"]["ports"], ports);
    assert_eq!(kubernetes.run(&["service", "--name", "gateway", "--spec", "[]"]).code, 2);
}

#[test]
fn a_nodes_folder_gets_no_key_of_the_authority() {
    let folder = tempfile::tempdir().unwrap();
    let args = ["config", "certificates", "authority", "--name", "b", "--role", "broker", "--out", "node", "--json"];
    let printed = Ended::new(stentor(&args).current_dir(folder.path()).output().unwrap()).well().rows();
    let node = folder.path().join("node").canonicalize().unwrap();
    for (key, file) in [("ca", "ca.pem"), ("cert", "b.pem"), ("key", "b.key")] {
        assert_eq!(printed[0][key], json!(node.join(file)));
    }
    assert_eq!(fs::read_dir(&node).unwrap().count(), 3);
    assert_eq!(fs::read(node.join("ca.pem")).unwrap(), fs::read(folder.path().join("authority/ca.pem")).unwrap());
}

#[test]
fn who_is_in_no_pod_or_may_not_ask_is_told_so() {
    let kubernetes = Kubernetes::start();
    let alone = Ended::new(stentor(&SECRETS_OUTSIDE).env_remove("KUBERNETES_SERVICE_HOST").output().unwrap());
    assert!(alone.code == 2 && alone.stderr.contains("KUBERNETES_SERVICE_HOST"), "{}", alone.stderr);
    fs::write(kubernetes.account.path().join("token"), "another").unwrap();
    let refused = kubernetes.run(&SECRETS);
    assert!(refused.code == 1 && refused.stderr.contains("401: Unauthorized"), "{}", refused.stderr);
    let stranger = tempfile::tempdir().unwrap();
    fs::copy(Pki::create(stranger.path()).unwrap().ca_path(), kubernetes.account.path().join("ca.crt")).unwrap();
    assert_eq!(kubernetes.run(&SECRETS).code, 1);
    assert!(kubernetes.objects.lock().unwrap().secrets.is_empty());
}

const SECRETS_OUTSIDE: [&str; 4] = ["kubernetes", "secrets", "--authority", "ca"];
