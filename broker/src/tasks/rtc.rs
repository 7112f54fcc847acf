//! Fires the timers of calls: the ends of ringing and of leases, and the deletion of rooms in LiveKit.

use futures_util::future::join_all;
use stentor_engine::{conversation::rtc, rows::Row, task::Task};
use stentor_proto::ids::ConversationId;

use super::batch::Batch;

/// A deletion is retried for this long, so that the timers of a LiveKit that is gone for good do not pile up.
const DELETE_FOR_MS: u64 = 3_600_000;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let rows = batch.hosted.reader.rows(batch.tasks.iter().map(|task| task.key.clone()).collect()).await.ok()?;
    let fired: Vec<_> = batch.tasks.iter().zip(rows).map(|(task, row)| fire(batch, &conversation, task, row)).collect();
    join_all(fired).await;
    Some(())
}

async fn fire(batch: &Batch<'_>, conversation: &ConversationId, task: &Task, row: Option<Row>) -> Option<()> {
    let Some(Row::CallTimer(timer)) = row else { return None };
    if !timer.room.is_empty() && !delete_room(batch, &timer.room).await {
        if batch.node.time().reached_ms < task.due_ms.saturating_add(DELETE_FOR_MS) {
            return None;
        }
        tracing::warn!(event = "livekit_room_left", room = timer.room, "a room was not deleted for an hour; giving up");
    }
    let number = u64::from_be_bytes(*task.key.as_bytes().last_chunk()?);
    batch.propose(rtc::due(&batch.app, conversation, task.due_ms, number)).await.map(drop)
}

/// Whether the room is gone. A broker without the settings keeps the timer, since the next leader may have them.
async fn delete_room(batch: &Batch<'_>, room: &str) -> bool {
    let counters = &batch.node.metrics.rtc;
    let Some(livekit) = batch.node.services.media_servers.livekit() else {
        counters.livekit_failures.inc();
        tracing::warn!(
            event = "livekit_failed",
            "a room cannot be deleted: this broker's `[calls]` has no `livekit_url`"
        );
        return false;
    };
    let deleted = livekit.delete_room(room, batch.node.host.wall_ms()).await;
    deleted.map_err(|error| counters.livekit_failed(&error)).is_ok()
}
