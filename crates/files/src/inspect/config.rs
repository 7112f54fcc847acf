//! The settings of the inspection.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use stentor_transport::client::ClientError;
use thiserror::Error;

/// How uploads are inspected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InspectorConfig {
    /// A picture with more pixels is a plain file. Decoding takes up to 4 bytes per pixel, and some formats take more.
    pub max_pixels: u64,
    /// The service that must accept each file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scanner: Option<ScannerConfig>,
}

impl Default for InspectorConfig {
    fn default() -> Self {
        // Phone cameras take up to 8,192 by 6,144 pixels.
        Self { max_pixels: 51_000_000, scanner: None }
    }
}

/// An HTTP service that scans files (docs/features/files.md, "Scanner").
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScannerConfig {
    /// Each file is posted here.
    pub url: String,
    /// The authorities of an https URL; without it, those of this machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// The time for one file.
    #[serde(default = "default_timeout_ms")]
    pub timeout_ms: u64,
}

fn default_timeout_ms() -> u64 {
    300_000
}

/// Why the settings cannot be used.
#[derive(Debug, Error)]
pub enum BadInspectorConfig {
    /// The scanner's address or authority is unusable.
    #[error("scanner: {0}")]
    Scanner(#[from] ClientError),
    /// No scan could succeed.
    #[error("scanner: timeout_ms must be above 0")]
    ZeroTimeout,
}
