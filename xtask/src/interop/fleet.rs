//! Three gateways of a fleet behind HAProxy: they know each other, one is
//! killed and comes back, all are replaced, and clients notice as little as possible.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::load::Load;
use super::proxies::{Proxy, program};
use super::tours::Tours;
use crate::cache;
use crate::gateway::{self, Behind, Gateway, Ports, ask};

/// Gateways of the fleet.
const SIZE: usize = 3;
/// Load before, between and after what happens to gateways.
const PAUSE: Duration = Duration::from_secs(2);
/// Members of a cluster on two busy cores see each other come and go by then.
const NEWS: Duration = Duration::from_secs(30);
/// Long enough for the balancer to notice that a gateway leaves.
const SETTINGS: &[&str] = &[
    "fleet.cluster_id=interop",
    "drain.delay=4s",
    "drain.timeout=20s",
    "proxies.trusted=127.0.0.1",
    "grpc.proxy_protocol=accept",
    "rest.proxy_protocol=accept",
];

/// Only this, in front of the embedded broker or of brokers that run, by their internal addresses.
pub fn alone(brokers: &[&str]) -> Result<()> {
    let (tours, binary) = (Tours::prepare()?, gateway::build()?);
    if let [brokers] = brokers {
        let points: Vec<String> = brokers.split(',').map(str::to_owned).collect();
        return run(&tours, &binary, &points);
    }
    let log = cache()?.join("interop-fleet-broker.log");
    let broker = Gateway::start(&binary, Behind::Embedded, &[], log)?;
    run(&tours, &binary, &[format!("127.0.0.1:{}", broker.internal)])?;
    broker.stop().map(drop)
}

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
        Gateway::start_on(ports, &[], binary, Behind::Cluster(contact_points), &settings, log)
    };
    let places = (0..SIZE).map(|_| Ports::free()).collect::<Result<Vec<_>>>()?;
    let mut gateways =
        (0..SIZE).map(|place| start(place, places[place])).collect::<Result<Vec<_>>>()?;
    let found =
        xtask::until("three gateways that know each other", NEWS, || knows(&gateways, SIZE))?;
    println!("three gateways know each other after {:.1} s", found.as_secs_f64());
    agree(&gateways)?;
    let (balancer, [port, _]) = Proxy::haproxy("fleet", &places)?;
    let mut load = Load::start(&mut tours.script("fleet.py"), port)?;
    std::thread::sleep(PAUSE);

    load.tell("kill")?;
    gateways[0].kill()?;
    let rest = &gateways[1..];
    let left = xtask::until("two gateways that do without the killed one", NEWS, || {
        knows(rest, SIZE - 1)
    })?;
    println!("nobody is sent to the killed gateway after {:.1} s", left.as_secs_f64());
    agree(rest)?;
    gateways[0] = start(0, places[0])?;
    xtask::until("the fleet", NEWS, || knows(&gateways, SIZE))?;
    std::thread::sleep(PAUSE);

    for (place, ports) in places.iter().enumerate() {
        // Its ports are those of the one before, so it is replaced, not doubled.
        let old = gateways.remove(place);
        let took = old.stop()?;
        println!("a gateway ended within {:.1} s of SIGTERM", took.as_secs_f64());
        gateways.insert(place, start(place, *ports)?);
        xtask::until("the fleet", NEWS, || knows(&gateways, SIZE))?;
        std::thread::sleep(PAUSE);
    }
    load.end()?;
    drop(balancer);
    println!("a fleet behind HAProxy: {:.1} s", began.elapsed().as_secs_f64());
    xtask::side_by_side(gateways, Gateway::stop).map(drop)
}

/// What a gateway tells of the fleet.
fn fleet(port: u16, query: &str) -> Result<Value> {
    let path = format!("/cluster/gateways{query}");
    let (status, body) = ask("GET", port, &path, Duration::from_secs(5))?;
    ensure!(status == 200, "{path} was answered with {status}: {body}");
    serde_json::from_str(&body).with_context(|| format!("{path} was answered with {body}"))
}

/// Whether each of these gateways sends clients to all of them and to nobody else.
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
