//! The section `[files]` of the gateway's configuration.

use std::{path::Path, time::Duration};

use serde::{Deserialize, Serialize};
use stentor_files::inspect::{InspectorConfig, ScannerConfig};
use stentor_files::{Store, StoreError};

const MIB: usize = 1024 * 1024;
/// Fits into the limit of pieces, with a quarter of them left for interruptions.
const MAX_FILE_BYTES: u64 = 30_000_000_000;
/// With less, one user could take all buffers for uploads.
const MIN_BUFFER_BYTES: usize = 20 * MIB;
const MAX_BUFFER_BYTES: usize = 2_048 * MIB;
const SCHEMES: [&str; 8] = ["file", "s3", "s3a", "gs", "az", "azure", "abfs", "abfss"];

/// Where files are stored, and their limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct FilesConfig {
    /// A folder, or a URL with `s3://`, `gs://` or `az://`; the same for all gateways. Empty: files are refused.
    pub store: String,
    /// The size of the largest file.
    pub max_bytes: u64,
    /// The memory for all uploads and downloads together.
    pub buffer_bytes: usize,
    /// A picture with more pixels is a plain file.
    pub max_pixels: u64,
    /// How long the bytes of a deleted file stay in the store, such as `7d`.
    pub keep_deleted: String,
    /// The cluster that this one replaces as the owner of the store.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub take_over_from: Option<String>,
    /// The service that must accept each file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scanner: Option<ScannerConfig>,
}

impl Default for FilesConfig {
    fn default() -> Self {
        let InspectorConfig { max_pixels, scanner } = InspectorConfig::default();
        Self {
            store: String::new(),
            max_bytes: 4 << 30,
            buffer_bytes: 192 * MIB,
            max_pixels,
            keep_deleted: "7d".into(),
            take_over_from: None,
            scanner,
        }
    }
}

impl FilesConfig {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The store's path, if it is not a URL.
    pub fn folder(&self) -> Option<&Path> {
        (!self.store.is_empty() && !self.store.contains("://")).then(|| Path::new(&self.store))
    }

    /// The same settings from a file in `folder`, from which their relative paths count.
    #[must_use]
    pub fn in_folder(mut self, folder: &Path) -> Self {
        if let Some(path) = self.folder() {
            self.store = folder.join(path).to_string_lossy().into_owned();
        }
        if let Some(ca) = self.scanner.as_mut().and_then(|scanner| scanner.ca.as_mut()) {
            stentor_transport::config::beside(folder, ca);
        }
        self
    }

    /// Opens the store, without a request to it; `None` if there is none.
    ///
    /// # Errors
    /// [`StoreError::Invalid`].
    pub fn open_store(&self) -> Result<Option<Store>, StoreError> {
        if self.store.is_empty() {
            return Ok(None);
        }
        stentor_transport::tls::install_provider();
        Store::open(&self.store).map(Some)
    }

    /// An invalid value, which the check of the configuration refuses, keeps everything.
    pub(super) fn keep_deleted(&self) -> Duration {
        humantime::parse_duration(&self.keep_deleted).unwrap_or(Duration::MAX)
    }

    pub(super) fn inspector(&self) -> InspectorConfig {
        InspectorConfig { max_pixels: self.max_pixels, scanner: self.scanner.clone() }
    }

    pub(crate) fn contradictions(&self) -> Vec<String> {
        let is_known = self.store.split_once("://").is_none_or(|(scheme, _)| SCHEMES.contains(&scheme));
        let checks = [
            (is_known, "`store` must be a folder, or a URL with s3://, gs:// or az://".to_owned()),
            ((1..=MAX_FILE_BYTES).contains(&self.max_bytes), format!("`max_bytes` must be 1 to {MAX_FILE_BYTES}")),
            (
                (MIN_BUFFER_BYTES..=MAX_BUFFER_BYTES).contains(&self.buffer_bytes),
                format!("`buffer_bytes` must be {MIN_BUFFER_BYTES} to {MAX_BUFFER_BYTES}"),
            ),
            (
                (Duration::from_secs(1)..Duration::MAX).contains(&self.keep_deleted()),
                "`keep_deleted` must be a duration of at least 1s, such as 7d or 12h".to_owned(),
            ),
        ];
        checks.into_iter().filter(|(holds, _)| !holds).map(|(_, mistake)| mistake).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_out_of_range_are_named() {
        assert_eq!(FilesConfig::default().contradictions(), [""; 0]);
        let bad = FilesConfig { store: "ftp://x".into(), max_bytes: 0, buffer_bytes: 1, ..FilesConfig::default() };
        assert_eq!(bad.contradictions().len(), 3);
    }

    #[test]
    fn only_a_relative_folder_counts_from_the_file() {
        for (written, meant) in [("files", "/etc/files"), ("/data", "/data"), ("s3://b/p", "s3://b/p"), ("", "")] {
            let config = FilesConfig { store: written.into(), ..FilesConfig::default() };
            assert_eq!(config.in_folder(Path::new("/etc")).store, meant);
        }
    }
}
