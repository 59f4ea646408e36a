//! Keeps file descriptors for brokers, probes and the admin port, whatever clients open.
//!
//! The system assigns the lowest free number. So the highest numbers stay available if each client
//! that gets one is disconnected, even a client that never becomes a session.

use beegate_model::{Significance, event};
use beegate_runtime::os;

/// Who connects to a port.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Peer {
    /// It gets none of the reserve.
    Client,
    /// It gets half of the reserve. The rest is for the cluster.
    Operator,
}

/// The limit on open files, and how many of them are reserved.
fn limit_and_reserve() -> (usize, usize) {
    let limit = os::open_files_limit().unwrap_or(usize::MAX);
    (limit, (limit / 8).min(1024))
}

/// The sessions that fit below the reserve, beside as many descriptors again for the gateway.
pub fn sessions_max() -> usize {
    let (limit, reserve) = limit_and_reserve();
    limit - 2 * reserve
}

/// Whether a connection or file with this [`os::descriptor`] may stay open for a peer.
pub(crate) fn admits(descriptor: Option<usize>, peer: Peer) -> bool {
    let (limit, reserve) = limit_and_reserve();
    let end = match peer {
        Peer::Client => limit - reserve,
        Peer::Operator => limit - reserve / 2,
    };
    let fits = descriptor.is_none_or(|number| number < end);
    if !fits {
        event!(Warn as Significance::Fault, "file_limit_reached", limit);
    }
    fits
}
