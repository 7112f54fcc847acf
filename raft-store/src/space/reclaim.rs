//! Frees the tables that the removal of a replica could not drop, for example because a database snapshot was open.
//! They are compacted and not dropped: a drop could uncover deleted rows. What is left goes with an erasure batch.

use std::ops::Range;

use stentor_proto::ids::ShardId;

use super::Space;
use crate::{
    db::Db,
    shard::key_range,
    store::{Store, StoreError},
};

/// What a removed replica has left in tables.
#[derive(Clone)]
pub(super) struct Remains {
    slots: Range<u16>,
    /// Older database snapshots still have the rows.
    sequence: u64,
}

impl Remains {
    fn bytes(&self, db: &Db) -> u64 {
        let (from, end) = key_range(&self.slots);
        db.size_of(&from, &end)
    }
}

impl Space {
    /// Records a replica whose deletion has been flushed. Blocks on the disk.
    pub(crate) fn note_removed(&self, db: &Db, shard: ShardId, slots: &Range<u16>) {
        let remains = Remains { slots: slots.clone(), sequence: db.sequence() };
        if remains.bytes(db) > 0 {
            self.remains.lock().insert(shard, remains);
        }
    }
}

impl Store {
    /// The remains of the replicas that have not returned.
    fn remains(&self) -> Vec<(ShardId, Remains)> {
        let all = self.parts.space.remains.lock().clone();
        all.into_iter().filter(|(shard, _)| self.core(*shard).is_none()).collect()
    }

    /// The estimated bytes of removed replicas that [`Self::reclaim_space`] has still to free.
    pub async fn reclaimable_bytes(&self) -> u64 {
        let (all, db) = (self.remains(), self.parts.state_db.clone());
        if all.is_empty() {
            return 0;
        }
        let work = move || all.iter().map(|(_, remains)| remains.bytes(&db)).sum::<u64>();
        self.parts.disk.exec().run(work).await.unwrap_or_default()
    }

    /// Compacts the remains of removed replicas that no database snapshot reads any more. Each gets one attempt. Unless
    /// the disk is low, it must free more than it writes.
    ///
    /// # Errors
    /// The store has failed or is closed.
    pub async fn reclaim_space(&self) -> Result<(), StoreError> {
        for (shard, remains) in self.remains() {
            self.parts.check()?;
            let (parts, is_low) = (self.parts.clone(), self.is_low_on_space());
            let work = move || {
                let db = &parts.state_db;
                if db.is_read_before(remains.sequence).unwrap_or(true) {
                    return;
                }
                let (from, end) = key_range(&remains.slots);
                let may_write = if is_low { u64::MAX } else { remains.bytes(db) };
                if let Err(error) = db.clear_range(&from, &end, may_write) {
                    tracing::debug!(%shard, %error, "the tables of a removed replica stay");
                }
                parts.space.remains.lock().retain(|other, it| *other != shard || it.sequence != remains.sequence);
            };
            self.parts.disk.exec().run(work).await.map_err(|_| StoreError::Closed)?;
        }
        Ok(())
    }
}
