//! Lets any number of connections share the CPU time of a few. The runtime polls ready tasks in turn, so a flood on
//! 1,000 connections would otherwise get 1,000 turns before each step of another caller's request.

use std::{pin::Pin, sync::Arc, task::Poll};

use futures_util::{pending, poll};
use tokio::{runtime::Handle, sync::Semaphore, task::yield_now};

/// How many of these connections each serving thread polls before it polls every other ready task.
const TURNS_PER_THREAD: usize = 2;

/// The queue of a port's connections with low priority; clones share it. They use all time that others leave.
#[derive(Clone)]
pub(crate) struct LowPriority(Arc<Semaphore>);

impl LowPriority {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(TURNS_PER_THREAD * Handle::current().metrics().num_workers())))
    }

    /// Runs `connection`. While `is_low` holds, each poll waits in the queue.
    pub(crate) async fn run<F: Future>(&self, mut connection: Pin<&mut F>, is_low: impl Fn() -> bool) -> F::Output {
        loop {
            let mut turn = None;
            if is_low() {
                turn = self.0.acquire().await.ok();
                yield_now().await;
            }
            if let Poll::Ready(output) = poll!(&mut connection) {
                return output;
            }
            drop(turn);
            pending!();
        }
    }
}
