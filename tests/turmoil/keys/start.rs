//! A gateway that has just started waits for its predecessor's promises, but only if one may hold.

use std::time::Duration;

use beegate::config::Config;
use beegate_actors::gateway::Fingerprint;
use beegate_fleet::promises;
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::key_of;
use crate::commands;
use crate::hosts::WORK;
use crate::stage::{self, FIRST_PORT};

const TERM: Duration = Duration::from_millis(promises::TERM.0.unsigned_abs());
/// Enough to join the cluster.
const JOINING: Duration = Duration::from_millis(300);

/// Starts a gateway, and gives it orders after `pause`. Returns how long all that takes.
async fn first_orders(port: u16, pause: Duration) -> Duration {
    let began = Instant::now();
    let member = stage::start("fleet", port).await.expect("the gateway starts");
    sleep(pause).await;
    let order = async |number: usize| {
        let command = commands::create(WORK, number as u64);
        let fingerprint = Fingerprint::of(&command);
        let key = key_of(number);
        let created = member.session.execute_once(key.as_bytes(), None, fingerprint, command, None);
        created.await.0.expect("created");
    };
    join_all((0..30).map(order)).await;
    began.elapsed()
}

#[test]
fn a_new_gateway_creates_at_once_alone_and_in_a_healthy_fleet() {
    for fleet in ["", "fleet"] {
        let elapsed = stage::run(1, async move {
            let _others = stage::gateways([fleet; 2]).await;
            first_orders(FIRST_PORT + 2, JOINING).await
        });
        assert!(elapsed < TERM, "beside {fleet:?}: {elapsed:?}");
    }
}

#[test]
fn a_new_gateway_waits_instead_of_calling_one_that_is_not_in_its_fleet() {
    let elapsed = stage::run(1, async move {
        // It has the same secret, so it would confirm a withdrawal at once.
        let _others = stage::gateways(["another"]).await;
        first_orders(FIRST_PORT + 1, JOINING).await
    });
    assert!(elapsed >= TERM, "{elapsed:?}");
}

#[test]
fn a_new_gateway_waits_if_another_does_not_confirm_however_early_the_orders_come() {
    for pause in (0..=150).step_by(15).map(Duration::from_millis) {
        let elapsed = stage::run(1, async move {
            let [other] = stage::gateways(["fleet"]).await;
            // It then refuses every request about keys.
            let mut config = Config::clone(&other.gateway.config());
            config.idempotency.enabled = false;
            other.gateway.reconfigure(config);
            first_orders(FIRST_PORT + 1, pause).await
        });
        assert!(elapsed >= TERM, "after {pause:?}: {elapsed:?}");
    }
}
