//! The invariant Erasure: no copy is left, streams say what to drop, the erased user does nothing afterwards, and the next
//! user of the id inherits nothing. The checks search the real rows and events, and try commands; a legal hold changes none
//! of them.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::{
    effect::Outcome,
    key::Entity,
    planted::{Bug, plant},
    rows::Row,
};
use stentor_proto::{
    Message,
    ids::Seq,
    internal::{Join, command::Op},
    reason::Reason,
    record::Event,
    v1::{Erasure, EventKind, Relation},
};

use super::{
    seen::APP,
    world::{CALL_SEEDS, DIRECT, IDS, USERS, World, actor, create, decoded},
};
use crate::support::simulate;

const SEEDS: u64 = 12;
const ERASURES: usize = 3;
const STEPS: usize = 100;

fn has(bytes: &[u8], user: &str) -> bool {
    bytes.windows(user.len()).any(|window| window == user.as_bytes())
}

/// No row and no readable event has the user's name, which every text of theirs contains.
pub(super) async fn no_copy_is_left(world: &World, user: &str) -> Result<(), String> {
    if let Some(row) = world.rows(&Entity::user(APP, user)).await.first() {
        return Err(format!("a row of the user is left: {row:?}"));
    }
    for id in IDS {
        for (key, row) in world.rows(&Entity::conversation(APP, id)).await {
            if has(&key.name().sub, user) || has(&row.message(), user) {
                return Err(format!("a row of {id} names the user: {key:?} {row:?}"));
            }
        }
        if let Some(record) = world.records(id, 1).await.iter().find(|record| has(record, user)) {
            return Err(format!("an event of {id} names the user: {:?}", decoded(id, record)));
        }
    }
    Ok(())
}

/// A follower who has kept every event, and obeys the notices, keeps nothing of the user that retention has not ended.
pub(super) async fn streams_say_what_to_drop(world: &World, user: &str) -> Result<(), String> {
    for id in IDS {
        let mut copies = BTreeMap::<u64, Event>::new();
        for event in world.written[id].iter().map(|record| decoded(id, record)) {
            if event.header.relation() == Relation::Erased {
                let Erasure { contents, senders, subjects } = Erasure::decode(event.body.clone()).unwrap();
                for (seq, Event { header, body }) in &mut copies {
                    if contents.contains(seq) || subjects.contains(seq) && header.relation() == Relation::Link {
                        body.clear();
                    }
                    if senders.contains(seq) {
                        header.sender.clear();
                    }
                    if subjects.contains(seq) {
                        header.subject.clear();
                    }
                }
            }
            copies.insert(event.header.seq, event);
        }
        let first_seq = world.head(id).await.map_or(0, |head| head.first_seq);
        let mut kept = copies.range(first_seq..).map(|(_, event)| event);
        if let Some(event) = kept.find(|it| has(&it.header.encode_to_vec(), user) || has(&it.body, user)) {
            return Err(format!("the followers of {id} keep {event:?}"));
        }
    }
    Ok(())
}

/// The user's links let nobody in. Scheduled messages are rows, which the search for copies covers.
async fn does_nothing_afterwards(world: &mut World, user: &'static str) -> Result<(), String> {
    for (id, _, hash) in world.links.clone().into_iter().filter(|link| link.1 == user) {
        let was_created = |event: Event| event.header.relation() == Relation::Link && event.header.sender == user;
        if world.written[id].iter().any(|record| was_created(decoded(id, record))) {
            world.reached.insert("link");
            let outcome = world.apply(id, Op::Join(Join { actor: actor("visitor"), hash, ..Join::default() })).await;
            if outcome != Outcome::refused(Reason::UnknownLink) {
                return Err(format!("a link of the user to {id} still works: {outcome:?}"));
            }
        }
    }
    Ok(())
}

/// The other user's `Create` brings the next user of the id into their direct conversation, without its past.
async fn direct_begins_anew(world: &mut World, user: &'static str) -> Result<(), String> {
    let (past, other) = (world.written[DIRECT].len() as u64, if user == USERS[0] { USERS[1] } else { USERS[0] });
    world.apply(DIRECT, create(DIRECT, other)).await;
    world.reached.insert("direct");
    match world.row(Entity::conversation(APP, DIRECT).participant(user)).await {
        Some(Row::Participant(row)) if row.stays.len() == 1 && row.stays[0].from > past => Ok(()),
        row => Err(format!("the next user of the id is in the direct conversation as {row:?}")),
    }
}

