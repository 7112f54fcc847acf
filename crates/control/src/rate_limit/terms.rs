//! What a request costs, and which rates apply to its caller: the node's, the user's and the app's.

use stentor_engine::meta::rates::Meter;
use stentor_flow::rate::Rate;
use stentor_proto::v1::{self, AppConfig, RatePreset};

pub(super) const METERS: usize = Meter::ALL.len();

/// What one request adds to each meter.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Cost([u64; METERS]);

impl Cost {
    /// A cost on one meter.
    pub fn of(meter: Meter, amount: usize) -> Self {
        Self::default().and(meter, amount)
    }

    /// One message of this size.
    pub fn send(bytes: usize) -> Self {
        Self::of(Meter::Sends, 1).and(Meter::SendBytes, bytes)
    }

    /// One signal of this size.
    pub fn signal(bytes: usize) -> Self {
        Self::of(Meter::Signals, 1).and(Meter::SendBytes, bytes)
    }

    /// Adds to one meter.
    #[must_use]
    pub fn and(mut self, meter: Meter, amount: usize) -> Self {
        self.0[meter as usize] = self.on(meter).saturating_add(amount as u64);
        self
    }

    /// The amount on one meter.
    pub fn on(&self, meter: Meter) -> u64 {
        self.0[meter as usize]
    }

    /// The cost as a node's configured rates count it: a signal is a send, and every call counts once.
    pub(super) fn at_node(mut self) -> Self {
        self.0[Meter::Sends as usize] = self.on(Meter::Sends).saturating_add(self.on(Meter::Signals));
        self.0[Meter::Calls as usize] = self.on(Meter::Calls).min(1);
        self
    }
}

/// Buckets count in sixtieths, so that a rate per minute is a whole number per second.
pub(super) const SCALE: u64 = 60;

const fn per_minute(amount: u64, burst: u64) -> Option<Rate> {
    Some(Rate { per_s: amount, burst: burst.saturating_mul(SCALE) })
}

/// A rate for each meter. The default is unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rates {
    pub(super) meters: [Option<Rate>; METERS],
    /// Open connections and streams at one gateway.
    pub(super) connections: Option<u32>,
}

/// The preset for people (docs/limits.md), in the order of [`Meter::ALL`]. The bursts cover an offline outbox, the
/// set-up of a voice call, opening a chat with thousands of conversations, and a large new group.
const PEOPLE: Rates = Rates {
    meters: [
        per_minute(300, 100),
        per_minute(4 << 20, 2 << 20),
        per_minute(600, 200),
        per_minute(3_000, 2_000),
        per_minute(20, 50),
        per_minute(120, 500),
        per_minute(60, 100),
    ],
    connections: Some(100),
};

/// The rates of a bot, in the same order. A bot serves many users, and streams its answers as signals.
const BOTS: Rates = Rates {
    meters: [
        per_minute(1_800, 200),
        per_minute(32 << 20, 8 << 20),
        per_minute(6_000, 500),
        per_minute(12_000, 2_000),
        per_minute(60, 100),
        per_minute(600, 500),
        per_minute(60, 100),
    ],
    connections: Some(100),
};

impl Rates {
    /// Sets the rate of one meter.
    #[must_use]
    pub fn with(mut self, meter: Meter, rate: Rate) -> Self {
        self.meters[meter as usize] = per_minute(rate.per_s.saturating_mul(SCALE), rate.burst);
        self
    }

    /// The same without limits on sends and their bytes.
    #[must_use]
    pub fn without_sends(mut self) -> Self {
        (self.meters[Meter::Sends as usize], self.meters[Meter::SendBytes as usize]) = (None, None);
        self
    }

    pub(super) fn is_unlimited(&self) -> bool {
        self.meters.iter().all(Option::is_none)
    }

    fn configured(rates: &v1::Rates) -> Self {
        let rate = |meter: Meter| meter.of(rates).and_then(|limit| per_minute(limit.per_minute, limit.burst));
        Self { meters: Meter::ALL.map(rate), connections: Some(rates.connections).filter(|&count| count > 0) }
    }

    /// Where `other` has a limit, it replaces this one.
    fn replace(&mut self, other: &Self) {
        self.meters.iter_mut().zip(other.meters).for_each(|(own, other)| *own = other.or(*own));
        self.connections = other.connections.or(self.connections);
    }

