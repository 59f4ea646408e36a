//! What tests of processes need besides the API: time travel, and a clean slate between two of them.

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
    /// Those of the broker that has this hub.
    #[must_use]
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, purging: Arc::default() }
    }

    /// The broker's time. Whoever moves it calls [`Controls::time_moved`] then.
    #[must_use]
    pub fn time(&self) -> &Time {
        &self.context.time
    }

    /// Has all that is due now happen.
    pub fn time_moved(&self) {
        self.context.node.partitions.iter().for_each(|partition| partition.wake());
    }

    /// Forgets everything that was deployed, runs or ended; gives the number of this change, which the
    /// cluster configuration then tells as the last one.
    pub async fn purge(&self) -> i64 {
        let node = &self.context.node;
        let _purging = self.purging.lock().await;
        // All stop, so that nobody hears of what was before; then all begin anew.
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
