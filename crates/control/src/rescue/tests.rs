//! Tests of rescue plans.

use std::collections::BTreeSet;

use stentor_engine::{rescue::floor, rows::MOST, seq_floor};
use stentor_proto::{
    ids::{BrokerId, Incarnation, ReplicaId, Seq, ShardId},
    internal::{Membership, MembershipConfig, RaftLogId, ReplicaSurvey, ShardPlacement},
};

use super::*;

const NOW_MS: u64 = 1_800_000_000_000;

fn dir(broker: u32, incarnation: u32) -> ReplicaId {
    ReplicaId { broker: BrokerId(broker), incarnation: Incarnation(incarnation) }
}

fn ids(brokers: &[u32]) -> Vec<u64> {
    brokers.iter().map(|&broker| dir(broker, 1).to_u64()).collect()
}

fn placed(shard: u32, brokers: &[u32]) -> ShardPlacement {
    let end_slot = if shard == 0 { 0 } else { 16_384 };
    ShardPlacement { shard, replicas: ids(brokers), end_slot, initialized: true, ..ShardPlacement::default() }
}

fn replica(shard: u32, broker: u32, (term, index): (u64, u64), configs: &[&[u32]]) -> ReplicaSurvey {
    let configs = configs.iter().map(|voters| MembershipConfig { voters: ids(voters) }).collect();
    ReplicaSurvey {
        shard,
        replica: dir(broker, 1).to_u64(),
        term,
        last: Some(RaftLogId { term, index }),
        membership: Some(Membership { configs, nodes: Vec::new() }),
        may_vote: true,
        stamp_ms: index,
        ..ReplicaSurvey::default()
    }
}

/// Five brokers of which these answer, with a meta shard on all of them and shard 1 on `placed_on`.
fn survey(alive: &[u32], placed_on: &[u32], of_shard: Vec<ReplicaSurvey>) -> Survey {
    const ALL: &[u32] = &[1, 2, 3, 4, 5];
    let broker = |&n| Broker { id: dir(n, 1), given: Incarnation(1), answers: alive.contains(&n).then_some(dir(n, 1)) };
    let meta = alive.iter().map(|&n| replica(0, n, (1, 9), &[ALL]));
    Survey {
        brokers: ALL.iter().map(broker).collect(),
        placement: vec![placed(0, ALL), placed(1, placed_on)],
        replicas: meta.chain(of_shard).collect(),
        now_ms: NOW_MS,
        ..Survey::default()
    }
}

fn holders(plan: &Plan) -> Vec<(u32, u32)> {
    plan.shards.iter().map(|it| (it.takeover.shard, it.holder.broker.0)).collect()
}

fn named(brokers: &[u32]) -> BTreeSet<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}

#[test]
fn a_shard_that_can_elect_a_leader_is_left_alone() {
    let voters: &[&[u32]] = &[&[1, 2, 4]];
    let two = vec![replica(1, 1, (2, 5), voters), replica(1, 2, (2, 9), voters)];
    assert_eq!(survey(&[1, 2, 3], &[1, 2, 4], two.clone()).plan(), Plan::default());
    let mut indebted = two;
    indebted[0].may_vote = false;
    assert_eq!(holders(&survey(&[1, 2, 3], &[1, 2, 4], indebted).plan()), [(1, 2)]);
}

#[test]
fn the_most_complete_log_continues_also_on_a_learner_or_in_a_joint_membership() {
    let voters: &[&[u32]] = &[&[1, 4, 5]];
    let plan =
        survey(&[1, 2, 3], &[1, 2, 5], vec![replica(1, 1, (2, 90), voters), replica(1, 2, (3, 50), voters)]).plan();
    assert_eq!(holders(&plan), [(1, 2)]);
    // The stamps are of applied entries, which the best log has too.
    assert_eq!((plan.shards[0].complete_until_ms, plan.shards[0].takeover.term), (90, 1_003));
    assert_eq!(plan.lost.iter().collect::<Vec<_>>(), [dir(4, 1), dir(5, 1)]);
    let joint: &[&[u32]] = &[&[1, 4, 5], &[1, 2, 5]];
    let plan = survey(&[1, 2, 3], &[1, 2, 5], vec![replica(1, 1, (2, 9), joint), replica(1, 2, (2, 8), joint)]).plan();
    assert_eq!(holders(&plan), [(1, 1)]);
}

#[test]
fn a_survivor_from_before_a_split_continues_the_lost_children_and_drops_the_others() {
    let wide = ReplicaSurvey { end_slot: 16_384, ..replica(1, 1, (2, 9), &[&[1, 4, 5]]) };
    let moved = |broker| ReplicaSurvey { end_slot: 8_192, ..replica(3, broker, (1, 5), &[&[2, 3, 4]]) };
    let mut survey = survey(&[1, 2, 3], &[1, 4, 5], vec![wide, moved(2), moved(3)]);
    survey.placement[1].end_slot = 4_096;
    survey.placement.push(ShardPlacement { first_slot: 8_192, ..placed(2, &[1, 4, 5]) });
    survey.placement.push(ShardPlacement { first_slot: 4_096, end_slot: 8_192, ..placed(3, &[2, 3, 4]) });
    let plan = survey.plan();
    assert_eq!(holders(&plan), [(1, 1), (2, 1)]);
    let splits: Vec<_> = plan.shards[0].takeover.splits.iter().map(|split| (split.child, split.slot)).collect();
    assert_eq!(splits, [(2, 8_192), (0, 4_096)]);
    assert!(plan.shards[1].is_split_off && !plan.finish.ends_lineage);
    assert_eq!(survey.confirm(&plan, &named(&[4, 5]), false), Ok(()), "no shard starts empty");
}

