//! Founds a cluster or joins one under a new incarnation. No replica opens before the directory's identity is certain:
//! an empty directory under an old id would break its predecessor's votes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use stentor_control::{
    join::{self, Waiting, Way},
    upgrade,
};
use stentor_engine::{command, effect::Outcome, meta::FIRST_INCARNATION};
use stentor_proto::{
    ids::{BrokerId, Incarnation, META_SHARD, ReplicaId},
    internal::{
        AnnounceRequest, IdentifyRequest, IdentifyResponse, JoinBroker, JoinRequest, JoinResponse, PutBroker, Stage,
        join_response, peer_client::PeerClient,
    },
    line,
    reason::Reason,
    v1::Refusal,
};
use stentor_raft_store::{Identity, META_SLOTS};
use stentor_transport::Address;
use tonic::{Request, metadata::MetadataValue};

use super::{
    ask::{ASK_TIMEOUT, Told, ask_all, ask_at},
    leaders::hand_over,
    meta_follower,
    placement::open_replicas,
    retire, upgrade as upgrade_task,
};
use crate::{
    base::config::PeerConfig,
    node::{Node, router},
    query::reader,
    replica::{replicas::Replicas, shard::HostedShard},
};

/// Says that another broker has passed a directory's word on: two that take each other for the leader must not pass it to
/// and fro.
pub(crate) const PASSED_ON: &str = "stentor-forwarded";
/// How long the cluster may take to give an incarnation: longer than a call looks for the meta shard's leader.
const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause before the others are asked again.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The same for brokers that are away while this one works already.
const ANNOUNCE_RETRY_DELAY: Duration = Duration::from_secs(1);
/// What a broker says that was removed.
const REMOVED: &str = "REMOVED: the cluster has removed this broker, and needs nothing of this directory; started without a \
                       directory it joins again";
/// The same when all of them know this directory.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(10);

/// Finds out which directory this is, then opens the meta shard and follows it.
pub(crate) async fn take_part(node: Arc<Node>) {
    let Some(identity) = place(&node).await else { return };
    let own = ReplicaId { broker: identity.broker, incarnation: identity.incarnation };
    let hosted = match open_replicas::open(&node, META_SHARD, META_SLOTS, own).await {
        Ok(hosted) => hosted,
        Err(error) => return node.fail(&error.to_string()),
    };
    let following = meta_follower::follow(node.clone(), hosted.reader.clone(), own);
    let founding = async {
        let Some(bootstrap) = node.config.bootstrap.clone() else { return };
        let lowest = node.config.peers.iter().map(|p| p.broker).min();
        if lowest == Some(node.broker) && own.incarnation == FIRST_INCARNATION {
            begin_meta(&node, &hosted, &identity).await;
        }
        meta_follower::found(node.clone(), hosted.clone(), bootstrap).await;
    };
    let leaving = retire::leave(node.clone(), own);
    tokio::join!(following, founding, announce(&node, own, &identity.cluster_id), leaving);
}

