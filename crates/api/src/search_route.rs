//! The way to the search index. A node serves a search itself if it has the index, and otherwise asks a node whose gossip
//! card has a search port.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stentor_proto::{
    internal::{
        SearchCall, SearchReply,
        search_node_client::SearchNodeClient,
        search_node_server::{SearchNode, SearchNodeServer},
    },
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::{
    grpc::{Channel, Routes},
    status::{from_refusal, to_refusal},
    tls::ClientTls,
};
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use crate::Handlers;

/// The time limit of one call at the node with the index.
const SERVE_WITHIN: Duration = Duration::from_secs(8);
/// The same for the node that waits for it.
const ASK_WITHIN: Duration = Duration::from_secs(9);
/// Nodes that one call tries.
const ATTEMPTS: usize = 2;

/// The search index of this node.
pub trait LocalSearch: Send + Sync + 'static {
    /// Serves a call of a user who is already authenticated.
    fn serve<'a>(&'a self, handlers: &'a Handlers, call: SearchCall) -> BoxFuture<'a, Result<SearchReply, Refusal>>;
}

/// How one node reaches the index.
#[derive(Default)]
pub struct SearchRoute {
    tls: OnceLock<ClientTls>,
    local: OnceLock<Arc<dyn LocalSearch>>,
    channels: Mutex<BTreeMap<SocketAddr, Channel>>,
}

impl SearchRoute {
    /// Sets the certificate that other nodes are shown.
    pub fn set_tls(&self, tls: ClientTls) {
        self.tls.get_or_init(|| tls);
    }

    /// This node has the index.
    pub fn set_local(&self, local: Arc<dyn LocalSearch>) {
        self.local.get_or_init(|| local);
    }
}

impl Handlers {
    /// What the search port of a node with the index serves.
    pub fn search_port_routes(&self) -> Routes {
        Routes::new(SearchNodeServer::new(Port(self.clone())))
    }

    /// The names and addresses of the nodes that are up and serve the index.
    pub fn search_nodes(&self) -> BTreeMap<String, SocketAddr> {
        let nodes = self.cluster.gossip().nodes().into_iter().filter(|node| node.is_up && node.card.search_port > 0);
        nodes.map(|node| (node.card.name, SocketAddr::new(node.addr.ip(), node.card.search_port as u16))).collect()
    }

    /// Passes a call to the index; `None` if no node that is up has one.
    pub(crate) async fn ask_index(&self, call: SearchCall) -> Option<Result<SearchReply, Refusal>> {
        let route = &self.cluster.services().search;
        if route.local.get().is_some() {
            return Some(self.serve_search(call).await);
        }
        let mut nodes: Vec<SocketAddr> = self.search_nodes().into_values().collect();
        route.channels.lock().retain(|known, _| nodes.contains(known));
        if nodes.len() > 1 {
            let first = self.cluster.host().random::<u32>() as usize % nodes.len();
            nodes.rotate_left(first);
        }
        let mut failure = None;
        for addr in nodes.into_iter().take(ATTEMPTS) {
            if let Some(channel) = self.search_channel(addr) {
                let mut client = SearchNodeClient::new(channel);
                match timeout(ASK_WITHIN, Box::pin(client.ask(call.clone()))).await {
                    Ok(Ok(reply)) => return Some(Ok(reply.into_inner())),
                    Ok(Err(status)) => {
                        if let Some(refusal) = to_refusal(&status) {
                            return Some(Err(refusal));
                        }
                    }
                    Err(_) => {}
                }
            }
            failure = Some(Err(Reason::SearchUnavailable.with("the node with the search index does not respond")));
        }
        failure
    }

    fn search_channel(&self, addr: SocketAddr) -> Option<Channel> {
        let route = &self.cluster.services().search;
        let mut channels = route.channels.lock();
        if let Some(known) = channels.get(&addr) {
            return Some(known.clone());
        }
        let channel = self.cluster.host().channel(addr, route.tls.get()?).ok()?;
        channels.insert(addr, channel.clone());
        Some(channel)
    }

    async fn serve_search(&self, call: SearchCall) -> Result<SearchReply, Refusal> {
        let local = self.cluster.services().search.local.get().ok_or(Reason::SearchUnavailable)?;
        let served = timeout(SERVE_WITHIN, local.serve(self, call)).await;
        served.unwrap_or_else(|_| Err(Reason::SearchUnavailable.with("the search has taken too long")))
    }
}

struct Port(Handlers);

#[tonic::async_trait]
impl SearchNode for Port {
    async fn ask(&self, call: Request<SearchCall>) -> Result<Response<SearchReply>, Status> {
        self.0.serve_search(call.into_inner()).await.map(Response::new).map_err(|refusal| from_refusal(&refusal))
    }
}
