//! Metrics that are computed at scrape time, without waiting for a disk or another node.

use std::{fmt, sync::Arc};

use stentor_engine::task::TaskKind;
use stentor_flow::limits;
use stentor_raft_store::Stats;
use stentor_telemetry::Figures;

use crate::{cluster::scrub, node::Node};

/// Lets a broker's metrics have them, for as long as it is there.
pub(crate) fn begin(node: &Arc<Node>) {
    let asked = Arc::downgrade(node);
    node.metrics.ask(move |out| match asked.upgrade() {
        Some(node) => figures(&node, out),
        None => Ok(()),
    });
}

fn figures(node: &Node, out: &mut Figures<'_>) -> fmt::Result {
    let stats = node.store.stats();
    store(&stats, out)?;
    queues(node, &stats, out)?;
    node.services.memory.figures("broker", out)?;
    disk(node, out)?;
    tasks(node, out)?;
    erasure(node, out)?;
    super::feed_lag::figures(node, out)?;
    if let Some(view) = node.meta.view() {
        let help = "Shards of the cluster, the meta shard included.";
        out.gauge("stentor_broker_cluster_shards", help, view.placement.shards.len() as u64)?;
        let splitting = view.placement.shards.iter().filter(|placed| placed.split.is_some()).count();
        out.gauge("stentor_broker_splitting_shards", "Shards of the cluster that are being split.", splitting as u64)?;
    }
    let help = "Brokers of the cluster that have not answered this one for 3 s.";
    out.gauge("stentor_broker_unreachable_brokers", help, node.health.lock().lost_brokers() as u64)?;
    let (own_ms, time) = (node.host.machine_ms(), node.time());
    let help = "How far this broker's clock is ahead of the cluster's time.";
    out.gauge(
        "stentor_broker_clock_offset_seconds",
        help,
        own_ms.wrapping_sub(time.now_ms).cast_signed() as f64 / 1e3,
    )?;
    let help =
        "1 while no two brokers' clocks agree. Retention and timers then wait for the earlier clock, or for any.";
    out.gauge("stentor_broker_deletions_waiting", help, u64::from(!time.is_agreed))
}

fn store(stats: &Stats, out: &mut Figures<'_>) -> fmt::Result {
    for (name, help, count) in [
        ("stentor_store_log_operations", "Operations written to the log.", stats.wal_operations),
        ("stentor_store_log_written_bytes", "Bytes written to the log.", stats.wal_bytes),
        ("stentor_store_entries_applied", "Entries applied.", stats.entries_applied),
        ("stentor_store_commands_applied", "Commands applied.", stats.commands_applied),
        ("stentor_store_loads", "Entries that waited for rows from disk.", stats.loads),
        ("stentor_store_checkpoints_written", "Checkpoints written.", stats.checkpoints),
    ] {
        out.counter(name, help, count)?;
    }
    for (name, help, value) in [
        ("stentor_store_dirty_rows_bytes", "Rows in memory that are not on disk.", stats.dirty_bytes),
        ("stentor_store_clean_rows_bytes", "Rows in memory that are on disk too.", stats.clean_bytes),
        ("stentor_store_undurable_log_bytes", "Log that no durable checkpoint covers.", stats.undurable_log_bytes),
    ] {
        out.gauge(name, help, value)?;
    }
    Ok(())
}

fn disk(node: &Node, out: &mut Figures<'_>) -> fmt::Result {
    let Some(disk) = node.store.disk_space() else { return Ok(()) };
    let help = "How much the data may grow; negative while new data is refused.";
    out.gauge("stentor_store_disk_spare_bytes", help, disk.spare as f64)?;
    let help = "How much the log may grow on its disk; negative while new data is refused.";
    out.gauge("stentor_store_log_disk_spare_bytes", help, disk.log_spare as f64)?;
    out.gauge("stentor_store_disk_reserve_bytes", "Disk space that the broker holds in reserve.", disk.reserve)
}

