//! The queues that searches share.

use std::sync::LazyLock;

use stentor_queue::{QueueLimits, WorkQueue};

/// Whole searches of a node, with their reads from the index and the brokers. They wait within their call's timeout.
pub(crate) const SEARCHES: QueueLimits =
    QueueLimits { capacity: 40, per_app: 32, per_user: 2, waiting: 1_024, waiting_per_user: 128 };

/// The CPU work of the running searches in this process. [`SEARCHES`] bounds how many wait.
pub(crate) static THREADS: LazyLock<WorkQueue> = LazyLock::new(|| {
    let limits = QueueLimits { capacity: 4, per_app: 4, per_user: 1, waiting: 256, waiting_per_user: 256 };
    WorkQueue::new("searches", limits)
});
