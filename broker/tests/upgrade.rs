//! Tests that the apply level rises only when every broker supports it and no operator holds it, also across restarts.

use stentor_engine::apply::{LEVEL, RELEASED};
use stentor_proto::{
    ids::ApplyLevel,
    v1::{
        CreateLinkRequest, ScheduleRequest, Send, UpgradeAction, UpgradeRequest, UpgradeResponse,
        admin_client::AdminClient, conversations_client::ConversationsClient, messages_client::MessagesClient,
    },
};
use stentor_transport::status;
use tonic::Status;

use crate::support::{Cluster, agree, bodies, eventually, with_token};

async fn upgrade(cluster: &Cluster, n: usize, action: UpgradeAction) -> Result<UpgradeResponse, Status> {
    let token = cluster.token("operator", None, true);
    let request = with_token(UpgradeRequest { action: action as i32 }, &token);
    Ok(AdminClient::new(cluster.api(n)).upgrade(request).await?.into_inner())
}

async fn told(cluster: &Cluster, n: usize) -> UpgradeResponse {
    upgrade(cluster, n, UpgradeAction::Unspecified).await.unwrap()
}

async fn waits_for(cluster: &Cluster, what: &str) {
    let waits = || async { told(cluster, 0).await.waits_for.contains(what).then_some(()) };
    eventually(what, waits).await;
    assert_eq!(told(cluster, 0).await.active_level, RELEASED.0);
}

pub(crate) async fn rises(cluster: &Cluster) {
    for n in 0..3 {
        let risen = || async { (told(cluster, n).await.active_level == LEVEL.0).then_some(()) };
        eventually("the level has risen everywhere", risen).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_follows_the_newest_rules_from_the_start() {
    let cluster = Cluster::start(3, 2).await;
    let told = told(&cluster, 1).await;
    assert_eq!((told.active_level, told.newest_level, told.waits_for.as_str()), (LEVEL.0, LEVEL.0, ""));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_level_rises_with_the_last_broker_and_not_while_it_is_held() {
    let mut cluster = Cluster::configure(3, 2);
    for n in 0..3 {
        cluster.start_older(n, RELEASED).await;
    }
    cluster.ready().await;
    let ann = cluster.caller(0, "ann");
    let tea = ann.create("tea", &["bob"]).await.unwrap();
    ann.send(&tea, "1", "before").await.unwrap();
    for n in 0..2 {
        cluster.halt(n).await;
        cluster.start_ready(n).await;
    }
    waits_for(&cluster, "broker 3 runs an older release").await;
    upgrade(&cluster, 1, UpgradeAction::Hold).await.unwrap();
    cluster.halt(2).await;
    waits_for(&cluster, "broker 3 does not answer").await;
    cluster.start_ready(2).await;
    waits_for(&cluster, "until it is finalized").await;
    // What was held stays held over a restart.
    cluster.halt(1).await;
    cluster.start_ready(1).await;
    waits_for(&cluster, "until it is finalized").await;
    ann.send(&tea, "2", "held").await.unwrap();
    upgrade(&cluster, 2, UpgradeAction::Finalize).await.unwrap();
    rises(&cluster).await;
    ann.send(&tea, "3", "after").await.unwrap();
    for n in 0..3 {
        cluster.halt(n).await;
        cluster.start_one(n).await;
    }
    cluster.ready().await;
    rises(&cluster).await;
    let items = ann.all(&tea, true).await.unwrap();
    let texts: Vec<_> = bodies(&tea, &items).into_iter().map(|(_, text)| text).filter(|t| !t.is_empty()).collect();
    assert_eq!(texts, ["before", "held", "after"]);
    agree(&cluster).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn at_level_4_a_repeat_has_no_second_effect() {
    let mut cluster = Cluster::configure(3, 2);
    cluster.start_one(0).await;
    for n in 1..3 {
        cluster.start_older(n, ApplyLevel(4)).await;
    }
    cluster.ready().await;
    eventually("level 4", || async { (told(&cluster, 0).await.active_level == 4).then_some(()) }).await;
    let ann = cluster.caller(0, "ann");
    let conversation = ann.create("tea", &[]).await.unwrap();
    let link = CreateLinkRequest { conversation: conversation.clone(), client_id: "k".into(), ..Default::default() };
    let create = async || ConversationsClient::new(cluster.api(0)).create_link(ann.request(link.clone())).await;
    // Each broker hears of the level by itself.
    eventually("a link is created", || async { create().await.ok() }).await;
    let refusal = status::to_refusal(&create().await.unwrap_err()).unwrap();
    assert!(refusal.reason == "CLIENT_ID_REUSED" && refusal.message.contains("level 5"), "{refusal:?}");

    let message = Some(Send { conversation, text: "later".into(), ..Default::default() });
    let at_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 + 3_600_000;
    let later = ScheduleRequest { message, at_ms, client_id: "k".into() };
    let schedule = async || MessagesClient::new(cluster.api(0)).schedule(ann.request(later.clone())).await.unwrap();
    assert_eq!(schedule().await.into_inner(), schedule().await.into_inner());
    cluster.stop().await;
}
