//! Cases for send numbers: gaps, retries and consumed numbers.

use serde_json::json;

use super::{
    Case,
    Told::{Fields, Refused},
    words::{again, group, seq, within},
};

pub(super) fn groups() -> Vec<Vec<Case>> {
    vec![numbers(), answered()]
}

fn numbers() -> Vec<Case> {
    let case = |send_no: u64, text: &str, told| {
        within("numbers", "Messages/Send", json!({ "sendNo": send_no, "text": text }), told)
    };
    let state = |last: &str| within("numbers", "Messages/GetSendState", json!({}), Fields(json!({ "last": last })));
    vec![
        group("numbers"),
        within("numbers", "Messages/GetSendState", json!({}), Fields(json!({ "last": null, "doneNo": null }))),
        case(2, "two", Refused("OUT_OF_ORDER")),
        case(1, "one", seq(3)),
        case(1, "one", again(3)),
        case(1, "another", Refused("SEND_NO_TAKEN")),
        case(3, "three", Refused("OUT_OF_ORDER")),
        state("1"),
        // A refusal for good uses the number up, and is its answer from then on.
        case(2, "", Refused("EMPTY_BODY")),
        case(2, "", Refused("EMPTY_BODY")),
        case(2, "two", Refused("SEND_NO_TAKEN")),
        case(3, "three", seq(4)),
        case(u64::MAX, "x", Refused("MALFORMED")),
        state("3"),
    ]
}

fn answered() -> Vec<Case> {
    let case = |send_no: u64, done_no: u64, told| {
        within("answered", "Messages/Send", json!({ "sendNo": send_no, "doneNo": done_no, "text": "x" }), told)
    };
    let keyed = |send_no: u64, told| {
        within("answered", "Messages/Send", json!({ "sendNo": send_no, "clientId": "k", "text": "once" }), told)
    };
    vec![
        group("answered"),
        case(1, 0, seq(3)),
        case(2, 2, Refused("MALFORMED")),
        case(2, 1, seq(4)),
        case(1, 0, Refused("DEDUP_WINDOW_PASSED")),
        case(2, 0, again(4)),
        within("answered", "Messages/GetSendState", json!({}), Fields(json!({ "last": "2", "doneNo": "1" }))),
        // The same message under two numbers is one event.
        keyed(3, seq(5)),
        keyed(4, again(5)),
        keyed(4, again(5)),
        case(5, 0, seq(6)),
    ]
}
