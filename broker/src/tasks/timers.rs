//! Fires due timers: scheduled and vanishing messages. `apply` ignores a timer that has already fired.

use futures_util::future::join_all;
use stentor_engine::{command, task::Task};
use stentor_proto::ids::ConversationId;

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let fire = |task: &Task| {
        let no = u64::from_be_bytes(*task.key.as_bytes().last_chunk()?);
        Some(batch.propose(command::due(&batch.app, &conversation, task.due_ms, no)))
    };
    let fired: Vec<_> = batch.tasks.iter().filter_map(fire).collect();
    join_all(fired).await;
    Some(())
}
