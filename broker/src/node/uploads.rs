//! Reserves storage quota for an upload before its creation is proposed. Reservations are in memory only: a new leader
//! measures its shard, and finds every upload that was created.

use std::{pin::pin, time::Duration};

use parking_lot::Mutex;
use rand::RngExt;
use stentor_engine::{
    command::target_shard_slot,
    conversation::files::quota::{FileBytes, Quotas, Verdict},
    dedup::client_id::key_of,
    effect::Outcome,
    key::{Entity, RowKey},
};
use stentor_proto::{
    Bytes,
    backoff::{Backoff, Draws},
    ids::{AppId, ShardId, StampMs},
    internal::{Command, DiskUsageRequest, UploadUsage, command::Op},
    reason::Reason,
    v1::Refusal,
};
use stentor_queue::Owner;
use tokio::time::{Instant, sleep};

use super::{
    Node,
    local::Fit,
    quota::{Account, ask_peers, quotas},
};
use crate::{
    query::{
        files::check_uploader,
        reader::{NotRead, may_answer, within},
    },
    replica::{
        batcher::{NotProposed, ProposalAnswer},
        shard::HostedShard,
    },
};

/// How long an upload waits for its turn, and then for other uploads that want the same space.
const PATIENCE: Duration = Duration::from_secs(3);
/// A broker that takes longer counts with its last report.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY: Backoff = Backoff { first_ms: 10, max_ms: 400 };

/// The creation of a file in an app with a quota.
pub(crate) struct Upload {
    app: AppId,
    conversation: String,
    user: String,
    is_admin: bool,
    size: u64,
    quotas: Quotas,
    /// The row that exists if this is a retry.
    client_key: Option<RowKey>,
}

/// Reserved bytes. When it is dropped, they are released, or kept until the next measurement of `created_in`.
struct Reservation<'a> {
    account: &'a Mutex<Account>,
    upload: &'a Upload,
    created_in: Option<ShardId>,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        let (user, size, mut own) = (Some(self.upload.user.as_str()), self.upload.size, FileBytes::default());
        own.add(user, size);
        let mut account = self.account.lock();
        account.reserved.subtract(&own);
        if let Some(shard) = self.created_in {
            account.added.entry(shard).or_default().add(user, size);
        }
    }
}

impl Upload {
    /// `None` for a command that needs no reservation.
    pub(crate) fn of(node: &Node, command: &Command) -> Option<Self> {
        let Some(Op::CreateFile(create)) = &command.op else { return None };
        let (view, app, actor) = (node.meta.view()?, AppId::new(&command.app).ok()?, create.actor.as_ref()?);
        let mut quotas = quotas(&view, &app);
        if quotas.is_unlimited() || view.is_restoring(&command.app) {
            return None;
        }
        if actor.admin {
            quotas.user_bytes = 0;
        }
        let user = str::from_utf8(&actor.user).ok()?;
        let conversation = str::from_utf8(&command.target).ok()?.to_owned();
        let entity = Entity::conversation(app.as_str(), &conversation);
        let client_key = create.client_key.as_ref().map(|key| key_of(&entity, user, &key.client_id));
        Some(Self {
            app,
            conversation,
            user: user.to_owned(),
            is_admin: actor.admin,
            size: create.file.as_ref()?.size,
            quotas,
            client_key,
        })
    }

