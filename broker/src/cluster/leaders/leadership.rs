//! Follows a replica's Raft state and publishes its leadership. A leader is `ready` only after it has applied the first
//! entry of its term.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use stentor_raft_store::types::TypeConfig;
use tokio::sync::watch;

use crate::{
    node::Node,
    replica::{leadership::Leadership, shard::HostedShard},
};

/// Follows who leads a shard until the broker stops; its observer is told of every leadership of its own.
pub(crate) async fn follow_leadership(node: Arc<Node>, hosted: Arc<HostedShard>, known: watch::Sender<Leadership>) {
    let HostedShard { shard, own, raft, reader, effects, idle, .. } = &*hosted;
    let (mut server, mut applied) = (raft.server_metrics(), reader.applied());
    loop {
        let mut now = current(&server);
        let applied_term = applied.borrow_and_update().map_or(0, |id| id.leader_id.term);
        now.ready = now.leads && applied_term == now.term;
        let before = *known.borrow();
        if before.leads && !(now.leads && now.term == before.term) {
            effects.lead(0);
            effects.interest.close(before.term);
        }
        if now.leads {
            // Before anybody may register: an event between the two would be told to nobody.
            effects.lead(now.term);
            node.environment.observer.iter().for_each(|observer| observer.leads(*shard, *own, now.term));
        }
        if known.send_if_modified(|known| std::mem::replace(known, now) != now) {
            idle.wake();
            if before.ready || now.ready {
                effects.feeds.leadership_changed();
            }
            node.leaders.send_replace(());
        }
        let waits_for_apply = now.leads && !now.ready;
        tokio::select! {
            () = hosted.end.cancelled() => return,
            changed = server.changed() => if changed.is_err() { return },
            changed = applied.changed(), if waits_for_apply => if changed.is_err() { return },
        }
    }
}

fn current(
    server: &openraft::alias::WatchReceiverOf<TypeConfig, openraft::metrics::RaftServerMetrics<TypeConfig>>,
) -> Leadership {
    let metrics = server.borrow_watched();
    Leadership {
        term: metrics.vote.leader_id.term,
        leader: metrics.current_leader,
        leads: metrics.state.is_leader(),
        ready: false,
    }
}
