//! The gateway's limits on load. `docs/reference/limits.md` has the same table for operators.

use std::fmt;

macro_rules! limits {
    ($($variant:ident $name:literal, $scope:ident, $unit:ident $what:literal;)*) => {
        /// A limit that can refuse or delay a call.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Limit {
            $(#[doc = concat!("`", $name, "`, in ", $what, ".")] $variant,)*
        }

        /// The table, in the order of [`Limit`].
        pub const LIMITS: &[LimitRow] = &[$(LimitRow {
            limit: Limit::$variant,
            name: $name,
            scope: Scope::$scope,
            unit: Unit::$unit,
            what: $what,
        }),*];
    };
}

limits! {
    InFlight "limits.in_flight", Gateway, Commands "commands";
    RequestBytes "limits.request_bytes", Gateway, Bytes "bytes";
    Sessions "limits.sessions", Gateway, Other "sessions";
    ResponseBytes "limits.response_bytes", Gateway, Bytes "bytes";
    CommandBytes "limits.request_bytes/commands", Gateway, Bytes "bytes of commands";
    ResultBytes "limits.request_bytes/results", Gateway, Bytes "bytes of results";
    HeldCommands "limits.in_flight/held", Gateway, Commands "places to wait for a leader";
    HeldBytes "limits.request_bytes/held", Gateway, Bytes "bytes to wait for a leader";
    HeldResults "limits.request_bytes/held_results", Gateway, Bytes "bytes to wait for a leader";
    QueuedJobs "limits.response_bytes/queued", Gateway, Bytes "bytes to wait for a stream";
    Reads "limits.reads", Gateway, Other "forwarded requests";
    PerSession "limits.in_flight_per_session", Each, Commands "commands";
    PerPartition "limits.in_flight_per_partition", Each, Commands "commands";
    SessionBytes "limits.request_bytes/connection", Each, Other "bytes for one connection";
    BrokerBytes "limits.request_bytes/broker", Each, Other "bytes for one broker";
    Connections "limits.connections", Each, Other "connections";
    JobStreams "limits.job_streams", Each, Other "job streams";
    Polls "limits.polls_per_job_type", Each, Other "polls";
    Calls "limits.calls_per_connection", Each, Other "calls";
    PerAddress "limits.connections_per_address", Apart, Other "connections";
    QueueTime "limits.max_queue_time", Apart, Other "milliseconds";
    Adaptive "limits.adaptive_concurrency", Apart, Commands "commands";
    XdsClients "fleet.xds_clients", Apart, Other "xDS clients";
}

/// The description of a limit.
#[derive(Debug)]
pub struct LimitRow {
    /// The limit.
    pub limit: Limit,
    /// Its name in metrics: the configuration key, and after a slash the part that it limits.
    pub name: &'static str,
    /// Who shares it.
    pub scope: Scope,
    /// Determines its thresholds.
    pub unit: Unit,
    /// Its unit in errors.
    pub what: &'static str,
}

/// Who shares a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All calls of the gateway.
    Gateway,
    /// Each connection, partition, frontend or job type has all of it.
    Each,
    /// It is not a budget, and has metrics of its own.
    Apart,
}

/// What a limit counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Commands, with a reserve for workers.
    Commands,
    /// Bytes, with a reserve for small payloads.
    Bytes,
    /// Anything else, without a reserve.
    Other,
}

impl Limit {
    /// Its description.
    pub const fn row(self) -> &'static LimitRow {
        &LIMITS[self as usize]
    }

    /// The configuration key that sets it.
    pub fn key(self) -> &'static str {
        let name = self.row().name;
        name.split_once('/').map_or(name, |(key, _)| key)
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.key())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_lists_every_limit() {
        let manual = include_str!("../../../docs/reference/limits.md");
        for row in LIMITS {
            assert!(manual.contains(&format!("\n| `{}` |", row.name)), "{}", row.name);
        }
    }
}
