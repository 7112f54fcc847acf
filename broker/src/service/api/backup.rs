//! Exports a shard's rows and restores them. An export contains everything acknowledged before the request.

pub(super) mod freeze;
pub(super) mod pages;
pub(super) mod state;

use std::time::Duration;

use futures_util::{future::join_all, stream};
use openraft::async_runtime::WatchReceiver;
use stentor_api::Answers;
use stentor_engine::{
    command,
    effect::Outcome,
    key::Class,
    ledger::{Ledger, upkeep},
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{AppId, ConversationId, META_SHARD, ShardId, UserId},
    internal::{self, Command, RestoredRow},
    reason::Reason,
    v1::{BackupRow, KeyRange, NoteBackupRequest, ReadShardRequest, ReadShardResponse, Refusal, RestorePart},
};
use stentor_raft_store::{
    ReadError, SnapshotRows,
    indexes::changes::{Changes, Position},
    snapshot::Selection,
};
use tokio::time::Instant;

use super::refused;
use crate::{
    node::{Node, router},
    query::reader::{self, NotRead},
    replica::shard::HostedShard,
};

/// How long the checkpoint may take that has what was acknowledged.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Between two looks at it.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Parts of one call.
const MAX_PARTS: usize = 1_024;
/// Key prefixes of one incremental read.
const MAX_PREFIXES: usize = 1_024;

/// Rows on their way to a caller.
pub(super) type Rows = Answers<ReadShardResponse>;

/// The app that a request is limited to, if any.
fn app_filter(app: &str) -> Result<Option<AppId>, Refusal> {
    if app.is_empty() { Ok(None) } else { Ok(Some(AppId::from_field("app", app)?)) }
}

/// Rows of a shard that this broker leads.
pub(super) async fn read(node: &Node, asked: &ReadShardRequest) -> Result<Rows, Refusal> {
    let shard = ShardId(asked.shard);
    Reason::Malformed.at_most("whole", asked.whole.len(), MAX_PREFIXES, "entries")?;
    let hosted =
        node.replicas.get(shard).filter(|_| shard != META_SHARD).ok_or_else(|| Reason::UnknownShard.refusal())?;
    reader::may_answer(&hosted, true).await.map_err(|why| match why {
        NotRead::Refused(refusal) => refusal,
        NotRead::NotLeader { leader, .. } => {
            let view = node.meta.view();
            let name = leader.and_then(|leader| Some(view?.broker_name(leader))).unwrap_or_default();
            Reason::Unavailable.with(format!("shard {shard} is led by {name}"))
        }
    })?;
    check_end(node, &hosted, asked)?;
    let class = if asked.users { Class::User } else { Class::Conversation };
    let app = app_filter(&asked.app)?.map(|app| app.as_str().to_owned());
    let rows = as_of_now(&hosted, &Selection { class, app: app.clone(), after: asked.after.clone() }).await?;
    check_end(node, &hosted, asked)?;
    // A position that cannot be used is no error: the caller gets all rows.
    if let Some(since) = Position::decode(&asked.since) {
        let changes = hosted.reader.changes((class, app), since, asked.whole.clone()).await;
        check_end(node, &hosted, asked)?;
        if let Some(changes) = changes.map_err(|error| Reason::Unavailable.with(error.to_string()))? {
            return Ok(incremental(changes));
        }
    }
    let position = Position::of(rows.applied());
    // Rows that end without a last chunk were cut short.
    Ok(Box::pin(stream::unfold(Some(rows), move |rows| async move {
        let mut rows = rows?;
        let cut_short = || ReadError::Stopped;
        match rows.next_chunk().await.and_then(|chunk| chunk.ok_or_else(cut_short)) {
            Ok(chunk) => {
                let page = ReadShardResponse { rows: chunk.rows, position: position.encode(), ..Default::default() };
                Some((Ok(page), (!chunk.last).then_some(rows)))
            }
            Err(error) => Some((Err(refused(Reason::Unavailable.with(error.to_string()))), None)),
        }
    })))
}

/// Refuses a caller that may not know all shards, because its copy would lack a child's rows without an error. A snapshot that
/// was opened before a successful check has all of the caller's slots.
fn check_end(node: &Node, hosted: &HostedShard, asked: &ReadShardRequest) -> Result<(), Refusal> {
    let (shard, end) = (hosted.shard, hosted.slots().end);
    if asked.end_slot == u32::from(end) {
        return Ok(());
    }
    if asked.end_slot > 0 {
        let problem = format!("`end_slot` is {}, and the slots of shard {shard} end at {end}", asked.end_slot);
        return Err(Reason::WrongShard.with(problem));
    }
    let view = node.meta.view().ok_or(Reason::Unavailable)?;
    if view.slots.shard(shard).is_some_and(|placed| placed.slots.end == end && !placed.was_split) {
        return Ok(());
    }
    Err(Reason::UnsupportedVersion.with(format!("shard {shard} has been split, so `end_slot` is required")))
}

