//! Passes appends to a follower. openraft responds to a heartbeat without waiting for later entries to be synced, so a slow
//! disk does not end the leader's lease. A stalled disk must not keep that lease alive.

use openraft::{
    async_runtime::WatchReceiver,
    errors::RaftError,
    raft::{AppendEntriesRequest, AppendResult, FlushPoint},
};
use stentor_raft_store::types::TypeConfig;

use crate::base::raft::Raft;

/// While the disk is stalled, the response waits for all accepted entries, so that the replica leaves the quorum.
pub(crate) async fn append(
    raft: &Raft,
    request: AppendEntriesRequest<TypeConfig>,
    is_disk_stalled: impl FnOnce() -> bool,
) -> Result<AppendResult<TypeConfig>, RaftError<TypeConfig>> {
    let (vote, has_entries) = (request.vote, !request.entries.is_empty());
    let response = raft.append_entries(request).await?;
    if !has_entries && response.is_ok() && is_disk_stalled() {
        let accepted = Some(FlushPoint::new(vote, raft.data_metrics().borrow_watched().last_log));
        // It fails only if the replica has stopped.
        let _ = raft.watch_log_progress().wait_until_ge(&accepted).await;
    }
    Ok(response)
}
