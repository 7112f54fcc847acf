//! The token buckets of one node, by app and user. A request is charged to all of its buckets or to none, so a user's
//! refused requests take nothing from the app. Each app has its own table, and cannot displace another's buckets.

use std::collections::BTreeMap;

use stentor_engine::meta::rates::Meter;
use stentor_flow::{limits, rate::Bucket};
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    reason::Reason,
    v1::Refusal,
};

use super::terms::{Cost, METERS, Rates, SCALE, Terms};

/// The interval at which callers whose buckets are full again are forgotten.
const SWEEP_MS: u64 = 5_000;

/// Who is charged.
#[derive(Debug, Clone, Copy)]
pub struct Payer<'a> {
    /// The tenant.
    pub app: &'a AppId,
    /// The user.
    pub user: &'a UserId,
    /// Callers of different classes never share buckets, even under the same name.
    pub class: Class,
    /// If set, the node's rates count for this device alone.
    pub device: Option<&'a DeviceId>,
}

/// What kind of token a caller has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// A user's.
    User,
    /// A guest's.
    Guest,
    /// An admin's, also when it acts as a user.
    Backend,
}

/// Whose limit was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layer {
    /// [`Terms::node`].
    Node,
    /// [`Terms::user`].
    User,
    /// [`Terms::app`].
    App,
}

/// Why a request is refused for now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limited {
    /// Whose rate it exceeds.
    pub layer: Layer,
    /// Which rate.
    pub meter: Meter,
    /// After this time, the same request is within all rates.
    pub wait_ms: u64,
}

impl Limited {
    /// The refusal at this time of the wall clock.
    pub fn refusal(&self, wall_ms: u64) -> Refusal {
        let whose = match self.layer {
            Layer::Node => "the gateway's",
            Layer::User => "the user's",
            Layer::App => "the app's",
        };
        let message = format!("{whose} rate `{}` is exceeded; retry in {} ms", self.meter.name(), self.wait_ms);
        Refusal { until_ms: wall_ms.saturating_add(self.wait_ms), ..Reason::RateLimited.with(message) }
    }
}

/// One bucket per meter.
#[derive(Debug)]
struct Account {
    buckets: [Bucket; METERS],
    /// From then on, all are full.
    full_at_ms: u64,
}

impl Default for Account {
    fn default() -> Self {
        Self { buckets: [Bucket::FULL; METERS], full_at_ms: 0 }
    }
}

impl Account {
    /// The longest wait of any meter.
    fn wait(&mut self, layer: Layer, rates: &Rates, cost: Cost, now_ms: u64) -> Option<Limited> {
        let wait = |meter: Meter| {
            let rate = rates.meters[meter as usize].filter(|_| cost.on(meter) > 0)?;
            let wait_ms = self.buckets[meter as usize].wait_ms(rate, cost.on(meter).saturating_mul(SCALE), now_ms);
            (wait_ms > 0).then_some(Limited { layer, meter, wait_ms })
        };
        Meter::ALL.into_iter().filter_map(wait).max_by_key(|limited| limited.wait_ms)
    }

    fn spend(&mut self, rates: &Rates, cost: Cost, now_ms: u64) {
        for meter in Meter::ALL {
            let Some(rate) = rates.meters[meter as usize].filter(|_| cost.on(meter) > 0) else { continue };
            let bucket = &mut self.buckets[meter as usize];
            bucket.spend(rate, cost.on(meter).saturating_mul(SCALE), now_ms);
            self.full_at_ms = self.full_at_ms.max(now_ms.saturating_add(bucket.wait_ms(rate, rate.burst, now_ms)));
        }
    }
}

fn longest_wait([node, user, app]: [&mut Account; 3], terms: &Terms, cost: Cost, now_ms: u64) -> Option<Limited> {
    let waits = [
        node.wait(Layer::Node, &terms.node, cost.at_node(), now_ms),
        user.wait(Layer::User, &terms.user, cost, now_ms),
        app.wait(Layer::App, &terms.app, cost, now_ms),
    ];
    waits.into_iter().flatten().max_by_key(|limited| limited.wait_ms)
}

