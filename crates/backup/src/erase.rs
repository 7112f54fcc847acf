//! Removes a conversation or a user from all backups by rewriting the chunks that contain its rows. A chunk is deleted
//! only after no manifest names it.

use std::collections::{HashMap, HashSet};

use stentor_engine::key::{Class, Parts};
use stentor_proto::ids::Slot;
use stentor_raft_store::snapshot::{put_row, rows_of};

use crate::{
    chunk,
    cutter::Rows,
    manifest::{Piece, What},
    place::{BackupError, Place},
    restore::read,
};

/// What is to be erased.
#[derive(Debug, Clone)]
pub struct Subject {
    /// The app.
    pub app: String,
    /// The conversation, or the user: his devices, cursors and list. What he wrote belongs to the conversations.
    pub id: String,
    /// Whether it is a user.
    pub is_user: bool,
}

/// What was erased.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Erased {
    /// Backups that had something of it.
    pub backups: u64,
    /// Rows that are gone.
    pub rows: u64,
}

/// Erases it from every backup, and from chunks that no backup names: unfinished backups and attempts leave some.
///
/// # Errors
/// See [`BackupError`]. Whoever erases it again goes on.
pub async fn erase(place: &Place, subject: &Subject) -> Result<Erased, BackupError> {
    let (mut erased, mut written, mut needed) = (Erased::default(), HashMap::new(), HashSet::new());
    let mut seen = HashSet::new();
    // A backup may be completed meanwhile.
    while let Some((_, at)) = place.manifests().await?.into_iter().find(|(_, at)| !seen.contains(at)) {
        let mut manifest = place.manifest_at(&at).await?;
        let shard = manifest.shard_of(Slot::of(&subject.app, &subject.id).0);
        let (before, mut changed) = (std::mem::take(&mut manifest.pieces), false);
        for piece in before {
            if Some(piece.shard) != shard || (piece.what == What::Users) != subject.is_user {
                manifest.pieces.push(piece);
                continue;
            }
            let name = piece.chunk.clone();
            if !written.contains_key(&name) {
                written.insert(name.clone(), without(place, piece, subject).await?);
            }
            let after = written.get(&name).cloned().flatten();
            changed |= after.as_ref().is_none_or(|after| after.chunk != name);
            manifest.pieces.extend(after);
        }
        needed.extend(manifest.pieces.iter().map(|piece| piece.chunk.clone()));
        if changed {
            seen.insert(place.put_manifest(&manifest).await?);
            place.delete(&at).await?;
            erased.backups += 1;
        }
        seen.insert(at);
    }
    for (name, (at, _)) in place.chunks().await?.into_iter().filter(|(name, _)| !needed.contains(name)) {
        let rows = chunk::open(&name, &place.get(&at).await?).and_then(|rows| split(&rows, subject));
        // Of a damaged one nobody can say what it has, and nobody needs it.
        let rows = rows.map_or(1, |(_, rows)| rows);
        if rows > 0 {
            place.delete(&at).await?;
            erased.rows += rows;
        }
    }
    Ok(erased)
}

/// The chunk without these rows; none if nothing else was in it.
async fn without(place: &Place, piece: Piece, subject: &Subject) -> Result<Option<Piece>, BackupError> {
    let damaged = |what| BackupError::Damaged { object: piece.chunk.clone(), what };
    let (left, erased) = split(&read(place, &piece).await?, subject).map_err(damaged)?;
    if erased == 0 {
        return Ok(Some(piece));
    }
    if left.count == 0 {
        return Ok(None);
    }
    let name = chunk::name(&left);
    let sealed = chunk::seal(&left).map_err(|error| BackupError::Cluster(format!("cannot compress: {error}")))?;
    place.put(&place.chunk(&name), sealed).await?;
    Ok(Some(Piece { chunk: name, bytes: left.bytes.len() as u64, ..piece }))
}

/// The other rows, and how many are the subject's.
fn split(rows: &[u8], subject: &Subject) -> Result<(Rows, u64), String> {
    let (mut left, mut its) = (Rows::default(), 0);
    for row in rows_of(rows) {
        let (key, value) = row?;
        let is_its = |parts: Parts<'_>| {
            let is_same = parts.app == subject.app.as_bytes() && parts.id == subject.id.as_bytes();
            is_same && (parts.kind.class() == Some(Class::User)) == subject.is_user
        };
        if Parts::of(key).is_some_and(is_its) {
            its += 1;
            continue;
        }
        put_row(key, value, &mut left.bytes);
        left.count += 1;
    }
    Ok((left, its))
}
