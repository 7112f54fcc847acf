//! `stentor admin upgrade`: shows the active apply level, holds it back, or lets it rise.

use serde_json::{Value, json};
use stentor_cli_core::{failure::Failure, output::Output};
use stentor_proto::{
    method::admin,
    v1::{UpgradeAction, UpgradeNode, UpgradeRequest, UpgradeResponse},
};

use crate::{api, args::UpgradeVerb};

/// Calls the verb and prints what the cluster says afterwards.
pub(crate) async fn run(verb: &UpgradeVerb, output: Output) -> Result<(), Failure> {
    let (args, action) = match verb {
        UpgradeVerb::Status(args) => (args, UpgradeAction::Unspecified),
        UpgradeVerb::Hold(args) => (args, UpgradeAction::Hold),
        UpgradeVerb::Finalize(args) => (args, UpgradeAction::Finalize),
    };
    let answer = api(args)?.call::<admin::Upgrade>(UpgradeRequest { action: action as i32 }).await?;
    print(&answer, output)
}

fn print(upgrade: &UpgradeResponse, output: Output) -> Result<(), Failure> {
    if output.json() {
        return output.value(&value(upgrade));
    }
    let rows = upgrade.nodes.iter().map(|node| {
        let number = |n: u32| if n == 0 { "?".to_owned() } else { n.to_string() };
        let held = if node.held { "yes" } else { "no" };
        vec![node.name.clone(), node.state.clone(), number(node.level), number(node.protocol), held.to_owned()]
    });
    output.table(&["node", "state", "level", "protocol", "held"], rows)?;
    let active = upgrade.active_level;
    output.text(&match upgrade.waits_for.as_str() {
        "" => format!("the cluster follows level {active}, the newest"),
        why => format!("the cluster follows level {active}, not {}: {why}", upgrade.newest_level),
    })
}

fn value(upgrade: &UpgradeResponse) -> Value {
    let node = |node: &UpgradeNode| json!({ "name": node.name, "state": node.state, "level": node.level, "protocol": node.protocol, "held": node.held });
    json!({
        "active_level": upgrade.active_level, "newest_level": upgrade.newest_level, "held": upgrade.held,
        "waits_for": upgrade.waits_for, "nodes": upgrade.nodes.iter().map(node).collect::<Vec<_>>(),
    })
}
