//! Prints webhooks, their status and their dead letters.

use serde_json::{Value, json};
use stentor_cli_core::{event_line::moment, failure::Failure, output::Output};
use stentor_proto::v1::{DeadLetter, DeliveryFilter, DeliveryStatus, Webhook};

/// `WEBHOOK_STATE_ACTIVE` becomes `active`.
fn last_word(name: &str) -> String {
    name.rsplit('_').next().unwrap_or_default().to_lowercase()
}

pub(super) fn filter_value(filter: Option<DeliveryFilter>) -> Value {
    let filter = filter.unwrap_or_default();
    let kinds: Vec<String> = filter.conversation_kinds().map(|kind| last_word(kind.as_str_name())).collect();
    json!({ "types": filter.types, "prefix": filter.conversation_prefix, "kinds": kinds })
}

pub(super) fn status_value(status: &DeliveryStatus) -> Value {
    json!({
        "unread_entries": status.unread_entries, "lag_ms": status.lag_ms,
        "pending_conversations": status.pending_conversations, "failing_conversations": status.failing_conversations,
        "dead_letters": status.dead_letters, "last_success_ms": status.last_success_ms, "last_error": status.last_error,
        "last_error_ms": status.last_error_ms, "expired_ms": status.expired_ms,
        "unreachable_shards": status.unreachable_shards, "deferred": status.deferred,
    })
}

pub(super) fn webhook_value(webhook: &Webhook) -> Value {
    let settings = webhook.settings.clone().unwrap_or_default();
    json!({
        "id": webhook.id, "url": settings.url(), "description": settings.description(),
        "state": last_word(webhook.state().as_str_name()), "filter": filter_value(settings.filter.clone()),
        "with_text": settings.with_text(), "retry_for_ms": settings.retry_for_ms(), "timeout_ms": settings.timeout_ms(),
        "max_in_flight": settings.max_in_flight(), "created_ms": webhook.created_ms,
        "max_batch": settings.max_batch().max(1), "strict_order": settings.strict_order(),
        "old_secret_until_ms": webhook.old_secret_until_ms, "status": webhook.status.as_ref().map(status_value),
    })
}

pub(super) fn lag(status: &DeliveryStatus) -> String {
    format!("{} s", status.lag_ms / 1_000)
}

pub(super) fn last_error(status: &DeliveryStatus) -> String {
    if status.last_error_ms == 0 {
        String::new()
    } else {
        format!("{} {}", moment(status.last_error_ms), status.last_error)
    }
}

/// Says on stderr what the figures cannot.
pub(super) fn warn(name: &str, status: &DeliveryStatus, output: Output) {
    if status.expired_ms > 0 {
        let time = moment(status.expired_ms);
        output.news(&format!("warning: {name} has missed events that expired from the feed (FEED_EXPIRED, {time})"));
    }
    if status.deferred > 0 {
        output.news(&format!("warning: {name} has refused events, which are retried ({} deferred)", status.deferred));
    }
    if status.unreachable_shards > 0 {
        output.news(&format!("warning: the status of {name} lacks {} shards", status.unreachable_shards));
    }
}

pub(super) fn webhooks(all: &[Webhook], output: Output) -> Result<(), Failure> {
    if output.json() {
        return all.iter().try_for_each(|webhook| output.value(&webhook_value(webhook)));
    }
    let rows = all.iter().map(|webhook| {
        let (settings, status) =
            (webhook.settings.clone().unwrap_or_default(), webhook.status.clone().unwrap_or_default());
        warn(&webhook.id, &status, output);
        let (failing, dead) = (status.failing_conversations.to_string(), status.dead_letters.to_string());
        let state = last_word(webhook.state().as_str_name());
        vec![webhook.id.clone(), settings.url().to_owned(), state, lag(&status), failing, dead, last_error(&status)]
    });
    output.table(&["id", "url", "state", "lag", "failing", "dead letters", "last error"], rows)
}

pub(super) fn dead_letters(all: &[DeadLetter], output: Output) -> Result<(), Failure> {
    let kind = |letter: &DeadLetter| last_word(letter.kind().as_str_name());
    if output.json() {
        return all.iter().try_for_each(|it| {
            output.value(&json!({
                "id": it.id, "conversation": it.conversation, "kind": kind(it), "from_seq": it.from_seq,
                "to_seq": it.to_seq, "failed_ms": it.failed_ms, "error": it.error,
            }))
        });
    }
    let rows = all.iter().map(|it| {
        let seqs = format!("{}-{}", it.from_seq, it.to_seq);
        vec![it.id.clone(), it.conversation.clone(), kind(it), seqs, moment(it.failed_ms), it.error.clone()]
    });
    output.table(&["id", "conversation", "kind", "seqs", "last attempt", "error"], rows)
}
