//! The upgrade of a cluster that is below the oldest supported apply level: all brokers stop, and start as this release.

use std::time::Duration;

use stentor_transport::sim::Death;
use tokio::time::sleep;

use super::Cluster;
use crate::{
    sim::{Plan, revocations},
    workload::Dice,
};

/// Each start and crash follows the one before within this time. An election and the raise take about as long.
const STEP_MS: u64 = 3_000;

impl Cluster {
    /// The brokers return one after the other, and one loses power again while the level may be rising.
    pub(super) async fn upgrade(&self, seed: u64, plan: &Plan) -> Result<(), String> {
        self.ready(Duration::from_secs(60)).await?;
        if plan.revocations {
            revocations::revoke_early(self).await?;
        }
        for n in 0..plan.brokers {
            self.crash_broker(n, Death::Power);
            self.0.brokers.lock()[n].is_old = false;
        }
        let mut dice = Dice::new(seed).fork("upgrade");
        let victim = dice.below(plan.brokers as u64) as usize;
        for n in 0..plan.brokers {
            sleep(Duration::from_millis(100 + dice.below(STEP_MS))).await;
            self.start_broker(n).await;
        }
        sleep(Duration::from_millis(dice.below(STEP_MS))).await;
        self.crash_broker(victim, Death::Power);
        sleep(Duration::from_millis(100 + dice.below(STEP_MS))).await;
        self.start_broker(victim).await;
        Ok(())
    }
}
