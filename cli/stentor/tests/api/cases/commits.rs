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
    let copies = json!({ "user": "bob", "device": "d", "copies": [{ "seq": 1, "sealed": "AAAA" }] });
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
        case("Encryption/ListExpiredCommits", json!({}), Fields(json!({ "commits": null }))),
        case("Encryption/GetDeletion", json!({}), Fields(json!({ "deleted": null }))),
        case("Encryption/ReportMissing", json!({}), Refused("NOT_ENCRYPTED")),
        case("Encryption/ReportMissing", json!({ "missing": [{ "from": 2, "to": 1 }] }), Refused("MALFORMED")),
        case("Encryption/AskResend", json!({}), Refused("NOT_ENCRYPTED")),
        case("Encryption/AskResend", json!({ "wanted": [{ "sender": "bob" }] }), Refused("MALFORMED")),
        case("Encryption/ListResendRequests", json!({}), Fields(json!({ "requests": null }))),
        case("Encryption/PutCopies", copies, Refused("UNKNOWN_DEVICE")),
        case("Encryption/PutCopies", json!({ "user": "bob", "device": "d" }), Refused("MALFORMED")),
        case("Encryption/GetCopies", json!({}), Fields(json!({ "batches": null, "key": null }))),
    ]]
}
