//! Background work: durable tasks survive their leader and show in the metrics, and a task that panics stops its broker.

use std::sync::Arc;

use stentor_broker::{Environment, Observer};
use stentor_engine::effect::Applied;
use stentor_flow::limits::TASK_WINDOW;
use stentor_proto::{
    ids::{ConversationId, ReplicaId, ShardId, Slot, UserId},
    v1::{
        BlockRequest, ConversationKind, CreateRequest, conversations_client::ConversationsClient,
        users_client::UsersClient,
    },
};
use stentor_raft_store::{ApplyHook, types::RaftLogId};
use tonic::Code;

use crate::support::{APP, Cluster, DEADLINE, eventually};

/// Every shard has one replica, so the test decides exactly when the conversation can hear of the block.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pending_block_is_resumed_by_the_next_leader() {
    let mut cluster = Cluster::configure(3, 3);
    for n in 0..3 {
        cluster.configs[n].replicas = 1;
        cluster.start_one(n).await;
    }
    cluster.ready().await;
    let shards = eventually("all shards are led", || async {
        let shards = cluster.status(0).await.ok()?.shards;
        (shards.len() == 4 && shards.iter().all(|shard| shard.quorum)).then_some(shards)
    });
    let shards = shards.await;
    let home = |id: &str| {
        let slot = u32::from(Slot::of(APP, id).0);
        let shard = shards.iter().find(|shard| (shard.first_slot..shard.end_slot).contains(&slot)).unwrap();
        cluster.configs.iter().position(|config| config.name == shard.leader).unwrap()
    };
    let direct = |user: &str| ConversationId::direct(&UserId::new(user).unwrap(), &UserId::new("bob").unwrap());
    // The first broker has the meta shard and stays up.
    let (of_user, of_talk) = (1, 2);
    let mut users = (0..1_000).map(|n| format!("ann-{n}"));
    let user = users.find(|user| (home(user), home(direct(user).as_str())) == (of_user, of_talk)).unwrap();
    let (ann, bob, talk) = (cluster.caller(of_user, &user), cluster.caller(0, "bob"), direct(&user));
    let create = CreateRequest {
        kind: ConversationKind::Direct as i32,
        participants: vec![user.clone()],
        client_id: "create".into(),
        ..Default::default()
    };
    ConversationsClient::new(bob.channel.clone()).create(bob.request(create)).await.unwrap();
    bob.send(talk.as_str(), "before", "hi").await.unwrap();
    // An outbox item that arrived after the block would start it again.
    eventually("the outbox is empty", || async {
        (cluster.metric(of_talk, "stentor_broker_task_backlog{kind=\"outbox\"}").await == 0).then_some(())
    })
    .await;

    // More blocks than the runner's window holds, with bob's as the last.
    let id = |name: &str| UserId::new(name).unwrap();
    let others = (0..10_000).map(|n| format!("absent-{n}"));
    let others = others.filter(|other| home(ConversationId::direct(&id(&user), &id(other)).as_str()) == of_talk);
    let others: Vec<_> = others.take(TASK_WINDOW).chain(["bob".into()]).collect();
    cluster.halt(of_talk).await;
    for other in others {
        let block = BlockRequest { user: other, ..Default::default() };
        UsersClient::new(ann.channel.clone()).block(ann.request(block)).await.unwrap();
    }
    const BACKLOG: &str = "stentor_broker_task_backlog{kind=\"block\"}";
    let backlog = cluster.metric(of_user, BACKLOG).await;
    cluster.halt(of_user).await;
    cluster.start_one(of_user).await;
    cluster.start_one(of_talk).await;

    eventually("the block is enforced", || async {
        let sent = bob.send(talk.as_str(), &rand::random::<u64>().to_string(), "hi").await;
        sent.is_err_and(|status| status.code() == Code::PermissionDenied).then_some(())
    })
    .await;
    assert_eq!(backlog as usize, TASK_WINDOW + 1);
    eventually("the task is finished", || async { (cluster.metric(of_user, BACKLOG).await == 0).then_some(()) }).await;
    cluster.stop().await;
}

/// Panics in the task that follows a shard's leadership, or on the store's apply thread.
struct Panics {
    in_store: bool,
}

impl ApplyHook for Panics {
    fn applied(&self, _: ShardId, _: RaftLogId, _: &mut Applied) {
        assert!(!self.in_store, "on purpose");
    }
}

impl Observer for Panics {
    fn leads(&self, _: ShardId, _: ReplicaId, _: u64) {
        assert!(self.in_store, "on purpose");
    }
}

async fn failure_with(observer: Panics) -> String {
    let cluster = Cluster::configure(1, 1);
    let environment = Environment { observer: Some(Arc::new(observer)), ..Environment::default() };
    let broker = stentor_broker::start_in(environment, cluster.configs[0].clone()).await.unwrap();
    let why = tokio::time::timeout(DEADLINE, broker.failed()).await.expect("the broker goes on");
    broker.shutdown().await;
    why
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_panics_stops_its_broker() {
    assert_eq!(failure_with(Panics { in_store: false }).await, "a background task panicked: on purpose");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thread_of_the_store_that_panics_stops_its_broker() {
    assert_eq!(failure_with(Panics { in_store: true }).await, "a thread of the store has panicked");
}
