//! Controls for process tests: moving the clock, and purging the broker between tests.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::{Barrier, Mutex};

use super::cluster::configuration;
use super::commands::Context;
use super::time::Time;
use beegate_wire::configuration::{GOSSIP_SUBJECT, encode};

/// Controls a broker. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Controls {
    context: Arc<Context>,
    /// Held during a purge, so that purges do not overlap.
    purging: Arc<Mutex<()>>,
}

impl Controls {
    /// Creates the controls of a broker.
    #[must_use]
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, purging: Arc::default() }
    }

    /// The broker's clock. Call [`Controls::time_moved`] after changing it.
    #[must_use]
    pub fn time(&self) -> &Time {
        &self.context.time
    }

    /// Wakes the partitions, so that they fire what is now due.
    pub fn time_moved(&self) {
        self.context.node.partitions.iter().for_each(|partition| partition.wake());
    }

    /// Deletes all deployments, instances and history. Returns the id of this change, which the
    /// cluster configuration then reports as the last one.
    pub async fn purge(&self) -> i64 {
        let node = &self.context.node;
        let _purging = self.purging.lock().await;
        // All partitions pause first, so that none receives a message from before the purge.
        let barrier = Arc::new(Barrier::new(node.partitions.iter().len() + 1));
        node.partitions.iter().for_each(|partition| partition.purge(Arc::clone(&barrier)));
        barrier.wait().await;
        if let Some(search) = &self.context.search {
            search.clear();
        }
        barrier.wait().await;
        self.context.publish_cluster_wide().await;
        let id = node.last_change.fetch_add(1, Ordering::Relaxed) + 1;
        let payload = bytes::Bytes::from(encode(Some(&configuration::current(node))));
        for known in &node.membership.members().others {
            let address = &known.member.address;
            if let Err(error) = node.messenger.send(address, GOSSIP_SUBJECT, payload.clone()) {
                log::debug!("event=purge_not_told member={address} error=\"{error}\"");
            }
        }
        log::info!("event=purged change={id}");
        id
    }
}
