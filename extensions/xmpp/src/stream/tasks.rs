//! The background tasks of a session's handlers. They hold the session, so they must be dropped with its driver.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};

use crate::session::Session;

pub(super) struct Tasks {
    session: Arc<Session>,
    running: FuturesUnordered<BoxFuture<'static, ()>>,
}

impl Tasks {
    pub(super) fn new(session: Arc<Session>) -> Self {
        Self { session, running: FuturesUnordered::new() }
    }

    /// True if a task has begun or ended.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> bool {
        let spawned = std::mem::take(&mut *self.session.tasks.lock());
        let mut has_progressed = !spawned.is_empty();
        self.running.extend(spawned);
        while self.running.poll_next_unpin(context) == Poll::Ready(Some(())) {
            has_progressed = true;
        }
        has_progressed
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        let spawned = std::mem::take(&mut *self.session.tasks.lock());
        drop(spawned);
    }
}
