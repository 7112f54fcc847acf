//! Tests of fences and seq floors.

use stentor_proto::{
    ids::{ConversationId, DeviceId, Seq, SessionNo, ShardId, UserId},
    internal::{
        BrokerState, Command, Create, FenceBrokers, Holder, Lineage, PutBroker, Send, ShardPlacement, Split, Stay,
    },
    reason::Reason,
    v1::ConversationKind,
};

use super::*;
use crate::{
    apply::LEVEL,
    command,
    effect::Outcome,
    key::Entity,
    meta,
    rows::{MOST, MemoryRows, Row},
    samples::app,
    user,
};

const FLOOR: u64 = 7 << 32;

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

fn apply_at(level: ApplyLevel, rows: &mut MemoryRows, command: &Command) -> Outcome {
    rows.outcome(5, level, command)
}

fn apply(rows: &mut MemoryRows, command: &Command) -> Outcome {
    apply_at(LEVEL, rows, command)
}

fn ann() -> UserId {
    UserId::new("ann").unwrap()
}

#[test]
fn conversations_continue_and_begin_at_the_floor() {
    let (mut rows, actor) = (MemoryRows::default(), Some(command::actor(&ann(), None, false)));
    let id = |id| ConversationId::new(id).unwrap();
    let group = Create { actor: actor.clone(), kind: ConversationKind::Group as i32, ..Create::default() };
    let send = command::send(&app(), &id("old"), Send { actor, body: "x".into(), ..Send::default() });
    let seq = |rows: &mut MemoryRows, command: &Command| match apply(rows, command) {
        Outcome::Accepted { seq, .. } => seq.0,
        other => panic!("{other:?}"),
    };
    assert_eq!(seq(&mut rows, &command::create(&app(), &id("old"), group.clone())), 1);
    let malformed = Outcome::refused(Reason::Malformed);
    assert_eq!(apply_at(ApplyLevel(4), &mut rows, &command::raise_seq_floor(FLOOR)), malformed);
    for bad in [0, FLOOR + 1, MOST] {
        assert_eq!(apply(&mut rows, &command::raise_seq_floor(bad)), malformed);
    }
    assert_eq!(seq(&mut rows, &send), 2);
    for floor in [FLOOR, 1 << 32] {
        assert_eq!(apply(&mut rows, &command::raise_seq_floor(floor)), Outcome::Done);
    }
    assert_eq!([seq(&mut rows, &send), seq(&mut rows, &send)], [FLOOR, FLOOR + 1]);
    assert_eq!(seq(&mut rows, &command::create(&app(), &id("new"), group)), FLOOR);
    apply(&mut rows, &command::raise_seq_floor(2 * FLOOR));
    assert_eq!(seq(&mut rows, &send), 2 * FLOOR);
    let Some(Row::Gaps(row)) = rows.rows.get(&Entity::conversation("app", "old").gaps()) else { panic!("no gaps") };
    assert_eq!(row.gaps, [Stay { from: 3, to: FLOOR - 1 }, Stay { from: FLOOR + 2, to: 2 * FLOOR - 1 }]);
}

#[test]
fn a_repeated_create_of_a_direct_conversation_reports_its_first_seq() {
    let mut rows = MemoryRows::default();
    let create = |rows: &mut MemoryRows, other: &'static str| {
        let id = ConversationId::direct(&ann(), &UserId::new(other).unwrap());
        let (actor, kind) = (Some(command::actor(&ann(), None, false)), ConversationKind::Direct as i32);
        let direct = Create { actor, kind, participants: vec![other.into()], ..Create::default() };
        match apply(rows, &command::create(&app(), &id, direct)) {
            Outcome::Accepted { seq, repeat, .. } => (seq.0, repeat),
            outcome => panic!("{outcome:?}"),
        }
    };
    assert_eq!(create(&mut rows, "bob"), (1, false));
    apply(&mut rows, &command::raise_seq_floor(FLOOR));
    assert_eq!(create(&mut rows, "cleo"), (FLOOR, false));
    apply(&mut rows, &command::raise_seq_floor(2 * FLOOR));
    assert_eq!([create(&mut rows, "bob"), create(&mut rows, "cleo")], [(1, true), (FLOOR, true)]);
}

