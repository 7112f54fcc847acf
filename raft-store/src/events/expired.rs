//! Removes expired events from their event blocks, in the same write batch as the head that records the expiry.

use stentor_engine::key::Entity;
use stentor_proto::ids::Seq;

use crate::{
    db::{Batch, Db, DbError, KeyRange},
    events::event_blocks::{EventBlock, EventRun},
};

/// Removes the stored events before `first`. The block in which it lies begins with it from now on.
pub(crate) fn remove(db: &Db, conversation: &Entity, first: Seq, batch: &mut Batch) -> Result<(), DbError> {
    let [from, end] = [Seq(0), first].map(|seq| conversation.event_block(seq));
    let mut iter = db.iter(KeyRange::new(from.as_bytes(), end.as_bytes()).once());
    let mut left = EventRun::new(first.0);
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        let block = EventBlock::parse(key, value).map_err(DbError::Corrupt)?;
        (first.0..block.next()).filter_map(|seq| block.record(seq)).for_each(|record| left.push(&record));
        batch.delete(key);
        iter.next();
    }
    left.blocks(|seq| conversation.event_block(Seq(seq)), |key, value| batch.put(key.as_bytes(), value));
    iter.status()
}
