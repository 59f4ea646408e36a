//! Which connections are told to go when this gateway has more than others of its fleet.
//!
//! How many is decided in [`beegate_fleet`]. Here is who: those without a call first, the longest idle
//! before others, then those with the fewest calls. Who came a moment ago stays: it was sent by somebody.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::activity::Activity;
use beegate_actors::gateway::{FleetHandle, Leaving};
use beegate_config::Config;
use beegate_fleet::Shedding;
use beegate_model::Millis;

/// How often is looked; what happens how often is for [`Shedding`] to say.
const LOOK: Duration = Duration::from_secs(1);

/// All connections of the frontend.
#[derive(Debug)]
pub struct Pool {
    door: FleetHandle,
    slots: Mutex<BTreeMap<u64, Slot>>,
}

#[derive(Debug)]
struct Slot {
    activity: Arc<Activity>,
    go: CancellationToken,
}

/// A connection's place among all; it is given up with it.
#[derive(Debug)]
pub struct Place {
    pool: Arc<Pool>,
    number: u64,
    go: CancellationToken,
    leaving: Option<Leaving>,
}

impl Pool {
    /// Nobody yet.
    #[must_use]
    pub fn new(door: FleetHandle) -> Arc<Self> {
        Arc::new(Self { door, slots: Mutex::default() })
    }

    /// The connection with this number opens.
    #[must_use]
    pub fn enter(self: &Arc<Self>, number: u64, activity: Arc<Activity>) -> Place {
        let go = CancellationToken::new();
        self.slots().insert(number, Slot { activity, go: go.clone() });
        Place { pool: Arc::clone(self), number, go, leaving: None }
    }

    fn slots(&self) -> MutexGuard<'_, BTreeMap<u64, Slot>> {
        // The map is whole at every moment.
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells so many connections to go, as far as there are some that may be told. How many were.
    fn let_go(&self, count: usize, min_age: Duration) -> usize {
        let slots = self.slots();
        let mut chosen: Vec<_> = slots
            .values()
            .filter(|slot| !slot.go.is_cancelled())
            .filter_map(|slot| Some((rank(&slot.activity, min_age)?, &slot.go)))
            .collect();
        chosen.sort_by_key(|(rank, _)| *rank);
        chosen.truncate(count);
        chosen.iter().for_each(|(_, go)| go.cancel());
        chosen.len()
    }

    /// Keeps this gateway's share of the fleet's connections, until `shutdown`. Without a fleet there is
    /// nothing to do, and exactly as in 8.6 nobody is sent away.
    pub async fn balance(self: Arc<Self>, config: Config, shutdown: CancellationToken) {
        let fleet = &config.fleet;
        if !fleet.shedding || fleet.cluster_id.is_empty() || config.compatibility.exact {
            return;
        }
        let interval = i64::try_from(fleet.shedding_interval.as_millis()).unwrap_or(i64::MAX);
        let mut shedding = Shedding::new(fleet.shedding_margin, Millis(interval));
        loop {
            tokio::select! {
                () = tokio::time::sleep(LOOK) => {}
                () = shutdown.cancelled() => return,
            }
            let connections = self.door.connections();
            let count = shedding.decide(self.door.now(), &self.door.view(), connections);
            if count > 0 {
                let told = self.let_go(count, fleet.shedding_min_age);
                log::info!(
                    "event=fleet_balance connections={connections} surplus={count} told={told}"
                );
            }
        }
    }
}

/// Who goes first has the least; none for who stays.
fn rank(activity: &Activity, min_age: Duration) -> Option<(usize, Duration)> {
    (activity.age() >= min_age)
        .then(|| (activity.calls(), activity.idle_since().unwrap_or_default()))
}

impl Place {
    /// Waits until the connection is to go.
    pub async fn told(&self) {
        self.go.cancelled().await;
    }

    /// Its client was told to go, for whatever reason: it counts no more.
    pub fn leaves(&mut self) {
        self.go.cancel();
        let door = &self.pool.door;
        self.leaving.get_or_insert_with(|| door.leaving());
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.pool.slots().remove(&self.number);
    }
}
