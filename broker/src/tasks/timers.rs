//! Fires due timers: scheduled and vanishing messages. `apply` ignores a timer that has already fired.

use futures_util::future::join_all;
use stentor_engine::{command, key::RowKey, rows::Row, task::Task};
use stentor_proto::ids::ConversationId;

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let suspended = of_suspended_authors(batch).await?;
    let fire = |task: &Task| {
        let no = u64::from_be_bytes(*task.key.as_bytes().last_chunk()?);
        let due = if suspended.contains(&task.key) { command::due_while_suspended } else { command::due };
        Some(batch.propose(due(&batch.app, &conversation, task.due_ms, no)))
    };
    let fired: Vec<_> = batch.tasks.iter().filter_map(fire).collect();
    join_all(fired).await;
    Some(())
}

/// The tasks that would send a message of a suspended user.
async fn of_suspended_authors(batch: &Batch<'_>) -> Option<Vec<RowKey>> {
    let (view, app, now_ms) = (batch.node.meta.view()?, batch.app.as_str(), batch.node.wall_ms());
    if !view.suspensions.contains_key(app.as_bytes()) {
        return Some(Vec::new());
    }
    let keys: Vec<RowKey> = batch.tasks.iter().map(|task| task.key.clone()).collect();
    let rows = batch.hosted.reader.rows(keys.clone()).await.ok()?;
    let is_suspended = |row: &Option<Row>| {
        let Some(Row::Due(due)) = row else { return false };
        let author = due.actor.as_ref().filter(|_| due.item.is_some()).and_then(|it| str::from_utf8(&it.user).ok());
        author.is_some_and(|author| view.suspension(app, author, now_ms).is_some())
    };
    Some(keys.into_iter().zip(&rows).filter(|(_, row)| is_suspended(row)).map(|(key, _)| key).collect())
}