    /// Proposes the creation if it fits.
    pub(crate) async fn propose(self, node: &Node, fit: Fit, command: Bytes) -> Result<ProposalAnswer, Refusal> {
        let slots = target_shard_slot(&fit.decoded).map(|slot| slot.0..slot.0 + 1);
        let Fit { hosted, owner, outcomes, .. } = fit;
        let needs_space = within(&hosted, slots, pin!(self.needs_space(node, &hosted))).await;
        match needs_space {
            Ok(true) => {}
            Ok(false) => return Ok(hosted.proposer.call_for(owner, command, outcomes).await),
            Err(NotRead::NotLeader { leader, retry_here }) => {
                return Ok(Err(NotProposed::NotLeader { leader, retry_here }));
            }
            Err(NotRead::Refused(refusal)) => return Err(refusal),
        }
        let uploader = Owner::new(self.app.as_str(), &self.user);
        let turn = node.app_bytes.admissions.acquire_within(&uploader, 1, PATIENCE).await?;
        let account = node.app_bytes.account(self.app.as_str());
        let mut reservation = match self.reserve(node, &account).await {
            Ok(reservation) => reservation,
            Err(refusal) => {
                // The first attempt of this upload may have taken the space meanwhile.
                let is_retry = self.is_retry(&hosted).await.unwrap_or(false);
                return if is_retry {
                    Ok(hosted.proposer.call_for(owner, command, outcomes).await)
                } else {
                    Err(refusal)
                };
            }
        };
        drop(turn);
        reservation.created_in = Some(hosted.shard);
        let answer = hosted.proposer.call_for(owner, command, outcomes).await;
        if !matches!(answer.as_deref(), Ok([Outcome::Done]) | Err(NotProposed::Unknown { .. })) {
            reservation.created_in = None;
        }
        Ok(answer)
    }

    /// False for a retry, which creates nothing. It refuses outsiders and files that can never fit, whose reservations would
    /// delay others.
    async fn needs_space(&self, node: &Node, hosted: &HostedShard) -> Result<bool, NotRead> {
        may_answer(hosted, false).await?;
        if self.is_retry(hosted).await? {
            return Ok(false);
        }
        if let Verdict::Refused(refusal) = self.quotas.admit(self.size, 0, &[]) {
            return Err(refusal.into());
        }
        let target = (self.app.as_str(), self.conversation.as_str());
        check_uploader(hosted, target, &self.user, self.is_admin, StampMs(node.wall_ms())).await?;
        Ok(true)
    }

    async fn is_retry(&self, hosted: &HostedShard) -> Result<bool, NotRead> {
        let Some(key) = &self.client_key else { return Ok(false) };
        Ok(hosted.reader.row(key).await?.is_some())
    }

    async fn reserve<'a>(&'a self, node: &Node, account: &'a Mutex<Account>) -> Result<Reservation<'a>, Refusal> {
        let (app, deadline, mut attempt) = (self.app.as_str(), Instant::now() + PATIENCE, 0);
        let request = DiskUsageRequest { app: app.into(), uploader: Some(self.user.clone()), ..Default::default() };
        loop {
            let view = node.meta.view().unwrap_or_default();
            let own = {
                let mut account = account.lock();
                let before = account.report(node, app, Some(&self.user));
                account.reserved.add(Some(&self.user), self.size);
                before
            };
            let reservation = Reservation { account, upload: self, created_in: None };
            let mut reports = ask_peers(node, request.clone(), PEER_TIMEOUT).await;
            reports.push(own);
            let mut usage: Vec<_> = reports.iter().filter_map(|report| report.uploads).collect();
            let measured = {
                let mut reported = node.app_bytes.reported.write();
                let known = reported.entry(app.to_owned()).or_default();
                known.mark_active();
                known.update(&view.placement.shards, reports, Some(&self.user));
                usage.push(UploadUsage { user_bytes: known.user_bytes(&self.user), ..UploadUsage::default() });
                known.totals.bytes
            };
            let is_late = Instant::now() >= deadline;
            match self.quotas.admit(self.size, measured, &usage) {
                _ if !is_late && usage.iter().any(|it| it.is_measuring) => {}
                Verdict::Fits => return Ok(reservation),
                Verdict::Refused(refusal) => return Err(refusal),
                Verdict::Contended if is_late => {
                    return Err(Reason::StorageQuota.with("other uploads are taking the rest of the storage quota"));
                }
                Verdict::Contended => {}
            }
            drop(reservation);
            attempt += 1;
            let wait_ms = RETRY.wait_ms(attempt, &mut Draws::new(node.host.rng().random()));
            sleep(Duration::from_millis(wait_ms)).await;
        }
    }
}