/// Checkpoints, restarts and snapshots bring nothing back.
pub(super) async fn replicas_agree(world: &World) -> Result<(), String> {
    let entities = IDS.map(|id| Entity::conversation(APP, id)).into_iter().chain(USERS.map(|it| Entity::user(APP, it)));
    for entity in entities {
        let mut states = Vec::new();
        for reader in world.replicas.readers() {
            let events = match reader.row(&entity.head()).await.unwrap() {
                Some(Row::Conversation(head)) if head.first_seq < head.next_seq => {
                    reader.events(&entity, Seq(head.first_seq), Seq(u64::MAX), usize::MAX).await.unwrap()
                }
                _ => Vec::new(),
            };
            states.push((reader.scan(entity.as_bytes(), None, 100_000).await.unwrap(), events));
        }
        if states.iter().any(|state| *state != states[0]) {
            return Err(format!("the replicas differ in {:?}", entity.head()));
        }
    }
    Ok(())
}

async fn check(world: &mut World, user: &'static str) -> Result<(), String> {
    replicas_agree(world).await?;
    no_copy_is_left(world, user).await?;
    streams_say_what_to_drop(world, user).await?;
    does_nothing_afterwards(world, user).await?;
    if USERS[..2].contains(&user) { direct_begins_anew(world, user).await } else { Ok(()) }
}

async fn play(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let mut world = World::new(seed).await;
    for _ in 0..ERASURES {
        for _ in 0..STEPS {
            world.step().await;
        }
        let user = world.of(&USERS);
        for id in IDS {
            let (entity, is_by_user) = (Entity::conversation(APP, id), |it: &Event| it.header.sender == user);
            let events: Vec<_> = world.records(id, 1).await.iter().map(|record| decoded(id, record)).collect();
            let has_written = events.iter().any(|it| is_by_user(it) && it.header.kind() == EventKind::Message);
            for (key, row) in world.rows(&entity).await {
                world.reached.extend(match row {
                    Row::Hold(_) if has_written => Some("hold"),
                    Row::Call(row) if row.devices.iter().any(|lease| lease.user == user) => Some("call"),
                    Row::Due(row) if row.actor == actor(user) => Some("scheduled"),
                    Row::Invitation(row) if row.by == user || key.name().sub == user => Some("invitation"),
                    _ => None,
                });
            }
        }
        world.erase(user).await;
        check(&mut world, user).await.map_err(|what| format!("Erasure: {what} ({user}, seed {seed})"))?;
    }
    Box::pin(erase_after_deletions(&mut world)).await.map_err(|what| format!("Erasure: {what} (seed {seed})"))?;
    Ok(world.reached)
}

/// A last round, with a public conversation, deletions for oneself, and a deleted conversation.
async fn erase_after_deletions(world: &mut World) -> Result<(), String> {
    world.publish().await;
    for _ in 0..STEPS / 2 {
        world.step_or_own_change().await;
    }
    let (id, user) = (world.of(&IDS[..4]), world.of(&USERS));
    world.delete(id).await;
    world.erase(user).await;
    replicas_agree(world).await?;
    no_copy_is_left(world, user).await?;
    streams_say_what_to_drop(world, user).await
}

#[test]
fn an_erased_user_leaves_nothing_and_does_nothing() {
    let seeds = (0..SEEDS).chain(CALL_SEEDS);
    let reached: BTreeSet<_> = seeds.flat_map(|seed| simulate(seed, Box::pin(play(seed))).unwrap()).collect();
    let last_round = ["clear for oneself", "delete for oneself", "deleted conversation", "public join"];
    assert_eq!(
        reached,
        ["call", "direct", "hold", "invitation", "link", "scheduled"].into_iter().chain(last_round).collect()
    );
}

#[test]
fn the_check_finds_a_link_that_outlives_its_erased_creator() {
    plant(Some(Bug::ErasedUserKeepsLinks));
    let found = (0..SEEDS).find_map(|seed| simulate(seed, Box::pin(play(seed))).err());
    plant(None);
    let found = found.expect("the bug was not found");
    assert!(found.starts_with("Erasure: a link of the user"), "{found}");
}