fn tasks(node: &Node, out: &mut Figures<'_>) -> fmt::Result {
    let (led, now_ms) = (node.replicas.leaders(), node.wall_ms());
    let backlog = TaskKind::ALL.map(|kind| {
        let pending = led.iter().map(|hosted| hosted.reader.task_backlog(kind));
        (kind.declaration().name, pending.sum::<u64>())
    });
    out.gauges(("stentor_broker_task_backlog", "kind"), "Pending tasks of the shards led here.", backlog)?;
    let ages = TaskKind::ALL.map(|kind| {
        // A task without a due time has waited since its first attempt.
        let since_ms = led.iter().filter_map(|hosted| match hosted.reader.next_task_ms(kind)? {
            0 => hosted.effects.oldest_task_ms.lock()[kind as usize],
            due_ms => Some(due_ms),
        });
        let oldest_ms = since_ms.min();
        (kind.declaration().name, oldest_ms.map_or(0, |ms| now_ms.saturating_sub(ms)) as f64 / 1e3)
    });
    out.gauges(("stentor_broker_task_age_seconds", "kind"), "How long the oldest due task has waited.", ages)
}

fn erasure(node: &Node, out: &mut Figures<'_>) -> fmt::Result {
    let stats = node.store.scrub_stats();
    let help = "How long the oldest deleted content has waited for its removal from the files.";
    out.gauge("stentor_broker_erase_backlog_age_seconds", help, stats.backlog_age_ms.unwrap_or(0) / 1_000)?;
    let help = "The deadline for removing deleted content from the files.";
    out.gauge("stentor_broker_erase_within_seconds", help, scrub::within_ms(node) / 1_000)?;
    let (daily_bytes, affordable_ms) = scrub::cost(node);
    let help = "The shortest deadline at which a rewrite of all tables keeps the I/O budget.";
    out.gauge("stentor_broker_erase_affordable_within_seconds", help, affordable_ms / 1_000)?;
    let help = "The estimated bytes that are rewritten per day if deletions touch all tables.";
    out.gauge("stentor_broker_erase_daily_rewrite_bytes", help, daily_bytes)?;
    let help = "Bytes of the tables that were written to remove deleted content.";
    out.counter("stentor_broker_erase_written_bytes", help, stats.written_bytes)?;
    out.counter("stentor_broker_erase_failures", "Compactions of deleted content that failed.", stats.failures)
}

/// Each beside its bound, where commands are refused or wait.
fn queues(node: &Node, stats: &Stats, out: &mut Figures<'_>) -> fmt::Result {
    let all = node.replicas.all();
    let waiting = all.iter().map(|hosted| hosted.proposer.waiting());
    let (commands, bytes) = waiting.fold((0, 0), |(commands, bytes), (c, b)| (commands.max(c), bytes.max(b)));
    let tuning = &node.config.store;
    let queues = [
        ("commands", bytes as u64, limits::BATCHER_BYTES as u64),
        ("log", stats.wal_queue_bytes, limits::WAL_QUEUE_BYTES as u64),
        ("undurable_log", stats.undurable_log_bytes, tuning.undurable_log_bytes),
        ("dirty_rows", stats.dirty_bytes, tuning.cache_bytes as u64),
    ];
    let help = "What waits in a queue; of commands, in the fullest shard.";
    out.gauges(("stentor_broker_queue_bytes", "queue"), help, queues.map(|(queue, now, _)| (queue, now)))?;
    let help = "The most that may wait in a queue.";
    out.gauges(("stentor_broker_queue_limit_bytes", "queue"), help, queues.map(|(queue, _, most)| (queue, most)))?;
    out.gauge("stentor_broker_queue_commands", "Commands that wait in the fullest shard.", commands as u64)?;
    let help = "The most commands that may wait in a shard.";
    out.gauge("stentor_broker_queue_limit_commands", help, limits::BATCHER_COMMANDS as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::metrics::Metrics;

    #[test]
    fn only_counters_end_in_total() {
        let metrics = Metrics::default();
        metrics.ask(|out| store(&Stats { wal_operations: 3, undurable_log_bytes: 5, ..Stats::default() }, out));
        let text = metrics.text();
        for line in ["stentor_store_log_operations_total 3", "stentor_store_undurable_log_bytes 5"] {
            assert!(text.lines().any(|found| found == line), "{line} in {text}");
        }
    }
}
