//! Cases for per-user state, such as profiles and blocks.

use serde_json::json;

use super::{Case, Told};

/// In order, after the way's conversation was made. Each way leaves things as it found them, since all act for ann.
pub(super) fn of_a_user() -> Vec<Case> {
    use Told::{Fields, Refused};
    let set = |what: serde_json::Value| {
        let mut request = json!({ "conversation": "$c" });
        what.as_object().into_iter().flatten().for_each(|(key, value)| request[key] = value.clone());
        request
    };
    let c = || json!({ "conversation": "$c" });
    vec![
        (
            "Users/UpdateProfile",
            json!({ "profile": { "name": "Ann by $c", "fields": { "by": "$c" } } }),
            Fields(json!({})),
        ),
        (
            "Users/GetProfiles",
            json!({ "users": ["bob", "ann"] }),
            Fields(json!({ "profiles": [
                { "user": "bob" },
                { "user": "ann", "profile": { "name": "Ann by $c", "fields": { "by": "$c" } } },
            ] })),
        ),
        ("Users/SignOut", json!({ "token": "a.b.c" }), Refused("MALFORMED")),
        ("Users/CreateSignInCode", json!({ "token": "a.b.c" }), Refused("MALFORMED")),
        ("Users/CreateSignInCode", json!({ "token": "a.b.c", "lifetimeS": 86_401 }), Refused("BAD_TIME")),
        ("Gateways/RedeemSignInCode", json!({ "code": "?" }), Refused("UNKNOWN_CODE")),
        // Well-formed, for the user `ann` of an app `nope` that does not exist.
        ("Gateways/RedeemSignInCode", json!({ "code": "AAAAAAAAAAAAAAAAAAAAAG5vcGUvYW5u" }), Refused("UNKNOWN_CODE")),
        ("Users/UpdateProfile", json!({ "profile": {} }), Refused("BAD_PROFILE")),
        ("Users/SetView", set(json!({ "archived": true, "favourite": 3, "draft": "dear $c" })), Fields(json!({}))),
        (
            "Conversations/Show",
            c(),
            Fields(json!({ "view": { "archived": true, "favourite": 3, "draft": "dear $c" } })),
        ),
        (
            "Conversations/List",
            json!({ "archived": true }),
            Fields(json!({ "conversations": [{ "conversation": "$c", "view": { "draft": "dear $c" } }] })),
        ),
        ("Users/SetView", set(json!({ "archived": false, "muted": true, "draft": "" })), Fields(json!({}))),
        ("Conversations/Show", c(), Fields(json!({ "view": { "favourite": 3, "muted": true } }))),
        ("Users/SetView", set(json!({ "draft": "x".repeat(4_097) })), Refused("BODY_TOO_LARGE")),
        ("Users/SetView", json!({ "conversation": "nowhere", "archived": true }), Refused("UNKNOWN_CONVERSATION")),
        ("Users/Block", json!({ "user": "mallory" }), Fields(json!({}))),
        ("Users/Block", json!({ "user": "ann" }), Refused("MALFORMED")),
        ("Users/ListBlocked", json!({}), Fields(json!({ "users": ["mallory"] }))),
        ("Users/Block", json!({ "user": "mallory", "remove": true }), Fields(json!({}))),
    ]
}
