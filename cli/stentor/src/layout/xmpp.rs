//! XMPP in a development cluster: every gateway serves the domain `localhost`. A folder keeps it once it is turned on.

use stentor_cli_core::{
    cluster_file::{ClusterFile, Node, XmppAddresses},
    failure::Failure,
};
use stentor_gateway::config::XmppConfig;

use super::{APP, choose};
use crate::ports::{Ports, Wire};

const DOMAIN: &str = "localhost";

pub(super) fn is_on(file: &ClusterFile) -> bool {
    file.nodes.iter().any(|node| node.xmpp.is_some())
}

/// Gives a gateway its XMPP ports. Other nodes stay as they are.
pub(super) fn with_ports(node: Node, before: Option<&ClusterFile>, ports: &mut Ports) -> Result<Node, Failure> {
    let Some(quic) = node.quic else { return Ok(node) };
    let step = 10 * (super::number_of(&node.name).unwrap_or(1) as u16 - 1);
    let mut port = |field, usual| choose((before, &node.name), field, (Wire::Tcp, usual), ports);
    let starttls = port(|node| Some(node.xmpp.as_ref()?.starttls), 5222 + step)?;
    let tls = port(|node| Some(node.xmpp.as_ref()?.tls), 5223 + step)?;
    let websocket = format!("ws://127.0.0.1:{}{}", quic.port(), stentor_transport::xmpp::PATH);
    let xmpp =
        starttls.zip(tls).map(|(starttls, tls)| XmppAddresses { domain: DOMAIN.into(), starttls, tls, websocket });
    Ok(Node { xmpp, ..node })
}

/// Writes a gateway's ports into its configuration. Hosts and domains that the user has set stay.
pub(super) fn configure(mut config: XmppConfig, node: &Node) -> XmppConfig {
    let Some(addresses) = &node.xmpp else { return config };
    if config.domains.is_empty() {
        config.domains.insert(addresses.domain.clone(), APP.into());
    }
    for (listen, at) in [(&mut config.listen, addresses.starttls), (&mut config.tls_listen, addresses.tls)] {
        *listen = Some(listen.as_ref().map_or_else(|| at.into(), |address| address.with_port(at.port())));
    }
    config
}
