//! Decides which waiting job starts next. A job holds units of the capacity, and costs its units times its duration.
//!
//! The app that holds the fewest units goes first, and among equals the one that has cost least (weighted fair queueing).
//! The same rule picks the user. Only owners with a job are remembered, and a decision takes time linear in their number.

use std::{collections::BTreeMap, sync::Arc};

use super::Owner;

/// The bounds of a queue.
#[derive(Debug, Clone, Copy)]
pub struct QueueLimits {
    /// The units of all running jobs.
    pub capacity: usize,
    /// The units of one app; at most `capacity`.
    pub per_app: usize,
    /// The units of one user; at most `per_app`. A larger job counts as this many.
    pub per_user: usize,
    /// Waiting jobs.
    pub waiting: usize,
    /// Waiting jobs of one user.
    pub waiting_per_user: usize,
}

/// Names a job within its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(u64);

/// Ordered by priority: the lowest is served first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Account {
    held: usize,
    /// The costs so far, counted from the virtual time at which the owner arrived.
    spent: u128,
}

impl Account {
    /// Charges a job, and advances the virtual time by what each of the `active` owners was entitled to.
    fn release(&mut self, units: usize, cost: u128, virtual_time: &mut u128, active: usize) {
        self.held -= units;
        self.spent += cost;
        *virtual_time += cost.div_ceil(active as u128);
    }

    fn hold(&mut self, units: usize, virtual_time: &mut u128) {
        self.held += units;
        *virtual_time = self.spent.max(*virtual_time);
    }
}

#[derive(Debug)]
struct User<T> {
    account: Account,
    /// With their units.
    waiting: BTreeMap<JobId, (usize, T)>,
    /// With their units and start times.
    running: BTreeMap<JobId, (usize, u64)>,
}

#[derive(Debug)]
struct App<T> {
    account: Account,
    users: BTreeMap<Arc<str>, User<T>>,
    virtual_time: u128,
    waiting: usize,
}

impl<T> App<T> {
    /// The job that is next in this app, with its units and its user.
    fn next(&self, per_user: usize) -> Option<(JobId, usize, &Arc<str>)> {
        let heads = self.users.iter().filter_map(|(name, user)| {
            let (&id, &(units, _)) = user.waiting.first_key_value()?;
            (user.account.held + units <= per_user).then_some((user.account, (id, units, name)))
        });
        heads.min().map(|(_, job)| job)
    }
}

/// Waiting and running jobs. After each change, call [`Self::start_next`] until it returns `None`.
#[derive(Debug)]
pub struct FairQueue<T> {
    limits: QueueLimits,
    apps: BTreeMap<Arc<str>, App<T>>,
    virtual_time: u128,
    held: usize,
    waiting: usize,
    last_id: u64,
}

impl<T> FairQueue<T> {
    /// An empty queue.
    pub fn new(limits: QueueLimits) -> Self {
        Self { limits, apps: BTreeMap::new(), virtual_time: 0, held: 0, waiting: 0, last_id: 0 }
    }

    /// The units of the running jobs.
    pub fn held(&self) -> usize {
        self.held
    }

    /// The number of waiting jobs.
    pub fn waiting(&self) -> usize {
        self.waiting
    }

    /// Whether no owner has a job.
    pub fn is_empty(&self) -> bool {
        self.apps.is_empty()
    }

    /// Adds a waiting job. Call [`Self::shed`] once the jobs that fit have started.
    pub fn push(&mut self, owner: &Owner, units: usize, job: T) -> JobId {
        let account = Account { held: 0, spent: self.virtual_time };
        let new = App { account, users: BTreeMap::new(), virtual_time: 0, waiting: 0 };
        let app = self.apps.entry(owner.app.clone()).or_insert(new);
        let account = Account { held: 0, spent: app.virtual_time };
        let new = User { account, waiting: BTreeMap::new(), running: BTreeMap::new() };
        let user = app.users.entry(owner.user.clone()).or_insert(new);
        self.last_id += 1;
        user.waiting.insert(JobId(self.last_id), (units.min(self.limits.per_user), job));
        app.waiting += 1;
        self.waiting += 1;
        JobId(self.last_id)
    }

    /// Starts the next job if it fits. Smaller jobs do not overtake one that waits for capacity.
    pub fn start_next(&mut self, now_us: u64) -> Option<T> {
        let QueueLimits { capacity, per_app, per_user, .. } = self.limits;
        let heads = self.apps.iter().filter(|(_, app)| app.waiting > 0).filter_map(|(name, app)| {
            let (id, units, user) = app.next(per_user)?;
            (app.account.held + units <= per_app).then_some((app.account, id, units, name, user))
        });
        let (_, id, units, app, user) = heads.min()?;
        if self.held + units > capacity {
            return None;
        }
        let (app, user) = (app.clone(), user.clone());
        let app = self.apps.get_mut(&app)?;
        let user = app.users.get_mut(&user)?;
        let (_, job) = user.waiting.remove(&id)?;
        user.running.insert(id, (units, now_us));
        user.account.hold(units, &mut app.virtual_time);
        app.account.hold(units, &mut self.virtual_time);
        app.waiting -= 1;
        self.waiting -= 1;
        self.held += units;
        Some(job)
    }

    /// Removes a job if the last push, which was of `pusher`, has exceeded a bound. A full queue loses the newest job of
    /// the busiest user of the busiest app.
    pub fn shed(&mut self, pusher: &Owner) -> Option<T> {
        let length = |user: &User<T>| (user.waiting.len(), user.waiting.keys().next_back().copied());
        let (own, newest) = length(self.apps.get(&pusher.app)?.users.get(&pusher.user)?);
        if own > self.limits.waiting_per_user {
            return self.remove(pusher, newest?, 0);
        }
        if self.waiting <= self.limits.waiting {
            return None;
        }
        let (app, busiest) = self.apps.iter().max_by_key(|(name, app)| (app.waiting, **name == pusher.app))?;
        let ((_, newest), user) = busiest.users.iter().map(|(name, user)| (length(user), name)).max()?;
        self.remove(&Owner { app: app.clone(), user: user.clone() }, newest?, 0)
    }

    /// Ends and charges a running job, or cancels and returns a waiting one. An unknown job is ignored.
    pub fn remove(&mut self, owner: &Owner, id: JobId, now_us: u64) -> Option<T> {
        let (apps, app) = (self.apps.len(), self.apps.get_mut(&owner.app)?);
        let (users, user) = (app.users.len(), app.users.get_mut(&owner.user)?);
        if let Some((units, started_us)) = user.running.remove(&id) {
            let cost = units as u128 * u128::from(now_us.saturating_sub(started_us).max(1));
            user.account.release(units, cost, &mut app.virtual_time, users);
            app.account.release(units, cost, &mut self.virtual_time, apps);
            self.held -= units;
        }
        let cancelled = user.waiting.remove(&id).map(|(_, job)| job);
        app.waiting -= usize::from(cancelled.is_some());
        self.waiting -= usize::from(cancelled.is_some());
        if user.waiting.is_empty() && user.running.is_empty() {
            app.users.remove(&owner.user);
        }
        if app.users.is_empty() {
            self.apps.remove(&owner.app);
        }
        cancelled
    }
}
