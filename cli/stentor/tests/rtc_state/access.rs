//! Who loses access during a call, and who never had it. Leases last 90 s here, and the events' reason tells a removal
//! from a timeout.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use stentor_proto::ids::{AppId, DeviceId, UserId};
use stentor_transport::token::{self, Claims};

use super::{World, refused, users};

pub(super) async fn moderation_removes_a_user(world: &World) {
    let [ann, bob, ..] = world.group("moderated").await;
    let call = ann.start().await;
    for (restriction, reason) in [("RESTRICTION_MUTE", "MUTED"), ("RESTRICTION_BAN", "NOT_A_PARTICIPANT")] {
        let joined = bob.ok("Calls/Join", call.clone()).await;
        ann.ok("Conversations/Restrict", json!({ "user": "bob", "restriction": restriction })).await;
        assert_eq!(users(&ann.get().await), ["ann"], "{restriction}");
        assert_eq!(bob.call("Calls/Join", call.clone()).await, refused(reason));
        assert_eq!(bob.call("Calls/Start", json!({})).await, refused(reason));
        let renewed = bob.call("Calls/Renew", json!({ "call": call["call"], "joinedSeq": joined["joinedSeq"] })).await;
        assert!(renewed.is_err(), "{renewed:?}");
        ann.ok("Conversations/Restrict", json!({ "user": "bob", "restriction": restriction, "lift": true })).await;
    }
    assert_eq!(bob.call("Calls/Get", json!({})).await, refused("NOT_A_PARTICIPANT"));
    ann.sees(&["STARTED", "JOINED", "LEFT REMOVED", "JOINED", "LEFT REMOVED"]).await;
}

pub(super) async fn a_block_ends_the_call(world: &World) {
    let [ann, eve] = world.direct("eve").await;
    eve.ok("Calls/Join", ann.start().await).await;
    eve.ok("Users/Block", json!({ "user": "ann" })).await;
    eve.sees(&["STARTED", "JOINED", "ENDED REMOVED"]).await;
    assert_eq!(ann.call("Calls/Start", json!({})).await, refused("PERMISSION_DENIED"));
}

/// The other app has a user and a conversation with the same ids.
pub(super) async fn another_app_reaches_nothing(world: &World) {
    let [ann, ..] = world.group("shared").await;
    let call = ann.start().await;
    let (private, public) = token::generate_key().unwrap();
    let app = json!({ "app": "shop", "keys": [{ "kid": "shop", "algorithm": "EdDSA", "publicKeyPem": public }] });
    world.at(0, world.cluster.admin_token(), "").ok("Admin/PutApp", json!({ "app": app })).await;
    let [user, admin] = [false, true].map(|admin| {
        let expires_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + 3_600;
        let (app, user) = (AppId::new("shop").unwrap(), UserId::new("ann").unwrap());
        let claims = Claims { app, user, device: DeviceId::new("phone").ok(), admin, expires_s };
        world.at(0, token::mint(&private, "shop", &claims).unwrap(), "shared")
    });
    assert_eq!(user.call("Calls/Join", call.clone()).await, refused("UNKNOWN_CONVERSATION"));
    user.create().await;
    assert_eq!(admin.get().await["call"], Value::Null);
    assert_eq!(user.call("Calls/Join", call.clone()).await, refused("CALL_ENDED"));
    assert_eq!(user.start().await, call, "both calls have the same id");
    admin.ok("Calls/End", call).await;
    assert_eq!(users(&ann.get().await), ["ann"]);
    ann.sees(&["STARTED"]).await;
}

/// The starter has left the conversation, and the call runs on through the erasure.
pub(super) async fn an_erased_starter_is_named_nowhere(world: &World) {
    let [ann, ..] = world.group("erased").await;
    let (gus, user) = (world.at(0, world.cluster.token("gus", "phone"), "erased"), json!({ "user": "gus" }));
    ann.ok("Conversations/AddParticipant", user.clone()).await;
    let call = gus.start().await;
    ann.ok("Calls/Join", call.clone()).await;
    gus.ok("Conversations/RemoveParticipant", user).await;
    assert_eq!(ann.get().await["call"]["startedBy"], "gus");
    let (admin, mut request) = (world.at(0, world.cluster.admin_token(), ""), json!({ "user": "gus" }));
    while let next @ Value::String(_) = admin.ok("Admin/EraseUser", request.clone()).await["next"].take() {
        request["after"] = next;
    }
    assert_eq!(ann.get().await["call"]["startedBy"], Value::Null);
    ann.ok("Calls/Leave", call).await;
    let events = ann.sees(&["STARTED", "JOINED", "LEFT REMOVED", "ENDED HUNG_UP"]).await;
    assert!(!json!(events).to_string().contains("gus"), "{events:?}");
}
