//! A replica is removed and returns: only its vote and its former log position remain.

use std::sync::Arc;

use openraft::{RaftLogReader, storage::RaftLogStorage};
use stentor_proto::ids::ShardId;
use stentor_raft_store::{ReadError, Store, StoreError, log::wire::log_id};

use crate::{
    on_both,
    support::{Model, Place, Replica, SLOTS, slots_of},
};

on_both!(only_the_vote_and_the_debt_stay, an_older_debt_is_not_forgotten, what_was_given_up_half_is_not_found_again);

async fn given_up(store: &Arc<Store>, replica: Replica) {
    let (id, mut log, reader) = (replica.id, replica.shard.log.clone(), replica.shard.reader.clone());
    drop(replica);
    store.give_up(id).await.unwrap();
    // Whoever reads yet is told so, and what he misses is not taken for damage.
    assert!(matches!(reader.verify().await, Err(ReadError::Stopped)));
    let _ = log.try_get_log_entries(0..1_000).await;
    assert!(store.failed().borrow().is_none());
}

async fn only_the_vote_and_the_debt_stay(place: fn() -> Place) {
    let place = place();
    let store = place.open();
    let mut replica = Replica::open(&store, 1, slots_of(1)).await;
    let mut other = Replica::open(&store, 2, slots_of(2)).await;
    assert_eq!(replica.shard.owed, None);
    replica.vote(7).await;
    replica.write(0..60).await;
    replica.checkpoint().await;
    replica.write(60..80).await;
    other.write(0..50).await;
    given_up(&store, replica).await;
    assert!(matches!(store.give_up(ShardId(1)).await, Err(StoreError::UnknownShard(ShardId(1)))));
    assert_eq!(store.shards_on_disk().unwrap(), [(ShardId(2), slots_of(2))]);
    store.close().await;
    drop((other, store));
    let store = place.open();
    let mut replica = Replica::open(&store, 1, slots_of(1)).await;
    assert_eq!(replica.shard.owed, Some(log_id(1, 79)));
    assert_eq!(replica.applied_index().await, None);
    let mut log = replica.shard.log.get_log_reader().await;
    assert_eq!(log.read_vote().await.unwrap().map(|vote| vote.leader_id.term), Some(7));
    let state = replica.shard.log.get_log_state().await.unwrap();
    assert_eq!((state.last_log_id, state.last_purged_log_id), (None, None));
    // It gets everything anew, and its neighbour has lost nothing.
    replica.write(0..90).await;
    Model::at(ShardId(1), 89).compare(&replica).await;
    let mut other = Replica::open(&store, 2, slots_of(2)).await;
    other.reapply(49).await;
    Model::at(ShardId(2), 49).compare(&other).await;
    store.close().await;
}

async fn an_older_debt_is_not_forgotten(place: fn() -> Place) {
    let place = place();
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..40).await;
    given_up(&store, replica).await;
    let mut replica = Replica::open(&store, 1, SLOTS).await;
    replica.write(0..10).await;
    given_up(&store, replica).await;
    let replica = Replica::open(&store, 1, SLOTS).await;
    assert_eq!(replica.shard.owed, Some(log_id(1, 39)));
    store.close().await;
}

async fn what_was_given_up_half_is_not_found_again(place: fn() -> Place) {
    let place = place();
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..40).await;
    replica.checkpoint().await;
    given_up(&store, replica).await;
    // Opened again at once, in the same process: no row of before may show.
    let mut replica = Replica::open(&store, 1, SLOTS).await;
    replica.write(0..30).await;
    Model::at(ShardId(1), 29).compare(&replica).await;
    store.close().await;
}
