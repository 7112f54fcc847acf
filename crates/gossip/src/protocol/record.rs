//! A node's record of one user: the devices connected to it and the user's status. Keep it small: the gateway and the
//! home store it for every connected user.

use stentor_proto::{
    internal::{DevicePresence, Record, UserStatus},
    v1::PresenceState,
};
use twox_hash::XxHash3_64;

/// Devices of one user that one node tells of; of more, those that came last.
const DEVICES: usize = 8;
/// Devices of one user in a view; of more, those that are online come first.
pub(super) const VIEWED_DEVICES: usize = 16;

/// Connections that are closer together are ordered by their session numbers, since clocks differ.
const ID_REUSE_MS: u64 = 250;

/// A device as a node knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Device {
    /// See [`device_hash`].
    pub id: u64,
    /// The session's fencing number.
    pub session_no: u64,
    /// When this connection began, by the node's wall clock.
    pub since_ms: u64,
    /// Online, away or offline.
    pub state: PresenceState,
    /// When it was here last, if it is offline.
    pub seen_ms: u64,
}

impl Device {
    /// Whether it is connected.
    pub fn is_here(&self) -> bool {
        self.state != PresenceState::Offline
    }

    /// The device after its connection has ended, at `wall_ms` unless it had ended before.
    pub(super) fn ended(self, wall_ms: u64) -> Self {
        if self.is_here() { Self { state: PresenceState::Offline, seen_ms: wall_ms, ..self } } else { self }
    }

    pub(super) fn to_proto(self) -> DevicePresence {
        let Self { id, session_no, since_ms, state, seen_ms } = self;
        DevicePresence { device: id, session_no, since_ms, state: state.into(), seen_ms }
    }

    pub(super) fn from_proto(device: &DevicePresence) -> Self {
        let DevicePresence { device: id, session_no, since_ms, seen_ms, .. } = *device;
        Self { id, session_no, since_ms, state: device.state(), seen_ms }
    }

    /// Whether this is later news of the device than `other`. Session numbers begin again after an erasure, so a
    /// connection that began after the other one had ended is later whatever its number.
    pub(super) fn is_after(&self, other: &Self) -> bool {
        let ended_before =
            |a: &Self, b: &Self| !a.is_here() && a.seen_ms > a.since_ms && a.seen_ms + ID_REUSE_MS < b.since_ms;
        ended_before(other, self) || !ended_before(self, other) && self.rank() > other.rank()
    }

    /// Which of two nodes knows better: the newer session, or the newer connection of the same one.
    pub(super) fn rank(&self) -> (u64, u64) {
        (self.session_no, self.since_ms)
    }

    /// Whether both are connections of one shared session, whose ids differ only in the low 16 bits.
    fn is_sibling(&self, other: &Self) -> bool {
        (self.id ^ other.id) >> 16 == 0 && self.session_no == other.session_no
    }
}

/// What stands for a device's id.
pub fn device_hash(device: &str) -> u64 {
    XxHash3_64::oneshot(device.as_bytes())
}

/// A user's key in all records: neither apps nor users have a slash.
pub fn user_key(app: &str, user: &str) -> String {
    format!("{app}/{user}")
}

/// The app in a [`user_key`].
pub fn app_of(key: &str) -> &str {
    key.split_once('/').unwrap_or_default().0
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Entry {
    pub(super) devices: Box<[Device]>,
    pub(super) status: Option<Box<UserStatus>>,
}

impl Entry {
    /// Takes a device's new state, unless that is older than what is known. False: nothing has changed.
    pub(super) fn put(&mut self, device: Device) -> bool {
        let mut devices = std::mem::take(&mut self.devices).into_vec();
        let known = devices.iter().position(|known| known.id == device.id);
        let is_crowded = devices.len() >= DEVICES && devices.iter().all(Device::is_here);
        let changes = match known {
            Some(at) if devices[at] == device || devices[at].is_after(&device) => false,
            Some(at) => {
                devices[at] = device;
                true
            }
            // A further connection of a device displaces nobody who is here.
            None if is_crowded && devices.iter().any(|known| known.is_sibling(&device)) => false,
            None => {
                if devices.len() >= DEVICES {
                    // Those who are here stay before those who are gone, and a first connection before further ones.
                    let all = devices.clone();
                    let is_first = |it: &Device| !all.iter().any(|old| old.is_sibling(it) && old.rank() < it.rank());
                    devices.sort_by_key(|device| (device.is_here(), is_first(device), device.since_ms));
                    devices.remove(0);
                }
                devices.push(device);
                true
            }
        };
        self.devices = devices.into_boxed_slice();
        changes
    }

    /// Takes what the user has set, unless that is older. False: nothing has changed.
    pub(super) fn set(&mut self, status: &UserStatus) -> bool {
        let is_newer = self.status.as_ref().is_none_or(|known| known.version < status.version);
        if is_newer {
            self.status = Some(Box::new(status.clone()));
        }
        is_newer
    }

    pub(super) fn is_here(&self) -> bool {
        self.devices.iter().any(Device::is_here)
    }

    pub(super) fn to_proto(&self, key: &str) -> Record {
        let devices = self.devices.iter().map(|device| device.to_proto()).collect();
        Record { key: key.to_owned(), devices, status: self.status.as_deref().cloned(), ..Record::default() }
    }

    pub(super) fn from_proto(record: Record) -> Self {
        let devices = record.devices.iter().take(VIEWED_DEVICES).map(Device::from_proto).collect();
        Self { devices, status: record.status.map(Box::new) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_connections_of_one_device_displace_no_other_device() {
        let device = |name: &str, tag: u64, since_ms: u64| {
            let (id, state) = (device_hash(name) ^ tag, PresenceState::Online);
            Device { id, session_no: 1, since_ms, state, seen_ms: 0 }
        };
        let (phone, laptop, mut entry) = (device("phone", 0, 1), device("laptop", 0, 50), Entry::default());
        let scripts: Vec<_> = (2..22).map(|number| device("cron", number, number)).collect();
        entry.put(phone);
        for script in &scripts {
            entry.put(*script);
        }
        entry.put(laptop);
        for script in scripts.iter().rev() {
            entry.put(script.ended(60));
        }
        let here: Vec<_> = entry.devices.iter().copied().filter(Device::is_here).collect();
        assert_eq!(here, [phone, laptop]);
    }
}
