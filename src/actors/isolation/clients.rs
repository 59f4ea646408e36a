//! What a gateway that is cut off does with its clients.

use std::sync::Arc;
use std::time::Duration;

use crate::paths::{DataPath, Paths};
use crate::session::registry::Sessions;

/// The sessions, polls and job streams of all physical tenants.
pub(crate) struct Clients {
    pub default: Arc<DataPath>,
    pub others: Paths,
    pub sessions: Arc<Sessions>,
}

impl Clients {
    /// Publishes whether the gateway is cut off. While it is, it withdraws its job streams from the
    /// brokers.
    pub(crate) fn set_cut_off(&self, is_cut_off: bool) {
        self.default.shared.cut_off().send_replace(is_cut_off);
        for path in self.paths() {
            path.jobs.reconfigure_streams();
        }
    }

    /// Asks clients to reconnect, and ends their polls. Job streams stay open, because some
    /// libraries never reopen one.
    pub(crate) fn move_away(&self) {
        // A newer connection may not be able to send GOAWAY yet.
        self.sessions.drain(Duration::from_secs(1));
        for path in self.paths() {
            path.jobs.end_polls();
        }
    }

    fn paths(&self) -> impl Iterator<Item = Arc<DataPath>> {
        let others = self.others.names().into_iter().filter_map(|name| self.others.find(&name));
        others.chain([Arc::clone(&self.default)])
    }
}
