//! The merged status ignores a dead leader's report and shows unreachable brokers.

use stentor_proto::internal::{PlacementRow, ShardPlacement};

use super::*;

fn view() -> MetaView {
    let placement = PlacementRow { version: 4, shards: vec![] }.into();
    MetaView { cluster_id: "c".into(), placement, ..MetaView::default() }
}

fn peer(broker: u32) -> BrokerInfo {
    BrokerInfo { broker, name: format!("broker-{broker}"), ..Default::default() }
}

fn shard(leader: &str, term: u64, last_log_index: u64, applied_index: u64, quorum: bool) -> ShardStatus {
    ShardStatus { shard: 1, leader: leader.into(), term, last_log_index, applied_index, quorum, ..Default::default() }
}

#[test]
fn a_shard_is_as_its_leader_tells_it() {
    let told = [
        (peer(1), Some(vec![shard("broker-2", 3, 90, 80, true)])),
        (peer(2), Some(vec![shard("broker-2", 3, 100, 100, true)])),
        (peer(3), None),
    ];
    let status = merged(&view(), &told);
    assert_eq!((status.shards[0].last_log_index, status.shards[0].quorum), (100, true));
    assert_eq!(status.nodes.iter().map(|n| n.leaders).collect::<Vec<_>>(), [0, 1, 0]);
    assert_eq!(status.nodes.iter().map(|n| n.lag).collect::<Vec<_>>(), [20, 0, 0]);
    assert_eq!(status.nodes[2].state, "unreachable");
    let applied: Vec<_> = status.shards[0].replicas.iter().map(|r| (r.broker.as_str(), r.applied_index)).collect();
    assert_eq!(applied, [("broker-1", 80), ("broker-2", 100)]);
}

#[test]
fn a_shard_of_which_nobody_tells_has_no_quorum() {
    let placed = |shard| ShardPlacement { shard, replicas: vec![3 << 32 | 1], initialized: true, ..Default::default() };
    let placement = PlacementRow { version: 4, shards: vec![placed(1), placed(2)] }.into();
    let told = [(peer(1), Some(vec![shard("broker-1", 3, 90, 90, true)])), (peer(3), None)];
    let status = merged(&MetaView { placement, ..view() }, &told);
    assert_eq!(status.shards.iter().map(|s| (s.shard, s.quorum)).collect::<Vec<_>>(), [(1, true), (2, false)]);
    assert_eq!(status.shards[1].voters, ["broker 3"]);
}

#[test]
fn without_the_leaders_own_word_there_is_no_quorum() {
    let told = [(peer(1), Some(vec![shard("broker-2", 3, 90, 80, true)])), (peer(2), None)];
    let status = merged(&view(), &told);
    assert!(!status.shards[0].quorum);
    assert_eq!(status.nodes[0].leaders + status.nodes[1].leaders, 0);
}
