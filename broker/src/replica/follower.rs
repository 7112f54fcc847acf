//! Responds to heartbeats while a follower's fsync is slow. openraft responds only after all earlier entries are synced, so
//! slow disks of a majority would end the leader's lease.

use std::{pin::pin, time::Duration};

use openraft::{
    Instant as _,
    errors::RaftError,
    raft::{AppendEntriesRequest, AppendResult},
};
use stentor_raft_store::types::{TypeConfig, Vote};
use tokio::{
    sync::oneshot,
    time::{Instant, timeout},
};

use crate::base::raft::Raft;

/// How long a heartbeat waits for openraft's own response.
const SYNC_WAIT: Duration = Duration::from_millis(50);

/// Passes an append to a replica. A stalled disk gets no early response, so that its replica leaves the quorum.
pub(crate) async fn append(
    raft: &Raft,
    request: AppendEntriesRequest<TypeConfig>,
    is_disk_stalled: impl FnOnce() -> bool,
) -> Result<AppendResult<TypeConfig>, RaftError<TypeConfig>> {
    let (vote, previous, has_entries) = (request.vote, request.prev_log_id, !request.entries.is_empty());
    let mut response = pin!(raft.append_entries(request));
    if has_entries {
        return response.await;
    }
    let arrived = Instant::now();
    if let Ok(response) = timeout(SYNC_WAIT, &mut response).await {
        return response;
    }
    let is_synced = raft.watch_log_progress().get().is_some_and(|it| it.vote == vote && it.last_log_id >= previous);
    if is_synced && !is_disk_stalled() && has_renewed_lease(raft, vote, arrived).await {
        return Ok(Ok(previous));
    }
    response.await
}

async fn has_renewed_lease(raft: &Raft, vote: Vote, since: Instant) -> bool {
    // `with_raft_state` would log an error if the peer's connection ends meanwhile.
    let (sender, renewed) = oneshot::channel();
    let request = raft.external_request(move |state| {
        let _ = sender.send(state.vote_last_modified().filter(|_| *state.vote_ref() == vote));
    });
    request.await.is_ok() && renewed.await.ok().flatten().is_some_and(|at| since.elapsed() >= at.elapsed())
}
