//! Reads a backup as a restore would, and reports damaged objects.

use futures_util::{StreamExt, stream};
use stentor_raft_store::snapshot::{check_row, rows_of};

use crate::{
    manifest::{Manifest, Piece},
    place::{BackupError, Place},
    restore::read,
};

/// Chunks that are read at a time.
const AT_ONCE: usize = 8;

/// What a look at a backup has shown.
#[derive(Debug, Default)]
pub struct Verified {
    /// Chunks that were read.
    pub chunks: u64,
    /// Files that were read.
    pub files: u64,
    /// Bytes of the rows and the files.
    pub bytes: u64,
    /// What is wrong.
    pub findings: Vec<Finding>,
}

/// An object that is not what was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Where it lies.
    pub object: String,
    /// What is wrong with it.
    pub what: String,
}

/// Reads every byte of a backup and checks all checksums.
///
/// # Errors
/// [`BackupError::Store`] when the place cannot be read: that says nothing of the backup.
pub async fn verify(place: &Place, manifest: &Manifest) -> Result<Verified, BackupError> {
    let mut read = stream::iter(&manifest.pieces).map(|piece| look(place, piece)).buffer_unordered(AT_ONCE);
    let mut verified = Verified::default();
    while let Some(looked) = read.next().await {
        verified.chunks += 1;
        match looked {
            Ok(bytes) => verified.bytes += bytes,
            Err(BackupError::Damaged { object, what }) => verified.findings.push(Finding { object, what }),
            Err(error) => return Err(error),
        }
    }
    for chunk in manifest.settings.iter().chain(&manifest.access) {
        verified.chunks += 1;
        match crate::settings::read(place, chunk).await {
            Ok(_) => {}
            Err(BackupError::Damaged { object, what }) => verified.findings.push(Finding { object, what }),
            Err(error) => return Err(error),
        }
    }
    // The keys of files are in the chunks.
    if manifest.has_files && verified.findings.is_empty() {
        Box::pin(crate::files::verify(place, manifest, &mut verified)).await?;
    }
    verified.findings.sort_by(|a, b| a.object.cmp(&b.object));
    verified.findings.dedup();
    Ok(verified)
}

async fn look(place: &Place, piece: &Piece) -> Result<u64, BackupError> {
    let rows = read(place, piece).await?;
    for row in rows_of(&rows) {
        row.and_then(|(key, value)| check_row(key, value))
            .map_err(|what| BackupError::Damaged { object: place.chunk(&piece.chunk).to_string(), what })?;
    }
    Ok(rows.len() as u64)
}
