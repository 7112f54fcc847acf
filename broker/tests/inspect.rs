//! Tests the operator's queries: conversations, replicas and previews.

use stentor_broker::status;
use stentor_proto::v1::{
    BrokerAction, ChangeBrokerRequest, FindConversationsRequest, InspectConversationRequest, InspectUserRequest,
    ListConnectedRequest, PreviewRequest, admin_client::AdminClient, preview_request::Change,
};

use crate::support::{Cluster, eventually, with_token};

async fn found(cluster: &Cluster, prefix: &str, limit: u32) -> Vec<String> {
    let (token, mut ids, mut after) = (cluster.token("operator", None, true), Vec::new(), String::new());
    loop {
        let asked =
            with_token(FindConversationsRequest { prefix: prefix.into(), after, limit, ..Default::default() }, &token);
        let page = AdminClient::new(cluster.api(0)).find_conversations(asked).await.unwrap().into_inner();
        ids.extend(page.conversations.into_iter().map(|shown| shown.conversation));
        after = page.next;
        if after.is_empty() {
            ids.sort_unstable();
            return ids;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_have_each_conversation_once_and_a_silent_replica_has_no_head() {
    let mut cluster = Cluster::start(3, 4).await;
    let ids: Vec<_> = (0..14).map(|n| format!("c{n:02}")).collect();
    for id in &ids {
        cluster.caller(0, "ann").create(id, &[]).await.unwrap();
    }
    for limit in [0, 1, 3, 7] {
        assert_eq!(found(&cluster, "", limit).await, ids);
    }
    assert_eq!(found(&cluster, "c1", 3).await, ids[10..]);
    let seq = cluster.caller(0, "ann").send("c00", "k", "hello").await.unwrap().seq;
    cluster.halt(2).await;
    eventually("two replicas have the message", || async {
        let asked = InspectConversationRequest { conversation: "c00".into(), local: false };
        let asked = with_token(asked, &cluster.token("operator", None, true));
        let mut told = AdminClient::new(cluster.api(0)).inspect_conversation(asked).await.ok()?.into_inner().replicas;
        told.sort_by(|a, b| a.broker.cmp(&b.broker));
        told.iter().map(|replica| replica.head).eq([Some(seq), Some(seq), None]).then_some(())
    })
    .await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_admins_look_and_a_preview_is_refused_as_its_change() {
    let cluster = Cluster::start(1, 1).await;
    let (mut api, ann) = (AdminClient::new(cluster.api(0)), cluster.caller(0, "ann"));
    for refused in [
        api.preview(ann.request(PreviewRequest::default())).await.unwrap_err(),
        api.find_conversations(ann.request(FindConversationsRequest::default())).await.unwrap_err(),
        api.inspect_conversation(ann.request(InspectConversationRequest::default())).await.unwrap_err(),
        api.inspect_user(ann.request(InspectUserRequest::default())).await.unwrap_err(),
        api.list_connected(ann.request(ListConnectedRequest {})).await.unwrap_err(),
    ] {
        assert_eq!(status::to_refusal(&refused).unwrap().reason, "ADMIN_ONLY");
    }
    let drain = ChangeBrokerRequest { broker: cluster.configs[0].name.clone(), action: BrokerAction::Drain.into() };
    let asked = PreviewRequest { change: Some(Change::ChangeBroker(drain)) };
    let refused = api.preview(with_token(asked, &cluster.token("operator", None, true))).await.unwrap_err();
    assert_eq!(status::to_refusal(&refused).unwrap().reason, "TOO_FEW_BROKERS");
    cluster.stop().await;
}
