//! The views that a node has from homes: of single users whom it *watches*, and of all users of an app in the slots that it
//! *follows*. A view stays while its home changes, so a failover shows no change that did not happen.

use std::{collections::BTreeMap, ops::Range};

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use stentor_proto::{Message, internal::Record};

use super::{
    buckets::{Buckets, bucket_of, buckets_of},
    map::get_or_insert_with,
    record::{Device, app_of},
};

/// An encoded [`Record`] without its key, which is smaller than a decoded one.
type View = Box<[u8]>;

#[derive(Default)]
struct Followed {
    slots: Vec<Range<u16>>,
    buckets: Buckets,
    /// By bucket. Users without any record are left out.
    users: BTreeMap<u16, HashMap<Box<str>, View, FixedState>>,
}

#[derive(Default)]
pub(super) struct Watched {
    /// `None`: the home has not answered yet.
    users: HashMap<Box<str>, Option<View>, FixedState>,
    apps: BTreeMap<Box<str>, Followed>,
}

impl Watched {
    pub(super) fn len(&self) -> usize {
        self.users.len() + self.apps.values().flat_map(|app| app.users.values()).map(HashMap::len).sum::<usize>()
    }

    /// False: the user was watched before.
    pub(super) fn watch(&mut self, key: &str) -> bool {
        let before = self.users.len();
        get_or_insert_with(&mut self.users, key, || None);
        self.users.len() > before
    }

    /// False: the user was not watched.
    pub(super) fn unwatch(&mut self, key: &str) -> bool {
        self.users.remove(key).is_some()
    }

    pub(super) fn watches(&self, key: &str) -> bool {
        self.users.contains_key(key)
    }

    pub(super) fn is_answered(&self, key: &str) -> bool {
        self.users.get(key).is_some_and(Option::is_some)
    }

    pub(super) fn follow(&mut self, app: &str, slots: Range<u16>) {
        let followed = self.apps.entry(app.into()).or_default();
        buckets_of(&slots).for_each(|bucket| followed.buckets.insert(bucket));
        followed.slots.push(slots);
    }

    /// Ends one [`Self::follow`] of exactly these slots. Returns the buckets that are followed no longer.
    pub(super) fn unfollow(&mut self, app: &str, slots: &Range<u16>) -> Buckets {
        let Some(followed) = self.apps.get_mut(app) else { return Buckets::default() };
        if let Some(at) = followed.slots.iter().position(|other| other == slots) {
            followed.slots.swap_remove(at);
        }
        let left: Buckets = followed.slots.iter().flat_map(buckets_of).collect();
        followed.users.retain(|&bucket, _| left.contains(bucket));
        let mut ended = std::mem::replace(&mut followed.buckets, left);
        ended.subtract(&followed.buckets);
        if followed.slots.is_empty() {
            self.apps.remove(app);
        }
        ended
    }

    pub(super) fn follows(&self, app: &str, bucket: u16) -> bool {
        self.apps.get(app).is_some_and(|followed| followed.buckets.contains(bucket))
    }

    /// The followed buckets of each app.
    pub(super) fn followed(&self) -> impl Iterator<Item = (&str, &Buckets)> {
        self.apps.iter().map(|(app, followed)| (&**app, &followed.buckets))
    }

    /// Whether the user is watched or followed.
    pub(super) fn wants(&self, key: &str) -> bool {
        self.watches(key) || !self.apps.is_empty() && self.follows(app_of(key), bucket_of(key))
    }

    /// The users who are watched, and the followed ones who have a view.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        let followed = self.apps.values().flat_map(|app| app.users.values()).flat_map(HashMap::keys);
        self.users.keys().chain(followed).map(|key| &**key)
    }

    pub(super) fn view(&self, key: &str) -> Option<Record> {
        let followed = || self.apps.get(app_of(key))?.users.get(&bucket_of(key))?.get(key);
        let view = self.users.get(key).and_then(Option::as_ref).or_else(followed)?;
        Record::decode(&view[..]).ok()
    }

    /// Takes a view without its key. True: the user's readers must look again.
    pub(super) fn put(&mut self, wall_ms: u64, bucket: u16, key: &str, view: &Record) -> bool {
        let encoded: View = view.encode_to_vec().into();
        let mut is_news = false;
        if let Some(followed) = self.apps.get_mut(app_of(key)).filter(|followed| followed.buckets.contains(bucket)) {
            let users = followed.users.entry(bucket).or_default();
            // Also an unchanged view is news: a reader that has just begun to follow has not seen it.
            is_news = true;
            if encoded.is_empty() {
                users.remove(key);
            } else {
                users.insert(key.into(), encoded.clone());
            }
        }
        let Some(known) = self.users.get_mut(key) else { return is_news };
        let before = known.as_deref().filter(|_| encoded.is_empty()).and_then(|before| Record::decode(before).ok());
        if let Some(before) = before {
            // The home has forgotten the user, or was lost with the user's gateway. The time of the last visit stays.
            let devices: Vec<Device> = before.devices.iter().map(Device::from_proto).collect();
            let ended = devices.iter().map(|device| device.ended(wall_ms).to_proto()).collect();
            *known = Some(Record { devices: ended, ..Record::default() }.encode_to_vec().into());
            return is_news || devices.iter().any(Device::is_here);
        }
        is_news |= known.as_ref() != Some(&encoded);
        *known = Some(encoded);
        is_news
    }

    /// Returns the memory of watches that have ended.
    pub(super) fn shrink(&mut self) {
        if self.users.len() < self.users.capacity() / 4 {
            self.users.shrink_to_fit();
        }
    }
}
