//! The invariants Visibility and Erasure in a live room, whose viewers write without joining and get combined frames.

use std::collections::BTreeSet;

use stentor_engine::{
    access::{View, screen::Live, sight::Sight},
    conversation::public,
    effect::Outcome,
    key::Entity,
    rows::Row,
};
use stentor_proto::{
    ids::StampMs,
    internal::{ChangeParticipant, SetPermissions, change_participant::Change, command::Op},
    v1::Permissions,
};
use stentor_session::delivery::run_of_records;

use super::{
    erasure::{no_copy_is_left, replicas_agree, streams_say_what_to_drop},
    naive::bytes,
    seen::APP,
    visibility::{check_outsiders_events, events, screen},
    world::{USERS, World, actor, decoded},
};
use crate::support::simulate;

const ROOM: &str = "news";
/// The users who were never participants before the room opened.
const VIEWERS: [&str; 2] = [USERS[2], USERS[3]];
const SEEDS: u64 = 6;
const FRAMES: usize = 50;
const COMMANDS_PER_FRAME: usize = 6;

/// The sight with which a broker lets a user watch. `None` for a participant, and for a user who is refused.
async fn sight_of_viewer(world: &World, user: &str) -> Option<Sight> {
    let entity = Entity::conversation(APP, ROOM);
    let row = world.row(entity.participant(user)).await;
    let view = View::new(world.head(ROOM).await?, if let Some(Row::Participant(row)) = row { Some(row) } else { None });
    let (access, ban) = (world.row(entity.access()).await, world.row(entity.ban(user)).await);
    view.may_read().err()?;
    Some(public::widen(view, (access.as_ref(), ban.as_ref()), StampMs(world.now_ms)).ok()?.sight())
}

/// Checks the combined frame of all events after the first `passed`, as a gateway gives it to a viewer.
async fn check_frame(
    world: &mut World,
    (public_from, passed): (u64, usize),
    (user, sight): (&str, Sight),
) -> Result<(), String> {
    let records = world.written[ROOM][passed..].to_vec();
    let Ok(run) = run_of_records(&records) else { return Ok(()) };
    let has_lost_access = sight_of_viewer(world, user).await.is_none();
    if run.changes_access_of(user) {
        world.reached.extend(has_lost_access.then_some("a change of access"));
        return Ok(());
    }
    if has_lost_access {
        return Err(format!("Visibility: {user} is no viewer any more, and gets {run:?} without a check"));
    }
    let sent: Vec<_> = records.iter().map(|record| decoded(ROOM, record)).collect();
    let got = match screen(user, sight).live(run.first, &records, &run.restricted) {
        Live::Shared => sent.clone(),
        Live::Own(items) => events(ROOM, &items),
        Live::Pull => return Ok(()),
    };
    let has_commented = sent.iter().any(|it| it.header.message_no > 0 && it.header.sender == user);
    world.reached.extend(has_commented.then_some("a viewer's comment"));
    world.reached.extend((got.len() < sent.len()).then_some("a withheld event"));
    check_outsiders_events(user, public_from..run.last.0 + 1, &sent, &got)
}

async fn play_frame(world: &mut World, public_from: u64) -> Result<(), String> {
    let mut watching = Vec::new();
    for user in VIEWERS {
        let (actor, change) = (actor("backend"), Change::Remove.into());
        let remove = ChangeParticipant { actor, user: bytes(user), change, ..Default::default() };
        world.apply(ROOM, Op::ChangeParticipant(remove)).await;
        watching.extend(sight_of_viewer(world, user).await.map(|sight| (user, sight)));
    }
    let passed = world.written[ROOM].len();
    for _ in 0..COMMANDS_PER_FRAME {
        world.now_ms += 200;
        let user = world.of(&USERS);
        let op = world.of_conversation(ROOM, user).await;
        world.apply(ROOM, op).await;
    }
    for viewer in watching {
        check_frame(world, (public_from, passed), viewer).await?;
    }
    Ok(())
}

async fn play(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let mut world = World::new(seed).await;
    let permissions = Some(Permissions { public: Some(true), live: Some(true), ..Permissions::default() });
    let open = SetPermissions { actor: actor("backend"), permissions, ..Default::default() };
    assert!(matches!(world.apply(ROOM, Op::SetPermissions(open)).await, Outcome::Accepted { .. }));
    let public_from = world.written[ROOM].len() as u64;
    for _ in 0..FRAMES {
        play_frame(&mut world, public_from).await?;
    }
    for user in VIEWERS {
        world.erase(user).await;
        no_copy_is_left(&world, user).await?;
        streams_say_what_to_drop(&world, user).await?;
    }
    replicas_agree(&world).await?;
    Ok(world.reached)
}

#[test]
fn viewers_get_only_what_they_may_read_and_are_erased() {
    let play = |seed| simulate(seed, Box::pin(play(seed))).unwrap_or_else(|what| panic!("{what} (seed {seed})"));
    let reached: BTreeSet<_> = (0..SEEDS).flat_map(play).collect();
    assert_eq!(reached, ["a change of access", "a viewer's comment", "a withheld event"].into());
}
