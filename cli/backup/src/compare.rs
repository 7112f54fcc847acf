//! Compares a backup with a cluster: every kind of row of every conversation and user, by hashes that do not depend on
//! order or on the division into blocks and chunks. What a restore changes on purpose is normalized first.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use stentor_engine::{
    key::{Class, Kind, Parts},
    kinds::Backup,
    rows::Row,
};
use stentor_proto::{
    ids::Seq,
    internal::{BlockedRow, ConversationRow, GapsRow, UserRow},
};
use stentor_raft_store::snapshot::{events_of, rows_of};
use twox_hash::XxHash3_64;

use crate::{
    manifest::{Manifest, Shard, What},
    place::{BackupError, Place},
    restore::read,
    run::{damaged, parts_of},
};

/// Chunks that are read at a time.
const AT_ONCE: usize = 4;

/// A cluster whose rows are read.
pub trait Source: Sync {
    /// Rows in the order of their keys, as snapshots have them.
    type Rows: Stream<Item = Result<Bytes, BackupError>> + Send + Unpin;

    /// All rows of the conversations in a shard's slots, or of the users, with everything that was acknowledged before the
    /// call. They include those of the children if it has been split.
    fn rows(&self, shard: Shard, users: bool) -> impl Future<Output = Result<Self::Rows, BackupError>> + Send;
}

/// What a comparison can expect of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    /// Its background work has been paused since the restore began.
    Paused,
    /// Timers, list updates and retention have run, so what they change is not compared.
    Running,
    /// Nothing was restored. Every conversation is compared, but no user.
    Untouched,
}

/// What a cluster does not have as the backup has it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Differences {
    /// Conversations that were compared.
    pub conversations: u64,
    /// Users that were compared.
    pub users: u64,
    /// Conversations and users that were not compared, because they may have changed for a good reason.
    pub skipped: u64,
    /// Conversations as `app/conversation`, with the kinds of rows that differ.
    pub different: BTreeMap<String, Vec<Kind>>,
    /// Users as `app/user`, with the kinds of rows that differ.
    pub different_users: BTreeMap<String, Vec<Kind>>,
}

/// What a restore would add to a cluster.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Additions {
    /// Conversations that the cluster lacks.
    pub conversations: u64,
    /// Conversations that it has, which stay as they are.
    pub existing: u64,
    /// Users that it lacks.
    pub users: u64,
    /// Rows that its existing users lack, such as removed devices and lifted blocks, by kind.
    pub rows: BTreeMap<Kind, u64>,
    /// Users whom it has erased, as `app/user`.
    pub erased: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct Digest {
    sums: Vec<(Kind, u64)>,
    head: Option<Box<ConversationRow>>,
    gaps: GapsRow,
    /// When a device of the user was last used.
    used_ms: u64,
}

/// Hashes of the conversations and users of a backup or a cluster, by `app/id`.
#[derive(Debug, Default)]
pub struct Inventory {
    conversations: BTreeMap<String, Digest>,
    users: BTreeMap<String, Digest>,
    /// The kinds and hashed keys of reports and audit records. A cluster may have more of them, and may have resolved some.
    ledgers: BTreeMap<String, BTreeSet<(Kind, u64)>>,
    /// Hashes of the keys of users' rows, if they were asked for.
    user_keys: Option<HashSet<u64>>,
}

fn name(parts: &Parts<'_>) -> String {
    format!("{}/{}", String::from_utf8_lossy(parts.app), String::from_utf8_lossy(parts.id))
}

