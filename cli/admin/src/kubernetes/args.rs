//! Options of `stentor kubernetes`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Map, Value};

/// What to ask the Kubernetes cluster for that this pod runs in.
#[derive(Debug, Subcommand)]
#[expect(missing_docs, reason = "flattened options have no help text of their own")]
pub enum KubernetesVerb {
    /// Make the Secrets that a cluster of Stentor needs, or renew them; what is good for longer stays.
    /// Needs `get`, `create` and `update` of Secrets
    Secrets(SecretsArgs),
    /// Write a broker's configuration, with `[bootstrap]` only if the broker still has its first volume.
    /// Keeps the file `volume-id` in the data directory. Needs `get` and `update` of the ConfigMap
    Bootstrap(BootstrapArgs),
    /// Replace the ports of a Service, which a patch cannot do when TCP and UDP share a number.
    /// Needs `get` and `update` of the Service
    Service(ServiceArgs),
    /// Write a Kubernetes node's label `topology.kubernetes.io/zone` into a file (`zone_file`); an empty one if it has
    /// none. Needs `get` of Nodes
    Zone {
        #[command(flatten)]
        pod: PodArgs,
        /// The node of Kubernetes
        #[arg(long, value_name = "NODE", value_parser = name)]
        node: String,
        /// The file
        #[arg(long, value_name = "FILE")]
        to: PathBuf,
    },
}

/// Who asks.
#[derive(Debug, Args)]
pub struct PodArgs {
    /// The pod's service account: a folder with token, ca.crt and namespace
    #[arg(long, value_name = "DIR", default_value = "/var/run/secrets/kubernetes.io/serviceaccount")]
    pub(crate) service_account: PathBuf,
    /// Print results as JSON
    #[arg(id = "json", long = "json")]
    _json: bool,
}

/// Options of `secrets`.
#[derive(Debug, Args)]
pub struct SecretsArgs {
    #[command(flatten)]
    pub(crate) pod: PodArgs,
    /// The Secret of the authority that signs the nodes (ca.crt, ca.key)
    #[arg(long, value_name = "SECRET", value_parser = name, required_unless_present = "operator_key")]
    pub(crate) authority: Option<String>,
    /// The Secret of the brokers' certificate (ca.crt, tls.crt, tls.key)
    #[arg(long, value_name = "SECRET", value_parser = name, requires = "authority")]
    pub(crate) broker: Option<String>,
    /// The Secret of the gateways' certificate (ca.crt, tls.crt, tls.key)
    #[arg(long, value_name = "SECRET", value_parser = name, requires = "authority")]
    pub(crate) gateway: Option<String>,
    /// A name or an IP address by which clients reach the nodes; `*.NAME` stands for all below NAME. May be repeated
    #[arg(long = "host", value_name = "HOST")]
    pub(crate) hosts: Vec<String>,
    /// The Secret of the key that signs tokens of the app `operator` (operator.key, operator.pub); it also works alone
    #[arg(long, value_name = "SECRET", value_parser = name)]
    pub(crate) operator_key: Option<String>,
    /// A label for new Secrets; may be repeated
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = label)]
    pub(crate) labels: Vec<(String, String)>,
    /// Renew a certificate that expires within this many days
    #[arg(long, value_name = "DAYS", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=300))]
    pub(crate) renew_before: u32,
}

/// Options of `bootstrap`.
#[derive(Debug, Args)]
pub struct BootstrapArgs {
    #[command(flatten)]
    pub(crate) pod: PodArgs,
    /// The broker's name
    #[arg(long, value_parser = name)]
    pub(crate) name: String,
    /// The ConfigMap that records the first volume of each broker
    #[arg(long, value_name = "CONFIGMAP", value_parser = name)]
    pub(crate) record: String,
    /// The broker's data directory
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: PathBuf,
    /// The configuration without `[bootstrap]`
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// The `[bootstrap]` section; a missing file means that the cluster exists
    #[arg(long, value_name = "FILE")]
    pub(crate) section: PathBuf,
    /// Where to write the configuration
    #[arg(long, value_name = "FILE")]
    pub(crate) to: PathBuf,
}

/// Options of `service`.
#[derive(Debug, Args)]
pub struct ServiceArgs {
    #[command(flatten)]
    pub(crate) pod: PodArgs,
    /// The Service
    #[arg(long, value_name = "SERVICE", value_parser = name)]
    pub(crate) name: String,
    /// Fields of its `spec`, each of which is replaced as a whole
    #[arg(long, value_name = "JSON", value_parser = object)]
    pub(crate) spec: Map<String, Value>,
    /// Annotations to set in the same update
    #[arg(long, value_name = "JSON", value_parser = object, default_value = "{}")]
    pub(crate) annotations: Map<String, Value>,
}

fn object(text: &str) -> Result<Map<String, Value>, String> {
    serde_json::from_str(text).map_err(|error| format!("expected a JSON object: {error}"))
}

/// What Kubernetes calls a DNS subdomain: it becomes a part of a path.
fn name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_name = text.len() <= 253 && text.split('.').all(|part| !part.is_empty() && part.chars().all(is_plain));
    if is_name { Ok(text.into()) } else { Err("it has small letters, digits, `-` and `.` only".into()) }
}

fn label(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=').filter(|(key, _)| !key.is_empty());
    parts.map(|(key, value)| (key.into(), value.into())).ok_or_else(|| "it is KEY=VALUE".into())
}