#[derive(Debug, Default)]
struct Caller {
    node: Account,
    user: Account,
    /// In place of `node`, by [`Payer::device`].
    devices: BTreeMap<DeviceId, Box<Account>>,
}

#[derive(Debug, Default)]
struct App {
    account: Account,
    /// By [`Class`].
    callers: [BTreeMap<UserId, Box<Caller>>; 3],
    connections: u32,
    /// Only of users who had a limit when they connected.
    user_connections: BTreeMap<(Class, UserId), u32>,
}

/// An open connection or stream. It counts until it is passed to [`Limiter::disconnect`].
#[derive(Debug)]
pub struct Connection {
    app: AppId,
    user: Option<(Class, UserId)>,
}

/// Buckets and connection counts.
#[derive(Debug)]
pub struct Limiter {
    apps: BTreeMap<AppId, App>,
    sweep_at_ms: u64,
    /// The most callers of one app and class.
    capacity: usize,
}

impl Default for Limiter {
    fn default() -> Self {
        Self::with_capacity(limits::RATES_REMEMBERED)
    }
}

impl Limiter {
    /// A limiter that keeps the buckets of so many callers of each app and class.
    pub fn with_capacity(capacity: usize) -> Self {
        Self { apps: BTreeMap::new(), sweep_at_ms: 0, capacity }
    }

    /// Charges requests in order, up to the first that exceeds a rate. Returns how many were admitted, and why the next
    /// one was not. A request that costs more than a burst needs a full bucket and leaves it in debt.
    pub fn admit(
        &mut self,
        payer: Payer<'_>,
        terms: &Terms,
        costs: impl IntoIterator<Item = Cost>,
        now_ms: u64,
    ) -> (usize, Option<Limited>) {
        self.with_accounts(payer, now_ms, |app, caller| {
            let (node, user) = caller.accounts(payer.device);
            let mut admitted = 0;
            for cost in costs {
                if let Some(limited) = longest_wait([node, user, app], terms, cost, now_ms) {
                    return (admitted, Some(limited));
                }
                node.spend(&terms.node, cost.at_node(), now_ms);
                user.spend(&terms.user, cost, now_ms);
                app.spend(&terms.app, cost, now_ms);
                admitted += 1;
            }
            (admitted, None)
        })
    }

    /// Why a request of this cost would not be admitted now. Nothing is charged.
    pub fn check(&mut self, payer: Payer<'_>, terms: &Terms, cost: Cost, now_ms: u64) -> Option<Limited> {
        self.with_accounts(payer, now_ms, |app, caller| {
            let (node, user) = caller.accounts(payer.device);
            longest_wait([node, user, app], terms, cost, now_ms)
        })
    }

    /// Charges the node's rate for numbered sends of a non-participant, which leave rows. User rates are low enough
    /// without it.
    pub fn charge_stranger(&mut self, payer: Payer<'_>, node: &Rates, sends: usize, now_ms: u64) {
        let Some(rate) = node.meters[Meter::Sends as usize] else { return };
        self.with_accounts(payer, now_ms, |_, caller| {
            let (node, _) = caller.accounts(payer.device);
            let bucket = &mut node.buckets[Meter::Sends as usize];
            bucket.charge(rate, (sends as u64).saturating_mul(limits::STRANGERS_SEND_COST * SCALE), now_ms);
            node.full_at_ms = node.full_at_ms.max(now_ms.saturating_add(bucket.wait_ms(rate, rate.burst, now_ms)));
        });
    }

    /// Counts a new connection, unless the user or the app has reached its limit.
    pub fn connect(&mut self, payer: Payer<'_>, terms: &Terms) -> Result<Connection, Refusal> {
        let app = self.apps.entry(payer.app.clone()).or_default();
        let user = terms.user.connections.map(|_| (payer.class, payer.user.clone()));
        let own = user.as_ref().and_then(|user| app.user_connections.get(user)).copied().unwrap_or(0);
        for (who, open, max) in [("user", own, terms.user.connections), ("app", app.connections, terms.app.connections)]
        {
            if let Some(max) = max.filter(|&max| open >= max) {
                let message = format!("the {who} has reached its limit of {max} `connections` at this gateway");
                return Err(Reason::TooManyConnections.with(message));
            }
        }
        app.connections += 1;
        app.user_connections.extend(user.clone().map(|user| (user, own + 1)));
        Ok(Connection { app: payer.app.clone(), user })
    }

