//! Draws a day's conversations and actions from its seed. Nothing that happens in the run changes them.

use std::{
    collections::BTreeSet,
    ops::Range,
    time::{Duration, Instant},
};

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::index};

use super::DaySettings;
use crate::pace::Schedule;

/// What a user does. Users and conversations are indices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Send {
        conversation: usize,
        member: usize,
        types: bool,
    },
    Presence {
        user: usize,
        is_online: bool,
    },
    /// One user's second device connects, and another's disconnects.
    Reconnect {
        comes: usize,
        goes: usize,
    },
    Inbox {
        user: usize,
    },
    History {
        conversation: usize,
        member: usize,
    },
    Search {
        user: usize,
    },
}

/// An endless Poisson process.
#[derive(Debug)]
pub(super) struct Plan {
    /// The users of each conversation.
    pub(super) members: Vec<Vec<usize>>,
    /// The direct conversations, the groups, and the large groups.
    kinds: [Range<usize>; 3],
    /// All users. The second devices of the first half are connected.
    users: Vec<usize>,
    in_foreground: Option<usize>,
    messages_per_s: f64,
    at_s: f64,
    random: StdRng,
}

impl Plan {
    /// Needs at least [`super::MIN_USERS`].
    pub(super) fn new(settings: &DaySettings) -> Self {
        let (users, mut random) = (settings.users, StdRng::seed_from_u64(settings.seed));
        let mut pairs = BTreeSet::new();
        while pairs.len() < 3 * users {
            pairs.insert(BTreeSet::from_iter(index::sample(&mut random, users, 2)));
        }
        let mut members: Vec<_> = pairs.into_iter().map(Vec::from_iter).collect();
        let [groups, large] = [(users * 3 / 10, 3..=8), (users.div_ceil(100), 20..=50)].map(|(count, sizes)| {
            for _ in 0..count {
                let size = users.min(random.random_range(sizes.clone()));
                members.push(index::sample(&mut random, users, size).into_vec());
            }
            members.len() - count..members.len()
        });
        let (kinds, users) = ([0..groups.start, groups, large], (0..users).collect());
        Self { members, kinds, users, in_foreground: None, messages_per_s: settings.rate_per_s, at_s: 0.0, random }
    }

    /// Whether a user's second device is connected at the start.
    pub(super) fn starts_connected(&self, user: usize) -> bool {
        user < self.users.len() / 2
    }

    /// The next action, with its time from the start.
    pub(super) fn next(&mut self) -> (Duration, Action) {
        // Of 1,112 actions, 1,000 are messages.
        self.at_s -= (1.0 - self.random.random::<f64>()).ln() / (self.messages_per_s * 1.112);
        let user = self.random.random_range(0..self.users.len());
        let (conversation, member) = self.participant();
        let action = match self.random.random_range(0..1_112) {
            0..1_000 => Action::Send { conversation, member, types: self.random.random() },
            1_000..1_020 => match self.in_foreground.take() {
                Some(user) => Action::Presence { user, is_online: false },
                None => Action::Presence { user: *self.in_foreground.insert(user), is_online: true },
            },
            1_020..1_040 => {
                let half = self.users.len() / 2;
                let (on, off) = (self.random.random_range(0..half), self.random.random_range(half..self.users.len()));
                self.users.swap(on, off);
                Action::Reconnect { comes: self.users[on], goes: self.users[off] }
            }
            1_040..1_060 => Action::Inbox { user },
            1_060..1_110 => Action::History { conversation, member },
            _ => Action::Search { user },
        };
        (Duration::from_secs_f64(self.at_s.min(1e9)), action)
    }

    /// The messages from `due` on that were never started, at the mean rate.
    pub(super) fn backlog(&self, due: Instant) -> Schedule {
        Schedule::new(due, self.messages_per_s, 0, 1)
    }

    fn participant(&mut self) -> (usize, usize) {
        let kind = match self.random.random_range(0..100) {
            0..70 => 0,
            70..97 => 1,
            _ => 2,
        };
        let conversation = self.random.random_range(self.kinds[kind].clone());
        (conversation, self.random.random_range(0..self.members[conversation].len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_day_has_its_documented_mix_and_repeats() {
        let settings = DaySettings { users: 1_000, rate_per_s: 100.0, seed: 1, no_search: false };
        let (mut plan, mut again) = (Plan::new(&settings), Plan::new(&settings));
        assert_eq!(plan.kinds.clone().map(|kind| kind.len()), [3_000, 300, 10]);
        let (mut messages, mut members, mut connected) = (0, 0, BTreeSet::from_iter(0..500));
        while plan.at_s < 200.0 {
            let next = plan.next();
            assert_eq!(next, again.next());
            match next.1 {
                Action::Send { conversation, .. } => {
                    (messages, members) = (messages + 1, members + plan.members[conversation].len());
                }
                Action::Reconnect { comes, goes } => assert!(connected.insert(comes) && connected.remove(&goes)),
                _ => {}
            }
        }
        assert!((19_500..20_500).contains(&messages), "{messages}");
        let deliveries = 1.5 * members as f64 / f64::from(messages) - 1.0;
        assert!((4.5..5.5).contains(&deliveries), "{deliveries}");
    }
}
