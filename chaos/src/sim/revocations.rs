//! The workload for revocations. A revoked token is never accepted again, and its open session ends. With an upgrade, an
//! older release has stored the first revocation, which migrates about when the faults begin.

use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use stentor_client::{Client, ClientError, Create, Reason, Refusal};
use stentor_proto::v1::RevokeRequest;
use tokio::time::{Instant, sleep, timeout};

use super::{Cluster, background::connect};
use crate::{oracle::Device, workload::Dice};

/// The documented time in which a revocation reaches all gateways.
const DEADLINE: Duration = Duration::from_secs(5);
/// A silent device needs up to 40 s to detect that its gateway has crashed.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// With their delays, these attempts outlast the faults of a run.
const MAX_ATTEMPTS: usize = 120;
/// The users who are revoked before the faults, during them, and never.
const EARLY: &str = "early";
const LATE: [&str; 4] = ["late-0", "late-1", "late-2", "late-3"];
const SPARED: &str = "spared";

/// The sessions of one run.
pub(super) struct Revocations<'a> {
    cluster: &'a Cluster,
    late: Vec<Client>,
    spared: Client,
}

fn is_revoked(refusal: Option<&Refusal>) -> bool {
    refusal.is_some_and(|it| it.reason == Reason::TokenRevoked.code())
}

/// Retries at the brokers in turn.
async fn revoke(cluster: &Cluster, request: RevokeRequest) -> Result<(), String> {
    for attempt in 0..MAX_ATTEMPTS {
        if let Some((mut admin, request)) = cluster.admin(attempt % cluster.brokers(), request.clone())
            && let Ok(Ok(_)) = timeout(DEADLINE, Box::pin(admin.revoke(request))).await
        {
            return Ok(());
        }
        sleep(RETRY_DELAY).await;
    }
    Err("L: a token cannot be revoked".into())
}

pub(super) async fn revoke_early(cluster: &Cluster) -> Result<(), String> {
    revoke(cluster, RevokeRequest { user: EARLY.into(), ..RevokeRequest::default() }).await
}

async fn use_session(client: &Client) -> Result<(), ClientError> {
    let created = timeout(RECONNECT_TIMEOUT, client.create_conversation(Create::group([]))).await;
    created.map_err(|error| ClientError::Unknown(error.to_string()))?.map(drop)
}

impl<'a> Revocations<'a> {
    /// Revokes the first user and connects the others, before any fault.
    pub(super) async fn begin(cluster: &'a Cluster, is_upgraded: bool) -> Result<Self, String> {
        if !is_upgraded {
            revoke_early(cluster).await?;
            sleep(DEADLINE).await;
        }
        let late = try_join_all(LATE.into_iter().enumerate().map(|(n, name)| connect(cluster, name, n))).await;
        let spared = connect(cluster, SPARED, 0).await.map_err(|error| error.to_string())?;
        Ok(Self { cluster, late: late.map_err(|error| error.to_string())?, spared })
    }

    /// Revokes the others at random times, while the first keeps trying to connect. Returns the violations.
    pub(super) async fn run(&self, seed: u64, lasts: Duration) -> Vec<String> {
        let mut dice = Dice::new(seed).fork("revocations");
        let delays = LATE.map(|name| (name, Duration::from_millis(dice.below(lasts.as_millis() as u64))));
        let late = delays.into_iter().map(async |(name, delay)| {
            sleep(delay).await;
            // A broker whose clock is behind would spare the token if the request named its user.
            let token = self.cluster.token(&Device::new(name, "phone"), false).map_err(|error| error.to_string())?;
            revoke(self.cluster, RevokeRequest { token, ..RevokeRequest::default() }).await
        });
        let (late, early) = tokio::join!(join_all(late), self.stays_refused(Instant::now() + lasts + 2 * DEADLINE));
        late.into_iter().chain([early]).filter_map(Result::err).collect()
    }

    async fn stays_refused(&self, until: Instant) -> Result<(), String> {
        for gateway in (0..self.cluster.gateways()).cycle().take_while(|_| Instant::now() < until) {
            if connect(self.cluster, EARLY, gateway).await.is_ok() {
                return Err("revocation: a revoked user has connected".into());
            }
            sleep(RETRY_DELAY).await;
        }
        Ok(())
    }

    /// The violations after healing.
    pub(super) async fn settle(&self) -> Vec<String> {
        let deadline = Instant::now() + RECONNECT_TIMEOUT;
        while self.late.iter().any(|client| client.ended().is_none()) && Instant::now() < deadline {
            sleep(RETRY_DELAY).await;
        }
        sleep(DEADLINE).await;
        let mut broken = Vec::new();
        for (name, client) in LATE.into_iter().zip(&self.late) {
            let end = client.ended();
            broken.extend((!is_revoked(end)).then(|| format!("revocation: the session of {name} ends with {end:?}")));
        }
        for name in LATE.into_iter().chain([EARLY]) {
            for gateway in 0..self.cluster.gateways() {
                let error = connect(self.cluster, name, gateway).await.err();
                if !is_revoked(error.as_ref().and_then(ClientError::refusal)) {
                    broken.push(format!("revocation: a new session of {name} fails with {error:?}"));
                }
            }
        }
        broken.extend(use_session(&self.spared).await.err().map(|error| format!("L: a valid token gets {error}")));
        broken
    }
}

#[cfg(all(test, feature = "planted"))]
mod tests {
    use stentor_engine::planted::{Bug, plant};

    use crate::sim::{Plan, Schedule, run};

    #[test]
    fn a_revocation_that_is_lost_or_not_announced_is_found() {
        for (bug, upgrades) in [(Bug::JournalOmitsKey, false), (Bug::MigrationDropsRevocations, true)] {
            let schedule = Some(Schedule(Vec::new()));
            plant(Some(bug));
            let report = run(0, &Plan { schedule, ..Plan::of_revocations(upgrades) });
            plant(None);
            assert_eq!(report.broken(), ["revocation"], "{bug:?}: {report}");
        }
    }
}
