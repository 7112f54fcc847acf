//! The library's one Tokio runtime. All work runs there, so that a caller's thread never encrypts or waits for a disk, and
//! a panic becomes an error.

use std::{
    panic::AssertUnwindSafe,
    pin::Pin,
    sync::LazyLock,
    task::{Context, Poll},
};

use futures_util::FutureExt;
use stentor_proto::reason::Reason;
use tokio::{
    runtime::{Builder, Runtime},
    task::JoinHandle,
};

use crate::error::{Failure, NativeError, Result};

static RUNTIME: LazyLock<std::io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(2).thread_name("stentor").enable_all().build());

fn runtime() -> Result<&'static Runtime> {
    RUNTIME.as_ref().map_err(|error| Reason::Internal.with(format!("no threads could be started: {error}")).into())
}

/// Work that ends midway may have queued a message already, so a retry could send it twice.
fn interrupted(cause: impl ToString) -> NativeError {
    NativeError::Failed { failure: Failure { outcome_unknown: true, ..Failure::local(Reason::Internal.code(), cause) } }
}

/// A running task, which is cancelled when this is dropped.
pub(crate) struct Task<T>(JoinHandle<Result<T>>);

impl<T: Send + 'static> Task<T> {
    pub(crate) fn spawn(work: impl Future<Output = Result<T>> + Send + 'static) -> Result<Self> {
        Ok(Self(runtime()?.spawn(work)))
    }

    pub(crate) fn cancel(&self) {
        self.0.abort();
    }
}

impl<T> Future for Task<T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll_unpin(cx).map(|joined| joined.unwrap_or_else(|error| Err(interrupted(error))))
    }
}

impl<T> Drop for Task<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Starts work that nobody waits for.
pub(crate) fn detach(work: impl Future<Output = ()> + Send + 'static) {
    if let Ok(runtime) = runtime() {
        runtime.spawn(work);
    }
}

/// Runs work to its end, also if the caller stops waiting. The first poll happens on the caller's thread, so that
/// concurrent calls from one thread keep their order.
pub(crate) async fn finish<T: Send + 'static>(work: impl Future<Output = Result<T>> + Send + 'static) -> Result<T> {
    let caught = AssertUnwindSafe(work).catch_unwind();
    let mut work = caught.map(|result| result.unwrap_or_else(|_| Err(interrupted("the library has panicked")))).boxed();
    let task = {
        let _context = runtime()?.enter();
        match (&mut work).now_or_never() {
            Some(result) => return result,
            None => tokio::spawn(work),
        }
    };
    task.await.unwrap_or_else(|error| Err(interrupted(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_becomes_an_error() {
        let panics = |is_late: bool| async move {
            if is_late {
                tokio::task::yield_now().await;
            }
            panic!("a bug")
        };
        let results: [Result<()>; 3] =
            [Task::spawn(panics(false)).unwrap().await, finish(panics(false)).await, finish(panics(true)).await];
        for failure in results.map(|result| result.unwrap_err().failure()) {
            assert_eq!(
                (failure.reason.as_str(), failure.retryable, failure.outcome_unknown),
                ("INTERNAL", false, true)
            );
        }
    }
}
