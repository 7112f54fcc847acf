//! Cases for what a user can report. `cli/stentor/tests/tenants/reports.rs` has the review.

use serde_json::{Value, json};

use super::{
    Case,
    Told::{self, Fields, Refused},
    words::{group, seq, within},
};

fn report(mut fields: Value, told: Told) -> Case {
    fields["category"] = "REPORT_CATEGORY_SPAM".into();
    within("reports", "Moderation/Report", fields, told)
}

pub(super) fn groups() -> Vec<Vec<Case>> {
    let (case, done) = (|call, fields, told| within("reports", call, fields, told), || Fields(json!({})));
    vec![vec![
        group("reports"),
        case("bob:Messages/Send", json!({ "text": "buy now" }), seq(3)),
        case("admin:Messages/Send", json!({ "text": "gone" }), seq(4)),
        case("admin:Messages/Delete", json!({ "seq": 4 }), seq(5)),
        report(json!({ "seq": 3, "comment": "again" }), done()),
        report(json!({ "seq": 3 }), done()),
        report(json!({ "user": "bob" }), done()),
        report(json!({ "seq": 4 }), Refused("UNKNOWN_EVENT")),
        report(json!({ "seq": 99 }), Refused("UNKNOWN_EVENT")),
        report(json!({ "seq": 2 }), Refused("BAD_KIND")),
        report(json!({ "seq": 3, "user": "bob" }), Refused("MALFORMED")),
        report(json!({ "user": "ann" }), Refused("MALFORMED")),
        report(json!({ "user": "a/b" }), Refused("BAD_ID")),
        report(json!({ "seq": 3, "comment": "x".repeat(1_025) }), Refused("MALFORMED")),
        case("Moderation/Report", json!({ "seq": 3 }), Refused("MALFORMED")),
        case("bob:Moderation/Report", json!({ "seq": 3, "category": "REPORT_CATEGORY_SPAM" }), Refused("MALFORMED")),
        ("Moderation/Report", json!({ "category": "REPORT_CATEGORY_SPAM" }), Refused("MALFORMED")),
    ]]
}
