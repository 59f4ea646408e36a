//! The exporting mode, which operators can change at runtime.

use parking_lot::Mutex;

use beegate_model::management::ExportingMode;

/// Whether exporters run or are paused.
#[derive(Debug)]
pub struct CurrentMode(Mutex<ExportingMode>);

impl Default for CurrentMode {
    fn default() -> Self {
        Self(Mutex::new(ExportingMode::Resumed))
    }
}

impl CurrentMode {
    /// The mode's name.
    pub fn name(&self) -> &'static str {
        match *self.0.lock() {
            ExportingMode::Resumed => "EXPORTING",
            ExportingMode::Paused => "PAUSED",
            ExportingMode::SoftPaused => "SOFT_PAUSED",
        }
    }

    /// Whether exporting is paused.
    pub fn is_paused(&self) -> bool {
        *self.0.lock() == ExportingMode::Paused
    }

    /// Changes the mode.
    pub fn set(&self, mode: ExportingMode) {
        *self.0.lock() = mode;
    }
}
