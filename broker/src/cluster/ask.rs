//! Asks other brokers for their identity, their apply level and what they know of this broker.

use std::time::Duration;

use futures_util::future::join_all;
use stentor_control::{
    join::JoinAnswer,
    upgrade::{self, Support},
};
use stentor_proto::{
    ids::{ApplyLevel, BrokerId, Incarnation, ShardId},
    internal::{IdentifyRequest, IdentifyResponse, peer_client::PeerClient},
};
use stentor_transport::grpc::Channel;

use crate::node::Node;

/// How long another broker may take to say who it is.
pub(crate) const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// What another broker says of itself, and of this one.
pub(crate) struct Told {
    /// Its number.
    pub(crate) broker: BrokerId,
    pub(crate) incarnation: Incarnation,
    /// What it knows of apply levels.
    pub(crate) support: Support,
    /// The newest version of the lines that it speaks.
    pub(crate) protocol: u32,
    /// This broker's directory, as far as the other knows; 0: it does not know.
    pub(crate) current: Incarnation,
    /// Shards in which a newer directory has this one's place.
    pub(crate) replaced: Vec<ShardId>,
    /// The cluster has removed this broker.
    pub(crate) removed: bool,
    /// A rescue has fenced this broker's directory.
    pub(crate) fenced: bool,
    pub(crate) answer: JoinAnswer,
}

impl Told {
    /// Whether its directory belongs to a cluster.
    pub(crate) fn has_directory(&self) -> bool {
        self.incarnation > Incarnation(0)
    }
}

impl From<IdentifyResponse> for Told {
    fn from(response: IdentifyResponse) -> Self {
        let stage = response.stage();
        let given = Incarnation(response.given);
        let knows_brokers = response.knows_brokers;
        let answer = JoinAnswer { cluster_id: response.cluster_id, stage, given, knows_brokers };
        let (incarnation, current) = (Incarnation(response.incarnation), Incarnation(response.current));
        let active = ApplyLevel(response.active_level);
        let support = Support { level: upgrade::level(response.level), active, held: response.upgrade_held };
        Self {
            broker: BrokerId(response.broker),
            support,
            protocol: response.protocol.max(1),
            incarnation,
            current,
            replaced: response.replaced.into_iter().map(ShardId).collect(),
            removed: response.removed,
            fenced: response.fenced,
            answer,
        }
    }
}

/// `None`: it does not answer.
async fn ask(node: &Node, peer: BrokerId) -> Option<Told> {
    ask_at(node, node.links.channel(peer)?).await
}

pub(crate) async fn ask_at(node: &Node, channel: Channel) -> Option<Told> {
    let own = node.store.identity();
    let request = IdentifyRequest {
        broker: node.broker.0,
        name: node.config.name.clone(),
        incarnation: own.as_ref().map_or(0, |identity| identity.incarnation.0),
        cluster_id: own.map(|identity| identity.cluster_id).unwrap_or_default(),
    };
    let mut client = PeerClient::new(channel);
    let answer = tokio::time::timeout(ASK_TIMEOUT, client.identify(request)).await.ok()?.ok()?;
    Some(answer.into_inner().into())
}

pub(crate) async fn ask_all(node: &Node) -> Vec<(BrokerId, Option<Told>)> {
    join_all(node.links.peers().into_iter().map(|peer| async move { (peer, ask(node, peer).await) })).await
}
