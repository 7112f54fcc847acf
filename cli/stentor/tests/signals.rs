//! Tests on real processes that addressed signals cross gateways, and that a device whose access is withdrawn leaves its call.

use std::time::Duration;

use serde_json::{Value, json};
use stentor_client::{
    About, CallOptions, Client, ConversationId, DeviceId, Incoming, SignalOptions, UserId,
    rpc::{CallReason, CallStep},
};
use stentor_proto::v1::{SubscribeRequest, SubscribeResponse, messages_client::MessagesClient};
use tokio::time::timeout;
use tonic::Streaming;

use crate::{
    api::ways::Way,
    support::{DEADLINE, next, processes::Processes, with_token},
};

async fn call(cluster: &Processes, token: String, method: &str, request: Value) -> Result<Value, String> {
    Way::Http(cluster.channel("gateway-1"), token).call(method, &request).await
}

async fn group(cluster: &Processes, id: &str, others: &[&str]) -> ConversationId {
    let request = json!({ "conversation": id, "kind": "CONVERSATION_KIND_GROUP", "participants": others });
    call(cluster, cluster.token("ann", "desk"), "Conversations/Create", request).await.unwrap();
    ConversationId::new(id).unwrap()
}

/// A device that follows all its conversations, once the stream of `id` has started.
async fn device(cluster: &Processes, gateway: &str, token: String, id: &ConversationId) -> Client {
    let builder = Client::builder().gateway(cluster.quic(gateway)).tls(cluster.tls.clone()).token(token);
    let client = builder.connect_timeout(DEADLINE).request_timeout(DEADLINE).follow_all().connect().await.unwrap();
    next(&client, |item| matches!(item, Incoming::State { conversation, .. } if conversation == *id).then_some(()))
        .await;
    client
}

/// The content types of the addressed signals up to `end`.
async fn until_end(client: &Client) -> Vec<String> {
    let mut types = Vec::new();
    loop {
        let pick = |item| match item {
            Incoming::AddressedSignal { signal, .. } => Some(signal.content_type),
            Incoming::Signal { .. } | Incoming::SignalRefused { .. } => panic!("{item:?}"),
            _ => None,
        };
        match next(client, pick).await {
            end if end == "end" => return types,
            other => types.push(other),
        }
    }
}

async fn stream(cluster: &Processes, user: &str, device: &str, id: &ConversationId) -> Streaming<SubscribeResponse> {
    let asked = SubscribeRequest { conversation: id.to_string(), with_signals: true, ..Default::default() };
    let request = with_token(asked, &cluster.token(user, device));
    let channel = cluster.channel("gateway-2");
    let mut stream = MessagesClient::new(channel).subscribe(request).await.unwrap().into_inner();
    while !timeout(DEADLINE, stream.message()).await.unwrap().unwrap().unwrap().up_to_date {}
    stream
}

async fn a_first_burst_of_offers_reaches_one_device_at_another_gateway(cluster: &Processes) {
    let id = group(cluster, "offers", &["bob", "eve"]).await;
    let at =
        async |gateway: &str, user: &str, name: &str| device(cluster, gateway, cluster.token(user, name), &id).await;
    let (ann, phone) = (at("gateway-1", "ann", "phone").await, at("gateway-2", "bob", "phone").await);
    let (laptop, eve) = (at("gateway-1", "bob", "laptop").await, at("gateway-2", "eve", "phone").await);
    let mut backend = stream(cluster, "bob", "backend", &id).await;
    let user = |name: &str| UserId::new(name).unwrap();
    let offers: Vec<String> = (1..=10).map(|n| format!("offer {n}")).collect();
    for (number, offer) in (1..).zip(&offers) {
        let options = SignalOptions::default().device(user("bob"), DeviceId::new("phone").unwrap()).id(number);
        ann.signal_with(&id, offer, vec![7; 12_000], options).await.unwrap();
    }
    for name in ["bob", "eve"] {
        ann.signal_with(&id, "end", "", SignalOptions::default().user(user(name))).await.unwrap();
    }
    assert_eq!(until_end(&phone).await, offers);
    assert_eq!((until_end(&laptop).await, until_end(&eve).await), (vec![], vec![]));
    let first = loop {
        if let Some(signal) = timeout(DEADLINE, backend.message()).await.unwrap().unwrap().unwrap().signal {
            break signal;
        }
    };
    assert_eq!([first.content_type, first.to_user], ["end", "bob"]);

    let by_api = async |mut request: Value| {
        request["conversation"] = json!(id.as_str());
        call(cluster, cluster.token("ann", "desk"), "Messages/Signal", request).await
    };
    assert_eq!(by_api(json!({ "toDevice": "laptop" })).await, Err("MALFORMED".to_owned()));
    by_api(json!({ "contentType": "api", "toUser": "bob", "toDevice": "laptop" })).await.unwrap();
    by_api(json!({ "contentType": "end", "toUser": "bob" })).await.unwrap();
    assert_eq!((until_end(&laptop).await, until_end(&phone).await), (vec!["api".to_owned()], vec![]));

    let foreign = group(cluster, "foreign", &["bob"]).await;
    eve.signal_with(&foreign, "offer", "", SignalOptions::default().user(user("bob")).id(3)).await.unwrap();
    let pick =
        |item| if let Incoming::SignalRefused { id, refusal, .. } = item { Some((id, refusal.reason)) } else { None };
    assert_eq!(next(&eve, pick).await, (3, "NOT_A_PARTICIPANT".to_owned()));
}