fn incremental(changes: Changes) -> Rows {
    Box::pin(stream::unfold(Some(changes), |changes| async {
        let mut changes = changes?;
        match changes.next_page().await {
            Ok(page) => {
                let changed =
                    page.ranges.into_iter().map(|(from, end)| KeyRange { from: from.into(), end: end.into() });
                let (rows, position) = (page.rows.into(), changes.position().encode());
                let response = ReadShardResponse { rows, position, incremental: true, changed: changed.collect() };
                Some((Ok(response), (!page.last).then_some(changes)))
            }
            Err(error) => Some((Err(refused(Reason::Unavailable.with(error.to_string()))), None)),
        }
    }))
}

/// A checkpoint that has everything that is applied by now.
async fn as_of_now(hosted: &HostedShard, only: &Selection) -> Result<SnapshotRows, Refusal> {
    let applied = hosted.raft.metrics().borrow_watched().last_applied.map_or(0, |id| id.index);
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    let unavailable = |why: &dyn std::fmt::Display| Reason::Unavailable.with(format!("no checkpoint: {why}"));
    loop {
        let rows = hosted.reader.export(only.clone()).await.map_err(|error| unavailable(&error))?;
        if let Some(rows) = rows.filter(|rows| rows.applied().index >= applied) {
            return Ok(rows);
        }
        if Instant::now() >= deadline {
            return Err(unavailable(&"the disk is too slow"));
        }
        hosted.control().start_checkpoint().await.map_err(|error| unavailable(&error))?;
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Proposes parts of a backup, all at once.
pub(super) async fn restore(node: &Node, parts: Vec<RestorePart>) -> Result<Vec<bool>, Refusal> {
    Reason::Malformed.at_most("parts", parts.len(), MAX_PARTS, "entries")?;
    let commands: Vec<Command> = parts.into_iter().map(part).collect::<Result<_, _>>()?;
    join_all(commands.iter().map(|command| propose(node, command))).await.into_iter().collect()
}

async fn propose(node: &Node, command: &Command) -> Result<bool, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let slot = command::target_shard_slot(command).ok_or_else(|| Reason::Malformed.refusal())?;
    let shard = view.slots.shard_of(slot).ok_or_else(|| Reason::Unavailable.refusal())?;
    command::validate(command)?;
    match router::propose(node, shard, command::encode(command)).await? {
        Outcome::Done => Ok(true),
        Outcome::Refused { reason: Reason::AlreadyExists, .. } => Ok(false),
        Outcome::Refused { reason: Reason::WrongVersion, .. } => {
            let id = String::from_utf8_lossy(&command.target);
            Err(Reason::WrongVersion.with(format!(
                "the restoration of another backup into `{id}` is unfinished: end that one, or take another id or cluster"
            )))
        }
        other => Err(other.refusal().unwrap_or_else(|| Reason::Internal.refusal())),
    }
}

fn part(part: RestorePart) -> Result<Command, Refusal> {
    let app = AppId::from_field("app", &part.app)?;
    let row = |BackupRow { kind, sub, message }| RestoredRow { kind, sub, value: message };
    let rows = part.rows.into_iter().map(row).collect();
    if let Some(ledger) = Ledger::named(part.user.as_bytes()) {
        return Ok(upkeep::restore(&app, ledger, rows));
    }
    if !part.user.is_empty() {
        return Ok(command::restore_user(&app, &UserId::from_field("user", &part.user)?, rows));
    }
    let RestorePart { first_seq, records, leap, source, .. } = part;
    let restore = internal::Restore { first_seq, records, rows, leap, source };
    Ok(command::restore(&app, &ConversationId::from_field("conversation", &part.conversation)?, restore))
}

/// The cluster knows of a complete backup from now on.
pub(super) async fn note(node: &Node, request: NoteBackupRequest) -> Result<(), Refusal> {
    // A clock that is ahead must not make a backup look young for ever.
    let begun_ms = request.begun_ms.min(node.wall_ms());
    let lineage = request.lineage.map(state::stored);
    let command = command::note_backup(begun_ms, lineage);
    router::commit(node, META_SHARD, &command).await
}

const _: () = assert!(limits::SNAPSHOT_CHUNK_BYTES < limits::PEER_MESSAGE_BYTES);
