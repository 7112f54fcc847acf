//! Cases for payments in an app without a provider. `web/tests/payments.spec.ts` has those with one.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    let case = |call, fields, expected| within("payments", call, fields, expected);
    let invoice = json!({ "title": "Tea", "currency": "EUR", "prices": [{ "label": "Tea", "amount": 1 }] });
    let body = BASE64_STANDARD.encode(invoice.to_string());
    let invoice = json!({ "contentType": "application/vnd.stentor.invoice+json", "body": body });
    vec![vec![
        group("payments"),
        case("Messages/Send", json!({ "text": "no invoice" }), seq(3)),
        case("Messages/Send", invoice, Refused("PERMISSION_DENIED")),
        case("Payments/Checkout", json!({ "seq": 3 }), Refused("BAD_KIND")),
        case("Payments/Checkout", json!({ "seq": 9 }), Refused("UNKNOWN_EVENT")),
        case("Payments/Confirm", json!({ "payment": "3-0000000000000000-0" }), Refused("UNKNOWN_PAYMENT")),
        case("Payments/Confirm", json!({ "payment": "" }), Refused("UNKNOWN_PAYMENT")),
        case("Payments/List", json!({ "seq": 3 }), Fields(json!({ "payments": null, "closed": null }))),
        case("Payments/List", json!({ "seq": 3, "after": "x" }), Refused("MALFORMED")),
        case("Payments/List", json!({ "seq": 9 }), Refused("UNKNOWN_EVENT")),
    ]]
}
