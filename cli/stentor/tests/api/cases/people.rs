//! Cases for the directory and for avatars.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{group, within},
};

/// One pixel.
const PNG: &str = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg==";

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![directory(), of_a_group()]
}

fn directory() -> Vec<Case> {
    let search = |request: Value, told: Told| ("Users/Search", request, told);
    let found = || Fields(json!({ "users": [{ "user": "$c.z", "name": "$c Zoë 王小明" }] }));
    vec![
        search(json!({ "query": "$c nobody" }), Fields(json!({ "users": null, "next": null }))),
        (
            "admin:Users/UpdateProfile",
            json!({ "user": "$c.z", "profile": { "name": "$c Zoë 王小明" } }),
            Fields(json!({})),
        ),
        search(json!({ "query": "$c ZOE 王", "limit": 1 }), found()),
        search(json!({ "query": "$c.z", "limit": 1 }), found()),
        search(json!({ "query": "x".repeat(257) }), Refused("MALFORMED")),
        search(json!({ "after": "nonsense" }), Refused("MALFORMED")),
        ("Conversations/ListPublic", json!({ "query": "x".repeat(257) }), Refused("MALFORMED")),
    ]
}

fn of_a_group() -> Vec<Case> {
    let set = |image: &str, told| within("avatar", "Conversations/SetAvatar", json!({ "image": image }), told);
    let get = |told| within("avatar", "Conversations/GetAvatar", json!({}), told);
    vec![
        group("avatar"),
        get(Refused("UNKNOWN_AVATAR")),
        set(PNG, Fields(json!({}))),
        within("avatar", "bob:Conversations/SetAvatar", json!({}), Refused("PERMISSION_DENIED")),
        set("PHN2Zy8+", Refused("BAD_AVATAR")),
        within("avatar", "Conversations/Update", json!({ "details": { "title": "t" } }), Fields(json!({}))),
        get(Fields(json!({ "contentType": "image/png", "image": PNG }))),
        set("", Fields(json!({ "picture": null }))),
        get(Refused("UNKNOWN_AVATAR")),
        (
            "Conversations/SetAvatar",
            json!({ "conversation": "direct/ann/bob", "image": PNG }),
            Refused("DIRECT_IS_FIXED"),
        ),
        ("Conversations/GetAvatar", json!({ "conversation": "nowhere" }), Refused("UNKNOWN_CONVERSATION")),
    ]
}

/// Each way leaves things as it found them, since all act for ann.
pub(super) fn of_a_user() -> Vec<Case> {
    vec![
        ("Users/SetAvatar", json!({ "image": PNG }), Fields(json!({}))),
        ("bob:Users/GetAvatar", json!({ "user": "ann" }), Fields(json!({ "contentType": "image/png", "image": PNG }))),
        ("Users/GetAvatar", json!({}), Fields(json!({ "image": PNG }))),
        ("Users/SetAvatar", json!({ "image": "PHN2Zy8+" }), Refused("BAD_AVATAR")),
        ("Users/SetAvatar", json!({ "user": "bob", "image": PNG }), Refused("ADMIN_ONLY")),
        ("Users/GetAvatar", json!({ "user": "a/b" }), Refused("BAD_ID")),
        ("Users/SetAvatar", json!({}), Fields(json!({ "picture": null }))),
        ("Users/GetAvatar", json!({}), Refused("UNKNOWN_AVATAR")),
    ]
}
