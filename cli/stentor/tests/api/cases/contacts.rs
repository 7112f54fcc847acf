//! Cases for contacts, and for invitations and message requests in an app without a policy.

use serde_json::json;

use super::{Case, Told};

/// Each way leaves things as it found them, since all act for ann.
pub(super) fn of_a_user() -> Vec<Case> {
    use Told::{Eventually, Fields, Refused};
    let done = || Fields(json!({}));
    let only =
        |user: &str, state: &str| json!({ "contacts": [{ "user": user, "state": format!("CONTACT_STATE_{state}") }] });
    vec![
        ("Users/RequestContact", json!({ "user": "bob" }), done()),
        ("Users/ListContacts", json!({}), Fields(only("bob", "OUTGOING"))),
        ("bob:Users/ListContacts", json!({}), Eventually(only("ann", "INCOMING"))),
        ("Users/AnswerContact", json!({ "user": "bob" }), Refused("UNKNOWN_REQUEST")),
        ("bob:Users/AnswerContact", json!({ "user": "ann" }), done()),
        ("Users/ListContacts", json!({}), Eventually(only("bob", "CONTACT"))),
        ("Users/ListContacts", json!({ "state": "CONTACT_STATE_INCOMING" }), Fields(json!({ "contacts": null }))),
        ("Users/RemoveContact", json!({ "user": "bob" }), done()),
        ("Users/RemoveContact", json!({ "user": "bob" }), done()),
        ("admin:Users/ListContacts", json!({ "owner": "bob" }), Eventually(json!({ "contacts": null }))),
        ("Users/RequestContact", json!({ "user": "ann" }), Refused("MALFORMED")),
        ("Users/RequestContact", json!({ "user": "a/b" }), Refused("BAD_ID")),
        ("Users/RequestContact", json!({ "user": "bob", "accepted": true }), Refused("ADMIN_ONLY")),
        ("Users/ListContacts", json!({ "owner": "bob" }), Refused("ADMIN_ONLY")),
        ("Users/ListContacts", json!({ "after": "a/b" }), Refused("BAD_ID")),
        ("Users/ListInvitations", json!({}), Fields(json!({ "invitations": null }))),
        ("Conversations/ListInvited", json!({ "conversation": "$c" }), Fields(json!({ "users": null }))),
        ("Conversations/WithdrawInvitation", json!({ "conversation": "$c", "user": "zoe" }), done()),
        ("Conversations/AnswerInvitation", json!({ "conversation": "nowhere" }), Refused("UNKNOWN_INVITATION")),
        ("Conversations/AnswerInvitation", json!({ "conversation": "nowhere", "decline": true }), done()),
        ("Conversations/AnswerMessageRequest", json!({ "conversation": "$c" }), Refused("UNKNOWN_REQUEST")),
    ]
}
