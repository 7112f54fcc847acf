//! Breaks the tie when two replicas ask each other for a pre-vote at the same time. If both granted it, both would stand and
//! split the votes, which costs another election timeout. The longer the round trip, the more often that happens.

use std::{collections::BTreeMap, time::Duration};

use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use stentor_proto::ids::{BrokerId, ShardId};
use stentor_raft_store::types::TypeConfig;
use tokio::time::Instant;

/// An older request counts as lost. A replica whose requests get no response must not keep the others from standing.
const CROSSING_WINDOW: Duration = Duration::from_millis(250);

/// The term and index of a candidate's last entry, and its broker. The highest one stands.
pub(crate) type Rank = (Option<(u64, u64)>, BrokerId);

pub(crate) fn rank(request: &VoteRequest<TypeConfig>) -> Rank {
    (request.last_log_id.map(|last| (last.leader_id.term, last.index)), request.vote.leader_id.voted_for.broker)
}

/// This broker's pre-vote requests that have no response yet, by shard and peer.
#[derive(Default)]
pub(crate) struct PreVotes(Mutex<BTreeMap<(ShardId, BrokerId), (Instant, Rank)>>);

impl PreVotes {
    pub(crate) fn sent(&self, shard: ShardId, peer: BrokerId, own: Rank) {
        self.0.lock().insert((shard, peer), (Instant::now(), own));
    }

    pub(crate) fn ended(&self, shard: ShardId, peer: BrokerId) {
        self.0.lock().remove(&(shard, peer));
    }

    /// Whether a candidate's request has crossed one of this broker's, and must yield to it.
    pub(crate) fn outranks(&self, shard: ShardId, candidate: Rank) -> bool {
        let requests = self.0.lock();
        requests.get(&(shard, candidate.1)).is_some_and(|(at, own)| at.elapsed() < CROSSING_WINDOW && *own > candidate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_crossing_request_yields_to_a_better_log_or_a_higher_broker_for_a_short_time() {
        let (requests, shard) = (PreVotes::default(), ShardId(1));
        let refused = || {
            let candidates = [(8, 3), (9, 1), (9, 3), (10, 1)];
            candidates.map(|(index, broker)| requests.outranks(shard, (Some((2, index)), BrokerId(broker))))
        };
        [1, 3].into_iter().for_each(|peer| requests.sent(shard, BrokerId(peer), (Some((2, 9)), BrokerId(2))));
        assert_eq!(refused(), [true, true, false, false]);
        requests.ended(shard, BrokerId(3));
        assert_eq!(refused(), [false, true, false, false]);
        tokio::time::advance(CROSSING_WINDOW).await;
        assert_eq!(refused(), [false; 4]);
    }
}