/// The directory's place, from its file or from the others; `None` when this broker stops.
async fn place(node: &Arc<Node>) -> Option<Identity> {
    if let Some(identity) = node.store.identity() {
        return Some(identity);
    }
    let founds = node.config.bootstrap.as_ref().map(|bootstrap| bootstrap.cluster_id.as_str());
    loop {
        let answers = ask_all(node).await;
        let answers: Vec<_> = answers.into_iter().map(|(broker, told)| (broker, told.map(|t| t.answer))).collect();
        let found = match join::choose(founds, &answers) {
            Way::Found => {
                node.levels.set_founder();
                founds.map(|cluster| (cluster.to_owned(), FIRST_INCARNATION))
            }
            Way::Join { cluster_id, last } => {
                number(node, &cluster_id, last).await.map(|incarnation| (cluster_id, incarnation))
            }
            Way::OtherCluster(broker, cluster) => {
                node.fail(&format!("WRONG_CLUSTER: broker {broker} belongs to cluster {cluster}"));
                None
            }
            Way::Wait(waiting) => {
                node.waits_for(&missing(&waiting));
                None
            }
        };
        if let Some((cluster_id, incarnation)) = found {
            return write(node, Identity { cluster_id, broker: node.broker, incarnation }).await;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

fn missing(waiting: &Waiting) -> String {
    match waiting {
        Waiting::Silent(broker) => {
            format!("this directory is empty, and broker {broker} has not said whether there is a cluster already")
        }
        Waiting::NoMeta => "the cluster exists, but too few of its brokers are there to be joined".into(),
        Waiting::NoCluster => {
            "no other broker belongs to a cluster, and this configuration has no [bootstrap] to found one".into()
        }
    }
}

async fn write(node: &Node, identity: Identity) -> Option<Identity> {
    let (store, written) = (node.store.clone(), identity.clone());
    match node.environment.blocking(move || store.set_identity(&written)).await {
        Ok(Ok(())) => Some(identity),
        Ok(Err(error)) => {
            node.fail(&format!("cannot write the directory's identity: {error}"));
            None
        }
        Err(_) => None,
    }
}

/// Asks whoever answers for the incarnation after `last`. `None`: nobody gave one, or this broker stops.
async fn number(node: &Node, cluster_id: &str, last: Incarnation) -> Option<Incarnation> {
    node.waits_for("this directory is empty, and a quorum of the cluster's brokers has not given it an incarnation");
    let request = JoinRequest {
        broker: node.broker.0,
        cluster_id: cluster_id.to_owned(),
        expect_given: last.0,
        level: node.levels.newest().0,
        name: node.config.name.clone(),
        peer: own_place(node).map(|place| place.peer_addr.to_string()).unwrap_or_default(),
    };
    for peer in node.links.peers() {
        let mut client = PeerClient::new(node.links.channel(peer)?);
        let answer = tokio::time::timeout(JOIN_TIMEOUT, client.join(request.clone())).await;
        if let Ok(Ok(answer)) = answer
            && let Some(incarnation) = result(node, peer, answer.into_inner())
        {
            return Some(incarnation);
        }
    }
    None
}

fn result(node: &Node, peer: BrokerId, answer: JoinResponse) -> Option<Incarnation> {
    match answer.result {
        Some(join_response::Result::Incarnation(incarnation)) => Some(Incarnation(incarnation)),
        Some(join_response::Result::Refusal(Refusal { reason, message, retryable, .. })) => {
            // Another number was given meanwhile, perhaps to an earlier call of ours: the next answers tell it.
            if retryable || reason == Reason::WrongVersion.code() {
                tracing::info!(%peer, reason, message, "this directory cannot join yet");
            } else {
                node.fail(&format!("{reason}: {message}"));
            }
            None
        }
        None => None,
    }
}

/// Answers a directory that asks who this broker is.
pub(crate) async fn identify(node: &Node, asked: &IdentifyRequest) -> IdentifyResponse {
    let identity = node.store.identity();
    let cluster_id = identity.as_ref().map(|i| i.cluster_id.clone()).unwrap_or_default();
    if !asked.cluster_id.is_empty() && !cluster_id.is_empty() && asked.cluster_id != cluster_id {
        tracing::warn!(
            event = "wrong_cluster",
            broker = asked.broker,
            theirs = asked.cluster_id,
            ours = cluster_id,
            "another cluster asks"
        );
    }
    let view = node.meta.view();
    let broker = BrokerId(asked.broker);
    let asking = ReplicaId { broker, incarnation: Incarnation(asked.incarnation) };
    // Who is the newest directory of its broker as far as known here does not ask for its shards.
    let is_replaced = asked.incarnation > 0 && view.as_ref().is_some_and(|view| view.is_replaced(asking));
    let hosted = if is_replaced { node.replicas.all() } else { Arc::default() };
    let is_lost = node.links.is_fenced(asking) || view.as_ref().is_some_and(|view| view.has_lost_join(asking));
    let fenced = asked.cluster_id == cluster_id && is_lost;
    IdentifyResponse {
        replaced: hosted.iter().filter(|h| h.has_replaced(asking)).map(|h| h.shard.0).collect(),
        cluster_id,
        broker: node.broker.0,
        stage: stage(&node.replicas, identity.as_ref()).await as i32,
        incarnation: identity.map_or(0, |i| i.incarnation.0),
        current: view.as_ref().map_or(0, |view| view.incarnation(broker).0),
        given: view.as_ref().map_or(0, |view| view.given(broker).0),
        level: node.levels.newest().0,
        protocol: line::CONTROL.newest,
        active_level: node.levels.stored().0,
        upgrade_held: upgrade_task::is_held(node).await,
        knows_brokers: view.is_some(),
        fenced,
        removed: fenced || asked.incarnation > 0 && view.is_some_and(|view| view.is_removed(asking)),
    }
}

async fn stage(replicas: &Replicas, identity: Option<&Identity>) -> Stage {
    let Some(identity) = identity else { return Stage::New };
    let Some(hosted) = replicas.get(META_SHARD) else { return Stage::Unspecified };
    if hosted.voted_before || identity.incarnation > FIRST_INCARNATION {
        return Stage::Member;
    }
    match hosted.raft.is_initialized().await {
        Ok(true) => Stage::Member,
        Ok(false) => Stage::Founding,
        Err(_) => Stage::Unspecified,
    }
}

/// Whether a broker answers with this directory (0: an empty one): another one may be alive there. It is where this broker's
/// configuration says, or where it says itself, which may be another place than before.
async fn is_there(node: &Node, broker: BrokerId, incarnation: Incarnation, peer: &str) -> Result<(), Refusal> {
    let configured = node.configured_peer(broker, peer).map(|known| known.peer_addr.clone());
    let channel = match configured.or_else(|| peer.parse::<Address>().ok()) {
        Some(addr) => {
            let channel = node.host.channel(addr, &node.tls.peers);
            channel.map_err(|error| Reason::Malformed.with(format!("`{peer}`: {error}")))?
        }
        None => node.links.channel(broker).ok_or_else(|| Reason::UnknownBroker.refusal())?,
    };
    match ask_at(node, channel).await {
        None => {
            let text = format!("broker {broker} does not answer at its configured address");
            Err(Reason::Unavailable.with(text))
        }
        Some(told) if told.incarnation != incarnation => Err(Reason::BrokerInUse.refusal()),
        Some(_) => Ok(()),
    }
}

/// Refuses a name that another broker has.
fn check_name(node: &Node, broker: BrokerId, name: &str) -> Result<(), Refusal> {
    let known = node.meta.view().and_then(|view| view.find(name).ok());
    match known.filter(|namesake| *namesake != broker) {
        Some(namesake) => Err(Reason::AlreadyExists.with(format!("broker {namesake} is called `{name}` already"))),
        None => Ok(()),
    }
}

/// Refuses a build that cannot follow the cluster's rules.
pub(crate) fn check_level(node: &Node, level: u32) -> Result<(), Refusal> {
    let (knows, active) = (upgrade::level(level), node.levels.active());
    if knows < active {
        let text = format!("the cluster follows apply level {active}, and the joining build knows {knows}: upgrade it");
        return Err(Reason::UnsupportedVersion.with(text));
    }
    Ok(())
}

/// Gives an empty directory its incarnation: a committed command of the meta shard, so that nobody gets it again.
///
/// # Errors
/// The refusal; a retryable one may have given a number that nobody will have.
pub(crate) async fn give_number(node: &Node, asked: JoinRequest) -> Result<Incarnation, Refusal> {
    check_level(node, asked.level)?;
    let broker = BrokerId(asked.broker);
    check_name(node, broker, &asked.name)?;
    is_there(node, broker, Incarnation(0), &asked.peer).await?;
    let command = command::join_broker(JoinBroker {
        broker: asked.broker,
        cluster_id: asked.cluster_id.into_bytes().into(),
        expect_given: asked.expect_given,
    });
    match router::propose_once(node, META_SHARD, command::encode(&command)).await? {
        Outcome::Joined { incarnation } => Ok(incarnation),
        outcome => Err(outcome.refusal().unwrap_or_else(|| Reason::Internal.refusal())),
    }
}

/// Gives a directory that has its incarnation on disk the places of the one before. Asked of the meta shard's leader while
/// a quorum follows it and the directory answers, since nobody should wait for one that may be gone. What is appended
/// and then left without a quorum may still be committed later: that changes what the cluster wants, while every shard
/// keeps the vote of the lost directory until the new one has caught up and answers (`stentor_control::membership`).
///
/// # Errors
/// The refusal: `UNAVAILABLE` where the meta shard is led elsewhere or has no quorum, `OUTCOME_UNKNOWN` when the places
/// may have been given.
pub(crate) async fn give_places(
    node: &Node,
    asked: AnnounceRequest,
    may_pass_on: bool,
) -> Result<Incarnation, Refusal> {
    let (broker, incarnation) = (BrokerId(asked.broker), Incarnation(asked.incarnation));
    let unavailable = || Reason::Unavailable.refusal();
    // This broker may have lost its directory since the caller chose it. `WRONG_CLUSTER` would stop the caller.
    if node.store.identity().ok_or_else(unavailable)?.cluster_id != asked.cluster_id {
        return Err(Reason::WrongCluster.refusal());
    }
    let meta = node.replicas.get(META_SHARD).ok_or_else(unavailable)?;
    if !meta.ready() {
        let leader = meta.leadership().elsewhere().filter(|_| may_pass_on).ok_or_else(unavailable)?;
        return pass_on(node, leader, asked).await;
    }
    let led = tokio::time::timeout(ASK_TIMEOUT, reader::may_answer(&meta, true)).await;
    led.map_err(|_| unavailable())?.map_err(|_| unavailable())?;
    check_name(node, broker, &asked.name)?;
    is_there(node, broker, incarnation, &asked.peer).await?;
    let command = command::put_broker(PutBroker {
        broker: asked.broker,
        name: asked.name.into_bytes().into(),
        peer: asked.peer.into_bytes().into(),
        api: asked.api.into_bytes().into(),
        incarnation: asked.incarnation,
    });
    let outcome = router::propose_once(node, META_SHARD, command::encode(&command)).await?;
    match outcome.refusal() {
        None => {
            tracing::warn!(
                event = "directory_replaced",
                %broker,
                %incarnation,
                "a new directory is a member, in the place of a lost one if there was one"
            );
            Ok(incarnation)
        }
        Some(refusal) => Err(refusal),
    }
}

/// The directory may not know who leads: its configuration need not name all brokers.
async fn pass_on(node: &Node, leader: BrokerId, asked: AnnounceRequest) -> Result<Incarnation, Refusal> {
    let unavailable = || Reason::Unavailable.refusal();
    let mut request = Request::new(asked);
    request.metadata_mut().insert(PASSED_ON, MetadataValue::from_static("1"));
    let mut client = PeerClient::new(node.links.channel(leader).ok_or_else(unavailable)?);
    let answer = tokio::time::timeout(JOIN_TIMEOUT, client.announce(request)).await;
    match answer.map_err(|_| unavailable())?.map_err(|_| unavailable())?.into_inner().result {
        Some(join_response::Result::Incarnation(incarnation)) => Ok(Incarnation(incarnation)),
        Some(join_response::Result::Refusal(refusal)) => Err(refusal),
        None => Err(unavailable()),
    }
}

/// Gives the meta shard of a new cluster its first members, unless it turns out to have some.
async fn begin_meta(node: &Arc<Node>, hosted: &HostedShard, identity: &Identity) {
    loop {
        if !matches!(hosted.raft.is_initialized().await, Ok(false)) {
            return;
        }
        let told = ask_all(node).await;
        if told.iter().any(|(_, told)| told.as_ref().is_some_and(|t| t.answer.stage == Stage::Member)) {
            // It began before this one's log was on disk: the others have it.
            return;
        }
        let there =
            |told: &Told| told.answer.cluster_id == identity.cluster_id && told.incarnation == FIRST_INCARNATION;
        if told.iter().all(|(_, told)| told.as_ref().is_some_and(there)) {
            break;
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    if let Err(error) = open_replicas::begin(hosted, meta_follower::meta_voters(&node.config)).await {
        node.fail(&format!("cannot begin the meta shard: {error}"));
    }
}

/// Tells the others of this directory, if it is new to them; and one whose place is given to a newer one learns it from
/// them, since its own meta shard may get nothing any more. Goes on for as long as the broker runs: a directory may be
/// replaced while its process is alive and nobody can reach it.
async fn announce(node: &Node, own: ReplicaId, cluster_id: &str) {
    let mut strangers: BTreeSet<BrokerId> = node.links.peers().into_iter().collect();
    // Who has joined may be somewhere else than before; those who found a cluster are where its configuration says.
    let mut has_said_where = node.config.bootstrap.is_some();
    loop {
        let mut superseded = false;
        for (peer, told) in ask_all(node).await {
            let Some(told) = told.filter(|told| told.answer.cluster_id == cluster_id) else { continue };
            if told.removed {
                return node.fail(if told.fenced { retire::FENCED } else { REMOVED });
            }
            if told.current > own.incarnation {
                superseded = true;
                if node.links.replaced.note_all(told.replaced, told.current) {
                    retire::warn(own, told.current);
                }
            }
            if told.current == own.incarnation {
                strangers.remove(&peer);
            } else {
                strangers.insert(peer);
            }
            let knows = told.current > Incarnation(0) || told.answer.knows_brokers;
            let is_new = told.current < own.incarnation;
            if knows && (is_new || !has_said_where && told.current == own.incarnation) {
                let answer = tell_place(node, peer, own, cluster_id).await;
                has_said_where |= matches!(answer, Some(join_response::Result::Incarnation(_)));
                if is_new && let Some(answer) = answer {
                    // What came of it, the next answers tell.
                    result(node, peer, JoinResponse { result: Some(answer) });
                }
            }
        }
        if superseded {
            // It votes as long as its vote is needed. As the leader it would be in the way: the newer directory may stand
            // at its address, where nobody reaches this one, and only a leader that reaches the newer one lets it in.
            hand_over::all(node).await;
        }
        tokio::time::sleep(if strangers.is_empty() && has_said_where {
            ANNOUNCE_INTERVAL
        } else {
            ANNOUNCE_RETRY_DELAY
        })
        .await;
    }
}

/// Where others reach this broker.
fn own_place(node: &Node) -> Option<&PeerConfig> {
    node.config.peers.iter().find(|peer| peer.broker == node.broker)
}

/// Says where this directory is, and takes the places of the one before.
async fn tell_place(node: &Node, through: BrokerId, own: ReplicaId, cluster_id: &str) -> Option<join_response::Result> {
    let (configured, channel) = (own_place(node)?, node.links.channel(through)?);
    node.waits_for("a quorum of the cluster's brokers has not given this directory the places of the lost one");
    let request = AnnounceRequest {
        broker: own.broker.0,
        cluster_id: cluster_id.to_owned(),
        incarnation: own.incarnation.0,
        name: node.config.name.clone(),
        peer: configured.peer_addr.to_string(),
        api: configured.api_addr.to_string(),
    };
    let answer = tokio::time::timeout(JOIN_TIMEOUT, PeerClient::new(channel).announce(request)).await;
    answer.ok()?.ok()?.into_inner().result
}