    /// Ends what [`Self::connect`] began.
    pub fn disconnect(&mut self, connection: Connection) {
        let Some(app) = self.apps.get_mut(&connection.app) else { return };
        app.connections = app.connections.saturating_sub(1);
        if let Some((user, open)) = connection.user.and_then(|user| app.user_connections.remove_entry(&user)) {
            app.user_connections.extend((open > 1).then(|| (user, open - 1)));
        }
    }

    /// When an app's table is full, further callers are not remembered: only the app's own rates hold for them.
    fn with_accounts<T>(
        &mut self,
        payer: Payer<'_>,
        now_ms: u64,
        run: impl FnOnce(&mut Account, &mut Caller) -> T,
    ) -> T {
        if now_ms >= self.sweep_at_ms {
            self.sweep(now_ms);
        }
        let app = self.apps.entry(payer.app.clone()).or_default();
        let callers = &mut app.callers[payer.class as usize];
        if let Some(caller) = callers.get_mut(payer.user) {
            return run(&mut app.account, caller);
        }
        let mut caller = Caller::default();
        let result = run(&mut app.account, &mut caller);
        if caller.is_in_use(now_ms) && callers.len() < self.capacity {
            callers.insert(payer.user.clone(), Box::new(caller));
        }
        result
    }

    /// Forgets the callers whose buckets are full.
    fn sweep(&mut self, now_ms: u64) {
        self.sweep_at_ms = now_ms.saturating_add(SWEEP_MS);
        self.apps.retain(|_, app| {
            for callers in &mut app.callers {
                callers.retain(|_, caller| {
                    caller.devices.retain(|_, account| account.full_at_ms > now_ms);
                    caller.is_in_use(now_ms)
                });
            }
            app.connections > 0 || app.account.full_at_ms > now_ms || app.callers.iter().any(|all| !all.is_empty())
        });
    }
}

impl Caller {
    /// The accounts for the node's rates and for the user's.
    fn accounts(&mut self, device: Option<&DeviceId>) -> (&mut Account, &mut Account) {
        match device {
            Some(device) => (self.devices.entry(device.clone()).or_default().as_mut(), &mut self.user),
            None => (&mut self.node, &mut self.user),
        }
    }

    fn is_in_use(&self, now_ms: u64) -> bool {
        self.node.full_at_ms.max(self.user.full_at_ms) > now_ms || !self.devices.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use stentor_flow::rate::Rate;

    use super::*;

    fn rates(meter: Meter, per_s: u64, burst: u64) -> Rates {
        Rates::default().with(meter, Rate { per_s, burst })
    }

    /// `who` is `app/user`, or `app/user/device` for a backend, whose device may be empty.
    fn with_payer<T>(who: &str, run: impl FnOnce(Payer<'_>) -> T) -> T {
        let names: Vec<_> = who.split('/').collect();
        let (app, user) = (AppId::new(names[0]).unwrap(), UserId::new(names[1]).unwrap());
        let device = names.get(2).and_then(|name| DeviceId::new(name).ok());
        let class = if names.len() > 2 { Class::Backend } else { Class::User };
        run(Payer { app: &app, user: &user, class, device: device.as_ref() })
    }

    fn admit(limiter: &mut Limiter, who: &str, terms: &Terms, costs: &[Cost], now_ms: u64) -> (usize, Option<Limited>) {
        with_payer(who, |payer| limiter.admit(payer, terms, costs.iter().copied(), now_ms))
    }

    #[test]
    fn a_users_refused_requests_take_nothing_from_the_app() {
        let terms = Terms { user: rates(Meter::Sends, 1, 3), app: rates(Meter::Sends, 1, 5), ..Terms::default() };
        let (mut limiter, ten) = (Limiter::default(), [Cost::send(1); 10]);
        let limited = |layer| Some(Limited { layer, meter: Meter::Sends, wait_ms: 1_000 });
        assert_eq!(admit(&mut limiter, "a/eve", &terms, &ten, 0), (3, limited(Layer::User)));
        (0..100).for_each(|_| assert_eq!(admit(&mut limiter, "a/eve", &terms, &ten, 0).0, 0));
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &ten, 0), (2, limited(Layer::App)));
        assert_eq!(admit(&mut limiter, "b/eve", &terms, &ten, 0).0, 3, "another app");
        assert_eq!(admit(&mut limiter, "b/eve/", &terms, &ten, 0).0, 2, "a backend has buckets of its own");
        assert_eq!(admit(&mut limiter, "a/eve", &terms, &ten, 999).0, 0);
        assert_eq!(admit(&mut limiter, "a/eve", &terms, &ten, 1_000).0, 1, "at the time that the refusal named");
    }

