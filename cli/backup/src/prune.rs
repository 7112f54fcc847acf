//! Deletes old backups and unreferenced chunks. A cluster prunes only its own backups, and a partial backup never takes
//! the place of a complete one. Recent chunks stay, because a backup in progress may rely on them.

use std::{
    collections::{BTreeSet, HashSet},
    time::Duration,
};

use crate::{
    lineage::Lineage,
    listing,
    place::{BackupError, Place},
};

/// A backup under way names its chunks when it is complete: what is younger may be one of them.
const UNDER_WAY: Duration = Duration::from_secs(2 * 24 * 60 * 60);

/// What was removed, and what was not.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// The backups that were removed.
    pub removed: Vec<String>,
    /// The backups of other clusters, which stay.
    pub foreign: Vec<String>,
    /// Damaged manifests. They stay, and so do all chunks.
    pub damaged: Vec<String>,
    /// The number of chunks that were removed.
    pub chunks: usize,
}

/// Removes a cluster's older backups so that `keep` are left with the `newest` one, which is given by its id and its
/// missing shards, and need not exist yet. A complete backup supersedes all partial ones before it. A partial one stays
/// beyond `keep` while it has a shard that all newer ones lack.
///
/// # Errors
/// See [`BackupError`].
pub async fn prune(
    place: &Place,
    lineage: Lineage,
    (newest, missing): (&str, &[u32]),
    keep: usize,
) -> Result<Pruned, BackupError> {
    let (mut pruned, mut needed, mut old) = (Pruned::default(), HashSet::new(), Vec::new());
    // An interrupted erasure leaves two manifests of one backup, so ids are counted.
    let mut kept = BTreeSet::from([newest.to_owned()]);
    let (is_partial, mut lacking) = (!missing.is_empty(), missing.to_vec());
    for (id, at) in place.manifests().await?.into_iter().rev() {
        let manifest = match place.manifest_at(&at).await {
            Err(BackupError::Damaged { .. }) => {
                pruned.damaged.push(id);
                continue;
            }
            other => other?,
        };
        let fills_a_gap = lacking.iter().any(|shard| !manifest.missing.contains(shard));
        if !lineage.owns(&manifest) {
            pruned.foreign.push(id);
        } else if manifest.is_partial() == is_partial && (kept.len() < keep || kept.contains(&id) || fills_a_gap) {
            // A backup from before a split does not list the child, and may lack its parent.
            let is_unlisted = |shard: u32| shard > 0 && manifest.shards.iter().all(|listed| listed.shard != shard);
            lacking.retain(|shard| manifest.missing.contains(shard) || is_unlisted(*shard));
            kept.insert(id);
        } else if manifest.is_partial() || !is_partial {
            old.push(at);
            pruned.removed.push(id);
        }
        // Also those of a removed backup: one that has begun before may build on them. They go the next time.
        needed.extend(manifest.chunks().cloned());
    }
    for at in old.iter().rev() {
        place.delete(at).await?;
    }
    pruned.removed.dedup();
    if pruned.damaged.is_empty() {
        pruned.chunks = remove_chunks(place, &needed).await?;
        match Box::pin(crate::files::prune(place, UNDER_WAY)).await {
            // A damaged chunk may be the one that names a copy.
            Ok(_) | Err(BackupError::Damaged { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(pruned)
}

/// Removes the old chunks that are not needed, and returns their number. Many chunks are listed only once a day.
async fn remove_chunks(place: &Place, needed: &HashSet<String>) -> Result<usize, BackupError> {
    let (has_many, mut removed) = (needed.len() > place.few_chunks, 0);
    if has_many && listing::was_pruned_today(place).await? {
        return Ok(0);
    }
    for (name, (at, age)) in place.chunks().await? {
        if age > UNDER_WAY && !needed.contains(&name) {
            place.delete(&at).await?;
            removed += 1;
        }
    }
    if has_many {
        listing::note_pruned(place).await?;
    }
    Ok(removed)
}

/// Removes one backup, whoever made it. A later [`prune`] removes its chunks.
///
/// # Errors
/// [`BackupError::Place`] when there is no such backup.
pub async fn remove(place: &Place, id: &str) -> Result<(), BackupError> {
    let mut all = place.manifests().await?;
    all.retain(|(known, _)| known == id);
    for (_, at) in &all {
        place.delete(at).await?;
    }
    if all.is_empty() { Err(BackupError::Place(format!("there is no backup {id}"))) } else { Ok(()) }
}
