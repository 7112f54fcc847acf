//! Two nodes that write to one index of OpenSearch.

use std::process::Command;

use serde_json::Value;

use super::Setup;
use crate::support::wait_until;

pub(super) fn request(method: &str, url: &str) -> Value {
    let output = Command::new("curl").args(["-sf", "-X", method, url]).output().unwrap();
    assert!(output.status.success(), "{method} {url}: {}", output.status);
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A third node removes the app, and crashes before it stores its build. The others wait for that build, and then take over.
pub(super) async fn interrupted_removal(setup: &Setup, index_url: &str) {
    let misses = || {
        let stats = request("GET", &format!("{index_url}/_stats/get"));
        stats["_all"]["total"]["get"]["missing_total"].as_u64().unwrap()
    };
    let rebuilds = || setup.metric("rebuilds_total") as u64;
    let is_building = || setup.metric("building_shards") > 0.0;
    wait_until("both nodes have finished building", || !is_building());
    request("POST", &format!("{index_url}/_refresh"));
    let (misses_before, rebuilds_before) = (misses(), rebuilds());
    request("POST", &format!("{index_url}/_delete_by_query?q=*:*&conflicts=proceed&refresh=true"));
    wait_until("a node has missed the build twice", || misses() > misses_before + 2);
    wait_until("the nodes go on with their checks", is_building);
    assert_eq!(rebuilds(), rebuilds_before, "a node has answered the removal with its own");
    setup.until_found("bob", "ancient", 38).await;
    setup.run("admin search status --wait").well();
    assert!((1..=2).contains(&(rebuilds() - rebuilds_before)));
}
