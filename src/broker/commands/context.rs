//! The dependencies of commands that are executed outside an engine.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::access::Authority;
use crate::cluster::Node;
use crate::metadata::Metadata;
use crate::partition::Partition;
use crate::reply;
use crate::search::Search;
use crate::time::Time;
use beegate_engine::{ClusterWide, Secrets};
use beegate_model::{Millis, UtcTime};
use beegate_net::RequestError;
use beegate_wire::sbe::ExecuteCommandRequest;

/// Timeout of a command that the broker sends to one of its own partitions.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The parts of the broker that such commands use.
#[derive(Debug)]
pub struct Context {
    /// This broker.
    pub node: Arc<Node>,
    /// Identities, cluster variables and batch operations.
    pub metadata: Arc<Metadata>,
    /// The rights of callers.
    pub authority: Arc<Authority>,
    /// The search database.
    pub search: Option<Arc<Search>>,
    /// The broker's clock.
    pub time: Time,
    /// The secrets of `broker.secrets`.
    pub secrets: Secrets,
}

impl Context {
    /// The time at which a command holds the partitions' clocks.
    pub fn pinned_clock(&self) -> Option<Millis> {
        self.node.partitions.iter().find_map(Partition::pinned_clock)
    }

    /// If the clock is stopped, says so and how to start it. The partitions' clocks and the broker's
    /// are stopped through different APIs, and the former take precedence.
    pub fn stopped_clock(&self) -> Option<String> {
        let (at, reset) = match self.pinned_clock() {
            Some(at) => (at, "`beegate clock reset`"),
            None if self.time.is_pinned() => {
                (self.time.now(), "`DELETE /actuator/clock` on the broker's monitoring port")
            }
            None => return None,
        };
        let at = UtcTime::from_millis(at)?;
        Some(format!(
            "The clock is stopped at {at:.3}, so timers, job timeouts and backoffs wait. \
             {reset} starts it again."
        ))
    }

    /// Sends the current cluster variables, global task listeners and groups to all engines.
    pub fn publish_cluster_wide(&self) {
        self.publish(ClusterWide::Variables(self.metadata.cluster_variables()));
        self.publish(ClusterWide::TaskListeners(self.metadata.task_listeners()));
        self.publish(ClusterWide::Groups(self.metadata.groups()));
    }

    /// Sends a change to all engines, which see it before any later command.
    pub fn publish(&self, change: ClusterWide) {
        let change = Arc::new(change);
        for partition in self.node.partitions.iter() {
            partition.cluster_wide_changed(Arc::clone(&change));
        }
    }

    /// Sends a command to this broker's own command port, as a gateway would.
    ///
    /// # Errors
    /// The partition does not exist, or did not respond in time.
    pub async fn execute(
        &self,
        partition: impl std::fmt::Display,
        command: &ExecuteCommandRequest,
    ) -> Result<Bytes, RequestError> {
        let Node { messenger, command_address, .. } = &*self.node;
        let subject = format!("command-api-{partition}");
        messenger.request(command_address, &subject, reply::encode(command), TIMEOUT).await
    }
}
