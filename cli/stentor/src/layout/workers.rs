//! The ports and the configuration of a development cluster's workers.

use std::path::Path;

use stentor_cli_core::{
    cluster_file::{ClusterFile, Node, Role},
    failure::Failure,
};
use stentor_gateway::WorkerNodeConfig;
use stentor_transport::pki::Pki;

use super::{address, addresses, choose, issue};
use crate::ports::{Ports, Wire};

pub(super) fn new_node(number: u32, before: Option<&ClusterFile>, ports: &mut Ports) -> Result<Node, Failure> {
    let name = format!("worker-{number}");
    // Gossip takes the same number on UDP.
    let http = choose((before, &name), |n| n.http, (Wire::Both, 7290 + number as u16), ports)?;
    Ok(Node {
        role: Role::Worker,
        pid: None,
        api: None,
        peer: None,
        quic: None,
        http,
        data_dir: None,
        zone: None,
        xmpp: None,
        name,
    })
}

pub(super) fn config(dir: &Path, pki: &Pki, file: &ClusterFile, node: &Node) -> Result<WorkerNodeConfig, Failure> {
    Ok(WorkerNodeConfig {
        name: node.name.clone(),
        http_listen: address(node.http)?,
        brokers: addresses(file)?,
        tls: issue(dir, pki, node)?,
        zone: node.zone.clone(),
        zone_file: None,
        development: true,
        search: Default::default(),
        worker: Default::default(),
        gossip: Default::default(),
        outbound: Default::default(),
    })
}