    /// Where both have a limit, the lower one counts.
    fn lower(&mut self, other: &Self) {
        let lower = |a: Rate, b: Rate| Rate { per_s: a.per_s.min(b.per_s), burst: a.burst.min(b.burst) };
        for (own, other) in self.meters.iter_mut().zip(other.meters) {
            *own = own.iter().copied().chain(other).reduce(lower);
        }
        self.connections = self.connections.into_iter().chain(other.connections).min();
    }
}

/// All rates that a caller must stay within.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Terms {
    /// From the node's configuration, per user.
    pub node: Rates,
    /// The preset and the app's configuration, per user.
    pub user: Rates,
    /// For all callers of the app together.
    pub app: Rates,
}

impl Terms {
    /// The terms of a backend, which has no user rates.
    pub fn of_backend(node: Rates, config: &AppConfig) -> Self {
        let app = config.limits.as_ref().and_then(|limits| limits.app_rates.as_ref());
        Self { node, user: Rates::default(), app: app.map(Rates::configured).unwrap_or_default() }
    }

    /// The terms of a user. `people_rates` is the cluster's safeguard. The app's policy can only lower what the
    /// operator's limits give.
    pub fn of_user(node: Rates, config: &AppConfig, people_rates: bool) -> Self {
        let has_preset = match config.limits.as_ref().map_or(RatePreset::Unspecified, |limits| limits.preset()) {
            RatePreset::Unspecified => people_rates,
            RatePreset::People => true,
            RatePreset::None => false,
        };
        let mut user = if has_preset { PEOPLE } else { Rates::default() };
        if let Some(rates) = config.limits.as_ref().and_then(|limits| limits.user_rates.as_ref()) {
            user.replace(&Rates::configured(rates));
        }
        if let Some(policy) = &config.policy {
            if policy.people_rates {
                user.lower(&PEOPLE);
            }
            policy.user_rates.iter().for_each(|rates| user.lower(&Rates::configured(rates)));
        }
        Self { user, ..Self::of_backend(node, config) }
    }

    /// The terms of a bot. They apply whatever the preset for users is.
    pub fn of_bot(node: Rates, config: &AppConfig) -> Self {
        let mut user = BOTS;
        if let Some(rates) = config.limits.as_ref().and_then(|limits| limits.bot_rates.as_ref()) {
            user.replace(&Rates::configured(rates));
        }
        Self { user, ..Self::of_backend(node, config) }
    }

    /// Whether all callers of the app share some bucket.
    pub fn has_app_rates(&self) -> bool {
        !self.app.is_unlimited()
    }

    /// Whether nothing needs to be counted.
    pub fn is_unlimited(&self) -> bool {
        self.node.is_unlimited() && self.user.is_unlimited() && self.app.is_unlimited()
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{AppLimits, Policy, RateLimit};

    use super::*;

    fn sends(per_minute: u64, burst: u64) -> Option<v1::Rates> {
        Some(v1::Rates { sends: Some(RateLimit { per_minute, burst }), ..Default::default() })
    }

    fn user(limits: AppLimits, policy: Policy, people_rates: bool) -> Rates {
        let config = AppConfig { limits: Some(limits), policy: Some(policy), ..Default::default() };
        Terms::of_user(Rates::default(), &config, people_rates).user
    }

    #[test]
    fn the_operator_chooses_the_preset_of_an_app() {
        let of = |preset: RatePreset, safeguard| {
            user(AppLimits { preset: preset.into(), ..Default::default() }, Policy::default(), safeguard)
        };
        assert_eq!([of(RatePreset::Unspecified, true), of(RatePreset::People, false)], [PEOPLE; 2]);
        assert_eq!([of(RatePreset::Unspecified, false), of(RatePreset::None, true)], [Rates::default(); 2]);
        assert!(Terms::of_backend(Rates::default(), &AppConfig::default()).is_unlimited());
    }

    #[test]
    fn a_policy_lowers_rates_and_never_lifts_them() {
        let lifted = || AppLimits { user_rates: sends(6_000, 500), ..Default::default() };
        let policy = |user_rates, people_rates| Policy { user_rates, people_rates, ..Default::default() };
        let rates = user(lifted(), Policy::default(), true);
        assert_eq!((rates.meters[0], &rates.meters[1..]), (per_minute(6_000, 500), &PEOPLE.meters[1..]));
        assert_eq!(user(lifted(), policy(sends(9_000, 7), false), true).meters[0], per_minute(6_000, 7));
        assert_eq!(user(AppLimits::default(), policy(sends(9_000, 9_000), false), true), PEOPLE);
        assert_eq!(user(lifted(), policy(None, true), false), PEOPLE);
    }
}
