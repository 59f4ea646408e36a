//! What becomes of a gateway's idempotency keys when it stops, and when it starts again.

use std::io;
use std::path::Path;

use super::handle::Gateway;
use crate::fleet::shares_keys;
use crate::idempotency::store;
use crate::state_file;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, event};

impl Gateway {
    /// Restores the idempotency keys that the last stop has left in this folder, and leaves those
    /// of the next one there. It blocks, so call it at the start.
    pub fn keep_idempotency_keys_in(&self, folder: &Path) {
        let path = state_file::path(folder, &self.config(), "idempotency-keys", "bin");
        match store::read(&path) {
            Ok(mut keys) => {
                if let Some(of_default) = keys.remove(DEFAULT_PHYSICAL_TENANT) {
                    self.path.creations.restore(&of_default);
                }
                self.common.paths.restore_keys(keys);
            }
            // Keys last only for minutes, so their loss does not prevent the start.
            Err(error) => {
                event!(Warn, "idempotency_keys_lost", path = path.display(), cause = quoted(error));
            }
        }
        self.common.key_file.get_or_init(|| path);
    }

    /// Passes the keys to other gateways, and saves those that none has taken.
    pub(super) async fn pass_on_idempotency_keys(&self) {
        let (of_default, mut keys) =
            tokio::join!(self.path.creations.hand_over(), self.common.paths.hand_over_keys());
        keys.insert(DEFAULT_PHYSICAL_TENANT.to_owned(), of_default);
        let count: usize = keys.values().map(Vec::len).sum();
        if let Some(path) = self.common.key_file.get().cloned() {
            let saved = tokio::task::spawn_blocking(move || store::write(&path, &keys)).await;
            if let Err(error) = saved.map_err(io::Error::other).and_then(|saved| saved) {
                event!(Warn, "idempotency_keys_lost", count = count, cause = quoted(error));
            }
        } else if count > 0 && shares_keys(&self.config()) {
            event!(Warn, "idempotency_keys_lost", count = count);
        }
    }
}
