//! Runs a test as one task, which starts its gateways on its own host and calls any of them.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use beegate_actors::Gateway;
use beegate_actors::gateway::{Fatal, MemberOptions, SessionHandle, SessionInfo, Shutdown};
use beegate_metrics as metrics;
use beegate_model::Frontend;
use tokio::time::sleep;

use crate::commands;
use crate::hosts::{self, BROKER, SharedState, WORK};
use crate::scenario::simulation;

pub const HOST: &str = "gateways";
pub const FIRST_PORT: u16 = 27_000;

/// Runs `test` beside a broker.
pub fn run<T: 'static>(seed: u64, test: impl Future<Output = T> + 'static) -> T {
    let mut sim = simulation(seed);
    let state = SharedState::new();
    sim.host(BROKER, move || hosts::broker(state.clone()));
    let result = Rc::new(Cell::new(None));
    let slot = Rc::clone(&result);
    sim.client(HOST, async move {
        slot.set(Some(test.await));
        Ok(())
    });
    sim.run().expect("no host fails");
    result.take().expect("the test has ended")
}

pub struct Member {
    pub gateway: Gateway,
    pub session: SessionHandle,
    pub shutdown: Shutdown,
}

/// Starts a gateway in each of these fleets, and deploys [`WORK`].
pub async fn gateways<const N: usize>(fleets: [&str; N]) -> [Member; N] {
    let mut members = Vec::new();
    for (fleet, port) in fleets.into_iter().zip(FIRST_PORT..) {
        members.push(start(fleet, port).await.expect("the gateway starts"));
    }
    // Gossip finds the leaders and the fleet, and then the deployment reaches all partitions.
    sleep(Duration::from_secs(8)).await;
    members[0].session.execute(commands::deploy(WORK, 0)).await.expect("deploys");
    sleep(Duration::from_secs(1)).await;
    std::array::from_fn(|_| members.remove(0))
}

pub async fn start(fleet: &str, port: u16) -> turmoil::Result<Member> {
    let mut config = hosts::config();
    config.fleet.member_id = format!("gateway-{port}");
    config.fleet.cluster_id = fleet.to_owned();
    config.fleet.secret = "sixteen-characters-or-more".to_owned();
    let broker = format!("{BROKER}:{}", config.broker.internal_port);
    let member = MemberOptions {
        host: HOST.to_owned(),
        port,
        advertised_host: HOST.to_owned(),
        advertised_port: 0,
        contact_points: vec![broker.parse()?],
    };
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let (gateway, shutdown) =
        Gateway::start_here(config, member, metrics::Registry::default(), fatal).await?;
    gateway.fleet().serve(port + 100, None);
    let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    Ok(Member { session: gateway.open_session(info)?, gateway, shutdown })
}
