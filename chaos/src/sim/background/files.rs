//! The background workload for files and legal holds. It calls a gateway's handlers as the upload routes and the sweeper do.
//! The file store uses real disks and threads, so files have rows but no bytes here.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use stentor_client::{Client, ConversationId, Message};
use stentor_gateway::Handlers;
use stentor_proto::v1::{File, HoldRequest, Refusal};
use stentor_transport::token::Claims;
use tokio::time::{sleep, timeout};

use super::{Cluster, LIFETIME, OWNER, RETRY_DELAY, call, user};
use crate::{oracle::Outcome, workload::Dice};

/// With their delays, these attempts outlast the faults of a run.
const MAX_ATTEMPTS: usize = 120;

/// A group with three files: one stays, one is never sent, and one is deleted under a legal hold.
pub(super) struct Files<'a> {
    cluster: &'a Cluster,
    group: ConversationId,
    owner: Claims,
    /// For each file's id, whether its row must exist in the end.
    expected: Mutex<BTreeMap<String, bool>>,
    violations: Mutex<Vec<String>>,
}

impl<'a> Files<'a> {
    pub(super) fn new(cluster: &'a Cluster, group: ConversationId) -> Self {
        let owner = Claims { app: Cluster::app(), user: user(OWNER), device: None, admin: false, expires_s: 0 };
        Self { cluster, group, owner, expected: Mutex::default(), violations: Mutex::default() }
    }

    pub(super) async fn run(&self, client: &Client, mut dice: Dice) {
        let keep = Box::pin(self.keep_and_cancel(client, dice.fork("keep")));
        let (kept, deleted) = tokio::join!(keep, Box::pin(self.delete_under_hold(client, dice.fork("hold"))));
        self.violations.lock().extend(kept.err().into_iter().chain(deleted.err()));
    }

    async fn keep_and_cancel(&self, client: &Client, mut dice: Dice) -> Result<(), String> {
        let id = self.upload("kept").await?;
        self.expected.lock().insert(id.clone(), true);
        call(&mut dice, 12_000, client.send_files(&self.group, Message::text("kept"), vec![id])).await;
        let id = self.upload("cancelled").await?;
        self.at_gateway("removal", async |api| api.remove_upload(&self.owner, self.group.as_str(), &id).await).await?;
        self.expected.lock().insert(id, false);
        Ok(())
    }

    async fn delete_under_hold(&self, client: &Client, mut dice: Dice) -> Result<(), String> {
        sleep(RETRY_DELAY * dice.below(12) as u32).await;
        let ids = [self.upload("held").await?];
        let sent = call(&mut dice, 3_000, client.send_files(&self.group, Message::text("held"), ids.to_vec())).await;
        let Outcome::Acknowledged(sent) = sent else { return Ok(()) };
        self.set_hold(true).await?;
        let deleted = call(&mut dice, 3_000, client.delete(&self.group, sent.seq)).await;
        let Outcome::Acknowledged(_) = deleted else { return Ok(()) };
        self.expected.lock().insert(ids[0].clone(), false);
        let readable = call(&mut dice, 3_000, client.files(&self.group, &ids)).await;
        if matches!(readable, Outcome::Acknowledged(files) if !files.is_empty()) {
            return Err("hold: a user can read the file of a deleted message".into());
        }
        if self.existing(&ids).await?.is_empty() {
            return Err("hold: a file was removed under a legal hold".into());
        }
        self.set_hold(false).await
    }

    /// The rules that do not hold yet.
    pub(super) async fn broken(&self) -> Vec<String> {
        let mut broken = self.violations.lock().clone();
        broken.extend(self.check_rows().await.err());
        broken
    }

    async fn check_rows(&self) -> Result<(), String> {
        // An attempt to place the hold that timed out may have been applied after the release.
        self.set_hold(false).await?;
        let expected = self.expected.lock().clone();
        let existing = self.existing(&expected.keys().cloned().collect::<Vec<_>>()).await?;
        match expected.into_iter().find(|(id, stays)| existing.contains(id) != *stays) {
            Some((id, true)) => Err(format!("file: {id} is lost")),
            Some((id, false)) => Err(format!("file: {id} was not removed")),
            None => Ok(()),
        }
    }

    /// Creates and completes an upload, and returns its id. The name is also the idempotency key.
    async fn upload(&self, name: &str) -> Result<String, String> {
        let (owner, group) = (&self.owner, self.group.as_str());
        let mut file = File { name: name.to_owned(), size: 9, ..File::default() };
        let id =
            self.at_gateway("upload", async |api| api.register_file(owner, group, file.clone(), name).await).await?;
        file.id.clone_from(&id);
        self.at_gateway("completion", async |api| api.complete_file(owner, group, file.clone()).await).await?;
        Ok(id)
    }

    /// The files whose bytes the sweeper would keep.
    async fn existing(&self, ids: &[String]) -> Result<Vec<String>, String> {
        self.at_gateway("lookup", async |api| api.existing_files(&self.owner.app, self.group.as_str(), ids).await).await
    }

    async fn set_hold(&self, held: bool) -> Result<(), String> {
        let hold = HoldRequest { conversation: self.group.to_string(), release: !held };
        for attempt in 0..MAX_ATTEMPTS {
            if let Some((mut admin, request)) = self.cluster.admin(attempt % self.cluster.brokers(), hold.clone())
                && let Ok(Ok(_)) = timeout(LIFETIME, Box::pin(admin.hold(request))).await
            {
                return Ok(());
            }
            sleep(RETRY_DELAY).await;
        }
        Err("L: a legal hold cannot be changed".into())
    }

    /// Retries a request at the gateways in turn.
    async fn at_gateway<T>(
        &self,
        step: &str,
        request: impl AsyncFn(Handlers) -> Result<T, Refusal>,
    ) -> Result<T, String> {
        let mut error = "a timeout".to_owned();
        for attempt in 0..MAX_ATTEMPTS {
            if let Some(handlers) = self.cluster.handlers(attempt % self.cluster.gateways()) {
                match timeout(LIFETIME, Box::pin(request(handlers))).await {
                    Ok(Ok(response)) => return Ok(response),
                    Ok(Err(refusal)) => error = refusal.reason,
                    Err(_) => {}
                }
            }
            sleep(RETRY_DELAY).await;
        }
        Err(format!("file: the {step} keeps failing with {error}"))
    }
}

#[cfg(all(test, feature = "planted"))]
mod tests {
    use stentor_engine::planted::{Bug, plant};

    use crate::{
        sim::{Plan, Schedule, run},
        workload,
    };

    #[test]
    fn a_file_that_is_removed_under_a_hold_is_found() {
        let workload = workload::Plan { operations: 1, ..workload::Plan::small(0) };
        plant(Some(Bug::HoldIgnoresFiles));
        let report = run(0, &Plan { schedule: Some(Schedule(Vec::new())), workload, ..Plan::default() });
        plant(None);
        assert_eq!(report.violations, ["hold: a file was removed under a legal hold"], "{report}");
    }
}
