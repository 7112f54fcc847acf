//! What a shard knows about the seqs of all its conversations and users together. It is part of the `AppliedRow`.

use stentor_engine::rows::Row;

use crate::reader::ShardReader;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Seqs {
    /// See `Rows::seq_floor`.
    pub(crate) floor: u64,
    /// The highest counter of a row that was put as a whole, which is how counters skip ahead. `apply` never reads it:
    /// older releases do not record it, so it can differ between replicas.
    pub(crate) highest: u64,
}

impl Seqs {
    pub(crate) fn note(&mut self, row: &Row) {
        let next = match row {
            Row::Conversation(head) => head.next_seq,
            Row::User(user) => user.next_seq.max(user.next_session_no),
            _ => return,
        };
        self.highest = self.highest.max(next);
    }
}

impl ShardReader {
    /// The lowest seq that the shard may assign since its latest rescue; 0 if it was never rescued.
    pub fn seq_floor(&self) -> u64 {
        self.core.state.lock().progress.seqs.floor
    }

    /// A seq in the latest era that a restore, an import or a rescue has started in this shard.
    pub fn highest_seq(&self) -> u64 {
        let seqs = self.core.state.lock().progress.seqs;
        seqs.highest.max(seqs.floor)
    }
}
