//! Runs the suites against three embedded brokers, each in a separate process.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::libraries::Libraries;
use super::tours::{Target, Tours, url};
use super::{envoy, fleet, proxies, restarts, rolling, xds};
use crate::cache;
use crate::cluster::{Cluster, Shape};
use crate::gateway::{self, Backend, Gateway};

/// A gateway must serve traffic within this time of starting.
const JOIN_LIMIT: Duration = Duration::from_secs(2);
const MEMBER: &str = "beegate-interop";

/// Starts a cluster, runs the tours through the build without the broker, checks the brokers'
/// membership logs, and then restarts gateways and brokers. Those gateways are the shipped binary,
/// because they run under load.
pub fn run(shape: Shape) -> Result<()> {
    let tours = Tours::prepare()?;
    let libraries = Libraries::prepare()?;
    let binary = gateway::build()?;
    let gateway_only = xtask::gateway_only::build()?;
    let cluster = Cluster::start(shape)?;
    let points = cluster.shape.contact_points();
    let log = cache()?.join("interop-cluster.log");
    let member = format!("cluster.member_id={MEMBER}");
    // In front of a cluster, a gateway stores documents only if a setting says so.
    let settings = [member.as_str(), "documents.store=in-memory"];
    let gateway = Gateway::start(&gateway_only, Backend::Cluster(&points), &settings, log)?;
    let join = gateway.ready_after;
    println!("joined and ready after {:.1} ms", join.as_secs_f64() * 1000.0);
    ensure!(join < JOIN_LIMIT, "joining took {join:?}, more than {JOIN_LIMIT:?}");
    let admins = (0..cluster.shape.brokers).map(|node| url(cluster.shape.admin_port(node)));
    let embedded = admins.collect::<Vec<_>>().join(",");
    let target = Target { embedded, ..Target::beegate(&gateway) };
    tours.run(&target)?;
    check_membership(&cluster)?;
    libraries.run(&target)?;
    xds::run(&binary, &points)?;
    let suites = [rolling::run, proxies::run, fleet::run];
    xtask::concurrently(suites, |suite| suite(&tours, &binary, &points))?;
    let took = gateway.stop()?;
    println!("stopped within {:.1} s of SIGTERM", took.as_secs_f64());
    restarts::run(&binary, &cluster)?;
    cluster.stop()?;
    envoy::check(&binary)
}

/// Checks that every broker added the gateway and none removed it.
fn check_membership(cluster: &Cluster) -> Result<()> {
    for node in 0..cluster.shape.brokers {
        let log = cluster.broker_log(node)?;
        // The gateway in the same process also logs membership changes.
        let of_broker = |line: &&str| line.contains("broker::cluster::member]");
        let count = |event: &str| {
            let text = format!("event={event} id={MEMBER} ");
            log.lines().filter(of_broker).filter(|line| line.contains(&text)).count()
        };
        let added = count("member_added");
        let removed = count("member_removed");
        ensure!(added == 1, "broker {node}: {MEMBER} was added {added} times, not once");
        ensure!(removed == 0, "broker {node}: {MEMBER} was removed {removed} times");
    }
    println!("the gateway stayed a member at all brokers");
    Ok(())
}
