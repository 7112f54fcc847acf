//! Bounds the connections that wait for their client: in a handshake, for a request or for a token. The one that has
//! waited longest is evicted, since refusing new ones would let silent clients lock everybody out.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// The waiting connections of a port; clones share them.
#[derive(Debug, Clone, Default)]
pub struct IdleConnections(Arc<Mutex<Queue>>);

#[derive(Debug, Default)]
struct Queue {
    /// By ticket, which is the order in which they began to wait.
    waiting: BTreeMap<u64, CancellationToken>,
    next_ticket: u64,
}

impl IdleConnections {
    /// Adds a connection, which is idle at first.
    pub fn add(&self) -> Arc<Tracked> {
        let evicted = CancellationToken::new();
        let state = Mutex::new(State { busy: 0, ticket: self.enqueue(&evicted) });
        Arc::new(Tracked { all: self.clone(), evicted, state })
    }

    /// How many wait.
    pub fn count(&self) -> usize {
        self.0.lock().waiting.len()
    }

    /// Evicts all but the `keep` newest.
    pub fn evict_beyond(&self, keep: usize) {
        let mut queue = self.0.lock();
        while queue.waiting.len() > keep {
            queue.waiting.pop_first().inspect(|(_, evicted)| evicted.cancel());
        }
    }

    fn enqueue(&self, evicted: &CancellationToken) -> u64 {
        let mut queue = self.0.lock();
        let ticket = queue.next_ticket;
        queue.next_ticket += 1;
        queue.waiting.insert(ticket, evicted.clone());
        ticket
    }
}

/// One connection.
#[derive(Debug)]
pub struct Tracked {
    all: IdleConnections,
    evicted: CancellationToken,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    busy: usize,
    ticket: u64,
}

impl Tracked {
    /// Completes when the connection must close.
    pub async fn evicted(&self) {
        self.evicted.cancelled().await;
    }

    /// Protects the connection from eviction until the result is dropped.
    pub(crate) fn busy(self: &Arc<Self>) -> Busy {
        let mut state = self.state.lock();
        if state.busy == 0 {
            self.all.0.lock().waiting.remove(&state.ticket);
        }
        state.busy += 1;
        Busy(self.clone())
    }
}

impl Drop for Tracked {
    fn drop(&mut self) {
        self.all.0.lock().waiting.remove(&self.state.get_mut().ticket);
    }
}

/// See [`Tracked::busy`].
pub(crate) struct Busy(Arc<Tracked>);

impl Drop for Busy {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.busy -= 1;
        if state.busy == 0 {
            state.ticket = self.0.all.enqueue(&self.0.evicted);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_idle_connection_is_evicted_and_a_busy_one_never() {
        let idle = IdleConnections::default();
        let all = [(); 4].map(|()| idle.add());
        let _busy = all[0].busy();
        drop((all[0].busy(), all[1].busy(), idle.add()));
        idle.evict_beyond(2);
        assert_eq!(all.each_ref().map(|it| it.evicted.is_cancelled()), [false, false, true, false]);
    }
}
