//! Membership and failure detection by SWIM (the `foca` library). Each node probes another one every second, and asks
//! others to probe indirectly before it suspects it.

use std::{collections::BTreeMap, convert::Infallible, net::SocketAddr, num::NonZeroUsize, time::Duration};

use bytes::Bytes;
use foca::{
    Config, Foca, Identity, Member, NoCustomBroadcast, Notification, PeriodicParams, PostcardCodec, Runtime, Timer,
};
use rand_core::TryRng;
use serde::{Deserialize, Serialize};
use stentor_proto::backoff::Draws;

use super::{AROUND_BYTES, DATAGRAM_BYTES};

/// A node that was given up by mistake comes back under a higher number. The step is longer than clocks go back, since the first
/// number of a process is a time: the successor of one whose clock was ahead gets past it.
const AGAIN: u64 = 60 * 60 * 1_000;
/// How often somebody is asked whether he lives.
const PROBE: Duration = Duration::from_secs(1);
/// An answer that takes longer is sought through others.
const ANSWER: Duration = Duration::from_millis(400);
/// How long a node that nobody reaches may still speak up.
const SUSPECT: Duration = Duration::from_secs(3);
/// How long a node that is gone is remembered as such.
const REMEMBER: Duration = Duration::from_secs(600);

/// One life of a node at an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Life {
    addr: SocketAddr,
    no: u64,
}

impl Identity for Life {
    type Addr = SocketAddr;

    fn renew(&self) -> Option<Self> {
        Some(Self { no: self.no.saturating_add(AGAIN), ..self.clone() })
    }

    fn addr(&self) -> SocketAddr {
        self.addr
    }

    fn win_addr_conflict(&self, other: &Self) -> bool {
        self.no > other.no
    }
}

/// Draws in the way that `foca` wants them.
struct Lots(Draws);

impl TryRng for Lots {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.0.draw() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.0.draw())
    }

    fn try_fill_bytes(&mut self, out: &mut [u8]) -> Result<(), Infallible> {
        for part in out.chunks_mut(8) {
            let drawn = self.0.draw().to_le_bytes();
            part.copy_from_slice(&drawn[..part.len()]);
        }
        Ok(())
    }
}

/// A node came or went.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Up(SocketAddr),
    Down(SocketAddr),
}

/// What is to be done after a call.
#[derive(Debug, Default)]
pub(super) struct Todo {
    pub(super) send: Vec<(SocketAddr, Bytes)>,
    pub(super) changes: Vec<Change>,
}

struct Collect<'a> {
    now_ms: u64,
    todo: &'a mut Todo,
    timers: &'a mut BTreeMap<(u64, u64), Timer<Life>>,
    count: &'a mut u64,
}

impl Runtime<Life> for Collect<'_> {
    fn notify(&mut self, what: Notification<'_, Life>) {
        match what {
            Notification::MemberUp(life) => self.todo.changes.push(Change::Up(life.addr)),
            Notification::MemberDown(life) => self.todo.changes.push(Change::Down(life.addr)),
            _ => {}
        }
    }

    fn send_to(&mut self, to: Life, data: &[u8]) {
        self.todo.send.push((to.addr, Bytes::copy_from_slice(data)));
    }

    fn submit_after(&mut self, timer: Timer<Life>, after: Duration) {
        *self.count += 1;
        self.timers.insert((self.now_ms + after.as_millis() as u64, *self.count), timer);
    }
}

pub(super) struct Members {
    swim: Foca<Life, PostcardCodec, Lots, NoCustomBroadcast>,
    timers: BTreeMap<(u64, u64), Timer<Life>>,
    count: u64,
}

impl Members {
    /// A node that knows nobody. `life` is higher than that of every process before it at this address.
    pub(super) fn new(own: SocketAddr, life: u64, seed: u64) -> Self {
        let own = Life { addr: own, no: life.max(1) };
        let swim = Foca::new(own, config(), Lots(Draws::new(seed)), PostcardCodec);
        Self { swim, timers: BTreeMap::new(), count: 0 }
    }

    /// Asks a node to be let in; it may be there or not.
    pub(super) fn announce(&mut self, now_ms: u64, to: SocketAddr, todo: &mut Todo) {
        // Whoever is there answers, whatever his number.
        self.with(now_ms, todo, |swim, runtime| swim.announce(Life { addr: to, no: 0 }, runtime));
    }

    /// Takes a message of another node. One that cannot be read is dropped.
    pub(super) fn receive(&mut self, now_ms: u64, message: &[u8], todo: &mut Todo) {
        self.with(now_ms, todo, |swim, runtime| swim.handle_data(message, runtime));
    }

    /// Marks these nodes as gone, and tells the others. One that is alive comes back under a higher number.
    pub(super) fn declare_down(&mut self, now_ms: u64, nodes: &[SocketAddr], todo: &mut Todo) {
        let members = self.swim.iter_members().filter(|member| nodes.contains(&member.id().addr));
        let gone: Vec<Member<Life>> = members.map(|member| Member::down(member.id().clone())).collect();
        self.with(now_ms, todo, |swim, runtime| swim.apply_many(gone.into_iter(), true, runtime));
    }

    /// Does what is due.
    pub(super) fn tick(&mut self, now_ms: u64, todo: &mut Todo) {
        while self.due_ms().is_some_and(|due| due <= now_ms) {
            let Some((_, timer)) = self.timers.pop_first() else { return };
            self.with(now_ms, todo, |swim, runtime| swim.handle_timer(timer, runtime));
        }
    }

    /// When something is due.
    pub(super) fn due_ms(&self) -> Option<u64> {
        self.timers.first_key_value().map(|((due, _), _)| *due)
    }

    fn with(
        &mut self,
        now_ms: u64,
        todo: &mut Todo,
        what: impl FnOnce(
            &mut Foca<Life, PostcardCodec, Lots, NoCustomBroadcast>,
            &mut Collect<'_>,
        ) -> Result<(), foca::Error>,
    ) {
        let Self { swim, timers, count } = self;
        // Its errors are messages that make no sense, and it goes on as before.
        let _ = what(swim, &mut Collect { now_ms, todo, timers, count });
    }
}

fn config() -> Config {
    let often = |seconds, members| {
        let num_members = NonZeroUsize::new(members).unwrap_or(NonZeroUsize::MIN);
        Some(PeriodicParams { frequency: Duration::from_secs(seconds), num_members })
    };
    Config {
        probe_period: PROBE,
        probe_rtt: ANSWER,
        suspect_to_down_after: SUSPECT,
        remove_down_after: Some(REMEMBER),
        max_packet_size: NonZeroUsize::new(DATAGRAM_BYTES - AROUND_BYTES).unwrap_or(NonZeroUsize::MIN),
        notify_down_members: true,
        periodic_announce: often(10, 1),
        // After a partition the others are looked for.
        periodic_announce_to_down_members: often(2, 2),
        periodic_gossip: Some(PeriodicParams {
            frequency: Duration::from_millis(200),
            num_members: NonZeroUsize::new(3).unwrap_or(NonZeroUsize::MIN),
        }),
        ..Config::simple()
    }
}
