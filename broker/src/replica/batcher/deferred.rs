//! The commands that wait for another command's entry: validates them, and lets a read wait for those of its user or conversation.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_control::defer;
use stentor_engine::key::Entity;
use stentor_flow::limits;
use stentor_proto::internal::{Command, command::Op};
use stentor_raft_store::ShardReader;
use tokio::{
    sync::{Notify, oneshot},
    time::timeout,
};

use super::reply::Reply;

/// A leader that cannot commit still serves reads.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(limits::DEFER_MS);

/// The unanswered deferred commands of one shard.
#[derive(Default)]
pub(crate) struct DeferredCommands {
    state: Mutex<State>,
    /// Tells the batcher that a read waits.
    pub(super) flush_requested: Notify,
}

#[derive(Default)]
struct State {
    /// By target and arrival. The reads that wait for a command continue when its senders are dropped.
    commands: BTreeMap<(Entity, u64), Vec<oneshot::Sender<()>>>,
    arrivals: u64,
}

/// Lets one command wait, and registers it until it is dropped.
pub(crate) struct Deferral {
    pub(super) wait_ms: u64,
    command: Command,
    key: (Entity, u64),
    registry: Arc<DeferredCommands>,
}

impl Deferral {
    /// See [`defer::may_wait`]. A gateway is told of cursor moves that may wait, and then sends their receipts.
    pub(super) fn validate(&self, reader: &ShardReader, reply: &Reply) -> Option<bool> {
        let may_wait = defer::may_wait(&self.command, &self.key.0, &|key| reader.cached_row(key))?;
        if may_wait && matches!(self.command.op, Some(Op::MoveCursors(_))) {
            reply.note_validated();
        }
        Some(may_wait)
    }
}

impl Drop for Deferral {
    fn drop(&mut self) {
        self.registry.state.lock().commands.remove(&self.key);
    }
}

impl DeferredCommands {
    /// `None` for a command that cannot wait.
    pub(crate) fn register(self: &Arc<Self>, command: Command, wait_ms: u32) -> Option<Box<Deferral>> {
        let target = defer::target(&command).filter(|_| wait_ms > 0)?;
        let mut state = self.state.lock();
        state.arrivals += 1;
        let key = (target, state.arrivals);
        state.commands.insert(key.clone(), Vec::new());
        Some(Box::new(Deferral { wait_ms: wait_ms.into(), command, key, registry: self.clone() }))
    }

    /// Has the deferred commands of these targets proposed, and waits for their outcomes.
    pub(crate) async fn flush(&self, targets: &[Entity]) {
        if let Some(answered) = self.watch_latest(targets) {
            self.flush_requested.notify_one();
            let _ = timeout(FLUSH_TIMEOUT, answered).await;
        }
    }

    fn watch_latest(&self, targets: &[Entity]) -> Option<oneshot::Receiver<()>> {
        let commands = &mut self.state.lock().commands;
        let latest = |it: &Entity| Some(commands.range((it.clone(), 0)..(it.clone(), u64::MAX)).next_back()?.0);
        let key = targets.iter().filter_map(latest).max_by_key(|(_, arrival)| *arrival)?.clone();
        let (reads, (sender, receiver)) = (commands.get_mut(&key)?, oneshot::channel());
        reads.retain(|read| !read.is_closed());
        reads.push(sender);
        Some(receiver)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt;
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_read_waits_only_for_earlier_commands_of_its_targets() {
        let (commands, ann) = (Arc::new(DeferredCommands::default()), [Entity::user("app", "ann")]);
        let op = Some(Op::MoveCursors(Default::default()));
        let command = Command { app: "app".into(), target: "ann".into(), op, ..Command::default() };
        let [first, second] = [0; 2].map(|_| commands.register(command.clone(), 500).unwrap());
        let others = [Entity::user("other", "ann"), Entity::conversation("app", "ann")];
        assert!(commands.flush(&others).now_or_never().is_some());
        assert!(commands.flush_requested.notified().now_or_never().is_none());
        let mut read = pin!(commands.flush(&ann));
        assert!(read.as_mut().now_or_never().is_none());
        assert!(commands.flush_requested.notified().now_or_never().is_some());
        let _later = commands.register(command.clone(), 500).unwrap();
        drop(first);
        assert!(read.as_mut().now_or_never().is_none());
        drop(second);
        assert!(read.now_or_never().is_some());
        let began = Instant::now();
        commands.flush(&ann).await;
        assert_eq!(began.elapsed(), FLUSH_TIMEOUT, "a command without an outcome holds a read no longer");
    }
}
