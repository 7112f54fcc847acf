//! Reads a shard's pending tasks by due time: those of the rows in memory, merged with the index on disk.

use std::collections::BTreeSet;

use stentor_engine::task::{Task, TaskKind};

use super::{ReadError, ShardReader, io_error};
use crate::{db::Db, indexes::task_index, shard::ShardCore};

impl ShardReader {
    /// The number of pending tasks.
    pub fn task_backlog(&self, kind: TaskKind) -> u64 {
        self.core.state.lock().cache.tasks.backlog[kind as usize].try_into().unwrap_or_default()
    }

    /// The earliest due time of a pending task. It can be that of a finished task until [`Self::due_tasks`] has read it.
    pub fn next_task_ms(&self, kind: TaskKind) -> Option<u64> {
        let cache = &self.core.state.lock().cache;
        let unwritten = cache.unwritten_tasks(kind, None, 1);
        unwritten.chain(&cache.tasks.first[kind as usize]).map(|task| task.due_ms).min()
    }

    /// The first `limit` tasks after `after` that are due at `now_ms`. A task that changes during the read may be missing
    /// or already finished.
    pub async fn due_tasks(
        &self,
        kind: TaskKind,
        after: Option<&Task>,
        now_ms: u64,
        limit: usize,
    ) -> Result<BTreeSet<Task>, ReadError> {
        self.indexed().await?;
        let is_due = |task: &&Task| task.due_ms <= now_ms;
        let (mut due, is_on_disk) = {
            let cache = &self.core.state.lock().cache;
            let due: BTreeSet<_> = cache.unwritten_tasks(kind, after, limit).filter(is_due).cloned().collect();
            (due, cache.tasks.first[kind as usize].as_ref().filter(is_due).is_some())
        };
        if is_on_disk {
            let after = after.cloned();
            due.extend(self.blocking(move |core, db| stored(core, db, kind, after, (now_ms, limit))).await?);
        }
        Ok(due.into_iter().take(limit).collect())
    }
}

/// The due entries whose rows have not changed since their checkpoint.
fn stored(
    core: &ShardCore,
    db: &Db,
    kind: TaskKind,
    after: Option<Task>,
    (now_ms, limit): (u64, usize),
) -> Result<Vec<Task>, ReadError> {
    let (first, generation) = {
        let cache = &core.state.lock().cache;
        (cache.tasks.first[kind as usize].clone(), cache.settled_generation())
    };
    let (mut tasks, from) = (Vec::new(), first.as_ref().max(after.as_ref()));
    let visit = |task: Task| {
        if after.as_ref() == Some(&task) || core.state.lock().cache.is_changed(&task.key) {
            return true;
        }
        let is_due = task.due_ms <= now_ms;
        tasks.push(task);
        is_due && tasks.len() < limit
    };
    task_index::read(&db.snapshot(), (core.shard, kind), from, visit).map_err(io_error)?;
    if after < first {
        core.state.lock().cache.advance_tasks(kind, tasks.first().cloned(), generation);
    }
    tasks.retain(|task| task.due_ms <= now_ms);
    Ok(tasks)
}
