//! Decides whether an upload fits the storage quotas of its app and its user.
//!
//! A broker reserves an upload's size before it reads the other brokers' usage. Of two concurrent uploads, at least one
//! therefore sees the other, without a coordinator.

use std::{cmp::Reverse, collections::BTreeMap};

use stentor_proto::{
    internal::UploadUsage,
    reason::Reason,
    v1::{AppConfig, Refusal},
};

/// Sizes of files: in total, and by their senders.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileBytes {
    total: u64,
    users: BTreeMap<String, u64>,
}

impl FileBytes {
    /// The sum of all sizes.
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The sum of one user's.
    pub fn of(&self, user: &str) -> u64 {
        self.users.get(user).copied().unwrap_or(0)
    }

    /// Up to `count` users with the most bytes, in no order.
    pub fn top_users(&self, count: usize) -> Vec<String> {
        let mut users: Vec<_> = self.users.iter().map(|(user, bytes)| (Reverse(*bytes), user)).collect();
        if count < users.len() {
            users.select_nth_unstable(count);
        }
        users.into_iter().take(count).map(|(_, user)| user.clone()).collect()
    }

    /// Counts a file; without a user only in the total.
    pub fn add(&mut self, user: Option<&str>, bytes: u64) {
        self.total = self.total.saturating_add(bytes);
        if let Some(user) = user.filter(|_| bytes > 0) {
            let sum = self.users.entry(user.to_owned()).or_default();
            *sum = sum.saturating_add(bytes);
        }
    }

    /// Removes files that were counted.
    pub fn subtract(&mut self, files: &Self) {
        self.total = self.total.saturating_sub(files.total);
        for (user, bytes) in &files.users {
            match self.of(user).saturating_sub(*bytes) {
                0 => self.users.remove(user),
                left => self.users.insert(user.clone(), left),
            };
        }
    }
}

/// Whether an upload may begin.
#[derive(Debug, Clone, PartialEq)]
pub enum Verdict {
    /// It may.
    Fits,
    /// It depends on other uploads that are being decided.
    Contended,
    /// It exceeds a quota.
    Refused(Refusal),
}

/// The storage quotas of an app; 0: unlimited.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Quotas {
    /// For all its data.
    pub app_bytes: u64,
    /// For the files of each user.
    pub user_bytes: u64,
}

impl Quotas {
    /// Those of a configuration.
    pub fn of(config: &AppConfig) -> Self {
        Self {
            app_bytes: config.limits.as_ref().map_or(0, |limits| limits.storage_bytes),
            user_bytes: config.policy.as_ref().map_or(0, |policy| policy.user_file_bytes),
        }
    }

    /// Whether there is no quota.
    pub fn is_unlimited(self) -> bool {
        self == Self::default()
    }

    /// The last tenth of the app's quota is for messages.
    fn upload_limit(self) -> u64 {
        self.app_bytes - self.app_bytes / 10
    }

    /// Whether messages are refused at `used` bytes, of which `file_bytes` are files. Files never take the last tenth, even
    /// after a restore or a reduction of the quota.
    pub fn is_full(self, used: u64, file_bytes: u64) -> bool {
        let excess = file_bytes.saturating_sub(self.upload_limit());
        (1..=used.saturating_sub(excess)).contains(&self.app_bytes)
    }

