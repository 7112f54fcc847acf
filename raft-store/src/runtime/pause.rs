//! Freezes the tasks of one simulated broker, as SIGSTOP freezes a process. Time goes on meanwhile.

use std::{
    cell::RefCell,
    future::poll_fn,
    sync::Arc,
    task::{Poll, Waker},
};

use futures_util::future::Either;
use parking_lot::Mutex;

thread_local! {
    /// The switch of the task that is being polled.
    static CURRENT: RefCell<Option<Pause>> = const { RefCell::new(None) };
}

/// The switch of one broker's tasks. While it is on, it holds their wakers.
#[derive(Debug, Clone, Default)]
pub struct Pause(Arc<Mutex<Option<Vec<Waker>>>>);

impl Pause {
    /// Freezes the tasks.
    pub fn freeze(&self) {
        self.0.lock().get_or_insert_default();
    }

    /// Lets them continue.
    pub fn resume(&self) {
        let wakers = self.0.lock().take();
        wakers.into_iter().flatten().for_each(Waker::wake);
    }

    /// The switch of the calling task; `None` outside of a simulation.
    pub fn current() -> Option<Self> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Puts a task under a switch, and with it what the store and openraft spawn from there.
    pub fn control<F: Future>(pause: Option<Self>, task: F) -> impl Future<Output = F::Output> {
        let Some(pause) = pause else { return Either::Left(task) };
        let mut task = Box::pin(task);
        Either::Right(poll_fn(move |context| {
            if let Some(wakers) = &mut *pause.0.lock() {
                wakers.push(context.waker().clone());
                return Poll::Pending;
            }
            let outer = CURRENT.replace(Some(pause.clone()));
            let polled = task.as_mut().poll(context);
            CURRENT.set(outer);
            polled
        }))
    }
}
