//! What tests of processes need besides the API: time travel, and a clean slate between two of them.

use std::sync::Arc;

use tokio::sync::Barrier;

use super::configuration;
use super::hub::Hub;
use super::time::Time;
use beegate_wire::configuration::{GOSSIP_SUBJECT, encode};

/// Controls a broker. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Controls(Arc<Hub>);

impl Controls {
    /// Those of the broker that has this hub.
    #[must_use]
    pub fn new(hub: Arc<Hub>) -> Self {
        Self(hub)
    }

    /// The broker's time. Whoever moves it calls [`Controls::time_moved`] then.
    #[must_use]
    pub fn time(&self) -> &Time {
        self.0.time()
    }

    /// Has all that is due now happen.
    pub fn time_moved(&self) {
        self.0.partitions().iter().for_each(|partition| partition.wake());
    }

    /// Forgets everything that was deployed, runs or ended; gives the number of this change, which the
    /// cluster configuration then tells as the last one.
    pub async fn purge(&self) -> i64 {
        let hub = &self.0;
        let mut purges = hub.purges().lock().await;
        // All stop, so that nobody hears of what was before; then all begin anew.
        let barrier = Arc::new(Barrier::new(hub.partitions().len() + 1));
        hub.partitions().iter().for_each(|partition| partition.purge(Arc::clone(&barrier)));
        barrier.wait().await;
        if let Some(search) = hub.search() {
            search.clear();
        }
        barrier.wait().await;
        hub.tell_engines().await;
        *purges += 1;
        let id = *purges;
        hub.set_last_change(id);
        let told = bytes::Bytes::from(encode(Some(&configuration::of(hub))));
        for known in &hub.membership().members().others {
            let address = &known.member.address;
            if let Err(error) = hub.messenger().send(address, GOSSIP_SUBJECT, told.clone()) {
                log::debug!("event=purge_not_told member={address} error=\"{error}\"");
            }
        }
        log::info!("event=purged change={id}");
        id
    }
}