impl Inventory {
    /// Reads a whole backup.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub async fn of_backup(place: &Place, manifest: &Manifest) -> Result<Self, BackupError> {
        let mut inventory = Self::default();
        let mut chunks =
            stream::iter(0..manifest.pieces.len()).map(|at| read(place, &manifest.pieces[at])).buffered(AT_ONCE);
        while let Some(rows) = chunks.try_next().await? {
            inventory.add(&rows).map_err(damaged)?;
        }
        Ok(inventory)
    }

    /// Reads these shards of a cluster. [`Self::additions`] needs `with_keys`.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub async fn of_cluster<S: Source>(source: &S, shards: &[Shard], with_keys: bool) -> Result<Self, BackupError> {
        let mut inventory = Self { user_keys: with_keys.then(HashSet::new), ..Self::default() };
        for (&shard, users) in shards.iter().flat_map(|shard| [(shard, false), (shard, true)]) {
            let mut rows = source.rows(shard, users).await?;
            while let Some(chunk) = rows.try_next().await? {
                inventory.add(&chunk).map_err(damaged)?;
            }
        }
        Ok(inventory)
    }

    fn add(&mut self, rows: &[u8]) -> Result<(), String> {
        for row in rows_of(rows) {
            let (key, value) = row?;
            let parts = parts_of(key)?;
            let of = match parts.kind.class() {
                _ if !matches!(parts.kind.policy().backup, Backup::Rows | Backup::Events) => continue,
                Some(Class::Ledger) => {
                    self.ledgers.entry(name(&parts)).or_default().insert((parts.kind, XxHash3_64::oneshot(key)));
                    continue;
                }
                Some(Class::User) => {
                    if let Some(keys) = &mut self.user_keys {
                        keys.insert(XxHash3_64::oneshot(key));
                    }
                    &mut self.users
                }
                _ => &mut self.conversations,
            };
            of.entry(name(&parts)).or_default().add(&parts, key, value)?;
        }
        Ok(())
    }

    fn has(&self, conversation: &str) -> bool {
        self.conversations.get(conversation).is_some_and(Digest::is_finished)
    }

    /// Whether there is any conversation that is not being restored or imported.
    pub fn has_conversations(&self) -> bool {
        self.conversations.values().any(Digest::is_finished)
    }

    /// Whether this cluster, which has part of a backup, shows use since: a later connection of one of the backup's
    /// users, or other events in one of its conversations.
    pub fn is_used_since(&self, backup: &Self) -> bool {
        let events = |digest: &Digest| digest.sums.iter().copied().find(|(kind, _)| *kind == Kind::EventBlock);
        let has_connected = self
            .users
            .iter()
            .any(|(name, found)| backup.users.get(name).is_some_and(|old| found.used_ms > old.used_ms));
        has_connected
            || self.conversations.iter().any(|(name, found)| {
                found.is_finished() && backup.conversations.get(name).is_some_and(|old| events(old) != events(found))
            })
    }

    /// What a restore of a backup would add to this cluster. `is_erased` gets an app and a user.
    ///
    /// # Errors
    /// See [`BackupError`].
    pub async fn additions(
        &self,
        place: &Place,
        manifest: &Manifest,
        is_erased: impl Fn(&str, &str) -> bool,
    ) -> Result<Additions, BackupError> {
        let (mut additions, mut last_user) = (Additions::default(), String::new());
        for piece in manifest.pieces.iter().filter(|piece| piece.what != What::Events) {
            for row in rows_of(&read(place, piece).await?) {
                let (key, _) = row.map_err(damaged)?;
                let parts = parts_of(key).map_err(damaged)?;
                if parts.kind == Kind::Conversation {
                    let exists = self.has(&name(&parts));
                    additions.existing += u64::from(exists);
                    additions.conversations += u64::from(!exists);
                }
                if piece.what != What::Users || parts.kind.class() == Some(Class::Ledger) {
                    continue;
                }
                let user = name(&parts);
                if user != last_user && user.split_once('/').is_some_and(|(app, user)| is_erased(app, user)) {
                    additions.erased.insert(user.clone());
                }
                if additions.erased.contains(&user) {
                    continue;
                }
                if self.users.contains_key(&user) {
                    if !self.user_keys.as_ref().is_some_and(|keys| keys.contains(&XxHash3_64::oneshot(key))) {
                        *additions.rows.entry(parts.kind).or_default() += 1;
                    }
                } else if user != last_user {
                    additions.users += 1;
                }
                last_user = user;
            }
        }
        Ok(additions)
    }

    /// Compares this backup with what was `found` in a cluster. What it had `before` the restore is skipped, and so are
    /// users with a device that has connected since the backup.
    pub fn compare(&self, manifest: &Manifest, (before, found): (&Self, &Self), strictness: Strictness) -> Differences {
        let (mut differences, absent) = (Differences::default(), Digest::default());
        let expires = |name: &str| {
            let app = name.split_once('/').map(|(app, _)| app);
            manifest.apps.iter().any(|known| Some(&known.app[..]) == app && known.retention_ms > 0)
        };
        for (name, wanted) in &self.conversations {
            let has_timers = wanted.sums.iter().any(|(kind, _)| *kind == Kind::Due);
            let changes = has_timers || wanted.head.as_ref().is_some_and(|head| head.expires) || expires(name);
            if before.has(name) || strictness == Strictness::Running && changes && found.has(name) {
                differences.skipped += 1;
                continue;
            }
            differences.conversations += 1;
            let mut kinds = wanted.differences(found.conversations.get(name).unwrap_or(&absent));
            // The outbox drains, and client ids expire.
            let transient = [Kind::Outbox, Kind::ClientKey, Kind::ClientScope, Kind::ClientOrder];
            kinds.retain(|kind| strictness == Strictness::Paused || !transient.contains(kind));
            differences.different.extend((!kinds.is_empty()).then(|| (name.clone(), kinds)));
        }
        for (name, wanted) in &self.users {
            let found = found.users.get(name).unwrap_or(&absent);
            if strictness != Strictness::Paused || before.users.contains_key(name) || found.used_ms > wanted.used_ms {
                differences.skipped += 1;
                continue;
            }
            differences.users += 1;
            let kinds = wanted.differences(found);
            differences.different_users.extend((!kinds.is_empty()).then(|| (name.clone(), kinds)));
        }
        for (name, wanted) in self.ledgers.iter().filter(|_| strictness == Strictness::Paused) {
            let missing = wanted.iter().filter(|row| found.ledgers.get(name).is_none_or(|found| !found.contains(*row)));
            let kinds: BTreeSet<Kind> = missing.map(|(kind, _)| *kind).collect();
            differences.different.extend((!kinds.is_empty()).then(|| (name.clone(), kinds.into_iter().collect())));
        }
        differences
    }
}

