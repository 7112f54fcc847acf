//! The configuration of a development cluster's workers.

use std::path::Path;

use stentor_cli_core::{
    cluster_file::{ClusterFile, Node},
    failure::Failure,
};
use stentor_gateway::WorkerNodeConfig;
use stentor_transport::pki::Pki;

use super::{address, addresses, issue};

pub(super) fn config(dir: &Path, pki: &Pki, file: &ClusterFile, node: &Node) -> Result<WorkerNodeConfig, Failure> {
    Ok(WorkerNodeConfig {
        name: node.name.clone(),
        http_listen: address(node.http)?,
        brokers: addresses(file)?,
        seeds: Vec::new(),
        tls: issue(dir, pki, node)?,
        zone: node.zone.clone(),
        zone_file: None,
        region: node.region.clone(),
        development: true,
        search: Default::default(),
        worker: Default::default(),
        gossip: Default::default(),
        outbound: Default::default(),
    })
}
