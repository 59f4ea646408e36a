//! Sheds connections while this gateway has more than its share of the fleet's.
//!
//! gRPC and REST connections are counted separately. A gRPC client gets GOAWAY, and a REST client
//! `connection: close` with its next response. REST connections over HTTP/2 are not shed, because
//! some clients fail a request that they send just as a GOAWAY arrives.

use std::time::Duration;

use super::registry::Sessions;
use crate::fleet::FleetHandle;
use beegate_config::Config;
use beegate_fleet::Shedding;
use beegate_model::{Frontend, Millis, event};
use beegate_runtime::clock::whole_millis;

/// How often the balance is checked. [`Shedding`] decides when to shed, and how many.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until it is dropped. Returns at once without a fleet, and with `compatibility.exact`.
pub(crate) async fn balance(sessions: &Sessions, handle: &FleetHandle, config: &Config) {
    let fleet = &config.fleet;
    if !fleet.shedding || fleet.cluster_id.is_empty() || config.compatibility.exact {
        return;
    }
    let interval = Millis(whole_millis(fleet.shedding_interval));
    // Each frontend has its own port, which a load balancer spreads separately.
    let mut frontends =
        [(Frontend::Grpc, "grpc"), (Frontend::Rest, "rest")].map(|(frontend, name)| {
            (frontend, name, Shedding::new(frontend, fleet.shedding_margin, interval))
        });
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        for (frontend, name, shedding) in &mut frontends {
            let connections = handle.connections(*frontend);
            let surplus = shedding.decide(handle.now(), &handle.view(), connections);
            if surplus > 0 {
                let shed = sessions.shed(*frontend, surplus, fleet.shedding_min_age);
                event!(Info, "fleet_balance", connections, surplus, told = shed, frontend = name);
            }
        }
    }
}
