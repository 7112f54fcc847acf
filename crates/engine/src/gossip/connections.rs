//! Lists which devices are connected to which gateway, for operators. The caller holds a lock, so scans are bounded.

use std::collections::{BTreeMap, BTreeSet};

use super::{Device, Gossip, user_key};

/// Records that one question looks at.
const LOOKED_AT: usize = 10_000;

impl Gossip {
    /// A user's devices that are connected to other nodes, by [`Device::id`], each with the name of its node.
    pub fn connections(&self, key: &str) -> BTreeMap<u64, (String, Device)> {
        let mut newest = self.see(key).unwrap_or_default().devices;
        newest.retain(Device::is_here);
        let mut found = BTreeMap::new();
        for (card, entry) in self.copies.values().filter_map(|copy| copy.card.as_ref().zip(copy.get(key))) {
            let here = entry.devices.iter().filter(|device| newest.contains(device));
            found.extend(here.map(|device| (device.id, (card.name.clone(), *device))));
        }
        found
    }

    /// Up to `most` users of an app who are connected to other nodes, ascending; and whether there may be more.
    pub fn connected_users(&self, app: &str, most: usize) -> (Vec<String>, bool) {
        let prefix = user_key(app, "");
        let records = self.copies.values().filter(|copy| copy.down.is_none()).flat_map(|copy| copy.entries());
        // Notices of profile changes are no users, and the rings of three nodes would use up the scan.
        let mut all = records.filter(|(key, _)| !key.starts_with('/'));
        let here = all.by_ref().take(LOOKED_AT).filter(|(_, entry)| entry.is_here());
        let users: BTreeSet<&str> = here.filter_map(|(key, _)| key.strip_prefix(&prefix)).collect();
        let more = users.len() > most || all.next().is_some();
        (users.into_iter().take(most).map(str::to_owned).collect(), more)
    }
}
