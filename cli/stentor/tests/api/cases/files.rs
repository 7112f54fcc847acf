//! Cases for the descriptions of files. Uploads need HTTP, so `file_http/access.rs` has the cases with real files.

use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let id = "0123456789abcdef0123456789abcdef";
    let case = |call, fields, told| within("files", call, fields, told);
    let none = || Fields(json!({ "files": null, "next": null }));
    vec![vec![
        group("files"),
        case("Files/Get", json!({ "ids": [id] }), none()),
        case("Files/Get", json!({ "ids": ["../x"] }), Refused("BAD_ID")),
        case("Files/Get", json!({ "ids": vec![id; 51] }), Refused("MALFORMED")),
        case("Files/Get", json!({ "ids": [id], "held": true }), Refused("ADMIN_ONLY")),
        case("Files/List", json!({ "kinds": ["FILE_KIND_PICTURE"], "limit": 4_000_000 }), none()),
        case("Files/List", json!({ "after": "x" }), Refused("MALFORMED")),
        case("bob:Messages/Send", json!({ "files": [id] }), Refused("UNKNOWN_FILE")),
    ]]
}
