//! Limits the concurrent calls of an app's hook, and distinguishes a hook that has failed from one that is overloaded. Only
//! the former may let a message pass unchecked.
//!
//! Each user has one call of their own. Further calls share a window that adapts to the hook's latency, so that a flood
//! waits here and not in the hook's server, where it would make everybody time out. If the hook goes silent under load all the
//! same, that load is shed. Only a hook that stays silent without it has failed.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_queue::{Owner, Permit, QueueLimits, WorkQueue};
use tokio::{
    sync::{Semaphore, SemaphorePermit, oneshot},
    time::{Instant, sleep},
};

use super::ALL;

const OWN_CALLS: QueueLimits =
    QueueLimits { capacity: 512, per_app: 512, per_user: 1, waiting: ALL, waiting_per_user: ALL };
const MIN_WINDOW: usize = 4;
const INITIAL_WINDOW: usize = 8;
const MAX_WINDOW: usize = 256;
/// Enough for the window to grow to a device's 64 calls at the longest timeout.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// A hook that has only returned 429 for this long has failed.
const RATE_LIMIT_PERIOD: Duration = Duration::from_secs(60);
/// The time that a hook gets to work off a flood. It exceeds `MAX_BACKOFF`, so that each user can probe the hook within it.
const DRAIN_PERIOD: Duration = Duration::from_secs(30);
const MAX_BACKOFF: Duration = Duration::from_secs(20);
const MAX_BACKOFF_USERS: usize = 4_096;

/// Why there is no decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// A timeout, a broken connection, or a status from 500 to 504.
    Unavailable,
    /// Status 429.
    RateLimited,
    /// Any other response.
    Invalid,
    /// The hook works, and has too many requests.
    Overloaded,
}

/// The text quotes no content.
pub(super) type Failure = (Cause, String);

pub(super) struct HookQueue {
    timeout: Duration,
    own_calls: WorkQueue,
    /// Orders the users who wait for `window`. Its one permit is held by the next of them.
    next_in_line: WorkQueue,
    window: Semaphore,
    state: Mutex<State>,
}

struct State {
    window_size: usize,
    /// The latency without load. It rises only while nobody waits.
    base_latency: Duration,
    last_decision: Option<Instant>,
    /// When calls last had to wait, here or in the hook's server.
    last_congestion: Option<Instant>,
    shedding: Option<Shedding>,
}

/// Begins when a congested hook goes silent, and ends with its next decision. Meanwhile the window is closed.
struct Shedding {
    since: Instant,
    last_failure: Instant,
    failed_at: HashMap<Owner, Instant>,
}

impl Shedding {
    fn record(&mut self, user: Owner) {
        self.last_failure = Instant::now();
        if self.failed_at.len() < MAX_BACKOFF_USERS || self.failed_at.contains_key(&user) {
            self.failed_at.insert(user, self.last_failure);
        }
    }

    /// The backoff grows with the silence and with the number of users, so that together they send few calls.
    fn is_backing_off(&self, user: &Owner, timeout: Duration) -> bool {
        let share = timeout * self.failed_at.len() as u32;
        self.failed_at.get(user).is_some_and(|&at| at.elapsed() < (at - self.since).max(share).min(MAX_BACKOFF))
    }

    fn cause(&self) -> Cause {
        if self.since.elapsed() < DRAIN_PERIOD { Cause::Overloaded } else { Cause::Unavailable }
    }
}

fn is_within(time: Option<Instant>, period: Duration) -> bool {
    time.is_some_and(|at| at.elapsed() < period)
}

enum Turn<'a> {
    Own { _permit: Permit },
    Shared(SemaphorePermit<'a>),
}

impl HookQueue {
    pub(super) fn new(timeout: Duration) -> Arc<Self> {
        Arc::new(Self {
            timeout,
            own_calls: WorkQueue::new("hook calls", OWN_CALLS),
            next_in_line: WorkQueue::new("hook calls", QueueLimits { capacity: 1, per_app: 1, ..OWN_CALLS }),
            window: Semaphore::new(INITIAL_WINDOW),
            state: Mutex::new(State {
                window_size: INITIAL_WINDOW,
                base_latency: timeout,
                last_decision: None,
                last_congestion: None,
                shedding: None,
            }),
        })
    }

