//! Operator actions under load: rolling restarts, and adding and removing brokers. Each step waits for the previous
//! one.

use super::{ClusterError, lines::Progress, processes::Processes, report::Fault};
use crate::workload::Dice;

/// Stops and starts one node after the other, so often.
pub(super) async fn restart_in_turn(
    processes: &Processes,
    nodes: &[String],
    times: u64,
    progress: &Progress,
) -> Result<Vec<Fault>, ClusterError> {
    let mut faults = Vec::new();
    for node in nodes.iter().cycle().take(times as usize) {
        let before = under_load(progress, &faults).await;
        processes.run(&["cluster", "stop", node]).await?;
        faults.push(Fault { nodes: vec![node.clone()], unanswered: progress.unanswered(), answered: before });
        processes.start(node).await?;
    }
    Ok(faults)
}

/// Adds a broker, kills one of the first ones while replicas move, and removes the new one again, so often.
pub(super) async fn grow_and_shrink(
    processes: &Processes,
    times: u64,
    dice: &mut Dice,
    progress: &Progress,
) -> Result<Vec<Fault>, ClusterError> {
    let (first, mut faults) = (processes.nodes("broker")?, Vec::new());
    for _ in 0..times {
        let before = under_load(progress, &faults).await;
        processes.run(&["cluster", "add", "--role", "broker"]).await?;
        let added = processes.nodes("broker")?.into_iter().filter(|node| !first.contains(node));
        let Some(killed) = dice.pick(&first) else { break };
        let nodes: Vec<_> = added.clone().chain([killed.clone()]).collect();
        faults.push(Fault { nodes, unanswered: progress.unanswered(), answered: before });
        processes.kill(killed).await?;
        processes.start(killed).await?;
        for node in added {
            processes.run(&["cluster", "remove", &node]).await?;
        }
    }
    Ok(faults)
}

/// Waits until something was answered since the last time, and returns how much was in all.
async fn under_load(progress: &Progress, faults: &[Fault]) -> u64 {
    let before = faults.last().map_or(0, |last| last.answered);
    progress.until(|progress| progress.answered() > before).await;
    progress.answered()
}
