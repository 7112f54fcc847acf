//! Admission control for queues that callers share (docs/internals/overload.md). A queue's limit follows the age of its
//! requests, and above the limit only callers below their fair share get in. Admitted requests are never reordered.

mod owner;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use stentor_flow::limits;

pub use self::owner::Owner;

/// A request costs its bytes, and at least this.
pub const MIN_COST: usize = 1024;
/// Fewer requests are a light load, whatever they cost.
const LIGHT_REQUESTS: usize = 32;
/// Consecutive slow intervals that start an overload. The backlog of one stall spans fewer.
const SLOW_INTERVALS: u32 = 3;
/// A request that has waited this long in a loaded queue is not started.
const STALE_MS: u64 = 2_000;

/// The settings of one kind of queue.
#[derive(Debug, Clone, Copy)]
pub struct Policy {
    /// The limit without overload.
    pub bound: usize,
    /// The lowest limit. A queue that holds less has a light load.
    pub floor: usize,
    /// The age above which a request is slow, and the interval at which the limit changes.
    pub target_ms: u64,
}

impl Policy {
    /// A node's `Send` and `SendBatch` calls. The target is the lowest, since a refusal is cheapest there.
    pub const SENDS: Self = Self { bound: 64 * 1024 * MIN_COST, target_ms: 250, ..Self::PIPE };
    /// A gateway's proposals for one shard.
    pub const PIPE: Self = Self { bound: limits::PIPE_BYTES, floor: 512 * MIN_COST, target_ms: 400 };
    /// The commands at a shard's leader, until they are applied.
    pub const BATCHER: Self = Self { bound: limits::BATCHER_BYTES, ..Self::PIPE };
    /// The reads of one shard, at a gateway or at the leader.
    pub const READS: Self = Self { bound: 16 * 1024 * MIN_COST, floor: 256 * MIN_COST, ..Self::PIPE };
    /// The requests that one broker has forwarded to another.
    pub const FORWARDED: Self = Self { bound: limits::FORWARDED_CALLS * MIN_COST, ..Self::PIPE };

    /// The most that a queue holds, with the reserves for light callers and for system work.
    pub const fn capacity(&self) -> usize {
        self.bound * 5 / 2
    }
}

/// Why a request was shed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shed {
    /// The queue is at its bound.
    Full,
    /// Requests wait too long.
    Age,
    /// Its caller has gone.
    Abandoned,
}

/// An admitted request.
#[derive(Debug, Clone, Copy)]
pub struct Admitted {
    owner: Owner,
    cost: usize,
    since_ms: u64,
}

#[derive(Debug, Default)]
struct App {
    held: usize,
    users: BTreeMap<u64, usize>,
}

/// The cost of the requests that have ended in one interval.
#[derive(Debug, Default)]
struct Interval {
    since_ms: u64,
    served: usize,
    fast: usize,
    slow: usize,
}

/// Tracks who holds how much of one queue.
#[derive(Debug)]
pub struct Admission {
    policy: Policy,
    limit: usize,
    /// The cost and the number of the callers' requests.
    held: usize,
    requests: usize,
    system_held: usize,
    apps: BTreeMap<u64, App>,
    interval: Interval,
    slow_intervals: u32,
}

impl Admission {
    /// An empty queue.
    pub fn new(policy: Policy) -> Self {
        let (apps, interval) = Default::default();
        Self { policy, limit: policy.bound, held: 0, requests: 0, system_held: 0, apps, interval, slow_intervals: 0 }
    }

    /// Admits a request, which must be [released](Self::release) exactly once.
    pub fn admit(&mut self, owner: Owner, bytes: usize, now_ms: u64) -> Result<Admitted, Shed> {
        let cost = bytes.clamp(MIN_COST, self.policy.bound);
        self.adjust_limit(now_ms);
        match owner {
            Owner::System if self.system_held + cost > self.policy.bound => return Err(Shed::Full),
            Owner::System => self.system_held += cost,
            Owner::Caller { app, user } => {
                self.check_room(app, user, cost)?;
                let app = self.apps.entry(app).or_default();
                *app.users.entry(user).or_default() += cost;
                app.held += cost;
                self.held += cost;
                self.requests += 1;
            }
        }
        Ok(Admitted { owner, cost, since_ms: now_ms })
    }

