//! Holds a session's sends while the app's word filters and hook check them. Runs are checked concurrently, and are
//! proposed in the order in which they came.

use std::{future::pending, sync::Arc};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesOrdered};
use stentor_api::screening::Checks;
use stentor_proto::{
    ids::{ConversationId, ShardId},
    internal::SendRun,
    v1::Refusal,
};
use tokio::{sync::Semaphore, time::Instant};

/// Runs of one session that are checked at a time, so that one device cannot use up the node's calls of the hook.
const RUNS_AT_ONCE: usize = 4;

/// A run that counts as in flight and is not proposed yet.
pub(super) struct Run {
    pub(super) shard: ShardId,
    pub(super) conversation: ConversationId,
    pub(super) run: SendRun,
    /// The client's number of the first send. The run of a shared session has none.
    pub(super) send_no: u64,
    /// The refusals of single sends, with their places.
    pub(super) invalid: Vec<(usize, Refusal)>,
    pub(super) since: Instant,
}

/// Nearly all sessions have no run here, which must cost nothing.
#[derive(Default)]
pub(super) struct Screening(Option<Box<Queue>>);

struct Queue {
    runs: FuturesOrdered<BoxFuture<'static, Run>>,
    turns: Arc<Semaphore>,
}

impl Screening {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Without checks, the run only waits for those before it.
    pub(super) fn push(&mut self, checks: Option<Arc<Checks>>, mut held: Run) {
        let new = || Box::new(Queue { runs: FuturesOrdered::new(), turns: Arc::new(Semaphore::new(RUNS_AT_ONCE)) });
        let queue = self.0.get_or_insert_with(new);
        let turns = queue.turns.clone();
        queue.runs.push_back(Box::pin(async move {
            if let Some(checks) = checks {
                let _turn = turns.acquire().await;
                held.invalid.extend(checks.screen_run(held.conversation.as_str(), &mut held.run).await);
            }
            held
        }));
    }

    /// The oldest run, once it is checked. Cancel-safe.
    pub(super) async fn next(&mut self) -> Box<Run> {
        let Some(queue) = &mut self.0 else { return pending().await };
        let Some(run) = queue.runs.next().await else { return pending().await };
        self.0.take_if(|queue| queue.runs.is_empty());
        Box::new(run)
    }
}
