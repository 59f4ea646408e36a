//! The gateway as a cluster member: joining, staying, and forwarding gossip about other members.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::process::{Peers, TIMEOUT, Version};
use crate::cache;
use crate::gateway::{Backend, Gateway, get, http_request};

/// How often one member is restarted.
pub const RESTARTS: usize = 30;

/// Starts a gateway in front of peers that have no cluster configuration yet. It must keep
/// requesting one, and become ready only when it has it.
pub fn join(
    version: &Version,
    peers: &mut Peers,
    binary: &Path,
    settings: &[&str],
) -> Result<Gateway> {
    let log = cache()?.join(format!("peers-8.{}.log", version.minor));
    let points = format!("cluster.initial_contact_points={}", peers.contact_points.join(","));
    // `Backend::Cluster` would wait for readiness.
    let gateway = Gateway::start(binary, Backend::Nothing, &[settings, &[&points]].concat(), log)?;
    wait_for_leaders(&gateway, "/v2/topology", 1)?;
    let port = gateway.internal.to_string();
    for _ in 0..2 {
        peers.wait_for("sync", peers.mark(), |request| request[0] == port)?;
    }
    let probes = [(gateway.monitoring, "/ready"), (gateway.rest, "/v2/status")];
    for (port, path) in probes {
        ensure!(get(port, path)? == 503, "{path} is positive without a cluster configuration");
    }
    peers.control("routing 1 1")?;
    for (port, path) in probes {
        xtask::until(&format!("{path} is positive"), TIMEOUT, || Ok(get(port, path)? < 300))?;
    }
    Ok(gateway)
}

/// Waits until the topology at `path` has a leader for each of this many partitions.
pub fn wait_for_leaders(gateway: &Gateway, path: &str, partitions: u16) -> Result<()> {
    xtask::until(&format!("{path} shows {partitions} leaders"), TIMEOUT, || {
        let topology: Value =
            serde_json::from_str(&http_request("GET", gateway.rest, path, TIMEOUT)?.1)?;
        let brokers = topology["brokers"].as_array().into_iter().flatten();
        let replicas = brokers.filter_map(|broker| broker["partitions"].as_array()).flatten();
        let leaders = replicas.filter(|replica| replica["role"] == "leader").count();
        Ok(topology["partitionsCount"] == partitions && leaders == usize::from(partitions))
    })
    .map(drop)
}

/// A change that only the gateway was sent reaches two brokers, byte for byte.
pub fn changes_are_relayed(peers: &mut Peers) -> Result<()> {
    let before = peers.mark();
    peers.control("gossip 5 1 2 3 5")?;
    let relayed = || peers.events("gossip", before);
    xtask::until("two peers receive the change", TIMEOUT, || Ok(relayed().len() >= 2))?;
    ensure!(relayed().iter().all(|it| it[0] == "unchanged"), "the gateway altered the change");
    Ok(())
}

/// Every peer added the gateway once and never suspected it, and the gateway's sync messages were
/// empty: brokers would merge a re-encoded configuration and lose the fields that it lacks.
pub fn check_history(peers: &Peers, gateway: &Gateway) -> Result<()> {
    let mut events = peers.events("member", 0);
    // The gateway's metadata changes when it subscribes to the jobs of a new physical tenant.
    events.retain(|event| event[1] != "METADATA_CHANGED");
    let stayed = events.iter().all(|event| event[1] == "MEMBER_ADDED");
    ensure!(
        stayed && events.len() == peers.contact_points.len(),
        "membership events about the gateway: {events:?}"
    );
    for sync in ["sync", "synced"].into_iter().flat_map(|kind| peers.events(kind, 0)) {
        let sent = sync[1].parse().is_ok_and(|length: usize| length > 0);
        ensure!(sync[0] != gateway.internal.to_string() || !sent, "it sent a configuration");
    }
    Ok(())
}

/// Restarts a member of a zoned cluster repeatedly. The others may first learn of it through the
/// gateway, and must still get its zone and node index.
pub fn restarts_keep_ids_intact(version: &Version, binary: &Path) -> Result<()> {
    const MEMBERS: u16 = 4;
    const RESTARTED: (&str, &str) = ("3", "west_1");
    let mut peers = Peers::start(version, MEMBERS, true)?;
    peers.control("routing 1 1")?;
    // As fast as the peers, so that it takes part in spreading each change.
    let settings = [
        "cluster.membership.gossip_interval=50ms",
        "cluster.membership.probe_interval=100ms",
        "cluster.membership.failure_timeout=500ms",
    ];
    let log = cache()?.join("peers-restarts.log");
    let gateway = Gateway::start(binary, Backend::Cluster(&peers.contact_points), &settings, log)?;
    for restart in 1..=RESTARTS {
        let before = peers.mark();
        peers.control(&format!("restart {}", RESTARTED.0))?;
        peers.wait_for("identity", before, |event| event[1] == RESTARTED.1)?;
        // It is still a member, in the view of the restarted peer too.
        peers.wait_for("member", before, |event| event[0] == RESTARTED.0)?;
        let broken = peers.events("identity", 0).into_iter().find(|event| event[2] != "intact");
        ensure!(broken.is_none(), "after restart {restart}, a peer holds a broken id: {broken:?}");
    }
    gateway.stop().map(drop)
}

/// A gateway with a broker's id, whose probes time out, keeps giving up healthy brokers. They must
/// not remove each other.
pub fn a_failing_gateway_harms_no_broker(version: &Version, binary: &Path) -> Result<()> {
    const REMOVALS: usize = 5;
    let mut peers = Peers::start(version, 3, false)?;
    let settings = [
        &format!("cluster.initial_contact_points={}", peers.contact_points.join(",")),
        "cluster.member_id=1",
        "cluster.membership.broadcast_updates=true",
        "cluster.membership.failure_timeout=1ms",
        "cluster.membership.gossip_interval=10ms",
        "cluster.membership.probe_interval=50ms",
        "cluster.membership.probe_timeout=50ms",
        "cluster.membership.suspect_probes=1",
    ];
    let log = cache()?.join("peers-harm.log");
    let gateway = Gateway::start(binary, Backend::Nothing, &settings, log)?;
    peers.wait_for("member", 0, |event| event[2] == "1-gateway")?;
    xtask::until("the gateway gives up brokers", TIMEOUT, || {
        // Probes time out while the peers pause, but that is far too short for them to give up.
        peers.pause(Duration::from_millis(500))?;
        std::thread::sleep(Duration::from_secs(1));
        Ok(gateway.log_text().matches("event=member_removed").count() >= REMOVALS)
    })?;
    peers.control("flush")?;
    let mut events = peers.events("broker", 0);
    events.retain(|event| event[1] == "MEMBER_REMOVED");
    ensure!(events.is_empty(), "brokers removed each other: {events:?}");
    gateway.stop().map(drop)
}
