//! The meters for which an app's configuration sets rates, and the check of those rates.

use stentor_proto::{
    reason::Reason,
    v1::{self, AppConfig, RatePreset, Refusal},
};

/// What is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meter {
    /// Messages and other writes.
    Sends,
    /// Bytes of writes and signals.
    SendBytes,
    /// Ephemeral messages.
    Signals,
    /// API calls, subscriptions and frames of cursor moves.
    Calls,
    /// New conversations, join links and contact requests.
    Creations,
    /// Users who are added to a conversation or join it.
    Additions,
    /// New connections and streams.
    Sessions,
}

impl Meter {
    /// In the order of their discriminants.
    pub const ALL: [Self; 7] =
        [Self::Sends, Self::SendBytes, Self::Signals, Self::Calls, Self::Creations, Self::Additions, Self::Sessions];

    /// The field of `Rates`, as in JSON.
    pub fn name(self) -> &'static str {
        ["sends", "sendBytes", "signals", "calls", "creations", "additions", "sessions"][self as usize]
    }

    /// This meter's field.
    pub fn of(self, rates: &v1::Rates) -> Option<v1::RateLimit> {
        match self {
            Self::Sends => rates.sends,
            Self::SendBytes => rates.send_bytes,
            Self::Signals => rates.signals,
            Self::Calls => rates.calls,
            Self::Creations => rates.creations,
            Self::Additions => rates.additions,
            Self::Sessions => rates.sessions,
        }
    }
}

/// Validates the rates of an app's configuration. A rate of zero would refuse its requests forever.
pub fn check_config(config: &AppConfig) -> Result<(), Refusal> {
    let (limits, policy) = (config.limits.as_ref(), config.policy.as_ref());
    if let Some(limits) = limits.filter(|limits| RatePreset::try_from(limits.preset).is_err()) {
        return Err(Reason::Malformed.invalid("limits.preset", limits.preset, "a value of `RatePreset`"));
    }
    let sections = [
        ("limits.userRates", limits.and_then(|limits| limits.user_rates.as_ref())),
        ("limits.appRates", limits.and_then(|limits| limits.app_rates.as_ref())),
        ("limits.botRates", limits.and_then(|limits| limits.bot_rates.as_ref())),
        ("policy.userRates", policy.and_then(|policy| policy.user_rates.as_ref())),
    ];
    for (section, rates) in sections {
        for meter in Meter::ALL {
            let Some(limit) = rates.and_then(|rates| meter.of(rates)) else { continue };
            if limit.per_minute == 0 || limit.burst == 0 {
                let field = if limit.per_minute == 0 { "perMinute" } else { "burst" };
                return Err(Reason::Malformed.invalid(&format!("{section}.{}.{field}", meter.name()), 0, "at least 1"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{AppLimits, RateLimit};

    use super::*;

    fn sends(per_minute: u64, burst: u64) -> Option<v1::Rates> {
        Some(v1::Rates { sends: Some(RateLimit { per_minute, burst }), ..Default::default() })
    }

    #[test]
    fn a_rate_of_zero_is_refused_by_name() {
        let config =
            |app_rates| AppConfig { limits: Some(AppLimits { app_rates, ..Default::default() }), ..Default::default() };
        assert_eq!(check_config(&config(sends(1, 1))), Ok(()));
        let refusal = check_config(&config(sends(1, 0))).unwrap_err();
        assert_eq!(refusal.message, "`limits.appRates.sends.burst` is 0; expected at least 1");
    }
}
