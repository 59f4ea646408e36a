//! A fleet of three gateways behind HAProxy. They discover each other, one is killed and restarted,
//! and all are replaced, with minimal impact on clients.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::program;

use super::load::Load;
use super::proxies::Proxy;
use super::tours::Tours;
use crate::cache;
use crate::gateway::{Backend, Gateway, Ports, http_request};

/// Gateways of the fleet.
const SIZE: usize = 3;
/// The duration of load before, between and after the restarts.
const PAUSE: Duration = Duration::from_secs(2);
/// The time limit for membership changes to propagate on two busy cores.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);
/// Long enough for the load balancer to notice that a gateway is draining.
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=interop",
    "drain.delay=4s",
    "drain.timeout=20s",
    "proxies.trusted=127.0.0.1",
    "grpc.proxy_protocol=accept",
    "rest.proxy_protocol=accept",
];

/// Runs the suite in front of the brokers with these contact points.
pub fn run(tours: &Tours, binary: &Path, contact_points: &[String]) -> Result<()> {
    if crate::skipped(program("haproxy"))? {
        return Ok(());
    }
    let began = Instant::now();
    let start = |place: usize, ports: Ports| {
        let log = cache()?.join(format!("interop-fleet-{place}.log"));
        let rack = format!("fleet.rack_id=rack-{place}");
        let settings = [SETTINGS, &[&*rack]].concat();
        Gateway::start_on(ports, &[], binary, Backend::Cluster(contact_points), &settings, log)
    };
    let places = (0..SIZE).map(|_| Ports::free()).collect::<Result<Vec<_>>>()?;
    let mut gateways =
        (0..SIZE).map(|place| start(place, places[place])).collect::<Result<Vec<_>>>()?;
    let found = xtask::until(
        "three gateways that have discovered each other",
        PROPAGATION_TIMEOUT,
        || knows(&gateways, SIZE),
    )?;
    println!("three gateways discovered each other after {:.1} s", found.as_secs_f64());
    agree(&gateways)?;
    let (balancer, [port, _]) = Proxy::haproxy("fleet", &places)?;
    let mut load = Load::start(&mut tours.script("load/fleet.py"), port)?;
    std::thread::sleep(PAUSE);

    load.notify("kill")?;
    gateways[0].kill()?;
    let rest = &gateways[1..];
    let left =
        xtask::until("two gateways that have removed the killed one", PROPAGATION_TIMEOUT, || {
            knows(rest, SIZE - 1)
        })?;
    println!("no client is directed to the killed gateway after {:.1} s", left.as_secs_f64());
    agree(rest)?;
    gateways[0] = start(0, places[0])?;
    xtask::until("the fleet", PROPAGATION_TIMEOUT, || knows(&gateways, SIZE))?;
    std::thread::sleep(PAUSE);

    for (place, ports) in places.iter().enumerate() {
        // It reuses its predecessor's ports, so it replaces that entry instead of adding one.
        let old = gateways.remove(place);
        let took = old.stop()?;
        println!("a gateway exited within {:.1} s of SIGTERM", took.as_secs_f64());
        gateways.insert(place, start(place, *ports)?);
        xtask::until("the fleet", PROPAGATION_TIMEOUT, || knows(&gateways, SIZE))?;
        std::thread::sleep(PAUSE);
    }
    load.end()?;
    drop(balancer);
    println!("a fleet behind HAProxy: {:.1} s", began.elapsed().as_secs_f64());
    xtask::concurrently(gateways, Gateway::stop).map(drop)
}

/// A gateway's view of the fleet.
fn fleet(port: u16, query: &str) -> Result<Value> {
    let path = format!("/cluster/gateways{query}");
    let (status, body) = http_request("GET", port, &path, Duration::from_secs(5))?;
    ensure!(status == 200, "{path} returned {status}: {body}");
    serde_json::from_str(&body).with_context(|| format!("{path} returned {body}"))
}

/// Whether each of these gateways directs clients to exactly these gateways.
fn knows(gateways: &[Gateway], count: usize) -> Result<bool> {
    let mut expected: Vec<String> =
        gateways.iter().map(|gateway| format!("127.0.0.1:{}", gateway.grpc)).collect();
    expected.sort_unstable();
    for gateway in gateways {
        let told = fleet(gateway.rest, "?client=interop")?;
        let empty = Vec::new();
        let known = told["gateways"].as_array().unwrap_or(&empty);
        let address = |id: &Value| {
            let named = known.iter().find(|one| &one["member_id"] == id)?;
            named["grpc"].as_str().map(str::to_owned)
        };
        let mapping = told["mapping"].as_array().unwrap_or(&empty);
        let mut used: Vec<String> =
            mapping.iter().filter_map(|one| address(&one["gateway"])).collect();
        used.sort_unstable();
        used.dedup();
        let partitions_fit = mapping.len() >= count;
        if !partitions_fit || used != expected {
            return Ok(false);
        }
    }
    Ok(true)
}

/// All gateways give a client the same mapping.
fn agree(gateways: &[Gateway]) -> Result<()> {
    for client in ["", "?client=a", "?client=b&rack=rack-1"] {
        let told =
            gateways.iter().map(|gateway| Ok(fleet(gateway.rest, client)?["mapping"].take()));
        let told = told.collect::<Result<Vec<_>>>()?;
        ensure!(told.windows(2).all(|pair| pair[0] == pair[1]), "{client}: {told:?} differ");
    }
    Ok(())
}
