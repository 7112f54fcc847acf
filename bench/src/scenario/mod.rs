//! The load scenarios. Each prepares its users and conversations, runs while it is measured, and then verifies its
//! message counts. A run with wrong counts fails.

pub mod api;
pub mod connect;
mod crowd;
pub mod day;
pub mod fanout;
pub mod history;
pub mod idle;
mod lane;
pub mod live;
pub mod mixed;
pub mod presence;
pub mod resume;
pub mod send;
mod spread;
pub mod steady;
mod stop;
pub(crate) mod talk;
pub mod unary;
mod work;

use std::{sync::Arc, time::Duration};

use stentor_client::{Client, Incoming};
use tokio::{task::JoinSet, time::timeout};

pub(crate) use lane::SENT;
pub(crate) use stop::Stop;
pub use work::{Prepared, Work};

use crate::{BenchError, meter::Meters, workers::Stage};

/// What is under way must end so long after a load was told to stop: the SDK itself waits for a cluster for ever.
const ENDED_WITHIN: Duration = Duration::from_secs(120);
/// The same for a run that is interrupted.
const ABORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The tasks of a load; cut off when dropped.
pub(crate) struct Tasks<T>(JoinSet<T>);

impl<T: Send + 'static> Tasks<T> {
    /// Starts all.
    pub(crate) fn start<F: Future<Output = T> + Send + 'static>(tasks: impl IntoIterator<Item = F>) -> Self {
        Self(tasks.into_iter().collect())
    }

    /// Lets the stage measure them, then stops them and waits for their results.
    pub(crate) async fn measure(
        mut self,
        stage: &mut Stage,
        meters: &Arc<Meters>,
        stop: &Stop,
    ) -> Result<Vec<T>, BenchError> {
        let measured = stage.measure(meters).await;
        stop.now();
        stage.expect_tail(meters, stop);
        let error = tokio::select! {
            biased;
            error = stage.interrupted() => error,
            results = self.ended_within(ENDED_WITHIN) => return measured.and(results),
        };
        let _ = self.ended_within(ABORT_TIMEOUT).await;
        Err(error)
    }

    /// Waits for the end of all; what they gave, in no order. A cluster that has died answers nothing any more.
    pub(crate) async fn ended(mut self) -> Result<Vec<T>, BenchError> {
        self.ended_within(ENDED_WITHIN).await
    }

    async fn ended_within(&mut self, limit: Duration) -> Result<Vec<T>, BenchError> {
        let mut all = Vec::with_capacity(self.0.len());
        let ending = async {
            while let Some(ended) = self.0.join_next().await {
                all.push(ended.map_err(BenchError::cluster)?);
            }
            Ok(())
        };
        match timeout(limit, ending).await {
            Ok(ended) => ended.map(|()| all),
            Err(_) => {
                // The aborted tasks record what they leave unanswered.
                self.0.shutdown().await;
                Err(BenchError::Late("the answer to the last message".into()))
            }
        }
    }
}

/// Skips what a device receives until `what` comes.
pub(crate) async fn arrives(
    client: &Client,
    what: &str,
    within: Duration,
    is_it: impl Fn(&Incoming) -> bool,
) -> Result<(), BenchError> {
    let comes = async {
        while let Some(incoming) = client.next().await {
            if is_it(&incoming) {
                return Ok(());
            }
        }
        Err(BenchError::Late("the end of a session".into()))
    };
    timeout(within, comes).await.map_err(|_| BenchError::Late(what.into()))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tasks_that_do_not_end_are_told_and_cut_off() {
        let ended = Tasks::start([1, 2].map(|n| async move { n })).ended().await.unwrap();
        assert_eq!(ended.iter().sum::<i32>(), 3);
        let held = Arc::new(());
        let other = Arc::clone(&held);
        let never = Tasks::start([async move {
            let _held = other;
            std::future::pending::<()>().await;
        }]);
        assert!(matches!(never.ended().await, Err(BenchError::Late(_))));
        tokio::task::yield_now().await;
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
