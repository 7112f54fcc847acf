//! Devices send, read, commit and crash at every point at which they wait, while requests get lost or come late and users come
//! and go. Every participant must read every message of its time, once. `STENTOR_SEEDS=0..200` runs more seeds.

use std::{
    collections::BTreeSet,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use futures_util::{FutureExt, future::LocalBoxFuture};

use super::{CHAT, Peer, chat, message, texts};
use crate::{
    Device, Error,
    testing::{Random, Server},
};

const USERS: [&str; 5] = ["ann", "bob", "cat", "dan", "eve"];
const STEPS: usize = 12_000;

struct Actor {
    peer: Peer,
    device: Arc<Device>,
    /// The text that it must repeat until it has a final result.
    unsent: Option<String>,
    /// Returns whether `unsent` has its result.
    sending: Option<LocalBoxFuture<'static, bool>>,
    reading: Option<LocalBoxFuture<'static, bool>>,
}

impl Actor {
    fn new(peer: Peer) -> Self {
        Self { device: Arc::new(peer.host.open()), peer, unsent: None, sending: None, reading: None }
    }

    fn crash(&mut self) {
        (self.sending, self.reading, self.device) = (None, None, Arc::new(self.peer.host.open()));
    }

    fn send(&mut self, step: usize) {
        let (device, text) = (self.device.clone(), self.unsent.get_or_insert_with(|| format!("m{step}")).clone());
        let attempt = async move {
            match device.send(message(&text)).await {
                Ok(_) => true,
                Err(Error::Refused(refusal)) if !refusal.retryable => {
                    assert_eq!(refusal.reason, "NOT_A_PARTICIPANT", "{refusal:?}");
                    false
                }
                Err(_) => false,
            }
        };
        self.sending.get_or_insert_with(|| attempt.boxed_local());
        if poll(&mut self.sending) == Some(true) {
            self.unsent = None;
        }
    }

    fn read(&mut self, skip: usize) {
        if self.reading.is_none() {
            let (device, mut items) = (self.device.clone(), self.peer.stream());
            items.drain(..items.len().saturating_sub(skip));
            let read = async move {
                let read = texts(&device.receive(CHAT, items).await.unwrap_or_default());
                assert!(read.iter().all(|text| !text.starts_with('!')), "{device:?}: {read:?}");
                true
            };
            self.reading = Some(read.boxed_local());
        }
        poll(&mut self.reading);
    }
}

/// Polls once, and empties the slot of a future that has ended.
fn poll(slot: &mut Option<LocalBoxFuture<'static, bool>>) -> Option<bool> {
    let Poll::Ready(done) = slot.as_mut()?.poll_unpin(&mut Context::from_waker(Waker::noop())) else { return None };
    *slot = None;
    Some(done)
}

fn toggle(server: &Server, user: &str) {
    let mut state = server.state();
    let conversation = state.conversation(CHAT);
    if conversation.has(user) { conversation.remove(user) } else { conversation.add(user) }
}

fn run(seed: u64) {
    println!("seed {seed}");
    let (server, peers) = chat(USERS);
    let laptop = peers[0].sibling("laptop");
    let mut actors = Vec::from_iter(peers.into_iter().chain([laptop]).map(Actor::new));
    let mut random = Random(seed);
    server.state().random.0 = seed;
    server.state().fault_percent = 6;
    for step in 0..STEPS {
        let at = random.below(actors.len());
        let actor = &mut actors[at];
        server.state().now_ms += 7;
        match random.below(1000) {
            0..2 => toggle(&server, USERS[1 + random.below(4)]),
            2..10 => actor.crash(),
            10..14 => actor.sending = None,
            14..18 => *actor.peer.host.failing_writes.lock() = 1,
            18..30 => server.deliver_delayed(),
            30..550 => actor.send(step),
            _ => actor.read(1 + random.below(8)),
        }
    }
    check(seed, &server, actors);
}

fn check(seed: u64, server: &Server, mut actors: Vec<Actor>) {
    server.state().fault_percent = 0;
    server.deliver_delayed();
    for user in USERS.into_iter().filter(|user| !server.state().conversation(CHAT).has(user)) {
        toggle(server, user);
    }
    for (at, actor) in actors.iter_mut().enumerate() {
        *actor.peer.host.failing_writes.lock() = 0;
        actor.crash();
        actor.peer.restart();
        actor.peer.send(&actor.unsent.take().unwrap_or_else(|| format!("last {at}")));
    }
    let all = actors[0].peer.read();
    assert!(all.len() > 50 && super::epoch(server) > 5, "seed {seed}: {} messages", all.len());
    assert_eq!(BTreeSet::from_iter(&all).len(), all.len(), "seed {seed}: a message arrived twice");
    for Actor { peer, .. } in &actors {
        let (read, who) = (peer.read(), &peer.host.caller);
        assert!(read.iter().all(|text| !text.starts_with('!') && all.contains(text)), "seed {seed}: {who:?} {read:?}");
        assert_eq!(peer.warnings(), [], "seed {seed}: {who:?}");
    }
    assert_eq!(super::group_epoch(server), 1, "seed {seed}: a reset was needed");
}

#[test]
fn no_message_is_lost_or_undecryptable_under_faults() {
    let seeds = std::env::var("STENTOR_SEEDS").unwrap_or_else(|_| "2..4".into());
    let (from, to) = seeds.split_once("..").expect("STENTOR_SEEDS is a range such as 0..200");
    (from.parse().unwrap()..to.parse().unwrap()).for_each(run);
}
