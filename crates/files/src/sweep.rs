//! Removes the stored bytes of files that have no row any more (docs/features/files.md, "Removal of stored bytes"). One
//! pass marks such a file, and a later one removes it if it still has no row. Only the cluster that owns the store does
//! either.

use std::time::{Duration, SystemTime};

use futures_util::StreamExt;
use stentor_proto::{ids::AppId, v1::Refusal};
use thiserror::Error;

use crate::{Store, StoreError, StoredFile};

/// The files of one conversation that are checked together, and the most that are in memory.
const BATCH: usize = 256;
/// A pass ends after this many conversations in a row whose shard has not responded.
const MAX_FAILURES: u32 = 100;

/// The cluster whose rows refer to the files.
pub trait Rows: Sync {
    /// What tells this cluster from any other, also from an empty one with the same configuration. `None` while that is
    /// unknown, and during a restore.
    fn instance(&self) -> Option<String>;

    /// Whether the brokers' clocks agree with this node's.
    fn clocks_agree(&self) -> bool;

    /// The ids that have a row, by a linearizable read.
    fn existing(
        &self,
        app: &AppId,
        conversation: &str,
        ids: &[String],
    ) -> impl Future<Output = Result<Vec<String>, Refusal>> + Send;
}

/// What a pass has found and done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Swept {
    /// The files that stay in the store.
    pub files: u64,
    /// The stored bytes of those.
    pub bytes: u64,
    /// Those of them that have no row, and wait for their removal.
    pub unused: u64,
    /// Those of them that could not be checked.
    pub skipped: u64,
    /// The files that were removed.
    pub removed: u64,
    /// The stored bytes of those.
    pub removed_bytes: u64,
}

/// Why a pass ended early.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum SweepError {
    /// The cluster is being restored, or its shards do not respond.
    #[error("the cluster is unavailable or being restored")]
    NotReady,
    /// This node's clock dates the marks in a folder, and decides their age.
    #[error("the sweep waits until this node's clock and the brokers' clocks agree")]
    ClocksDisagree,
    /// The store belongs to this other cluster.
    #[error("the store belongs to the cluster {0:?}")]
    Foreign(String),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The sweeper of one store. Passes of several gateways can overlap without harm.
#[derive(Debug, Clone)]
pub struct Sweeper {
    /// The store.
    pub store: Store,
    /// The time from the mark to the removal.
    pub keep_deleted: Duration,
    /// The cluster from which this one may take the store over.
    pub take_over_from: Option<String>,
}

impl Sweeper {
    /// The time between two passes: a quarter of `keep_deleted`, from 1 s to 6 h.
    pub fn interval(&self) -> Duration {
        (self.keep_deleted / 4).clamp(Duration::from_secs(1), Duration::from_secs(6 * 3_600))
    }

    /// Checks every file once. `swept` counts also what is done before an error.
    ///
    /// # Errors
    /// See [`SweepError`].
    pub async fn pass(&self, rows: &impl Rows, now: SystemTime, swept: &mut Swept) -> Result<(), SweepError> {
        let instance = rows.instance().ok_or(SweepError::NotReady)?;
        // The clock that gave `now` may be corrected before the first batch.
        if !rows.clocks_agree() {
            return Err(SweepError::ClocksDisagree);
        }
        let owner = self.store.claim(&instance, self.take_over_from.as_deref()).await?;
        if owner != instance {
            return Err(SweepError::Foreign(owner));
        }
        let mut pass = Pass { sweeper: self, rows, instance, now, swept, failures: 0 };
        let (mut listing, mut batch) = (self.store.list(), Vec::<StoredFile>::new());
        while let Some(file) = listing.next().await {
            let file = match file {
                Ok(file) => file,
                Err(StoreError::Damaged(_)) => {
                    pass.swept.files += 1;
                    pass.swept.skipped += 1;
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            let is_other = batch.last().is_some_and(|last| {
                last.name.app() != file.name.app() || last.name.conversation() != file.name.conversation()
            });
            if is_other || batch.len() == BATCH {
                pass.check(std::mem::take(&mut batch)).await?;
            }
            batch.push(file);
        }
        pass.check(batch).await
    }
}

struct Pass<'a, R> {
    sweeper: &'a Sweeper,
    rows: &'a R,
    instance: String,
    now: SystemTime,
    swept: &'a mut Swept,
    /// Consecutive batches without a response.
    failures: u32,
}

impl<R: Rows> Pass<'_, R> {
    /// Checks files of one conversation.
    async fn check(&mut self, batch: Vec<StoredFile>) -> Result<(), SweepError> {
        let Some(first) = batch.first() else { return Ok(()) };
        let ids: Vec<String> = batch.iter().map(|file| file.name.id().to_owned()).collect();
        let existing = self.rows.existing(first.name.app(), first.name.conversation(), &ids).await.ok();
        self.failures = if existing.is_some() { 0 } else { self.failures + 1 };
        // After the read, since a restore may have begun during the pass.
        if self.rows.instance().as_ref() != Some(&self.instance) || self.failures >= MAX_FAILURES {
            return Err(SweepError::NotReady);
        }
        if !self.rows.clocks_agree() {
            return Err(SweepError::ClocksDisagree);
        }
        for (file, id) in batch.iter().zip(&ids) {
            match existing.as_ref().map(|existing| existing.contains(id)) {
                None => self.swept.skipped += 1,
                Some(true) if file.unused_since.is_some() => self.sweeper.store.mark_used(&file.name).await?,
                Some(true) => {}
                Some(false) => {
                    if self.retire(file).await? {
                        self.swept.removed += 1;
                        self.swept.removed_bytes += file.stored_bytes;
                        continue;
                    }
                    self.swept.unused += 1;
                }
            }
            self.swept.files += 1;
            self.swept.bytes += file.stored_bytes;
        }
        Ok(())
    }

