//! Starts this node's part in message search: the way to the index, and with `[search]` the index and its port.

use std::{future::pending, net::SocketAddr, sync::Arc};

use stentor_api::Handlers;
use stentor_transport::{
    Address,
    credentials::Credentials,
    grpc,
    role::{Allowed, Role},
};
use stentor_worker::search::{DEFAULT_PORT, SearchNode};
use tokio::task::JoinSet;

use crate::{ConfigError, StartError, core::Core, listen_http};

/// It must run before the consumers are listed.
pub(crate) async fn start(core: &Arc<Core>, keys: &Credentials, tasks: &mut JoinSet<()>) -> Result<(), StartError> {
    core.search_route.set_tls(keys.peer_client(Some(Allowed { roles: &[Role::Gateway], without: true }))?);
    let config = &core.config.search;
    if !config.has_index() {
        return Ok(());
    }
    let node = core.metrics.register("stentor_worker", |registry| SearchNode::new(config.clone(), registry));
    let node = Arc::new(node.map_err(ConfigError::Contradiction)?);
    let own_ip = core.gossip.nodes().first().map_or(std::net::Ipv4Addr::UNSPECIFIED.into(), |own| own.addr.ip());
    let listen = config.listen.clone().unwrap_or_else(|| Address::from(SocketAddr::new(own_ip, DEFAULT_PORT)));
    let bound = listen.bind(|addr| listen_http(&core.host, addr)).await;
    let (listener, addr) = bound.map_err(|source| StartError::Listen { key: "search.listen", source })?;
    core.search_route.set_local(node.clone());
    core.search.get_or_init(|| node.clone());
    let routes = Handlers::new(core.clone()).search_port_routes();
    let serving = grpc::serve(listener, &keys.peer_server()?, routes, pending::<()>());
    tasks.spawn(async move {
        if let Err(error) = serving.await {
            tracing::error!(event = "search_port_failed", %error, "other nodes cannot search here");
        }
    });
    tasks.spawn(node.maintain(core.clone()));
    core.gossip.change_card(|card| card.search_port = addr.port().into());
    Ok(())
}

/// Commits and unlocks the index, after the node's tasks have ended.
pub(crate) async fn close(core: &Core) {
    if let Some(node) = core.search.get() {
        node.close().await;
    }
}