#[test]
fn the_child_of_an_unfinished_split_is_rescued_with_its_parent() {
    let voters: &[&[u32]] = &[&[1, 4, 5]];
    let plan =
        survey(&[1, 2, 3], &[1, 4, 5], vec![replica(1, 1, (2, 9), voters), replica(2, 1, (0, 1), voters)]).plan();
    assert_eq!(holders(&plan), [(1, 1), (2, 1)]);
}

#[test]
fn every_loss_must_be_confirmed_and_no_living_broker() {
    let survey = survey(&[1, 2], &[3, 4, 5], Vec::new());
    let plan = survey.plan();
    assert!(plan.shards.len() == 2 && plan.shards[1].takeover.last.is_none());
    assert!(plan.lost.covers(dir(3, 2)), "the lost meta entries may have assigned it");
    assert_eq!(survey.confirm(&plan, &named(&[2, 3, 4, 5]), true), Err(Unconfirmed::Answers(BrokerId(2))));
    assert_eq!(survey.confirm(&plan, &named(&[3, 5]), true), Err(Unconfirmed::NotNamed(BrokerId(4))));
    assert_eq!(survey.confirm(&plan, &named(&[3, 4, 5]), false), Err(Unconfirmed::Empty(ShardId(1))));
    assert_eq!(survey.confirm(&plan, &named(&[3, 4, 5]), true), Ok(()));
}

#[test]
fn the_successor_of_a_lost_directory_is_not_fenced() {
    let mut survey = survey(&[1, 2, 3], &[1, 4, 5], vec![replica(1, 1, (2, 9), &[&[1, 4, 5]])]);
    survey.brokers[3] = Broker { id: dir(4, 2), given: Incarnation(2), answers: Some(dir(4, 2)) };
    let plan = survey.plan();
    assert!(plan.lost.covers(dir(4, 1)) && !plan.lost.covers(dir(4, 2)));
    assert_eq!(survey.confirm(&plan, &named(&[4, 5]), false), Ok(()));
    // The predecessor answers in place of the present directory.
    survey.brokers[4] = Broker { id: dir(5, 2), given: Incarnation(2), answers: Some(dir(5, 1)) };
    assert_eq!(survey.confirm(&survey.plan(), &named(&[4, 5]), false), Err(Unconfirmed::Answers(BrokerId(5))));
}

#[test]
fn an_interrupted_rescue_is_completed_and_a_complete_one_is_not_repeated() {
    let mut survey = survey(&[1, 2, 3], &[1, 4, 5], vec![replica(1, 1, (2, 9), &[&[1, 4, 5]])]);
    let first = survey.plan();
    survey.enforced = first.lost.clone();
    // A fenced directory that answers is no survivor.
    survey.brokers[3].answers = Some(dir(4, 1));
    survey.replicas.push(replica(1, 4, (2, 99), &[&[1, 4, 5]]));
    assert_eq!(survey.plan(), first);
    survey.replicas[3] = replica(1, 1, (1_003, 12), &[&[1]]);
    let rest = survey.plan();
    assert!(rest.shards.is_empty() && rest.finish == first.finish);
    survey.completed = first.lost;
    assert_eq!(survey.plan(), Plan::default());
}

#[test]
fn the_floor_is_above_the_clock_and_the_shard_and_leaves_numbers() {
    assert_eq!(seq_floor::at(1_760_000_002_999), 2 << 24);
    let first = floor::choose(NOW_MS, 0);
    assert!(first > seq_floor::at(NOW_MS) && Seq(first).follows(Seq(1)));
    assert!(floor::choose(NOW_MS, first) >= first + (1 << 32));
    assert!(floor::choose(0, first) > first, "a clock that is behind");
    assert!(floor::choose(u64::MAX, u64::MAX) < MOST);
}

#[test]
fn a_later_rescue_at_the_same_time_has_a_higher_floor_without_a_replica() {
    let floors = [(0, false), (0, true), (1, false), (1, true), (2, false)].map(|(rescues, is_resumed)| {
        let later = Survey { rescues, is_resumed, ..survey(&[1, 2], &[3, 4, 5], Vec::new()) };
        later.plan().shards[1].takeover.floor
    });
    assert_eq!(floors[0], floor::choose(NOW_MS, 0));
    assert!(floors.windows(2).all(|pair| pair[0] < pair[1]), "{floors:?}");
}

#[test]
fn an_empty_shard_goes_to_a_survivor_with_a_copy_of_the_meta_shard() {
    let mut survey = survey(&[1, 2], &[3, 4, 5], Vec::new());
    assert_eq!(holders(&survey.plan())[1], (1, 2));
    survey.without_meta = named(&[2]);
    assert_eq!(holders(&survey.plan())[1], (1, 1));
}

#[test]
fn lists_are_not_repaired_against_a_shard_that_starts_empty() {
    let empty = survey(&[1, 2], &[3, 4, 5], Vec::new()).plan();
    assert_eq!(lists::lost_changes(&empty, false, true, NOW_MS), None);
    let kept = survey(&[1], &[1, 2, 3], vec![replica(1, 1, (1, 9), &[&[1, 2, 3]])]).plan();
    assert!(lists::lost_changes(&kept, false, true, NOW_MS).is_some());
    assert_eq!(lists::lost_changes(&kept, true, true, NOW_MS), None);
}
