//! Which backups belong to which cluster. The cluster id does not say: an empty cluster that was started with the
//! configuration of a lost one has the same id.

use ring::rand::{SystemRandom, generate};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::{manifest::Manifest, place::BackupError};

/// The identity of a cluster in its backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// Random.
    pub id: u64,
    /// Shared with the cluster whose backup was restored into this one.
    pub series: u64,
    /// Backups of the series up to this time count as this cluster's own. Later ones hold what it never had.
    pub inherited_ms: u64,
}

impl Lineage {
    /// A new identity, which continues the series of `parent` if there is one.
    ///
    /// # Errors
    /// The system has no random numbers.
    pub fn new(parent: Option<&Manifest>) -> Result<Self, BackupError> {
        let random = generate(&SystemRandom::new()).map_err(|_| BackupError::Cluster("no random numbers".into()))?;
        let id = u64::from_le_bytes(random.expose());
        let (series, inherited_ms) = parent.map_or((id, 0), |parent| (parent.series(), parent.begun_ms));
        Ok(Self { id, series, inherited_ms })
    }

    /// Whether this cluster made the backup.
    pub(crate) fn made(&self, backup: &Manifest) -> bool {
        backup.lineage.is_some_and(|other| other.id == self.id)
    }

    /// Whether this cluster made the backup or continues it.
    pub fn owns(&self, backup: &Manifest) -> bool {
        self.made(backup) || backup.series() == self.series && backup.begun_ms <= self.inherited_ms
    }
}

impl Manifest {
    /// Equal for the backups of a cluster and of the clusters that were restored from them.
    pub fn series(&self) -> u64 {
        self.lineage.map_or_else(|| XxHash3_64::oneshot(self.cluster_id.as_bytes()), |lineage| lineage.series)
    }
}
