//! What a task handler receives: due tasks of one conversation or user, and the means to read rows and propose commands.

use stentor_engine::{command, effect::Outcome, rows::Row, task::Task};
use stentor_proto::{Bytes, ids::AppId, internal::Command};

use crate::{
    node::{Node, router},
    replica::shard::HostedShard,
};

/// Tasks of one kind, earliest first. A handler returns `None` to give up early; what it leaves pending is retried.
pub(super) struct Batch<'a> {
    pub(super) node: &'a Node,
    pub(super) hosted: &'a HostedShard,
    pub(super) app: AppId,
    /// The conversation or user.
    pub(super) id: &'a [u8],
    pub(super) tasks: &'a [Task],
}

impl Batch<'_> {
    /// The sub key and current row of each task that still exists.
    pub(super) async fn rows(&self) -> Option<Vec<(Bytes, Row)>> {
        let rows = self.hosted.reader.rows(self.tasks.iter().map(|task| task.key.clone()).collect()).await.ok()?;
        Some(self.tasks.iter().zip(rows).filter_map(|(task, row)| Some((task.key.name().sub, row?))).collect())
    }

    /// Proposes a command to the shard of its target. `None` unless the outcome is final.
    pub(super) async fn propose(&self, command: Command) -> Option<Outcome> {
        // After a split the task is the child's, and the rows that were read here may be incomplete.
        if !self.hosted.has(self.app.as_str(), str::from_utf8(self.id).ok()?) {
            return None;
        }
        let shard =
            self.node.meta.view()?.slots.shard_of_id(self.app.as_str(), str::from_utf8(&command.target).ok()?)?;
        let outcome = router::propose(self.node, shard, command::encode(&command)).await;
        let outcome = outcome.inspect_err(|refusal| tracing::debug!(%shard, reason = refusal.reason, "a task failed"));
        outcome.ok().filter(|outcome| !matches!(outcome, Outcome::Refused { reason, .. } if reason.retryable()))
    }
}
