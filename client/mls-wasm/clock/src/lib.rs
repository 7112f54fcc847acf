//! The part of the crate `web-time` that openmls uses, on the host's clock. The original needs wasm-bindgen's generated
//! JavaScript, which allows only one instance of a module.

use std::time::Duration;

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// The wall clock, in ms since 1970.
    pub safe fn now_ms() -> f64;
}

/// The time since 1970. Stored groups contain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct SystemTime(Duration);

/// The start of 1970.
pub const UNIX_EPOCH: SystemTime = SystemTime(Duration::ZERO);

impl SystemTime {
    /// The present time.
    pub fn now() -> Self {
        Self(Duration::from_millis(now_ms() as u64))
    }

    /// Fails with the difference if `earlier` is later.
    pub fn duration_since(&self, earlier: Self) -> Result<Duration, Duration> {
        self.0.checked_sub(earlier.0).ok_or_else(|| earlier.0 - self.0)
    }
}
