//! Replaces a wrong clock. Warns of it, and of deletions that wait for the brokers' clocks to agree.

use std::{sync::Arc, time::Duration};

use crate::{base::clocks::TOLERANCE_MS, node::Node};

const INTERVAL: Duration = Duration::from_secs(1);
/// A warning is repeated after this many checks.
const REPEAT_CHECKS: u64 = 60;
/// Agreement is missing for a moment after each start, so only the check with this number warns.
const DISAGREED_CHECKS: u64 = 5;

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    let (mut wrong, mut disagreed) = (0, 0);
    loop {
        tokio::time::sleep(INTERVAL).await;
        let (own_ms, time) = (node.host.machine_ms(), node.time());
        if time.is_agreed {
            node.host.set_cluster_time(time.now_ms);
        }
        let off_ms = own_ms.abs_diff(time.now_ms);
        wrong = if off_ms > TOLERANCE_MS { wrong + 1 } else { 0 };
        disagreed = if time.is_agreed || node.meta.view().is_none() { 0 } else { disagreed + 1 };
        if wrong % REPEAT_CHECKS == 1 {
            let which = if own_ms > time.now_ms { "ahead of" } else { "behind" };
            tracing::warn!(
                event = "clock_off",
                broker = %node.broker,
                off_ms,
                "this broker's clock is {which} those of the others"
            );
        }
        if disagreed % REPEAT_CHECKS == DISAGREED_CHECKS {
            tracing::warn!(
                event = "deletions_wait",
                broker = %node.broker,
                "no two clocks agree: retention and timers wait until a second broker's clock has reached their time"
            );
        }
    }
}
