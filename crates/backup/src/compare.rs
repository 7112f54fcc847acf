//! Compares a backup with a cluster, conversation by conversation. Restore drills and restores end with this check.

use std::collections::BTreeMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_engine::key::{Kind, Parts};
use stentor_proto::ids::Seq;
use stentor_raft_store::snapshot::{events_of, rows_of};
use twox_hash::XxHash3_64;

use crate::{
    create::Source,
    manifest::{Manifest, What},
    place::{BackupError, Place},
    restore::read,
};

/// Shards and chunks that are read at a time.
const AT_ONCE: usize = 4;

/// What a cluster does not have as the backup has it.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Differences {
    /// Conversations that were compared.
    pub conversations: u64,
    /// Those whose events or participants differ, or that are missing, as `app/conversation`.
    pub different: Vec<String>,
}

/// A hash of each conversation's events and participants, in whatever order and pieces they come.
type Hashes = BTreeMap<String, u64>;

/// Compares all conversations of a backup with those of a cluster that has these shards.
///
/// # Errors
/// See [`BackupError`].
pub async fn compare<S: Source>(
    place: &Place,
    manifest: &Manifest,
    (source, shards): (&S, &[u32]),
) -> Result<Differences, BackupError> {
    let pieces = manifest.pieces.iter().filter(|piece| piece.what != What::Users);
    let of_backup = stream::iter(pieces).map(|piece| read(place, piece)).buffer_unordered(AT_ONCE);
    let wanted = of_backup.try_fold(Hashes::new(), |hashes, rows| async move { add(hashes, &rows) }).await?;
    let mut found = Hashes::new();
    for &shard in shards {
        let mut rows = source.rows(shard, false).await?;
        while let Some(chunk) = rows.next().await {
            found = add(found, &chunk?)?;
        }
    }
    let different = wanted.iter().filter(|&(conversation, hash)| found.get(conversation) != Some(hash));
    let different = different.map(|(conversation, _)| conversation.clone()).collect();
    Ok(Differences { conversations: wanted.len() as u64, different })
}

fn add(mut hashes: Hashes, rows: &[u8]) -> Result<Hashes, BackupError> {
    let damaged = |what| BackupError::Damaged { object: "rows".into(), what };
    for row in rows_of(rows) {
        let (key, value) = row.map_err(damaged)?;
        let parts = Parts::of(key).ok_or_else(|| damaged("a row is under no key".into()))?;
        let hash = match parts.kind {
            Kind::EventBlock => {
                let (Seq(first), events) = events_of(key, value).map_err(damaged)?;
                let numbered = events.iter().zip(first..);
                numbered.fold(0, |sum: u64, (event, seq)| sum.wrapping_add(XxHash3_64::oneshot_with_seed(seq, event)))
            }
            // Its value begins with a checksum over key and message.
            Kind::Participant => XxHash3_64::oneshot_with_seed(u64::MAX, value),
            _ => continue,
        };
        let text = |bytes| String::from_utf8_lossy(bytes);
        let of = hashes.entry(format!("{}/{}", text(parts.app), text(parts.id))).or_default();
        *of = of.wrapping_add(hash);
    }
    Ok(hashes)
}
