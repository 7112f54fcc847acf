//! Removal of an app's conversations: across memory and disk, in steps, under a hold, and with ids that are used again.

use openraft::{RaftSnapshotBuilder, storage::RaftStateMachine};
use stentor_engine::{
    command,
    key::{Entity, Kind, Parts, RowKey},
};
use stentor_proto::{
    ids::{AppId, ConversationId, Seq, UserId},
    internal::{Command, Create, Hold, command::Op},
    v1::ConversationKind,
};

use crate::{
    on_both,
    support::{Place, Replica},
};

on_both!(a_removed_conversation_can_be_created_again_in_any_layer, only_the_app_is_removed_and_a_hold_prevents_it);

fn ids(app: &str, id: &str) -> (AppId, ConversationId) {
    (AppId::new(app).unwrap(), ConversationId::new(id).unwrap())
}

async fn propose(replica: &mut Replica, command: Command) {
    let index = replica.applied_index().await.unwrap() + 1;
    replica.command(index, &command).await;
    replica.shard.reader.verify().await.unwrap();
}

/// A group with so many events.
fn create(app: &str, id: &str, events: usize) -> Command {
    let actor = Some(command::actor(&UserId::new("ann").unwrap(), None, false));
    let participants = (1..events).map(|n| format!("user-{n}").into()).collect();
    let (app, id) = ids(app, id);
    command::create(
        &app,
        &id,
        Create { actor, kind: ConversationKind::Group as i32, participants, ..Create::default() },
    )
}

async fn keys(replica: &Replica, app: &str) -> Vec<RowKey> {
    let mut all: Vec<RowKey> = Vec::new();
    loop {
        let page = replica.shard.reader.app_keys(app, all.last().map_or(&[], RowKey::as_bytes), 3).await.unwrap();
        if page.is_empty() {
            return all;
        }
        all.extend(page);
    }
}

/// Removes a conversation of the app `gone` in two steps.
async fn remove(replica: &mut Replica, id: &str) {
    let is_named = |key: &&RowKey| {
        Parts::of(key.as_bytes()).is_some_and(|parts| parts.id == id.as_bytes() && parts.kind != Kind::Conversation)
    };
    let mut rows: Vec<_> = keys(replica, "gone").await.iter().filter(is_named).map(RowKey::name).collect();
    let (rest, (app, id)) = (rows.split_off(1), ids("gone", id));
    propose(replica, command::remove_conversation(&app, &id, rows, false)).await;
    propose(replica, command::remove_conversation(&app, &id, rest, true)).await;
}

async fn events(replica: &Replica, app: &str, id: &str) -> usize {
    replica.shard.reader.events(&Entity::conversation(app, id), Seq(1), Seq(99), 1 << 20).await.unwrap().len()
}

async fn a_removed_conversation_can_be_created_again_in_any_layer(place: fn() -> Place) {
    let place = place();
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    propose(&mut replica, create("gone", "on-disk", 9)).await;
    replica.checkpoint().await;
    propose(&mut replica, create("gone", "frozen", 9)).await;
    let mut cut = replica.shard.machine.try_create_snapshot_builder(false).await.unwrap();
    propose(&mut replica, create("gone", "dirty", 9)).await;
    let all = ["on-disk", "frozen", "dirty"];
    for id in all {
        remove(&mut replica, id).await;
        propose(&mut replica, create("gone", id, 2)).await;
        assert_eq!(events(&replica, "gone", id).await, 2, "{id}");
    }
    let hash = replica.shard.reader.verify().await.unwrap().state_hash;
    cut.build_snapshot().await.unwrap();
    assert_eq!(replica.shard.reader.verify().await.unwrap().state_hash, hash);
    replica.checkpoint().await;
    store.close().await;
    drop((cut, replica, store));

    let (_store, replica) = place.open_replica().await;
    assert_eq!(replica.shard.reader.verify().await.unwrap().state_hash, hash);
    for id in all {
        assert_eq!(events(&replica, "gone", id).await, 2, "{id}");
    }
}

async fn only_the_app_is_removed_and_a_hold_prevents_it(place: fn() -> Place) {
    let place = place();
    let (_store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    for app in ["a", "gond", "gonf", "gone-too"] {
        propose(&mut replica, create(app, "c", 3)).await;
    }
    let before = replica.shard.reader.verify().await.unwrap();
    propose(&mut replica, create("gone", "c", 5)).await;
    let in_memory = keys(&replica, "gone").await;
    replica.checkpoint().await;
    assert!(in_memory.len() > 5 && keys(&replica, "gone").await == in_memory, "{in_memory:?}");

    let actor = Some(command::actor(&UserId::new("admin").unwrap(), None, true));
    let hold = |release| command::wrap("gone".into(), "c".into(), Op::Hold(Hold { actor: actor.clone(), release }));
    propose(&mut replica, hold(false)).await;
    remove(&mut replica, "c").await;
    assert_eq!((events(&replica, "gone", "c").await, keys(&replica, "gone").await.len()), (5, in_memory.len() + 1));

    propose(&mut replica, hold(true)).await;
    remove(&mut replica, "c").await;
    for _ in 0..2 {
        let after = replica.shard.reader.verify().await.unwrap();
        assert_eq!((after.events, after.rows, after.state_hash), (before.events, before.rows, before.state_hash));
        assert!(keys(&replica, "gone").await.is_empty());
        replica.checkpoint().await;
    }
}
