//! Cases for a user without encryption keys. `cli/stentor/tests/api/keys.rs` has users with keys.

use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, within},
};

/// 16 and 32 bytes.
const ID: &str = "AAAAAAAAAAAAAAAAAAAAAA==";
const KEY: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

pub(super) fn groups() -> Vec<Vec<Case>> {
    let devices = |count: usize, user: &str| json!({ "devices": vec![json!({ "user": user, "device": "d" }); count] });
    vec![vec![
        group("keyless"),
        within("keyless", "Encryption/ListGroupKeys", json!({}), Refused("NOT_ENCRYPTED")),
        within("no-keys", "Encryption/ListGroupKeys", json!({}), Refused("UNKNOWN_CONVERSATION")),
        within("keyless", "Encryption/ClaimKeyPackages", devices(1, "bob"), Refused("NOT_ENCRYPTED")),
        within("keyless", "Encryption/ClaimKeyPackages", devices(1, "a/b"), Refused("BAD_ID")),
        within("keyless", "Encryption/ClaimKeyPackages", devices(501, "bob"), Refused("TOO_MANY_DEVICES")),
        ("Encryption/GetKeys", json!({}), Fields(json!({ "keys": { "user": "ann", "userKey": null } }))),
        ("Encryption/GetKeys", json!({ "user": "bob" }), Fields(json!({ "keys": { "user": "bob", "devices": null } }))),
        ("Encryption/GetKeys", json!({ "user": "a/b" }), Refused("BAD_ID")),
        ("Encryption/ShareSecrets", json!({ "expectUserKey": KEY, "secrets": ID }), Refused("WRONG_USER_KEY")),
        ("Encryption/ShareSecrets", json!({ "secrets": "AAAA".repeat(342) }), Refused("BODY_TOO_LARGE")),
        ("Encryption/PutArchivePart", json!({ "id": ID, "data": ID }), Refused("WRONG_USER_KEY")),
        ("Encryption/PutArchivePart", json!({ "id": KEY, "data": ID }), Refused("MALFORMED")),
        ("Encryption/ListArchiveParts", json!({}), Fields(json!({ "parts": null, "next": null }))),
        ("Encryption/ListArchiveParts", json!({ "after": KEY }), Refused("MALFORMED")),
        ("Encryption/GetArchivePart", json!({ "id": ID }), Fields(json!({ "data": null }))),
        ("Encryption/GetArchivePart", json!({}), Refused("MALFORMED")),
        ("Encryption/ListResendNotices", json!({}), Fields(json!({ "conversations": null }))),
    ]]
}