impl Digest {
    fn is_finished(&self) -> bool {
        self.head.as_ref().is_some_and(|head| head.kind != 0 || head.deletion != 0)
    }

    fn add(&mut self, parts: &Parts<'_>, key: &[u8], value: &[u8]) -> Result<(), String> {
        if parts.kind == Kind::EventBlock {
            let (Seq(first), events) = events_of(key, value)?;
            for (event, seq) in events.iter().zip(first..) {
                self.sum(parts.kind, XxHash3_64::oneshot_with_seed(seq, event));
            }
            return Ok(());
        }
        let row = match Row::decode(key, value).map_err(|error| error.to_string())? {
            Row::Conversation(mut head) => {
                // No call survives a restore.
                head.call = 0;
                self.head = Some(head);
                return Ok(());
            }
            Row::Gaps(gaps) => {
                self.gaps = gaps;
                return Ok(());
            }
            Row::User(user) => Row::from(lasting(user)),
            // Restored blocks are reported to their conversations again.
            Row::Blocked(row) => BlockedRow { told: false, ..row }.into(),
            Row::Contact(row) => stentor_proto::internal::ContactRow { pending: true, ..row }.into(),
            Row::Device(device) => {
                self.used_ms = self.used_ms.max(device.used_ms).max(device.registered_ms);
                Row::Device(device)
            }
            row => row,
        };
        if row != Row::from(UserRow::default()) {
            self.sum(parts.kind, XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot(parts.sub), &row.message()));
        }
        Ok(())
    }

    fn sum(&mut self, kind: Kind, hash: u64) {
        match self.sums.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, sum)) => *sum = sum.wrapping_add(hash),
            None => self.sums.push((kind, hash)),
        }
    }

    /// The head and the gaps without the seqs that restores have skipped behind the last event.
    fn before_leaps(&self) -> (Option<ConversationRow>, GapsRow) {
        let (mut head, mut gaps) = (self.head.as_deref().copied(), self.gaps.clone());
        while let Some(head) = &mut head
            && let Some(gap) = gaps.gaps.pop_if(|gap| gap.to.saturating_add(1) == head.next_seq)
        {
            head.next_seq = gap.from;
        }
        if let Some(head) = head.as_mut().filter(|head| head.encrypted_seq > 0) {
            // A restore also skips epochs, and ends the MLS group.
            (head.epoch, head.changes, head.group_epoch, head.needs_commit) = (0, 0, 0, true);
        }
        (head, gaps)
    }

    fn differences(&self, other: &Self) -> Vec<Kind> {
        let (ours, theirs) = (self.before_leaps(), other.before_leaps());
        let [a, b] = [self, other].map(|digest| digest.sums.iter().copied().collect::<BTreeSet<_>>());
        let mut kinds: BTreeSet<Kind> = a.symmetric_difference(&b).map(|(kind, _)| *kind).collect();
        kinds.extend((ours.0 != theirs.0).then_some(Kind::Conversation));
        kinds.extend((ours.1 != theirs.1).then_some(Kind::Gaps));
        kinds.into_iter().collect()
    }
}

/// A user's row without the seq that leaps, and without what a restore counts from the user's other rows.
fn lasting(user: UserRow) -> UserRow {
    let status = user.status.map(|mut status| {
        (status.blocks, status.version) = (false, 0);
        status
    });
    let status = status.filter(|status| *status != Box::default());
    UserRow { next_session_no: user.next_session_no, status, ..UserRow::default() }
}
