//! Cases for the methods around a bot's inbox, in an app without bots. `cli/stentor/tests/bot_inbox/` has those with a bot.

use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let case = |call, fields, expected| within("botless", call, fields, expected);
    let buttons = |json: &str| json!({ "text": "x", "fields": { "stentor.buttons": json } });
    vec![vec![
        group("botless"),
        case("Bots/ListInConversation", json!({}), Fields(json!({ "bots": null }))),
        case("Messages/Send", buttons(r#"{"rows":[[{"text":"x","data":"1"}]]}"#), seq(3)),
        case("Messages/Send", buttons(r#"{"rows":[[{"text":"x","url":"javascript:1"}]]}"#), Refused("BAD_FIELDS")),
        case("Bots/PressButton", json!({ "seq": 3, "data": "1" }), Refused("UNKNOWN_BOT")),
        case("Bots/PressButton", json!({ "seq": 0, "data": "1" }), Refused("UNKNOWN_EVENT")),
        case("Bots/Invoke", json!({ "bot": "bob", "text": "/go" }), Refused("UNKNOWN_BOT")),
        case("Bots/Invoke", json!({ "bot": "bob", "text": "go" }), Refused("MALFORMED")),
        case("Bots/Invoke", json!({ "bot": "bob", "text": "/".repeat(4_097) }), Refused("BODY_TOO_LARGE")),
        case("Bots/Answer", json!({ "user": "bob" }), Refused("NOT_A_BOT")),
        case("Bots/StreamText", json!({ "stream": "s" }), Refused("NOT_A_BOT")),
        ("Bots/GetUpdates", json!({}), Refused("NOT_A_BOT")),
        ("Bots/SetCommands", json!({}), Refused("NOT_A_BOT")),
        ("Bots/ResolveNumber", json!({ "number": 1 }), Refused("NOT_A_BOT")),
    ]]
}
