//! `stentor admin retention` and `erase-user`. An erasure fails while a legal hold keeps any of the user's data.

use std::time::Duration;

use serde_json::json;
use stentor_cli_core::{args::ContextArgs, event_line::span, failure::Failure, output::Output, text::one_line};
use stentor_proto::{
    ids::UserId,
    method::admin,
    reason::Reason,
    v1::{EraseUserRequest, EraseUserResponse, RetentionRequest},
};

/// Sets the app's retention if one is given, and prints it.
pub(super) async fn retention(context: &ContextArgs, time: Option<Duration>, output: Output) -> Result<(), Failure> {
    let (api, request) =
        (super::api(context)?, RetentionRequest { retention_ms: time.map(|time| time.as_millis() as u64) });
    match api.call::<admin::Retention>(request).await?.retention_ms {
        ms if output.json() => output.value(&json!({ "retention_ms": ms })),
        0 => output.text("events are kept for good"),
        ms => output.text(&format!("events are kept for {}", span(ms))),
    }
}

/// Erases a user, and prints the report.
pub(super) async fn user(context: &ContextArgs, user: String, output: Output) -> Result<(), Failure> {
    UserId::new(&user)?;
    let (api, mut report) = (super::api(context)?, EraseUserResponse::default());
    let mut request = EraseUserRequest { user, ..EraseUserRequest::default() };
    loop {
        let part = api.call::<admin::EraseUser>(request.clone()).await?;
        request.after = part.next.clone();
        report.add(part);
        if request.after.is_empty() {
            break;
        }
    }
    print(&request.user, &report, output)?;
    output.flush()?;
    match report.held.is_empty() {
        true => Ok(()),
        false => Err(Failure::Refused(Reason::LegalHold.with("erase the user again when the holds have ended"))),
    }
}

fn print(user: &str, report: &EraseUserResponse, output: Output) -> Result<(), Failure> {
    let EraseUserResponse { conversations, messages, events, rows, held, direct, .. } = report;
    if output.json() {
        return output.value(&json!({
            "user": user, "conversations": conversations, "messages": messages, "events": events, "rows": rows,
            "held": held, "direct": direct,
        }));
    }
    output
        .text(&format!("conversations: {conversations}, messages: {messages}, other events: {events}, rows: {rows}"))?;
    held.iter().try_for_each(|id| output.text(&format!("kept by a legal hold: {}", one_line(id))))?;
    direct.iter().try_for_each(|id| output.text(&format!("the name stays in the id {}", one_line(id))))
}
