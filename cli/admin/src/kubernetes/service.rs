//! `stentor kubernetes service`: replaces the ports of a Service as a whole. A strategic merge patch, which Helm 3
//! sends, identifies ports by number alone and so merges a TCP and a UDP port into one.

use serde_json::{Map, Value, json};
use stentor_cli_core::{failure::Failure, output::Output};

use super::{api::Api, args::ServiceArgs};

/// Updates the Service. One that does not exist is left for Helm to create.
pub(super) async fn run(args: &ServiceArgs, output: Output) -> Result<(), Failure> {
    let api = Api::of_pod(&args.pod.service_account, output)?;
    let name = &args.name;
    let updated = api.update("services", name, |service| apply(service, &args.spec, &args.annotations)).await?;
    let ports = updated.map(|service| service["spec"]["ports"].clone()).unwrap_or_default();
    let text = if ports.is_null() { format!("there is no Service {name}") } else { format!("{name} has {ports}") };
    output.result(&json!({ "service": name, "ports": ports }), &text)
}

/// Annotations and type change together with the ports: a node port needs its type, and a load balancer must not be
/// created before the annotation that makes it internal.
fn apply(service: &mut Value, spec: &Map<String, Value>, annotations: &Map<String, Value>) {
    let allocated = service["spec"]["ports"][0].get("nodePort").cloned();
    for (key, value) in annotations {
        service["metadata"]["annotations"][key] = value.clone();
    }
    for (key, value) in spec {
        service["spec"][key] = value.clone();
    }
    // Kubernetes would allocate another number for each new port, and clients expect one for both protocols.
    let has_node_ports = service["spec"]["type"] != "ClusterIP";
    if let Some(allocated) = allocated.filter(|_| has_node_ports) {
        let ports = service["spec"]["ports"].as_array_mut().into_iter().flatten();
        for port in ports.filter_map(Value::as_object_mut) {
            port.entry("nodePort").or_insert_with(|| allocated.clone());
        }
    }
}
