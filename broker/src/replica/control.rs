//! The broker's only calls of openraft's `trigger()` and `runtime_config()`.
//!
//! What the broker assumes of openraft (docs/internals/architecture.md, "Raft"), and the test of each assumption. Tests
//! without a path are in `control_tests.rs`.
//!
//! - Storage contract: `openrafts_suite_passes_on_a_disk`, `openrafts_suite_passes_on_the_twin` (`raft-store/tests/`).
//! - No leader restore: `a_restarted_leader_does_not_resume_its_term`.
//! - Pre-vote: `only_the_election_timer_starts_a_pre_vote`, `a_pre_vote_needs_the_peers_answer` (`network/`).
//! - A follower's lease: `a_follower_refuses_votes_for_one_lease`, `a_restart_renews_the_granted_lease`,
//!   `a_restarted_broker_answers_no_vote_for_one_lease` (`broker/tests/rejoin/`).
//! - Checkpoints and purges: `checkpoints_and_purges_happen_only_on_request`.
//! - Reads: `reads_need_a_recent_or_a_new_quorum`, `a_read_waits_for_the_first_entry_of_the_term`.
//! - A leader's lease: `a_lease_counts_from_the_request_that_was_answered`.
//! - One initialization: `a_replica_with_a_log_refuses_initialization`.
//! - An empty disk is another voter: `a_wiped_broker_comes_back_empty_and_votes` (`broker/tests/rejoin/`).
//! - Heartbeats: `a_leader_without_ticks_sends_heartbeats_only_on_request`.
//! - Synced positions: `a_slow_fsync_delays_only_the_responses_that_depend_on_it`.
//! - Elections: `an_election_timeout_begins_after_the_lease`, `a_requested_election_waits_only_for_the_lease`.
//! - Commit notices without ticks: `traffic_starts_no_ticks_and_no_heartbeats` (`broker/tests/`).
//! - A rescue's append: `two_of_three_brokers_are_lost_with_messages_that_the_survivor_lacks` (`cli/stentor/tests/`).

use futures_util::FutureExt;
use openraft::errors::Fatal;
use stentor_proto::ids::ReplicaId;
use stentor_raft_store::types::TypeConfig;

use crate::base::raft::Raft;

/// `Ok` once a command is queued, before it takes effect. An error means that the replica has stopped.
type Queued = Result<(), Fatal<TypeConfig>>;

/// Commands to one replica's Raft. The `try_` methods never wait: a full queue or a stopped replica drops the command.
pub(crate) struct Control<'a>(pub(super) &'a Raft);

impl Control<'_> {
    /// Turns a leader's heartbeat timer and a follower's election timer on or off. Only for `Idle`, which tracks both.
    pub(super) fn set_timers(self, heartbeats: bool, elections: bool) {
        self.0.runtime_config().tick(heartbeats);
        self.0.runtime_config().elect(elections);
    }

    pub(super) fn has_election_timer(self) -> bool {
        self.0.runtime_config().is_elect_enabled()
    }

    /// Begins with a pre-vote, also while the election timer is off.
    pub(crate) async fn start_election(self) -> Queued {
        self.0.trigger().elect(true).await
    }

    pub(crate) fn try_start_election(self) {
        poll_once(self.start_election());
    }

    /// A follower sends none.
    pub(crate) fn try_send_heartbeat(self) {
        poll_once(self.0.trigger().heartbeat());
    }

    pub(crate) async fn transfer_leadership(self, to: ReplicaId) -> Queued {
        self.0.trigger().transfer_leader(to).await
    }

    pub(crate) fn try_transfer_leadership(self, to: ReplicaId) {
        poll_once(self.transfer_leadership(to));
    }

    /// Ignored while a checkpoint is under way.
    pub(crate) async fn start_checkpoint(self) -> Queued {
        self.0.trigger().snapshot().await
    }

    /// Purges through this index, but not beyond the last checkpoint.
    pub(crate) async fn purge_log(self, through: u64) -> Queued {
        self.0.trigger().purge_log(through).await
    }

    /// Retries replication to these replicas at once, or to all if none is given.
    pub(crate) async fn reset_backoff(self, to: Vec<ReplicaId>) -> Queued {
        self.0.trigger().reset_backoff(to).await
    }
}

/// Polls even if the task has used up its cooperative budget.
fn poll_once(command: impl Future<Output = Queued>) {
    let _ = tokio::task::unconstrained(command).now_or_never();
}

#[cfg(test)]
#[path = "control_tests.rs"]
mod tests;
