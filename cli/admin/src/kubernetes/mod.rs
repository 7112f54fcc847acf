//! `stentor kubernetes`: prepares a cluster from one of its pods. It changes only the objects named in its options.

mod api;
mod args;
mod authority;
mod bootstrap;
mod secret;
mod secrets;
mod service;

use std::path::Path;

use serde_json::{Value, json};
use stentor_cli_core::{VerbFuture, failure::Failure, output::Output};

use self::api::Api;
pub use self::args::KubernetesVerb;
use crate::kubernetes::args::PodArgs;

/// Where a node of Kubernetes says where it stands.
const ZONE: &str = "topology.kubernetes.io/zone";

/// Calls the verb.
pub fn run(verb: KubernetesVerb, output: Output) -> VerbFuture<'static> {
    Box::pin(execute(verb, output))
}

async fn execute(verb: KubernetesVerb, output: Output) -> Result<(), Failure> {
    match verb {
        KubernetesVerb::Secrets(args) => secrets::run(&args, output).await,
        KubernetesVerb::Bootstrap(args) => bootstrap::run(&args, output).await,
        KubernetesVerb::Service(args) => service::run(&args, output).await,
        KubernetesVerb::Zone { pod, node, to } => zone(&pod, &node, &to, output).await,
    }
}

async fn zone(pod: &PodArgs, node: &str, to: &Path, output: Output) -> Result<(), Failure> {
    let found = Api::of_pod(&pod.service_account, output)?.get(&format!("/api/v1/nodes/{node}")).await?;
    let found = found.ok_or_else(|| Failure::failed(format_args!("Kubernetes has no node {node}")))?;
    let zone = found["metadata"]["labels"].get(ZONE).and_then(Value::as_str).unwrap_or_default();
    bootstrap::write(to, zone)?;
    let text = if zone.is_empty() { format!("{node} has no label {ZONE}") } else { format!("{node} stands in {zone}") };
    output.result(&json!({ "node": node, "zone": zone }), &text)
}