#[test]
fn a_lost_session_opens_again_above_the_floor_and_a_removed_device_stays_removed() {
    let (mut rows, device) = (MemoryRows::default(), |name| DeviceId::new(name).unwrap());
    let open = |name, nonce| command::open_session(&app(), &ann(), &device(name), &[nonce; 16]);
    let moves = |name, no| command::move_cursors(&app(), &ann(), &device(name), SessionNo(no), &[], &[]);
    apply(&mut rows, &open("phone", 1));
    apply(&mut rows, &open("desk", 1));
    apply(&mut rows, &command::raise_seq_floor(FLOOR));
    let lost = Outcome::refused(Reason::Unavailable);
    assert_eq!(apply(&mut rows, &moves("desk", 2)), Outcome::Done);
    assert_eq!(apply(&mut rows, &moves("phone", 3)), lost);
    assert_eq!(
        apply(&mut rows, &open("phone", 2)),
        Outcome::SessionOpened { session_no: SessionNo(FLOOR), status: None }
    );
    assert_eq!(apply(&mut rows, &moves("phone", 3)), Outcome::refused(Reason::SessionSuperseded));
    assert_eq!(apply(&mut rows, &moves("tablet", 4)), lost);
    // A restore brings the device back with its session.
    let tablet = stentor_proto::internal::DeviceRow { session_no: 4, ..Default::default() };
    rows.rows.insert(user::device_key(&Entity::user("app", "ann"), "tablet"), tablet.into());
    assert_eq!(apply(&mut rows, &moves("tablet", 4)), Outcome::Done);
    assert_eq!(apply(&mut rows, &moves("removed", 1)), Outcome::refused(Reason::UnknownDevice));
    apply(&mut rows, &command::user_conversation(&app(), &ann(), &ConversationId::new("tea").unwrap(), Seq(1), false));
    let Some(Row::User(row)) = rows.rows.get(&user::user_key(&Entity::user("app", "ann"))) else { panic!("no user") };
    assert_eq!(user::head(row), Seq(FLOOR));
}

#[test]
fn fenced_brokers_leave_the_placement_once_and_return_with_a_later_directory() {
    let mut rows = MemoryRows::default();
    let put = |broker, incarnation| {
        command::put_broker(PutBroker { broker, name: "b".into(), peer: "p".into(), api: "a".into(), incarnation })
    };
    let founding = [command::put_cluster("c", 1), put(1, 1), put(2, 1), put(3, 1)];
    for command in
        founding.into_iter().chain([command::put_placement(vec![placed(0, &[1, 2, 3]), placed(1, &[2, 3])], 0)])
    {
        assert_eq!(apply(&mut rows, &command), Outcome::Done);
    }
    let fences = [2, 3].map(|broker| Fence { broker, incarnation: 101 }).to_vec();
    let holders = vec![Holder { shard: 1, replica: ids(&[1])[0] }];
    let fence = command::fence_brokers(FenceBrokers { fences, holders, ..FenceBrokers::default() });
    assert_eq!(apply(&mut rows, &fence), Outcome::Done);
    let Some(Row::Placement(row)) = rows.rows.get(&meta::placement_key()) else { panic!("no placement") };
    assert_eq!((&row.shards[..], row.version), (&[placed(0, &[1]), placed(1, &[1])][..], 1_000_001));
    let state = |rows: &MemoryRows| match rows.rows.get(&meta::broker_key(2)) {
        Some(Row::Broker(row)) => row.state(),
        other => panic!("{other:?}"),
    };
    assert_eq!(state(&rows), BrokerState::Removed);
    assert_eq!(apply(&mut rows, &put(2, 102)), Outcome::Done);
    let before = rows.clone();
    assert_eq!(apply(&mut rows, &fence), Outcome::Done);
    assert!(rows == before && state(&rows) == BrokerState::Unspecified);
}