/// The user of the next event that removes somebody from a call.
async fn removed(client: &Client) -> String {
    next(client, |item| {
        let Incoming::Event { event, .. } = item else { return None };
        let Some(About::Call(change)) = &event.about else { return None };
        (change.step() == CallStep::Left).then(|| {
            assert_eq!(change.reason(), CallReason::Removed, "{event:?}");
            event.subject.to_string()
        })
    })
    .await
}

/// The leases last 90 s, which is longer than the test waits.
async fn devices_that_lose_their_access_leave_the_call(cluster: &Processes) {
    let users = ["revoked", "suspended", "signed-out", "removed"];
    let id = group(cluster, "call", &[&users[..], &["stays"]].concat()).await;
    let ann = device(cluster, "gateway-1", cluster.token("ann", "tv"), &id).await;
    let started = ann.start_call(&id, CallOptions::default()).await.unwrap();
    let number = started.call.as_ref().unwrap().call;
    // A connection that merely ends leaves its device in the call.
    let stays = device(cluster, "gateway-2", cluster.token("stays", "phone"), &id).await;
    assert!(stays.running_call(&id).await.unwrap().call.unwrap().rings_for_ms > 0);
    stays.join_call(&id, number).await.unwrap();
    stays.close().await;
    for user in users {
        let token = cluster.token(user, "phone");
        let mut client = device(cluster, "gateway-2", token.clone(), &id).await;
        let joined = client.join_call(&id, number).await.unwrap();
        if user == "revoked" {
            // Another gateway learns of the call from the renewal.
            client.close().await;
            client = device(cluster, "gateway-1", token.clone(), &id).await;
            client.renew_call(&id, &joined).await.unwrap();
        }
        match user {
            "revoked" => drop(cluster.run(&["admin", "revoke", "--user", user], b"").well()),
            "suspended" => {
                drop(call(cluster, cluster.admin_token(), "Admin/SuspendUser", json!({ "user": user })).await.unwrap())
            }
            "signed-out" => {
                drop(call(cluster, token.clone(), "Users/SignOut", json!({ "token": token })).await.unwrap())
            }
            _ => drop(call(cluster, token, "Users/RemoveDevice", json!({ "device": "phone" })).await.unwrap()),
        }
        assert_eq!(timeout(Duration::from_secs(30), removed(&ann)).await.expect(user), user);
        drop(client);
    }
    let left = ann.running_call(&id).await.unwrap().call.unwrap().devices;
    assert_eq!(left.iter().map(|device| device.user.as_str()).collect::<Vec<_>>(), ["ann", "stays"]);
    ann.remove_from_call(&id, number, &UserId::new("stays").unwrap()).await.unwrap();
    assert_eq!(removed(&ann).await, "stays");
    assert_eq!(ann.leave_call(&id, &started).await.unwrap().call, None);
}

async fn calls_are_declined_ended_and_shown_by_the_command_line(cluster: &Processes) {
    let id = group(cluster, "shown", &["bob"]).await;
    let ann = device(cluster, "gateway-1", cluster.token("ann", "pad"), &id).await;
    let bob = device(cluster, "gateway-2", cluster.token("bob", "pad"), &id).await;
    let mut options = CallOptions::default();
    options.video = true;
    let first = ann.start_call(&id, options).await.unwrap().call.unwrap().call;
    assert_eq!(bob.decline_call(&id, first, false).await.unwrap().call, None);
    let second = ann.start_call(&id, CallOptions::default()).await.unwrap().call.unwrap().call;
    assert_eq!(bob.end_call(&id, second).await.unwrap_err().refusal().unwrap().reason, "PERMISSION_DENIED");
    assert_eq!(ann.end_call(&id, second).await.unwrap().call, None);
    let history = |more: &[&str]| cluster.run(&[&["history", "shown", "--user", "ann"][..], more].concat(), b"").well();
    let text = history(&[]).stdout;
    assert!(text.contains("-- started a video call") && text.contains("-- declined video call from ann"), "{text}");
    let steps: Vec<Value> =
        history(&["--json"]).rows().into_iter().filter_map(|row| row.get("call").cloned()).collect();
    assert_eq!(
        steps[1],
        json!({ "id": first, "step": "ended", "video": true, "reason": "declined", "duration_ms": 0 })
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn signals_and_calls_work_across_gateways() {
    let cluster = Processes::up(2, 2);
    Box::pin(a_first_burst_of_offers_reaches_one_device_at_another_gateway(&cluster)).await;
    Box::pin(devices_that_lose_their_access_leave_the_call(&cluster)).await;
    Box::pin(calls_are_declined_ended_and_shown_by_the_command_line(&cluster)).await;
}
