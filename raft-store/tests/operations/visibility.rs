//! The invariant Visibility: no event or refusal reveals what its reader may not read. What a user may read is worked out
//! from the events as they were written. What the user gets comes from the rows, by the code that brokers and gateways run.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use stentor_engine::{
    access::{
        View,
        screen::{Live, Screen},
        sight::Sight,
    },
    command,
    conversation::public,
    key::Entity,
    planted::{Bug, plant},
    rows::Row,
};
use stentor_proto::{
    Bytes, Message,
    ids::{Seq, StampMs},
    internal::{AcceptRequest, Actor, ChangeInvitation, Clear, Command, DeleteConversation, DeleteForMe, command::Op},
    record::Event,
    v1::{AccessChange, Erasure, EventKind, Item, Relation, Restriction, Role, item},
};
use stentor_session::delivery::run_of_records;

use super::{
    naive::bytes,
    seen::APP,
    world::{CALL_SEEDS, DIRECT, IDS, USERS, World, decoded},
};
use crate::support::simulate;

const SEEDS: u64 = 12;
const STEPS: usize = 300;
/// The policy `list_subscribers`.
const LISTERS: Role = Role::Admin;

/// Who asks for a command.
pub(super) fn actor(command: &Command) -> Option<&Actor> {
    match command.op.as_ref()? {
        Op::SendRun(op) => op.actor.as_ref(),
        Op::ChangeParticipant(op) => op.actor.as_ref(),
        Op::Relate(op) => op.actor.as_ref(),
        Op::ChangeDetails(op) => op.actor.as_ref(),
        Op::SetPermissions(op) => op.actor.as_ref(),
        Op::Restrict(op) => op.actor.as_ref(),
        _ => None,
    }
}

/// What the manual lets one user read of one conversation.
#[derive(Default)]
struct Allowed {
    seqs: BTreeSet<u64>,
    role: Option<Role>,
    invite: Option<Role>,
    muted_until_ms: u64,
}

impl Allowed {
    fn of(world: &World, id: &str, user: &str) -> Self {
        let erasures = world.erasures.iter().filter(|(erased, _)| *erased == user);
        let born = erasures.map(|(_, heads)| heads[id]).max().unwrap_or(0);
        let (mut allowed, mut was_here) = (Self::default(), false);
        for Event { header, body } in world.written[id].iter().map(|record| decoded(id, record)) {
            let change =
                AccessChange::decode(body).ok().filter(|_| header.relation().tells_access()).unwrap_or_default();
            allowed.invite = change.permissions.and_then(|set| set.invite.map(|_| set.invite())).or(allowed.invite);
            let named = if header.kind() == EventKind::Created { &header.sender } else { &header.subject };
            let is_named = named == user && header.seq > born;
            match header.kind() {
                EventKind::Created | EventKind::ParticipantAdded if is_named => {
                    let has_history = !was_here && id == "open" || id == DIRECT && header.seq <= 2;
                    allowed.seqs.extend((1..header.seq).filter(|_| has_history));
                    (allowed.role, was_here) = (Some(header.role()), true);
                }
                EventKind::RoleChanged if is_named => allowed.role = Some(header.role()),
                _ if is_named && change.restriction() == Restriction::Mute => allowed.muted_until_ms = change.until_ms,
                _ => {}
            }
            allowed.seqs.extend(allowed.role.map(|_| header.seq));
            allowed.role = allowed.role.filter(|_| !(is_named && header.kind() == EventKind::ParticipantRemoved));
        }
        allowed
    }

    /// What this event reveals to the user, if anything.
    fn leak(&self, (id, user): (&str, &str), now_ms: u64, Event { header, body }: &Event) -> Option<&'static str> {
        let relation = header.relation();
        let is_own = header.sender == user || header.subject == user;
        let is_said = header.message_no > 0;
        let is_ban = relation == Relation::Restricted
            && AccessChange::decode(body.clone()).unwrap().restriction() == Restriction::Ban;
        let invites = self.role >= Some(self.invite.unwrap_or(Role::Admin)) && self.muted_until_ms <= now_ms;
        let erased = Erasure::decode(body.clone()).ok().filter(|_| relation == Relation::Erased).unwrap_or_default();
        let mut about = [erased.contents, erased.senders, erased.subjects].concat();
        about.extend([header.about_seq, header.from_seq].into_iter().filter(|&seq| seq > 0 && !is_said));
        let is_other = |name: &Bytes| !name.is_empty() && name != user;
        let names_other = is_other(&header.sender) && !is_said && relation != Relation::Edit
            || is_other(&header.subject) && header.sender != user;
        let leaks = [
            (!self.seqs.contains(&header.seq), "an event outside the stays"),
            (about.iter().any(|seq| !self.seqs.contains(seq)), "a change to a hidden message"),
            (is_ban && !is_own && self.role < Some(Role::Admin), "a ban"),
            (
                matches!(relation, Relation::Link | Relation::AskedToJoin) && !is_own && !invites,
                "a link or an applicant",
            ),
            (id == "news" && self.role < Some(LISTERS) && names_other, "a subscriber"),
        ];
        leaks.into_iter().find(|leak| leak.0).map(|leak| leak.1)
    }
}

