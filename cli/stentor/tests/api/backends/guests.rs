//! Tests that a guest reads public conversations and does nothing else, on every transport.

use serde_json::json;
use stentor_client::{Client, ConversationId, From, Incoming, Message, SignalOptions};

use super::{Bearer, GROUP, Nodes};
use crate::{
    api::{
        frames::Frames,
        ways::{Way, pool, refused},
    },
    support::{DEADLINE, device::Device, processes::APP},
};

const ALLOWED: [&str; 8] = [
    "Files/Get",
    "Files/List",
    "Gateways/RedeemSignInCode",
    "Conversations/Show",
    "Conversations/ListPublic",
    "Messages/History",
    "Gateways/Locate",
    "Gateways/RedeemSignInCode",
];

fn token(nodes: &Nodes, user: &str) -> String {
    let args = ["token", "--guest", "--user", user, "--device", "phone"];
    nodes.cluster.run(&args, b"").well().stdout.trim().to_owned()
}

/// The guest has the id and the device of a participant.
pub(super) async fn guests_only_read(nodes: &Nodes) {
    let (ann, guest) = (nodes.user("ann"), Bearer(nodes.gateway.clone(), token(nodes, "ann")));
    ann.ok("Conversations/Create", json!({ "conversation": "plaza", "kind": GROUP })).await;
    ann.send("plaza", "private").await;
    ann.ok("Conversations/SetPermissions", json!({ "conversation": "plaza", "permissions": { "public": true } })).await;
    ann.send("plaza", "public").await;
    ann.ok("Conversations/CreateLink", json!({ "conversation": "plaza" })).await;
    let (plaza, desk) = (json!({ "conversation": "plaza" }), json!({ "conversation": "desk" }));
    assert_eq!(guest.refusal("Messages/History", plaza.clone()).await, "UNAUTHENTICATED");
    nodes.set_policy(json!({ "guests": true })).await;
    for guest in nodes.everywhere(&guest) {
        guest.until("Messages/History", plaza.clone(), None).await;
        assert_eq!(guest.texts("plaza").await, ["public"]);
        let history = guest.ok("Messages/History", plaza.clone()).await.to_string();
        assert!(!history.contains("RELATION_LINK"), "the guest is not the link's creator: {history}");
        assert!(guest.ok("Conversations/Show", plaza.clone()).await["role"].is_null());
        assert_eq!(guest.refusal("Messages/History", desk.clone()).await, "NOT_A_PARTICIPANT");
        assert_eq!(guest.refusal("Conversations/Show", desk.clone()).await, "NOT_A_PARTICIPANT");
        all_other_methods_are_refused(&Way::Http(guest.0, guest.1)).await;
    }
    let mut device = Device::connect(nodes.cluster.quic("gateway-1"), &nodes.cluster.tls, "ann").await;
    assert_eq!(device.greet(guest.1.clone(), 1).await, Ok(0));
    all_other_methods_are_refused(&Way::Frames(Frames::new(APP, device))).await;
    assert_eq!(guest.subscribe("").await.read(None).await, (vec![], false), "the participant's list is not followed");

    the_sdk_follows_a_public_conversation(nodes).await;
    Box::pin(a_guest_gets_no_signal_for_the_user_of_its_id(nodes)).await;
    let mut stream = guest.subscribe("plaza").await;
    assert_eq!(stream.read(None).await.0, ["public", "live"]);
    nodes.set_policy(json!({})).await;
    assert_eq!(stream.read(Some("never")).await, (vec![], true));
}

async fn all_other_methods_are_refused(guest: &Way) {
    let services = pool().services().filter(|service| service.package_name() == "stentor.v1");
    let methods: Vec<_> = services.flat_map(|service| service.methods().collect::<Vec<_>>()).collect();
    for method in methods.iter().filter(|method| !method.is_client_streaming() && !method.is_server_streaming()) {
        let call = format!("{}/{}", method.parent_service().name(), method.name());
        let request = if call == "Messages/Send" { json!({ "conversation": "plaza", "sendNo": 1 }) } else { json!({}) };
        if !ALLOWED.contains(&call.as_str()) && guest.has(&call, &request) {
            assert_eq!(guest.call(&call, &request).await, Err("GUEST_READ_ONLY".into()), "{call}");
        }
    }
}

async fn a_guest_gets_no_signal_for_the_user_of_its_id(nodes: &Nodes) {
    let plaza = ConversationId::new("plaza").unwrap();
    let next = async |client: &Client| tokio::time::timeout(DEADLINE, client.next()).await.unwrap().unwrap();
    let guest = nodes.cluster.client("ann", "phone").token(token(nodes, "ann")).connect().await.unwrap();
    let ann = nodes.cluster.client("ann", "tv").connect().await.unwrap();
    for client in [&guest, &ann] {
        client.subscribe(&plaza, From::Head).await.unwrap();
        while !matches!(next(client).await, Incoming::State { .. }) {}
    }
    nodes.user("ann").ok("Messages/Signal", json!({ "conversation": "plaza", "toUser": "ann" })).await;
    while !matches!(next(&ann).await, Incoming::AddressedSignal { .. }) {}
    guest.signal_with(&plaza, "typing", "", SignalOptions::default().id(1)).await.unwrap();
    let refusal = loop {
        match next(&guest).await {
            Incoming::SignalRefused { refusal, .. } => break refusal,
            other => assert!(!matches!(other, Incoming::Signal { .. } | Incoming::AddressedSignal { .. }), "{other:?}"),
        }
    };
    assert_eq!(refusal.reason, "GUEST_READ_ONLY");
}

async fn the_sdk_follows_a_public_conversation(nodes: &Nodes) {
    let builder = Client::builder().gateway(nodes.cluster.quic("gateway-1")).tls(nodes.cluster.tls.clone());
    let visitor = builder.token(token(nodes, "visitor")).connect_timeout(DEADLINE).connect().await.unwrap();
    let plaza = ConversationId::new("plaza").unwrap();
    visitor.subscribe(&plaza, From::Cursor).await.unwrap();
    assert_eq!(refused(visitor.send(&plaza, Message::text("hi")).await).unwrap_err(), "GUEST_READ_ONLY");
    nodes.user("ann").send("plaza", "live").await;
    loop {
        let incoming = tokio::time::timeout(DEADLINE, visitor.next()).await.unwrap().unwrap();
        let Incoming::Event { event, .. } = incoming else { continue };
        assert_ne!(event.body, "private");
        visitor.delivered(&plaza, event.seq);
        if event.body == "live" {
            break;
        }
    }
    visitor.close().await;
    let user = nodes.admin().ok("Admin/InspectUser", json!({ "user": "visitor" })).await;
    assert!(user["devices"].is_null() && user["conversations"].is_null(), "{user}");
}
