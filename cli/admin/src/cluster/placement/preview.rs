//! `stentor admin remove-broker --dry-run`: names the brokers that would leave, and the replicas that would move.

use serde_json::json;
use stentor_cli_core::{args::ContextArgs, failure::Failure, output::Output};
use stentor_proto::v1::BrokerAction;

use crate::words::count;

/// Previews the removal of `broker`, or else of all that are called `prefix-n` with n from `least` on.
pub(crate) async fn removal(
    args: &ContextArgs,
    broker: Option<String>,
    (prefix, least): (&str, u32),
    output: Output,
) -> Result<(), Failure> {
    let api = crate::api(args)?;
    let nodes = crate::ask(&api).await?.nodes;
    let brokers = nodes.iter().filter(|node| node.role == "broker").map(|node| node.name.as_str());
    let leaving = broker.as_deref().map_or_else(|| super::numbered(brokers, prefix, least), |name| vec![name]);
    if leaving.is_empty() {
        output.news(&format!("no broker is called {prefix}-{least}, or has a higher number"));
    }
    for broker in leaving {
        let now = super::change(&api, broker, BrokerAction::Unspecified).await?;
        let value = json!({ "broker": broker, "dry_run": true, "state": now.state, "replicas": now.replicas });
        let replicas = count(now.replicas.into(), "replica");
        output.result(&value, &format!("would move {replicas} off {broker}, and remove it from the cluster"))?;
    }
    Ok(())
}
