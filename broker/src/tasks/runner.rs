//! Runs the durable tasks of the shards that this broker leads. `stentor_engine::task` decides what runs and when. A
//! handler reports no result: a task is finished when its row is no longer pending, and is retried otherwise.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use rand::RngExt;
use stentor_control::{cluster_time::ClusterTime, task_window::Window};
use stentor_engine::{
    key::Parts,
    task::{Task, TaskKind},
};
use stentor_flow::limits;
use stentor_proto::{backoff::Draws, ids::AppId};
use stentor_raft_store::{ReadError, ShardReader};
use tokio::time::Instant;

use super::{
    batch::Batch, contacts, files, invitations, key_changes, outbox, purge, reminders, rtc, timers, user_blocks,
};
use crate::{node::Node, replica::shard::HostedShard};

/// Timers, and tasks written without `Effect::Tasks`, start up to this much late.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Tasks that one read skips while an app is being restored.
const PAUSED_PAGE: usize = 4_096;

/// Wakes the runners that have due tasks, so that idle shards need no timer of their own.
pub(crate) async fn poll(node: Arc<Node>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let reached_ms = node.time().reached_ms;
        for hosted in node.replicas.all().iter() {
            let is_due = |kind| hosted.reader.next_task_ms(kind).is_some_and(|due_ms| due_ms <= reached_ms);
            if hosted.ready() && TaskKind::ALL.into_iter().any(is_due) {
                hosted.effects.tasks.notify_one();
            }
        }
    }
}

/// Runs the tasks of one shard whenever this replica leads it.
pub(crate) async fn run(node: Arc<Node>, hosted: Arc<HostedShard>) {
    let mut leadership = hosted.leadership.clone();
    loop {
        let ready = leadership.borrow_and_update().ready;
        tokio::select! {
            biased;
            () = hosted.end.cancelled() => return,
            changed = leadership.changed() => if changed.is_err() { return },
            () = lead(&node, &hosted), if ready => {}
        }
        *hosted.effects.oldest_task_ms.lock() = Default::default();
    }
}

async fn lead(node: &Node, hosted: &HostedShard) {
    let mut windows = TaskKind::ALL.map(|kind| Window::new(limits::TASK_WINDOW, kind.declaration().backoff));
    let (mut running, mut draws) = (FuturesUnordered::new(), Draws::new(node.host.rng().random()));
    // By kind: when it last read past a backlog of paused tasks. It does so at most once per poll.
    let mut scanned = TaskKind::ALL.map(|_| None::<Instant>);
    loop {
        let ClusterTime { now_ms, reached_ms, .. } = node.time();
        for (kind, window) in TaskKind::ALL.into_iter().zip(&mut windows) {
            let scanned = &mut scanned[kind as usize];
            *scanned = scanned.filter(|at| at.elapsed() < POLL_INTERVAL);
            if scanned.is_some() {
                continue;
            }
            // A read fails only if the replica or the broker is stopping.
            let mut pending =
                candidates((node, &hosted.reader), (kind, reached_ms), window, scanned).await.unwrap_or_default();
            // Checked after the read: a restore begins before its first row is written. `poll` wakes the runner later.
            pending.retain(|task| !is_paused(node, task));
            let started = window.start(&pending, now_ms);
            hosted.effects.oldest_task_ms.lock()[kind as usize] = window.oldest_ms();
            let batches = started.chunk_by(|a, b| owner(a) == owner(b)).map(<[Task]>::to_vec);
            running.extend(batches.map(|tasks| attempt(node, hosted, kind, tasks)));
        }
        let active = windows.iter().zip(&scanned).filter(|(_, scanned)| scanned.is_none());
        let retry_ms = active.filter_map(|(window, _)| window.next_retry_ms()).min();
        let delay = Duration::from_millis(retry_ms.unwrap_or_default().saturating_sub(now_ms));
        let mut ended = tokio::select! {
            ended = running.next(), if !running.is_empty() => ended,
            () = hosted.effects.tasks.notified() => None,
            () = tokio::time::sleep(delay), if retry_ms.is_some() => None,
        };
        let now_ms = node.wall_ms();
        while let Some((kind, tasks)) = ended {
            tasks.iter().for_each(|task| windows[kind as usize].attempted(task, now_ms, &mut draws));
            ended = running.next().now_or_never().flatten();
        }
    }
}