    /// Marks a file without a row, or removes it if it is due. Returns whether it was removed.
    async fn retire(&self, file: &StoredFile) -> Result<bool, StoreError> {
        let store = &self.sweeper.store;
        if file.unused_since.is_none() {
            return store.mark_unused(&file.name).await.map(|()| false);
        }
        // The listing can be old, and a restore removes the mark before it writes the row.
        if !self.is_due(file) || !store.find(&file.name).await?.is_some_and(|file| self.is_due(&file)) {
            return Ok(false);
        }
        store.remove(&file.name).await.map(|()| true)
    }

    fn is_due(&self, file: &StoredFile) -> bool {
        let age = file.unused_since.and_then(|since| self.now.duration_since(since.max(file.modified)).ok());
        age.is_some_and(|age| age >= self.sweeper.keep_deleted)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::reason::Reason;

    use super::*;
    use crate::{FileName, Key};

    const DAY: Duration = Duration::from_secs(86_400);

    /// The shard of the conversation `away` does not respond.
    struct Cluster {
        instance: Option<&'static str>,
        rows: Vec<u32>,
        clocks_agree: bool,
    }

    impl Rows for Cluster {
        fn instance(&self) -> Option<String> {
            self.instance.map(str::to_owned)
        }

        fn clocks_agree(&self) -> bool {
            self.clocks_agree
        }

        async fn existing(&self, _: &AppId, conversation: &str, ids: &[String]) -> Result<Vec<String>, Refusal> {
            assert!(ids.len() <= BATCH);
            if conversation == "away" {
                return Err(Reason::Unavailable.refusal());
            }
            Ok(self.rows.iter().map(|n| format!("{n:032x}")).filter(|id| ids.contains(id)).collect())
        }
    }

    async fn sweeper(files: &[(&str, u32)]) -> (tempfile::TempDir, Sweeper) {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path().to_str().unwrap()).unwrap();
        for (conversation, n) in files {
            let name = FileName::new("app", conversation, &format!("{n:032x}")).unwrap();
            store.write(&name, &Key::new(&[1; 32]).unwrap(), b"bytes").await.unwrap();
        }
        (folder, Sweeper { store, keep_deleted: 7 * DAY, take_over_from: None })
    }

    /// The numbers of files that stay, are unused, were skipped and were removed by a pass after some days.
    async fn pass(
        sweeper: &Sweeper,
        instance: Option<&'static str>,
        rows: &[u32],
        days: u32,
    ) -> Result<[u64; 4], SweepError> {
        let (cluster, mut swept) = (Cluster { instance, rows: rows.to_vec(), clocks_agree: true }, Swept::default());
        sweeper.pass(&cluster, SystemTime::now() + days * DAY, &mut swept).await?;
        assert_eq!(sweeper.store.list().count().await as u64, swept.files);
        Ok([swept.files, swept.unused, swept.skipped, swept.removed])
    }

    #[tokio::test]
    async fn a_file_goes_only_after_two_passes_without_a_row() {
        let (_folder, sweeper) = sweeper(&[("tea", 1), ("tea", 2), ("milk", 3), ("away", 4)]).await;
        assert_eq!(pass(&sweeper, Some("a"), &[1], 100).await, Ok([4, 2, 1, 0]), "age alone removes nothing");
        assert_eq!(pass(&sweeper, Some("a"), &[1], 6).await, Ok([4, 2, 1, 0]));
        assert_eq!(pass(&sweeper, Some("a"), &[1, 2], 8).await, Ok([3, 0, 1, 1]), "the row of 2 is back");
        assert_eq!(pass(&sweeper, Some("a"), &[1], 8).await, Ok([3, 1, 1, 0]), "its time begins again");
    }

    #[tokio::test]
    async fn a_wrong_clock_neither_marks_nor_removes() {
        let (_folder, sweeper) = sweeper(&[("tea", 1), ("tea", 2)]).await;
        assert_eq!(pass(&sweeper, Some("a"), &[2], 0).await, Ok([2, 1, 0, 0]));
        let cluster = Cluster { instance: Some("a"), rows: Vec::new(), clocks_agree: false };
        let ended = sweeper.pass(&cluster, SystemTime::now() + 40 * DAY, &mut Swept::default()).await;
        assert_eq!(ended, Err(SweepError::ClocksDisagree));
        assert_eq!(pass(&sweeper, Some("a"), &[], 8).await, Ok([1, 1, 0, 1]), "1 was still there, and 2 had no mark");
    }

    #[tokio::test]
    async fn only_the_owner_of_a_store_removes_files() {
        let (_folder, mut sweeper) = sweeper(&[("tea", 1)]).await;
        assert_eq!(pass(&sweeper, Some("a"), &[], 0).await, Ok([1, 1, 0, 0]));
        assert_eq!(pass(&sweeper, None, &[], 8).await, Err(SweepError::NotReady));
        assert_eq!(pass(&sweeper, Some("b"), &[], 8).await, Err(SweepError::Foreign("a".into())));
        sweeper.take_over_from = Some("c".into());
        assert_eq!(pass(&sweeper, Some("b"), &[], 8).await, Err(SweepError::Foreign("a".into())));
        sweeper.take_over_from = Some("a".into());
        assert_eq!(pass(&sweeper, Some("b"), &[], 8).await, Ok([0, 0, 0, 1]));
        assert_eq!(pass(&sweeper, Some("a"), &[], 8).await, Err(SweepError::Foreign("b".into())));
    }
}