    #[test]
    fn a_backends_devices_each_have_the_nodes_rates_and_share_the_apps() {
        let terms = Terms { node: rates(Meter::Sends, 1, 3), app: rates(Meter::Sends, 1, 8), ..Terms::default() };
        let (mut limiter, ten) = (Limiter::default(), [Cost::send(1); 10]);
        let devices = ["a/bot/x", "a/bot/x", "a/bot/y", "a/bot/z"];
        assert_eq!(devices.map(|who| admit(&mut limiter, who, &terms, &ten, 0).0), [3, 0, 3, 2]);
        limiter.sweep(8_000);
        assert!(limiter.apps.is_empty());
    }

    #[test]
    fn a_request_above_the_burst_succeeds_and_is_paid_in_full() {
        let terms = Terms { user: rates(Meter::Additions, 2, 10), ..Terms::default() };
        let (mut limiter, large) = (Limiter::default(), [Cost::of(Meter::Additions, 100)]);
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &large, 0), (1, None));
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &large, 20_000).1.unwrap().wait_ms, 30_000);
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &[Cost::send(1)], 20_000), (1, None), "another meter");
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &large, 50_000), (1, None));
    }

    #[test]
    fn a_node_counts_signals_as_sends_and_a_costly_read_once() {
        let node = rates(Meter::Sends, 1, 2).with(Meter::Calls, Rate { per_s: 1, burst: 3 });
        let (mut limiter, terms) = (Limiter::default(), Terms { node, ..Terms::default() });
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &[Cost::signal(1), Cost::send(1), Cost::send(1)], 0).0, 2);
        assert_eq!(admit(&mut limiter, "a/ann", &terms, &[Cost::of(Meter::Calls, 10); 9], 0).0, 3);
    }

    #[test]
    fn an_app_with_many_users_displaces_no_buckets_and_idle_ones_are_forgotten() {
        let terms = Terms { user: rates(Meter::Sends, 1, 1), ..Terms::default() };
        let (mut limiter, one) = (Limiter::default(), [Cost::send(1)]);
        for n in 0..limits::RATES_REMEMBERED + 10 {
            assert_eq!(admit(&mut limiter, &format!("big/u{n}"), &terms, &one, 0).0, 1);
        }
        assert_eq!(limiter.apps["big"].callers[0].len(), limits::RATES_REMEMBERED);
        assert_eq!([0, 0].map(|now_ms| admit(&mut limiter, "small/ann", &terms, &one, now_ms).0), [1, 0]);
        admit(&mut limiter, "small/ann", &terms, &one, SWEEP_MS);
        assert_eq!(limiter.apps.len(), 1);
    }

    #[test]
    fn connections_are_limited_per_user_and_per_app() {
        let of = |max| Rates { connections: Some(max), ..Rates::default() };
        let (mut limiter, terms) = (Limiter::default(), Terms { user: of(2), app: of(3), ..Terms::default() });
        let mut connect = |who| with_payer(who, |payer| limiter.connect(payer, &terms));
        let open = ["a/ann", "a/ann", "a/bob", "b/ann"].map(|who| connect(who).unwrap());
        assert!(connect("a/ann").unwrap_err().message.starts_with("the user"));
        assert!(connect("a/bob").unwrap_err().message.starts_with("the app"));
        open.into_iter().for_each(|connection| limiter.disconnect(connection));
        assert!(limiter.apps.values().all(|app| app.connections == 0 && app.user_connections.is_empty()));
    }
}
