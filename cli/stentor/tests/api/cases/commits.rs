//! Cases for the group of a conversation in an app that forbids encryption. `../commits.rs` has those of an encrypted one.

use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let case = |call, fields, expected| within("unencrypted", call, fields, expected);
    let commit = json!({ "commit": { "reset": true }, "groupInfo": "AAAA" });
    vec![vec![
        group("unencrypted"),
        case("Encryption/Enable", json!({}), Refused("ENCRYPTION_FORBIDDEN")),
        case("bob:Encryption/Enable", json!({}), Refused("PERMISSION_DENIED")),
        case("Encryption/GetGroup", json!({}), Fields(json!({ "head": "2", "encryptedSeq": null }))),
        case("Encryption/Commit", commit, Refused("NOT_ENCRYPTED")),
        case("Encryption/Commit", json!({ "commit": { "reset": true } }), Refused("MALFORMED")),
        case("Encryption/Annotate", json!({ "seq": 1, "body": "AAAA" }), Refused("NOT_ENCRYPTED")),
        case("Encryption/Annotate", json!({ "seq": 1 }), Refused("EMPTY_BODY")),
        case("Encryption/GetWelcome", json!({ "epoch": 1 }), Refused("UNKNOWN_WELCOME")),
        case("Encryption/ConfirmWelcome", json!({ "epoch": 1 }), Fields(json!({}))),
    ]]
}