/// The history of a user with the sight that comes with it, as a broker reads them; `None` if the user is refused.
async fn read(world: &World, id: &str, user: &str) -> Option<(Vec<Item>, View, Sight)> {
    let entity = Entity::conversation(APP, id);
    let participant = world.row(entity.participant(user)).await;
    let participant = if let Some(Row::Participant(row)) = participant { Some(row) } else { None };
    let view = View::new(world.head(id).await?, participant);
    view.may_read().ok()?;
    let access = if let Some(Row::Access(row)) = world.row(entity.access()).await { Some(row) } else { None };
    let (sight, mut items) = (view.full_sight(access.as_ref(), StampMs(world.now_ms)), Vec::new());
    for (from, to) in view.visible(Seq(0)) {
        let records = world.replicas.reader().events(&entity, from, to, usize::MAX).await.unwrap();
        items.extend(records.into_iter().map(|record| Item { item: Some(item::Item::Record(record)) }));
    }
    Some((screen(user, sight).page(&view, items).unwrap(), view, sight))
}

pub(super) fn screen(user: &str, sight: Sight) -> Screen<'_> {
    Screen { user, sight, list_subscribers: LISTERS, with_erasures: true }
}

pub(super) fn events(id: &str, items: &[Item]) -> Vec<Event> {
    let event = |item: &Item| if let Some(item::Item::Record(it)) = &item.item { Some(decoded(id, it)) } else { None };
    items.iter().filter_map(event).collect()
}

/// A live stream: the sight that its gateway keeps, and how many events it has passed.
type Streams = BTreeMap<(&'static str, &'static str), (Sight, usize)>;

/// Checks the history and the live stream of one user.
async fn check(
    world: &mut World,
    streams: &mut Streams,
    (id, user): (&'static str, &'static str),
) -> Result<(), String> {
    let (allowed, stream) = (Allowed::of(world, id, user), streams.remove(&(id, user)));
    let Some((items, view, full_sight)) = read(world, id, user).await else {
        return allowed.role.map_or(Ok(()), |_| Err(format!("{user} cannot read {id}")));
    };
    let (history, written) = (events(id, &items), world.written[id].clone());
    let (mut sight, passed) = stream.unwrap_or((view.sight(), written.len()));
    let mut live = Vec::new();
    if let Ok(run) = run_of_records(&written[passed..]) {
        match screen(user, sight).live(run.first, &written[passed..], &run.restricted) {
            Live::Shared => live.extend(written[passed..].iter().map(|record| decoded(id, record))),
            Live::Own(items) => live = events(id, &items),
            Live::Pull => sight = full_sight,
        }
        let is_plain = written[passed..].iter().all(|record| decoded(id, record).header.message_no > 0);
        assert!(!is_plain || live.len() == written.len() - passed && run.restricted.is_empty(), "messages are shared");
    }
    streams.insert((id, user), (sight, written.len()));
    for (way, event) in history.iter().map(|it| ("history", it)).chain(live.iter().map(|it| ("the stream", it))) {
        if let Some(what) = allowed.leak((id, user), world.now_ms, event) {
            return Err(format!("Visibility: {way} of {id} reveals {what} to {user}: {event:?}"));
        }
    }
    // Withholding everything would pass the check above.
    let got: BTreeSet<u64> = history.iter().map(|event| event.header.seq).collect();
    for event in world.records(id, 1).await.iter().map(|record| decoded(id, record)) {
        let is_about_hidden_user = id == "news" && allowed.role < Some(LISTERS) && event.header.about_seq == 0;
        match allowed.leak((id, user), world.now_ms, &event) {
            Some("a subscriber") if event.header.relation() == Relation::Call => _ = world.reached.insert("a caller"),
            Some(what) => _ = world.reached.insert(what),
            None if got.contains(&event.header.seq) || is_about_hidden_user && event.header.message_no == 0 => {}
            None => return Err(format!("history of {id} withholds from {user}: {event:?}")),
        }
    }
    Ok(())
}

