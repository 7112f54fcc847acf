//! Cases for a bot's own methods, called by others. `cli/stentor/tests/tenants/bots.rs` has those with a bot's token.

use serde_json::json;

use super::{Case, Told::Refused};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![vec![
        ("Bots/GetMe", json!({}), Refused("NOT_A_BOT")),
        ("Bots/SetWebhook", json!({}), Refused("NOT_A_BOT")),
        ("admin:Bots/GetMe", json!({}), Refused("NOT_A_BOT")),
    ]]
}
