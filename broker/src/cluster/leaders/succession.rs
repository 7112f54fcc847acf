//! Starts elections early when the leader's broker has closed its connection. They begin with a pre-vote, which fails
//! during the leader's lease, so a leader that others still reach is not disturbed.

use rand::RngExt;

use crate::{node::Node, replica::shard::HostedShard};

/// Stands for election where the leader's broker has ended its line. Called with every round of heartbeats.
pub(crate) fn look(node: &Node, ticking: &[std::sync::Arc<HostedShard>]) {
    for hosted in ticking {
        let Some(leader) = hosted.leadership().elsewhere() else { continue };
        // By lot: two who stand at the same time split the votes.
        if !node.links.reaches(leader) && may_stand(node, hosted) && node.host.rng().random_bool(0.5) {
            // If this is dropped, the election timeout starts one later.
            hosted.control().try_start_election();
        }
    }
}

/// A trigger passes over what keeps a replica from standing by itself.
fn may_stand(node: &Node, hosted: &HostedShard) -> bool {
    let is_silent = hosted.voted_before && node.within_first_lease();
    !is_silent && !hosted.is_indebted() && !node.links.replaced.has(hosted.shard)
}
