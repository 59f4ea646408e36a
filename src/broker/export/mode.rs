//! Whether exporters hand records over, as operators set it.

use std::sync::atomic::{AtomicU8, Ordering};

/// What exporters do.
#[derive(Debug, Default)]
pub struct ExportingMode(AtomicU8);

impl ExportingMode {
    const NAMES: [&'static str; 3] = ["EXPORTING", "PAUSED", "SOFT_PAUSED"];

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        let mode = usize::from(self.0.load(Ordering::Relaxed));
        Self::NAMES.get(mode).copied().unwrap_or(Self::NAMES[0])
    }

    /// Whether nothing goes out.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 1
    }

    /// Sets it to the mode with this number.
    pub fn set(&self, mode: u8) {
        self.0.store(mode, Ordering::Relaxed);
    }
}
