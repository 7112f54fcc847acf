//! Adds up the status of webhooks and Kafka sinks from the feed's positions and the workers' notes in all shards.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use stentor_api::decisions::webhook::notes;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::DeliveryReport,
    v1::Refusal,
};
use tokio::time::{Instant, timeout_at};

use crate::service::api::Api;

const SHARDS_AT_ONCE: usize = 32;
/// Shards that have not answered by then count as unreachable.
const TIMEOUT: Duration = Duration::from_secs(4);

/// One report per consumer, in the order of `names`.
pub(super) async fn of(api: &Api, app: &AppId, names: &[String]) -> Result<Vec<DeliveryReport>, Refusal> {
    let (deadline, shards) = (Instant::now() + TIMEOUT, api.handlers().feed_shards()?);
    let asked: Vec<_> =
        shards.into_iter().map(|shard| timeout_at(deadline, Box::pin(in_shard(api, app, shard, names)))).collect();
    let answers: Vec<_> = stream::iter(asked).buffer_unordered(SHARDS_AT_ONCE).collect().await;
    let mut totals = vec![DeliveryReport::default(); names.len()];
    for answer in answers {
        match answer {
            Ok(Ok(reports)) => totals.iter_mut().zip(reports).for_each(|(total, report)| add(total, report)),
            _ => totals.iter_mut().for_each(|total| total.status.get_or_insert_default().unreachable_shards += 1),
        }
    }
    Ok(totals)
}

async fn in_shard(api: &Api, app: &AppId, shard: ShardId, names: &[String]) -> Result<Vec<DeliveryReport>, Refusal> {
    let (handlers, now_ms) = (api.handlers(), api.node.wall_ms());
    let (consumers, mut reports) = (handlers.list_consumers(app, shard).await?, Vec::new());
    for name in names {
        let consumer = consumers.iter().find(|it| it.name == *name).cloned().unwrap_or_default();
        let mut report = DeliveryReport::default();
        if consumer.notes > 0 {
            let note = handlers.list_notes(app, shard, name, notes::REPORT, b"", 1).await?.pop();
            report = note.and_then(|note| DeliveryReport::decode(note.value).ok()).unwrap_or_default();
        }
        let backlog_ms = if report.oldest_ms > 0 { now_ms.saturating_sub(report.oldest_ms) } else { 0 };
        let status = report.status.get_or_insert_default();
        (status.unread_entries, status.lag_ms) = (consumer.lag_entries, consumer.lag_ms.max(backlog_ms));
        // A paused webhook has not noticed it yet.
        if consumer.first > consumer.saved && status.expired_ms == 0 {
            status.expired_ms = now_ms;
        }
        reports.push(report);
    }
    Ok(reports)
}

fn add(total: &mut DeliveryReport, report: DeliveryReport) {
    total.gone_at_resume = total.gone_at_resume.max(report.gone_at_resume);
    let (sum, part) = (total.status.get_or_insert_default(), report.status.unwrap_or_default());
    sum.unread_entries += part.unread_entries;
    sum.pending_conversations += part.pending_conversations;
    sum.failing_conversations += part.failing_conversations;
    sum.deferred += part.deferred;
    sum.dead_letters += part.dead_letters;
    sum.lag_ms = sum.lag_ms.max(part.lag_ms);
    sum.last_success_ms = sum.last_success_ms.max(part.last_success_ms);
    sum.expired_ms = sum.expired_ms.max(part.expired_ms);
    if part.last_error_ms > sum.last_error_ms {
        (sum.last_error, sum.last_error_ms) = (part.last_error, part.last_error_ms);
    }
}
