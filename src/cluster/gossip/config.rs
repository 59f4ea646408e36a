//! Timers and limits.

use beegate_model::Millis;

/// Timers and switches of the protocol; defaults are Zeebe's (cluster-protocol §3.5).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SwimConfig {
    /// Interval between checks of suspects, local properties and queued updates.
    pub gossip_interval: Millis,
    /// Number of members that each batch of updates is sent to.
    pub gossip_fanout: usize,
    /// Minimum interval between the end of one probe round and the next.
    pub probe_interval: Millis,
    /// The probe interval while no member is known, or a gateway searches for its brokers. It
    /// determines how fast a gateway finds them.
    pub bootstrap_interval: Millis,
    /// Timeout of a probe or synchronisation. An indirect probe gets twice as long.
    pub probe_timeout: Millis,
    /// Probes that must fail before a member is suspected, the direct one included.
    pub suspect_probes: usize,
    /// How long a member stays suspect before it is dead.
    pub failure_timeout: Millis,
    /// Interval between synchronisations.
    pub sync_interval: Millis,
    /// Whether a suspicion is broadcast to all members immediately.
    pub broadcast_updates: bool,
    /// Whether a refutation is broadcast to all members immediately.
    pub broadcast_disputes: bool,
    /// Whether a suspect is notified of the suspicion.
    pub notify_suspect: bool,
    /// How long second-hand reports that a dead member is alive are ignored. Its own messages are
    /// always accepted.
    pub tombstone_ttl: Millis,
    /// Limits on what peers send.
    pub limits: Limits,
}

impl Default for SwimConfig {
    fn default() -> Self {
        Self {
            gossip_interval: Millis(250),
            gossip_fanout: 2,
            probe_interval: Millis(1_000),
            bootstrap_interval: Millis(100),
            probe_timeout: Millis(100),
            suspect_probes: 3,
            failure_timeout: Millis(10_000),
            sync_interval: Millis(10_000),
            broadcast_updates: false,
            broadcast_disputes: true,
            notify_suspect: false,
            tombstone_ttl: Millis(60_000),
            limits: Limits::default(),
        }
    }
}

/// Limits on all state that peers can grow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of members. Further ones are rejected and counted.
    pub members_max: usize,
    /// Maximum size of a member's properties in bytes, names included.
    pub property_bytes_max: usize,
    /// Maximum number of updates per datagram or synchronisation. The rest are dropped and counted.
    pub updates_max: usize,
    /// Maximum number of concurrent probes on behalf of others. Further requests get the response
    /// "not reachable".
    pub relays_max: usize,
    /// Maximum estimated size of the updates in one datagram. Larger batches are split.
    pub datagram_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            members_max: 1_024,
            property_bytes_max: 64 << 10,
            updates_max: 4_096,
            relays_max: 64,
            datagram_bytes_max: 8 << 10,
        }
    }
}
