//! The exporting mode, which operators can change at runtime.

use std::sync::atomic::{AtomicU8, Ordering};

/// Whether exporters run or are paused.
#[derive(Debug, Default)]
pub struct ExportingMode(AtomicU8);

impl ExportingMode {
    const NAMES: [&'static str; 3] = ["EXPORTING", "PAUSED", "SOFT_PAUSED"];

    /// The mode's name.
    #[must_use]
    pub fn name(&self) -> &'static str {
        let mode = usize::from(self.0.load(Ordering::Relaxed));
        Self::NAMES.get(mode).copied().unwrap_or(Self::NAMES[0])
    }

    /// Whether exporting is paused.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.0.load(Ordering::Relaxed) == 1
    }

    /// Sets the mode by its index in [`Self::NAMES`].
    pub fn set(&self, mode: u8) {
        self.0.store(mode, Ordering::Relaxed);
    }
}