/// A third user gets the same answer from an existing direct conversation as from one that does not exist.
async fn probe(world: &mut World) -> Result<(), String> {
    let (actor, user) = (super::world::actor(USERS[2]), bytes(world.of(&USERS)));
    let mut op = match world.of(&[0, 1, 2, 3, 4, 5, 5, 5, 5, 5, 5, 5]) {
        _ if world.has_calls => world.of_call(DIRECT, USERS[2]).await,
        0 => Op::Clear(Clear { actor, ..Clear::default() }),
        1 => Op::DeleteForMe(DeleteForMe { actor, seq: 3 }),
        2 => Op::DeleteConversation(DeleteConversation { actor, client_key: None }),
        3 => Op::ChangeInvitation(ChangeInvitation { actor, accept: user == USERS[2], user }),
        4 => Op::AcceptRequest(AcceptRequest { actor }),
        _ => world.of_conversation(DIRECT, USERS[2]).await,
    };
    match &mut op {
        Op::Relate(op) => op.actor = super::world::actor(USERS[2]),
        Op::ChangeParticipant(op) => op.actor = super::world::actor(USERS[2]),
        Op::ChangeCall(op) => op.actor = super::world::actor(USERS[2]),
        Op::SendRun(op) => op.send_no = 0,
        Op::Receive(_) => return Ok(()),
        _ => {}
    }
    let commands = [DIRECT, "direct/annabelle/nobody"].map(|id| command::wrap(bytes(APP), bytes(id), op.clone()));
    let outcomes = world.replicas.apply(&commands, world.now_ms, super::draw::Then::Nothing).await;
    if outcomes[0] == outcomes[1] { Ok(()) } else { Err(format!("Visibility: {op:?} has the outcomes {outcomes:?}")) }
}

async fn play(seed: u64) -> Result<BTreeSet<&'static str>, String> {
    let (mut world, mut streams) = (World::new(seed).await, Streams::new());
    for step in 1..=STEPS {
        let before = world.written.clone();
        if step % 140 == 0 {
            let user = world.of(&USERS);
            world.erase(user).await;
            // The events of an erasure come in several pushes, and this check knows only the last state.
            streams.clear();
        } else if step % 5 == 0 {
            probe(&mut world).await?;
        } else {
            world.step().await;
        }
        for id in IDS.into_iter().filter(|id| before[id].len() < world.written[id].len()).collect::<Vec<_>>() {
            for user in USERS {
                check(&mut world, &mut streams, (id, user)).await.map_err(|what| format!("{what} (seed {seed})"))?;
            }
        }
    }
    Box::pin(check_outsider(&mut world)).await.map_err(|what| format!("{what} (seed {seed})"))?;
    Ok(world.reached)
}

/// An outsider gets the messages since the conversation became public, and no more than a concealed subscriber.
async fn check_outsider(world: &mut World) -> Result<(), String> {
    let (entity, from) = (Entity::conversation(APP, "general"), world.publish().await);
    for _ in 0..STEPS / 5 {
        world.step().await;
    }
    let (head, access) = (world.head("general").await.unwrap(), world.row(entity.access()).await);
    let Ok(view) = public::widen(View::new(head, None), (access.as_ref(), None), StampMs(world.now_ms)) else {
        return Err("an outsider is refused".into());
    };
    let mut items = Vec::new();
    for (from, to) in view.visible(Seq(0)) {
        let records = world.replicas.reader().events(&entity, from, to, usize::MAX).await.unwrap();
        items.extend(records.into_iter().map(|record| Item { item: Some(item::Item::Record(record)) }));
    }
    let history = events("general", &screen(public::NOBODY, view.sight()).page(&view, items).unwrap());
    let stored: Vec<_> = world.records("general", from).await.iter().map(|it| decoded("general", it)).collect();
    check_outsiders_events(public::NOBODY, from..head.next_seq, &stored, &history)
}

/// Checks what an outsider got of the events `sent`: all messages, and nothing beyond the public seqs.
pub(super) fn check_outsiders_events(
    user: &str,
    public_seqs: Range<u64>,
    sent: &[Event],
    got: &[Event],
) -> Result<(), String> {
    let allowed = Allowed { seqs: public_seqs.collect(), ..Allowed::default() };
    for event in got {
        if let Some(what) = allowed.leak(("news", user), 0, event) {
            return Err(format!("Visibility: an outsider gets {what}: {event:?}"));
        }
    }
    let mut messages = sent.iter().filter(|it| it.header.message_no > 0);
    let missing = messages.find(|message| got.iter().all(|event| event.header.seq != message.header.seq));
    missing.map_or(Ok(()), |message| Err(format!("an outsider does not get {message:?}")))
}

#[test]
fn nobody_gets_what_they_may_not_read() {
    let seeds = (0..SEEDS).chain(CALL_SEEDS);
    let reached: BTreeSet<_> = seeds.flat_map(|seed| simulate(seed, Box::pin(play(seed))).unwrap()).collect();
    let kinds = [
        "a ban",
        "a caller",
        "a change to a hidden message",
        "a link or an applicant",
        "a subscriber",
        "an event outside the stays",
    ];
    assert_eq!(reached, kinds.into());
}

#[test]
fn the_check_finds_an_edit_that_reaches_a_late_joiner() {
    plant(Some(Bug::EditReachesLateJoiner));
    let found = (0..SEEDS).find_map(|seed| simulate(seed, Box::pin(play(seed))).err());
    plant(None);
    let found = found.expect("the bug was not found");
    assert!(found.starts_with("Visibility:") && found.contains("a change to a hidden message"), "{found}");
}
