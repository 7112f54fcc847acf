//! Computes a user's presence from all nodes' records, and applies the user's privacy settings for other viewers.

use std::collections::BTreeMap;

use stentor_proto::{
    internal::UserStatus,
    v1::{PresenceState, UserPresence},
};

use super::record::Device;

/// A user as the cluster knows him.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Seen {
    /// His devices, each as the node tells it that knows best.
    pub devices: Vec<Device>,
    /// What he has set.
    pub status: Option<UserStatus>,
    /// When he was here last, as it was kept elsewhere.
    pub last_ms: u64,
}

impl Seen {
    /// Puts together what several nodes tell.
    pub(super) fn of<'a>(told: impl Iterator<Item = (Device, Option<&'a UserStatus>)>) -> Self {
        let (mut devices, mut status) = (BTreeMap::<u64, Device>::new(), None::<&UserStatus>);
        for (device, of) in told {
            let known = devices.entry(device.id).or_insert(device);
            if device.is_after(known) {
                *known = device;
            }
            status = [status, of].into_iter().flatten().max_by_key(|status| status.version);
        }
        Self { devices: devices.into_values().collect(), status: status.cloned(), last_ms: 0 }
    }

    /// Whether any device is connected.
    pub fn is_here(&self) -> bool {
        self.devices.iter().any(Device::is_here)
    }

    /// When he was here last; 0: nobody remembers.
    pub fn last_seen_ms(&self) -> u64 {
        self.devices.iter().map(|device| device.seen_ms).fold(self.last_ms, u64::max)
    }

    /// When what he has set ends, if it does.
    pub fn ends_ms(&self, now_ms: u64) -> Option<u64> {
        self.status.as_ref().map(|status| status.until_ms).filter(|&until| until > now_ms)
    }

    /// As he is shown at `now_ms` by the wall clock, to himself (and admins) or to others.
    pub fn shown(&self, user: &str, now_ms: u64, to_others: bool) -> UserPresence {
        let none = UserStatus::default();
        let status = self.status.as_ref().unwrap_or(&none);
        let holds = status.until_ms == 0 || status.until_ms > now_ms;
        let set = if holds { status.state() } else { PresenceState::Unspecified };
        let is_hidden = to_others && (status.hidden || set == PresenceState::Offline);
        let is_here = self.is_here() && !is_hidden;
        let state = match set {
            _ if !is_here => PresenceState::Offline,
            PresenceState::Away | PresenceState::Busy => set,
            _ if self.devices.iter().any(|device| device.state == PresenceState::Online) => PresenceState::Online,
            _ => PresenceState::Away,
        };
        let tells_last = !to_others || !(is_hidden || status.last_seen_hidden);
        let last_seen_ms = match is_here {
            _ if !tells_last => 0,
            true => now_ms,
            false => self.last_seen_ms(),
        };
        let text = if holds && !(to_others && status.hidden) { status.text.clone() } else { String::new() };
        UserPresence { user: user.to_owned(), state: state.into(), text, last_seen_ms }
    }
}
