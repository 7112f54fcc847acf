//! Deletes old backups and unreferenced chunks. Recent chunks stay, because a backup in progress may rely on them.

use std::{
    collections::{BTreeSet, HashSet},
    time::Duration,
};

use crate::place::{BackupError, Place};

/// A backup under way names its chunks when it is complete: what is younger may be one of them.
const UNDER_WAY: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// Keeps so many of the newest backups, at least one. Returns how many backups and chunks were removed.
///
/// # Errors
/// See [`BackupError`]. Nothing is removed as long as a manifest that stays cannot be read.
pub async fn prune(place: &Place, keep: usize) -> Result<(usize, usize), BackupError> {
    let manifests = place.manifests().await?;
    // An interrupted erasure leaves two manifests of one backup.
    let ids: BTreeSet<&String> = manifests.iter().map(|(id, _)| id).collect();
    let first_kept = ids.iter().nth_back(keep.max(1) - 1);
    let (old, kept) =
        manifests.split_at(manifests.partition_point(|(id, _)| first_kept.is_some_and(|first| id < *first)));
    let mut needed = HashSet::new();
    for (_, at) in kept {
        needed.extend(place.manifest_at(at).await?.pieces.into_iter().map(|piece| piece.chunk));
    }
    for (_, at) in old {
        // A backup that was begun before this one is gone may count on its chunks: they go the next time.
        let gone = place.manifest_at(at).await.map(|manifest| manifest.pieces).unwrap_or_default();
        needed.extend(gone.into_iter().map(|piece| piece.chunk));
        place.delete(at).await?;
    }
    let mut removed = 0;
    for (name, (at, age)) in place.chunks().await? {
        if age > UNDER_WAY && !needed.contains(&name) {
            place.delete(&at).await?;
            removed += 1;
        }
    }
    Ok((old.len(), removed))
}
