//! Tests admission in front of a simulated FIFO server.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::*;

const POLICY: Policy = Policy::BATCHER;

struct Server {
    admission: Admission,
    queue: VecDeque<Admitted>,
    now_ms: u64,
}

#[derive(Debug, Default)]
struct Counts {
    served: usize,
    refused: usize,
    max_age_ms: u64,
}

impl Server {
    fn new() -> Self {
        Self { admission: Admission::new(POLICY), queue: VecDeque::new(), now_ms: 0 }
    }

    fn offer(&mut self, owner: Owner) -> bool {
        self.admission.admit(owner, 100, self.now_ms).map(|admitted| self.queue.push_back(admitted)).is_ok()
    }

    /// Each millisecond, it serves `served` requests, and one of `users` users offers `offered`.
    fn run(&mut self, ms: u64, users: u64, offered: usize, served: usize) -> Counts {
        let mut counts = Counts::default();
        for _ in 0..ms {
            self.now_ms += 1;
            for request in self.queue.drain(..served.min(self.queue.len())) {
                counts.served += 1;
                counts.max_age_ms = counts.max_age_ms.max(self.now_ms - request.since_ms);
                self.admission.release(request, true, self.now_ms);
            }
            let owner = Owner::caller("busy", (self.now_ms % users).to_le_bytes());
            counts.refused += (0..offered).filter(|_| !self.offer(owner)).count();
        }
        counts
    }
}

#[test]
fn an_overloaded_queue_stays_busy_and_short_and_recovers() {
    for users in [1, 50, 1_000_000] {
        let mut server = Server::new();
        server.run(10_000, users, 9, 3);
        let counts = server.run(10_000, users, 9, 3);
        assert!(counts.served == 30_000 && counts.max_age_ms < 2 * POLICY.target_ms, "{users}: {counts:?}");
        server.run(1_000, users, 1, 3);
        let counts = server.run(9_000, users, 1, 3);
        assert_eq!((counts.refused, counts.max_age_ms, server.admission.limit), (0, 1, POLICY.bound));
    }
}

#[test]
fn others_get_into_a_queue_that_is_slow_or_full() {
    for (users, served) in [(1, 3), (1, 0), (1_000_000, 3), (1_000_000, 0)] {
        let (mut server, mut refused) = (Server::new(), 0);
        for _ in 0..100 {
            refused += server.run(100, users, 9, served).refused;
            assert!(server.offer(Owner::caller("quiet", "ann")) && server.offer(Owner::System));
            assert!(users > 1 || server.offer(Owner::caller("busy", "ann")));
        }
        assert!(refused > 0);
    }
}

#[test]
fn the_precheck_refuses_only_a_heavy_caller_of_an_overloaded_queue() {
    let mut server = Server::new();
    let (heavy, light) = (Owner::caller("busy", 0u64.to_le_bytes()), Owner::caller("busy", "ann"));
    server.run(100, 1, 9, 3);
    assert_eq!(server.admission.precheck(heavy), Ok(()));
    server.run(3_000, 1, 9, 3);
    assert!(server.offer(light));
    assert_eq!([heavy, light].map(|owner| server.admission.precheck(owner)), [Err(Shed::Age), Ok(())]);
}

#[test]
fn a_stall_or_a_burst_refuses_nothing() {
    let mut server = Server::new();
    for (ms, offered, served) in [(1_000, 1, 10), (3_000, 1, 0), (2_000, 1, 10), (1, 8_000, 10), (2_000, 1, 10)] {
        assert_eq!(server.run(ms, 1, offered, served).refused, 0);
    }
}

#[test]
fn only_old_requests_of_heavy_callers_in_a_loaded_queue_are_stale() {
    let mut server = Server::new();
    for owner in [Owner::System, Owner::caller("quiet", "ann"), Owner::caller("busy", "ann")] {
        server.offer(owner);
    }
    let stale = |server: &Server, at_ms| server.queue.iter().filter(|it| server.admission.is_stale(it, at_ms)).count();
    server.run(1, 1, 100, 0);
    assert_eq!(stale(&server, 9_000), 0);
    server.run(1, 1, 900, 0);
    assert_eq!((stale(&server, STALE_MS), stale(&server, 9_000)), (0, 1_000));
}

proptest! {
    #[test]
    fn the_capacity_holds_and_nothing_leaks(
        steps in prop::collection::vec((0..12u8, 0..6u8, 0..2_000_000usize, 0..200u64, 0..4u8), 0..400),
    ) {
        let Server { mut admission, mut queue, mut now_ms } = Server::new();
        for (app, user, bytes, ms, action) in steps {
            now_ms += ms;
            let owner = if app == 0 { Owner::System } else { Owner::caller([app], [user]) };
            if action > 0 {
                queue.extend(admission.admit(owner, bytes, now_ms));
            } else if let Some(request) = queue.remove(user.into()) {
                admission.release(request, app % 2 == 0, now_ms);
            }
            prop_assert!(queue.iter().map(|request| request.cost).sum::<usize>() <= POLICY.capacity());
        }
        queue.into_iter().for_each(|request| admission.release(request, true, now_ms));
        prop_assert_eq!((admission.held, admission.requests, admission.system_held, admission.apps.len()), (0, 0, 0, 0));
    }
}