/// Whether a task waits for the end of a restore or a freeze.
fn is_paused(node: &Node, task: &Task) -> bool {
    owner(task).is_some_and(|(app, _)| node.meta.is_paused(app))
}

/// The first `limit` due tasks that are not paused. It sets `scanned` if it skips a long backlog.
async fn runnable(
    (node, reader): (&Node, &ShardReader),
    (kind, reached_ms): (TaskKind, u64),
    (mut after, limit): (Option<Task>, usize),
    scanned: &mut Option<Instant>,
) -> Result<BTreeSet<Task>, ReadError> {
    let (mut tasks, mut page_size) = (BTreeSet::new(), limit);
    loop {
        let page = reader.due_tasks(kind, after.as_ref(), reached_ms, page_size).await?;
        let (is_last, room) = (page.len() < page_size, limit - tasks.len());
        after = page.last().cloned();
        tasks.extend(page.into_iter().filter(|task| !is_paused(node, task)).take(room));
        if is_last || tasks.len() == limit || node.meta.is_restoring() {
            return Ok(tasks);
        }
        if page_size == PAUSED_PAGE {
            *scanned = Some(Instant::now());
        }
        page_size = PAUSED_PAGE;
    }
}

/// The pending tasks that the window must see to decide.
async fn candidates(
    (node, reader): (&Node, &ShardReader),
    (kind, reached_ms): (TaskKind, u64),
    window: &Window,
    scanned: &mut Option<Instant>,
) -> Result<BTreeSet<Task>, ReadError> {
    let (limit, cursor) = window.page();
    let mut pending = runnable((node, reader), (kind, reached_ms), (cursor.cloned(), limit), scanned).await?;
    if cursor.is_some() {
        // At least one, which keeps the age of the oldest task current.
        let rest = (limit - pending.len()).max(1);
        pending.extend(runnable((node, reader), (kind, reached_ms), (None, rest), scanned).await?);
    }
    let rows = reader.rows(window.waiting().map(|task| task.key.clone()).collect()).await?;
    let retried =
        window.waiting().zip(rows).filter(|(task, row)| task.due_ms <= reached_ms && kind.is_pending(row.as_ref()));
    pending.extend(retried.map(|(task, _)| task.clone()));
    let slots = reader.slots();
    pending.retain(|task| Parts::of(task.key.as_bytes()).is_none_or(|parts| slots.contains(&parts.area)));
    Ok(pending)
}

/// The app and the conversation or user that a task belongs to.
fn owner(task: &Task) -> Option<(&[u8], &[u8])> {
    Parts::of(task.key.as_bytes()).map(|parts| (parts.app, parts.id))
}

async fn attempt(node: &Node, hosted: &HostedShard, kind: TaskKind, tasks: Vec<Task>) -> (TaskKind, Vec<Task>) {
    if let Some((app, id)) = tasks.first().and_then(owner)
        && let Ok(app) = AppId::new(app)
    {
        let batch = Batch { node, hosted, app, id, tasks: &tasks };
        match kind {
            TaskKind::Outbox => outbox::run(&batch).await,
            TaskKind::Timer => timers::run(&batch).await,
            TaskKind::UserBlock => user_blocks::run(&batch).await,
            TaskKind::File => files::run(&batch).await,
            TaskKind::Purge => purge::run(&batch).await,
            TaskKind::Call => rtc::run(&batch).await,
            TaskKind::Reminder => reminders::run(&batch).await,
            TaskKind::Contact => contacts::run(&batch).await,
            TaskKind::Invitation => invitations::run(&batch).await,
            TaskKind::KeyChange => key_changes::run(&batch).await,
        };
    }
    (kind, tasks)
}