#[test]
fn children_that_were_split_off_during_a_rescue_are_placed_on_the_holder_of_their_parent() {
    let mut rows = MemoryRows::default();
    let split = |shard, child, slot| crate::split::finish_split(ShardId(shard), Split { child, slot });
    let placement = command::put_placement(vec![placed(0, &[1]), placed(1, &[1])], 0);
    let fences = vec![Fence { broker: 1, incarnation: 101 }];
    let holders = [(0, 2), (1, 3)].map(|(shard, on)| Holder { shard, replica: ids(&[on])[0] }).to_vec();
    let fence = command::fence_brokers(FenceBrokers { fences, holders, ..FenceBrokers::default() });
    for command in [command::put_cluster("c", 1), placement, split(1, 2, 100), split(2, 3, 200), fence] {
        assert_eq!(apply(&mut rows, &command), Outcome::Done);
    }
    let Some(Row::Placement(row)) = rows.rows.get(&meta::placement_key()) else { panic!("no placement") };
    let replicas: Vec<_> = row.shards.iter().map(|it| it.replicas.clone()).collect();
    assert_eq!(replicas, [2, 3, 3, 3].map(|on| ids(&[on])));
}

#[test]
fn a_promotion_gives_the_vote_to_a_standby_and_takes_the_backups_from_the_old_primary() {
    let (mut rows, lineage) = (MemoryRows::default(), Lineage { id: 7, series: 7, inherited_ms: 0 });
    let shards = vec![placed(0, &[1]), ShardPlacement { standbys: ids(&[2, 3, 4]), ..placed(1, &[1]) }];
    for command in [command::put_cluster("c", 1), command::put_placement(shards, 0)] {
        assert_eq!(apply(&mut rows, &command), Outcome::Done);
    }
    let Some(Row::Cluster(cluster)) = rows.rows.get_mut(&meta::cluster_key()) else { panic!("no cluster") };
    (cluster.lineage, cluster.backup_ms) = (Some(lineage), 500);
    let fences = [1, 4].map(|broker| Fence { broker, incarnation: 101 }).to_vec();
    let holders = [0, 1].map(|shard| Holder { shard, replica: ids(&[3])[0] }).to_vec();
    let promote =
        command::fence_brokers(FenceBrokers { fences, holders, standby: Some("a".into()), ..FenceBrokers::default() });
    assert_eq!(apply_at(ApplyLevel(5), &mut rows, &promote), Outcome::refused(Reason::Malformed));
    for _ in 0..2 {
        assert_eq!(apply(&mut rows, &promote), Outcome::Done);
    }
    let Some(Row::Placement(row)) = rows.rows.get(&meta::placement_key()) else { panic!("no placement") };
    assert_eq!(row.shards, [placed(0, &[3]), ShardPlacement { standbys: ids(&[2]), ..placed(1, &[3]) }]);
    let Some(Row::Cluster(cluster)) = rows.rows.get(&meta::cluster_key()) else { panic!("no cluster") };
    assert_eq!((cluster.promotions, &*cluster.regions.as_ref().unwrap().standby), (1, "a"));
    assert_eq!(cluster.lineage, Some(Lineage { id: 8, series: 7, inherited_ms: 500 }));

    // Broker 9 may have joined in a lost entry, with incarnation 2.
    let join =
        stentor_proto::internal::JoinBroker { broker: 9, cluster_id: cluster.cluster_id.clone(), expect_given: 0 };
    let [name, peer, api] = ["nine", "peer", "api"].map(Into::into);
    let put = command::put_broker(stentor_proto::internal::PutBroker { broker: 9, name, peer, api, incarnation: 2 });
    assert_eq!(apply(&mut rows, &put), Outcome::refused(Reason::WrongVersion));
    assert_eq!(apply(&mut rows, &command::join_broker(join)), Outcome::Joined { incarnation: Incarnation(101) });
}

#[test]
fn an_apps_floor_rises_also_above_a_floor_that_is_ahead_of_the_clock() {
    let (mut rows, raise) = (MemoryRows::default(), super::floor::raise_app_floor(&crate::samples::app(), FLOOR));
    assert_eq!(apply_at(ApplyLevel(5), &mut rows, &raise), Outcome::refused(Reason::Malformed));
    apply(&mut rows, &command::raise_seq_floor(2 * FLOOR));
    assert_eq!(apply_at(command::APP_RESTORES, &mut rows, &raise), Outcome::Done);
    assert_eq!((rows.seq_floor, rows.app_floors["app"]), (2 * FLOOR, 2 * FLOOR + (1 << 24)));
}