    /// Refuses a request of unknown cost if its caller is in the queue already, and an average request would be refused.
    pub fn precheck(&self, owner: Owner) -> Result<(), Shed> {
        let Owner::Caller { app, user } = owner else { return Ok(()) };
        match self.apps.get(&app).and_then(|it| it.users.get(&user)) {
            Some(&of_user) => self.check_room(app, user, of_user.min(self.held / self.requests)),
            None => Ok(()),
        }
    }

    fn check_room(&self, app: u64, user: u64, cost: usize) -> Result<(), Shed> {
        let limit = if self.is_light() { self.policy.bound } else { self.limit };
        if self.held + cost > limit && !self.is_within_share(app, user, cost) {
            return Err(if limit < self.policy.bound { Shed::Age } else { Shed::Full });
        }
        Ok(())
    }

    /// Ends a request. One that was refused or cancelled is not `served`.
    pub fn release(&mut self, Admitted { owner, cost, since_ms }: Admitted, served: bool, now_ms: u64) {
        let Owner::Caller { app: app_key, user } = owner else {
            self.system_held -= cost;
            return;
        };
        self.adjust_limit(now_ms);
        if now_ms.saturating_sub(since_ms) > self.policy.target_ms {
            self.interval.slow += cost;
        } else if served {
            self.interval.fast += cost;
        }
        self.interval.served += if served { cost } else { 0 };
        self.held -= cost;
        self.requests -= 1;
        let Some(app) = self.apps.get_mut(&app_key) else { return };
        let Some(of_user) = app.users.get_mut(&user) else { return };
        app.held -= cost;
        *of_user -= cost;
        if app.held == 0 {
            self.apps.remove(&app_key);
        } else if *of_user == 0 {
            app.users.remove(&user);
        }
    }

    /// Whether a request has waited too long to be started. That of a light caller never has.
    pub fn is_stale(&self, request: &Admitted, now_ms: u64) -> bool {
        let Owner::Caller { app, user } = request.owner else { return false };
        let is_heavy = |app: &App| {
            let of_user = app.users.get(&user).copied().unwrap_or_default();
            2 * app.held >= self.held / self.apps.len() && 2 * of_user >= app.held / app.users.len()
        };
        now_ms.saturating_sub(request.since_ms) > STALE_MS
            && !self.is_light()
            && self.apps.get(&app).is_some_and(is_heavy)
    }

    fn is_light(&self) -> bool {
        self.held < self.policy.floor || self.requests < LIGHT_REQUESTS
    }

    /// Whether the app stays within an equal share of the limit, or the user within half an equal share of the app's. The
    /// reserve for apps is the larger one, so that the users of one app cannot exhaust it.
    fn is_within_share(&self, app: u64, user: u64, cost: usize) -> bool {
        let fits = |reserve: usize| self.held + cost <= self.policy.bound + reserve;
        let app_share = self.limit / self.apps.len().max(1);
        let Some(app) = self.apps.get(&app).filter(|app| app.held + cost > app_share) else {
            return fits(self.policy.bound / 2);
        };
        let of_user = app.users.get(&user).copied().unwrap_or_default();
        of_user + cost <= app_share / (2 * app.users.len()) && fits(self.policy.bound / 4)
    }

    /// While most requests are slow, the limit is what the queue serves within the target age (Little's law).
    fn adjust_limit(&mut self, now_ms: u64) {
        let Policy { bound, floor, target_ms } = self.policy;
        let elapsed_ms = now_ms.saturating_sub(self.interval.since_ms);
        if elapsed_ms < target_ms {
            return;
        }
        let ended = std::mem::replace(&mut self.interval, Interval { since_ms: now_ms, ..Interval::default() });
        let served = (ended.served as u64 * target_ms / elapsed_ms) as usize;
        if self.held == 0 && elapsed_ms > STALE_MS {
            (self.limit, self.slow_intervals) = (bound, 0);
        } else if ended.slow > ended.fast && !self.is_light() {
            self.slow_intervals = self.slow_intervals.saturating_add(1);
            // Near a lowered limit, the overload is known to go on.
            if self.slow_intervals >= SLOW_INTERVALS || self.limit < bound && self.held > self.limit / 2 {
                self.limit = served.clamp(floor, bound);
            }
        } else if ended.fast > 0 {
            (self.limit, self.slow_intervals) = ((self.limit + self.limit / 4).max(served).min(bound), 0);
        }
    }
}
