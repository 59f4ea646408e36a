//! The idempotency keys that release 0.2.0 has saved.

use std::path::Path;

use super::handle::Gateway;
use crate::idempotency::store;
use crate::state_file;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, event};
use beegate_runtime::clock::wall;

impl Gateway {
    /// Honours the keys that are saved in this folder. It blocks, so call it at the start.
    pub fn restore_idempotency_keys(&self, folder: &Path) {
        let path = state_file::path(folder, &self.config(), "idempotency-keys", "bin");
        match store::read(&path, wall()) {
            Ok(mut keys) => {
                if let Some(of_default) = keys.remove(DEFAULT_PHYSICAL_TENANT) {
                    self.path.idempotency.restore(&of_default);
                }
                self.common.paths.restore_keys(keys);
            }
            // Keys last only for minutes, so their loss does not prevent the start.
            Err(error) => {
                event!(Warn, "idempotency_keys_lost", path = path.display(), cause = quoted(error));
            }
        }
    }
}
