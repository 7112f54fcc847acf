//! Fires the reminders of calendar events.

use futures_util::future::join_all;
use stentor_engine::conversation::timers::reminder::remind;
use stentor_proto::ids::ConversationId;

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let mut fired = Vec::with_capacity(batch.tasks.len());
    for task in batch.tasks {
        let seq = u64::from_be_bytes(*task.key.as_bytes().last_chunk()?);
        fired.push(batch.propose(remind(&batch.app, &conversation, task.due_ms, seq)));
    }
    join_all(fired).await;
    Some(())
}
