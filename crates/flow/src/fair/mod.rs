//! Fair sharing of a node's resources, first between apps and then between the users of an app
//! (docs/internals/architecture.md, "Queues").

mod queue;
mod quota;
mod round_robin;
#[cfg(test)]
mod tests;

use std::sync::Arc;

pub use self::{
    queue::{FairQueue, JobId, QueueLimits},
    quota::Quota,
    round_robin::RoundRobin,
};

/// Who is charged for a piece of work.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Owner {
    app: Arc<str>,
    user: Arc<str>,
}

impl Owner {
    /// A user of an app. The names need not be valid ids.
    pub fn new(app: &str, user: &str) -> Self {
        Self { app: app.into(), user: user.into() }
    }
}