    /// Judges an upload by the app's `measured` bytes and by each broker's usage, which leaves this upload out.
    pub fn admit(self, size: u64, measured: u64, brokers: &[UploadUsage]) -> Verdict {
        let sum = |field: fn(&UploadUsage) -> u64| brokers.iter().map(field).fold(0, u64::saturating_add);
        let app_used = measured.saturating_add(sum(|it| it.added_bytes));
        let quotas = [
            ("user", self.user_bytes, sum(|it| it.user_bytes), sum(|it| it.user_reserved_bytes)),
            ("app", self.upload_limit(), app_used, sum(|it| it.reserved_bytes)),
        ];
        let mut verdict = Verdict::Fits;
        for (whose, limit, used, reserved) in quotas.into_iter().filter(|(_, limit, ..)| *limit > 0) {
            let needed = used.saturating_add(size);
            if needed > limit {
                let why =
                    format!("a file of {size} bytes exceeds the {whose}'s storage quota of {limit} bytes for uploads");
                return Verdict::Refused(Reason::StorageQuota.with(why));
            }
            if needed.saturating_add(reserved) > limit {
                verdict = Verdict::Contended;
            }
        }
        verdict
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::backoff::Draws;

    use super::*;

    const QUOTAS: Quotas = Quotas { app_bytes: 1_000, user_bytes: 400 };

    #[test]
    fn files_of_any_size_leave_a_tenth_to_messages() {
        for files in [900, 1_000, 1 << 60] {
            assert!(!QUOTAS.is_full(files + 99, files) && QUOTAS.is_full(files + 100, files), "{files}");
        }
        assert!(!QUOTAS.is_full(999, 0) && QUOTAS.is_full(1_000, 0) && !Quotas::default().is_full(u64::MAX, 0));
    }

    #[test]
    fn the_top_users_have_the_most_bytes() {
        let mut files = FileBytes::default();
        for (user, bytes) in [("ann", 3), ("bob", 2), ("cy", 1), ("bob", 2)] {
            files.add(Some(user), bytes);
        }
        assert_eq!(files.top_users(1), ["bob"]);
        assert_eq!([0, 3, 4].map(|count| files.top_users(count).len()), [0, 3, 3]);
    }

    #[test]
    fn an_undecided_upload_delays_another_and_never_refuses_it() {
        let usage = [UploadUsage { added_bytes: 100, reserved_bytes: 200, ..UploadUsage::default() }];
        assert_eq!(
            [100, 101, 300].map(|size| QUOTAS.admit(size, 500, &usage)),
            [Verdict::Fits, Verdict::Contended, Verdict::Contended]
        );
        for (size, whose) in [(301, "app's"), (u64::MAX, "user's")] {
            assert!(matches!(QUOTAS.admit(size, 500, &usage), Verdict::Refused(it) if it.message.contains(whose)));
        }
    }

    /// Each upload reserves at its broker, reads the two others one by one, and decides.
    #[test]
    fn no_interleaving_exceeds_a_quota() {
        const USERS: [&str; 4] = ["ann", "bob", "cy", "dee"];
        for seed in 0..300 {
            let mut draws = Draws::new(seed);
            let (mut added, mut reserved): ([FileBytes; 3], [FileBytes; 3]) = Default::default();
            let mut uploads: Vec<_> =
                (0..24).map(|at| (at % 3, USERS[at % 4], 1 + draws.below(200), Vec::new())).collect();
            while !uploads.is_empty() {
                let at = draws.below(uploads.len().min(4) as u64) as usize;
                let (broker, user, size, seen) = &mut uploads[at];
                let asked = (*broker + seen.len()) % 3;
                seen.push(UploadUsage {
                    added_bytes: added[asked].total(),
                    reserved_bytes: reserved[asked].total(),
                    user_bytes: added[asked].of(user),
                    user_reserved_bytes: reserved[asked].of(user),
                    is_measuring: false,
                });
                if seen.len() == 1 {
                    reserved[*broker].add(Some(*user), *size);
                } else if seen.len() == 3 {
                    let mut own = FileBytes::default();
                    own.add(Some(*user), *size);
                    reserved[*broker].subtract(&own);
                    if QUOTAS.admit(*size, 0, seen) == Verdict::Fits {
                        added[*broker].add(Some(*user), *size);
                    }
                    uploads.remove(at);
                }
            }
            assert!((1..=900).contains(&added.iter().map(FileBytes::total).sum::<u64>()), "{seed}");
            assert!(USERS.iter().all(|user| added.iter().map(|it| it.of(user)).sum::<u64>() <= 400), "{seed}");
            assert!(reserved.iter().all(|it| *it == FileBytes::default()), "{seed}");
        }
    }
}
