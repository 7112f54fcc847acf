//! Refusals of the methods of mini-apps. `web/tests/mini-apps.spec.ts` has the cases with a bot.

use serde_json::json;

use super::{
    Case,
    Told::Refused,
    words::{group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let launch = |fields, reason| within("mini-apps", "Bots/LaunchMiniApp", fields, Refused(reason));
    let result = |fields, reason| within("mini-apps", "Bots/SendMiniAppResult", fields, Refused(reason));
    let url = "https://app.example";
    vec![vec![
        group("mini-apps"),
        within("mini-apps", "Messages/Send", json!({ "text": "not of a bot" }), seq(3)),
        launch(json!({ "seq": 3, "url": url }), "UNKNOWN_BOT"),
        launch(json!({ "seq": 2, "url": url }), "UNKNOWN_EVENT"),
        launch(json!({ "seq": 3, "url": url, "language": "en US" }), "MALFORMED"),
        result(json!({ "seq": 3, "url": url, "data": "1" }), "UNKNOWN_BOT"),
        result(json!({ "seq": 3, "url": url }), "EMPTY_BODY"),
        result(json!({ "seq": 3, "url": url, "data": "x".repeat(4_097) }), "BODY_TOO_LARGE"),
    ]]
}