    /// Runs `call`, which must end within the timeout, when the user has a turn.
    pub(super) async fn run<T: Send + 'static>(
        self: Arc<Self>,
        user: Owner,
        call: impl Future<Output = Result<T, Failure>> + Send + 'static,
    ) -> Result<T, Failure> {
        let (mut caller, result) = oneshot::channel::<Result<T, Failure>>();
        // In a task, so that a caller under back-pressure holds no turn, and one who disconnects frees none early.
        tokio::spawn(async move {
            let turn = tokio::select! {
                biased;
                () = caller.closed() => return,
                turn = self.wait(&user) => turn,
            };
            let outcome = match turn {
                Ok(turn) => {
                    let began = Instant::now();
                    let outcome = call.await;
                    let (latency, failure) = (began.elapsed(), outcome.as_ref().err().map(|failure| failure.0));
                    self.observe(latency, failure);
                    let outcome = outcome.map_err(|(cause, problem)| (self.classify(user, cause, latency), problem));
                    self.release(turn, latency, failure);
                    outcome
                }
                Err(cause) => Err((cause, "the hook does not keep up with its calls".to_owned())),
            };
            let _ = caller.send(outcome);
        });
        result.await.unwrap_or_else(|_| Err((Cause::Overloaded, "the node is stopping".to_owned())))
    }

    async fn wait(&self, user: &Owner) -> Result<Turn<'_>, Cause> {
        self.admit(user)?;
        let shared = async {
            let _next = self.next_in_line.acquire(user, 1).await;
            self.window.acquire().await.ok().filter(|_| self.shedding_cause().is_none())
        };
        tokio::select! {
            biased;
            Ok(permit) = self.own_calls.acquire(user, 1) => self.admit(user).map(|()| Turn::Own { _permit: permit }),
            Some(permit) = shared => Ok(Turn::Shared(permit)),
            () = sleep(MAX_WAIT) => Err(self.shedding_cause().unwrap_or(Cause::Overloaded)),
        }
    }

    fn admit(&self, user: &Owner) -> Result<(), Cause> {
        let mut state = self.state.lock();
        // After a time without calls, nothing is known about the hook.
        state.shedding = state.shedding.take().filter(|it| it.last_failure.elapsed() < DRAIN_PERIOD);
        state.shedding.as_ref().filter(|it| it.is_backing_off(user, self.timeout)).map_or(Ok(()), |it| Err(it.cause()))
    }

    fn observe(&self, latency: Duration, failure: Option<Cause>) {
        let mut state = self.state.lock();
        let in_flight = self.own_calls.held() + state.window_size.saturating_sub(self.window.available_permits());
        let is_slow = failure.is_none() && latency > (state.base_latency + self.timeout) / 2;
        if self.is_contended() || (is_slow && in_flight > MIN_WINDOW) {
            state.last_congestion = Some(Instant::now());
        }
        if failure.is_none() && !self.is_contended() {
            // Slowly under load, where the latency can be that of a queue.
            let weight = 4 * in_flight.max(1) as u32;
            state.base_latency = (state.base_latency * (weight - 1) + latency.min(self.timeout)) / weight;
        }
        if failure.is_none() {
            state.last_decision = Some(Instant::now());
            state.base_latency = state.base_latency.min(latency);
            state.shedding = None;
        }
    }

    /// The window can double within a round trip, so it stops growing well before the timeout.
    fn release(&self, turn: Turn<'_>, latency: Duration, failure: Option<Cause>) {
        let Turn::Shared(permit) = turn else { return };
        let mut state = self.state.lock();
        let (delay, headroom) = (latency.saturating_sub(state.base_latency), self.timeout - state.base_latency);
        if delay > headroom / 2 || matches!(failure, Some(Cause::Unavailable | Cause::RateLimited)) {
            if state.window_size > MIN_WINDOW {
                state.window_size -= 1;
                permit.forget();
            }
        } else if failure.is_none() && delay <= headroom / 4 && self.is_contended() && state.window_size < MAX_WINDOW {
            state.window_size += 1;
            self.window.add_permits(1);
        }
    }

    fn classify(&self, user: Owner, cause: Cause, latency: Duration) -> Cause {
        let mut state = self.state.lock();
        let is_congested = is_within(state.last_congestion, 3 * self.timeout);
        match cause {
            Cause::Unavailable => {}
            Cause::RateLimited if is_within(state.last_decision, RATE_LIMIT_PERIOD) => return Cause::Overloaded,
            other => return other,
        }
        let is_silent = latency >= self.timeout && !is_within(state.last_decision, self.timeout);
        if is_congested && is_silent && state.shedding.is_none() {
            let now = Instant::now();
            state.shedding = Some(Shedding { since: now, last_failure: now, failed_at: HashMap::new() });
        }
        if let Some(shedding) = &mut state.shedding {
            shedding.record(user);
            return shedding.cause();
        }
        // A server that rejects its excess at once has no queue. The caller's own turn is still counted.
        let is_rejecting = latency < self.timeout
            && self.own_calls.held() > MIN_WINDOW
            && is_within(state.last_decision, self.timeout);
        if is_rejecting || (is_congested && is_within(state.last_decision, DRAIN_PERIOD)) {
            Cause::Overloaded
        } else {
            cause
        }
    }

    fn is_contended(&self) -> bool {
        self.next_in_line.held() > 0
    }

    fn shedding_cause(&self) -> Option<Cause> {
        self.state.lock().shedding.as_ref().map(Shedding::cause)
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tokio::{task::JoinSet, time::timeout};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(1);

    /// A server with a number of workers, which also finishes the requests that have timed out.
    struct Hook {
        queue: Arc<HookQueue>,
        workers: Arc<Semaphore>,
    }

    impl Hook {
        fn new(workers: usize) -> Self {
            Self { queue: HookQueue::new(TIMEOUT), workers: Arc::new(Semaphore::new(workers)) }
        }

        fn send(&self, user: &str, count: usize, work_ms: u64) -> JoinSet<Result<(), Cause>> {
            let mut sends = JoinSet::new();
            for _ in 0..count {
                let workers = self.workers.clone();
                let work = async move {
                    let _worker = workers.acquire().await;
                    sleep(Duration::from_millis(work_ms)).await;
                };
                let call = async move {
                    timeout(TIMEOUT, tokio::spawn(work))
                        .await
                        .map(|_| ())
                        .map_err(|_| (Cause::Unavailable, String::new()))
                };
                let checked = self.queue.clone().run(Owner::new("app", user), call);
                sends.spawn(async move { checked.await.map_err(|failure| failure.0) });
            }
            sends
        }
    }

    #[tokio::test(start_paused = true)]
    async fn other_users_are_checked_during_a_flood() {
        for (workers, flood_work_ms) in [(1, 50), (8, 100), (10_000, 900), (10_000, 60_000)] {
            let hook = Hook::new(workers);
            let floods: Vec<_> = (0..5).map(|n| hook.send(&format!("flood{n}"), 400, flood_work_ms)).collect();
            for _ in 0..10 {
                sleep(Duration::from_millis(30)).await;
                assert_eq!(hook.send("ann", 3, 50).join_all().await, [Ok(()); 3], "{workers} workers");
            }
            for flood in floods {
                assert!(flood.join_all().await.iter().all(|it| matches!(it, Ok(()) | Err(Cause::Overloaded))));
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_hook_checks_all_pipelined_sends_of_a_device() {
        let hook = Hook::new(10_000);
        for work_ms in [2].into_iter().chain([900; 20]) {
            hook.send("bob", 1, work_ms).join_all().await;
        }
        let began = Instant::now();
        assert_eq!(hook.send("ann", 64, 900).join_all().await, [Ok(()); 64]);
        assert!(began.elapsed() < 4 * TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn the_timeouts_of_a_flood_do_not_end_the_wait_of_another_user() {
        let hook = Hook::new(10_000);
        let _flood = hook.send("flood", 100, 60_000);
        sleep(Duration::from_millis(300)).await;
        assert_eq!(hook.send("ann", 2, 800).join_all().await, [Ok(()); 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_that_silences_the_hook_lets_no_message_skip_it() {
        for (workers, accounts, burst, work_ms) in [(8, 1, 64, 3_000), (2, 1, 64, 1_500), (1, 100, 1, 50)] {
            let (hook, mut sends) = (Hook::new(workers), Vec::new());
            for _ in 0..90 {
                for n in 0..accounts {
                    hook.send(&format!("flood{n}"), burst, work_ms).detach_all();
                }
                sleep(Duration::from_millis(110)).await;
                sends.push(hook.send("ann", 1, 50));
                sleep(TIMEOUT).await;
            }
            let mut results = Vec::new();
            for send in sends {
                results.extend(send.join_all().await);
            }
            assert!(!results.contains(&Err(Cause::Unavailable)), "{work_ms} ms: {results:?}");
            assert!(accounts > 1 || results.contains(&Ok(())), "{work_ms} ms: {results:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_is_a_failure_at_once_or_when_it_outlasts_the_load() {
        let hook = Hook::new(10_000);
        assert_eq!(hook.send("ann", 3, 60_000).join_all().await, [Err(Cause::Unavailable); 3]);
        for expected in [Cause::Overloaded, Cause::Overloaded, Cause::Unavailable] {
            let began = Instant::now();
            assert_eq!(hook.send("ann", 600, 60_000).join_all().await, [Err(expected); 600]);
            assert!(began.elapsed() < TIMEOUT * 3 / 2);
            sleep(MAX_BACKOFF + TIMEOUT).await;
        }
        assert_eq!(hook.send("ann", 600, 10).join_all().await, [Ok(()); 600]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_rejection_is_overload_beside_the_calls_of_many_users() {
        let hook = Hook::new(10_000);
        hook.send("bob", 1, 10).join_all().await;
        for (accounts, expected) in [(0, Cause::Unavailable), (8, Cause::Overloaded)] {
            let _flood: Vec<_> = (0..accounts).map(|n| hook.send(&format!("flood{n}"), 1, 100)).collect();
            sleep(Duration::from_millis(10)).await;
            let rejected = ready(Err::<(), _>((Cause::Unavailable, String::new())));
            assert_eq!(hook.queue.clone().run(Owner::new("app", "ann"), rejected).await.unwrap_err().0, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_rate_limit_is_overload_until_it_lasts() {
        let hook = Hook::new(1);
        hook.send("flood", 1, 10).join_all().await;
        for expected in [Cause::Overloaded, Cause::RateLimited] {
            let limited = ready(Err::<(), _>((Cause::RateLimited, String::new())));
            assert_eq!(hook.queue.clone().run(Owner::new("app", "ann"), limited).await.unwrap_err().0, expected);
            sleep(RATE_LIMIT_PERIOD).await;
        }
    }
}
