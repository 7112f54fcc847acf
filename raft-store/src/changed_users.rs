//! Notes whose profile or existence has changed, for the broker's table of names. It is off until a reader asks, and after
//! an overflow or a snapshot.

use std::collections::BTreeSet;

use stentor_engine::{
    key::{Kind, Parts, RowKey},
    rows::Row,
};

use crate::ShardReader;

/// Users between two reads. Beyond that the reader starts again.
const MAX_USERS: usize = 10_000;

/// Pairs of app and user; `None` while it is off.
#[derive(Default)]
pub(crate) struct ChangedUsers(Option<BTreeSet<(String, String)>>);

impl ChangedUsers {
    /// Whether a write counts. `before` returns the previous row, or `None` if it is not in memory.
    pub(crate) fn wants<'a>(
        &self,
        key: &RowKey,
        before: impl FnOnce() -> Option<Option<&'a Row>>,
        after: Option<&Row>,
    ) -> bool {
        let has_signed_in = |row: Option<&Row>| matches!(row, Some(Row::User(user)) if user.next_session_no > 0);
        self.0.is_some()
            && match key.kind() {
                Some(Kind::Profile) => true,
                Some(Kind::User) => before().map(has_signed_in) != Some(has_signed_in(after)),
                _ => false,
            }
    }

    pub(crate) fn add(&mut self, key: &RowKey) {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if let (Some(users), Some(parts)) = (&mut self.0, Parts::of(key.as_bytes())) {
            users.insert((text(parts.app), text(parts.id)));
        }
        self.0.take_if(|users| users.len() > MAX_USERS);
    }
}

impl ShardReader {
    /// The apps and ids of the users who changed their profile, first signed in or were removed since the last call.
    /// `None`: any user may have. A shard supports one caller.
    pub fn take_changed_users(&self) -> Option<BTreeSet<(String, String)>> {
        self.core.state.lock().cache.changed_users.0.replace(BTreeSet::new())
    }
}

#[cfg(test)]
mod tests {
    use stentor_engine::key::Entity;
    use stentor_proto::internal::UserRow;

    use super::*;

    #[test]
    fn only_the_first_session_counts_and_an_overflow_turns_it_off() {
        let key = |user: &str| Entity::user("app", user).key(Kind::User, &[]);
        let [none, one, two] =
            [0, 2, 3].map(|next_session_no| Row::from(UserRow { next_session_no, ..UserRow::default() }));
        let mut changed = ChangedUsers(Some(BTreeSet::new()));
        let counts = |before: &Row, after: Option<&Row>| changed.wants(&key("ann"), || Some(Some(before)), after);
        assert_eq!([counts(&none, Some(&one)), counts(&one, Some(&two)), counts(&two, None)], [true, false, true]);
        (0..MAX_USERS).for_each(|n| changed.add(&key(&n.to_string())));
        assert!(changed.0.is_some());
        changed.add(&key("ann"));
        assert!(changed.0.is_none());
    }
}
