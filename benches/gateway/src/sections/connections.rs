//! The CPU time of a new TLS connection and the memory of an idle one, beside HAProxy.

use anyhow::Result;
use xtask::load::{
    Call, Load, Mode, Offer, Rig, Security, Setup, connection_cost, connection_memory,
};

use super::cost::row;
use crate::references::Reference;
use crate::run::{Run, median, ratios, rounded, spread};

pub const MEMORY_HEADER: &str = "\
| memory of an idle TLS connection | measured | HAProxy | ratio |
|---|---:|---:|---:|";

/// Enough to touch every page of the buffers that small calls use.
const CREATIONS: usize = 12;

/// A row for each kind of certificate and client.
pub fn rows(run: &Run) -> Result<Vec<String>> {
    let upstream = Reference::hop(None, None)?;
    let mut rows = Vec::new();
    for (key, security) in
        [("P-256", Security::new(Mode::Cluster)?), ("RSA-2048", Security::with_rsa(Mode::Cluster)?)]
    {
        let rig = Rig::start(&run.binary, Setup { security: Some(&security), ..Setup::default() })?;
        let haproxy = Reference::haproxy_for_grpc(upstream.port, &security)?;
        let mut sides = [rig.target(), haproxy.target()?];
        for (name, offer) in [("the hybrid offer", Offer::Hybrid), ("Java's offer", Offer::Java)] {
            let load = Load { offer, ..Load::sequential(Call::Create) };
            for target in &sides {
                connection_cost(target, load, run.seconds(0.3))?;
            }
            let [gateway, proxy] = run.alternate(5, &mut sides, |target| {
                connection_cost(target, load, run.seconds(1.0))
            })?;
            rows.push(row(
                &format!("connection with {key} and {name}, to HAProxy"),
                &gateway,
                &proxy,
            ));
        }
        rig.stop()?;
    }
    Ok(rows)
}

/// A row for each protocol, of connections that have created instances and activated jobs. Each turn
/// has new servers, because they reuse freed memory.
pub fn memory(run: &Run) -> Result<Vec<String>> {
    let security = Security::new(Mode::Cluster)?;
    let upstream = Rig::start(&run.binary, Setup::default())?;
    // With the connections before them, they stay below the usual limit of 1,024 open files.
    let count = run.count(600);
    let mut rows = Vec::new();
    for (name, call, activation) in
        [("REST", Call::RestCreate, Call::RestActivate), ("gRPC", Call::Create, Call::Activate)]
    {
        let calls = [&[call; CREATIONS][..], &[activation]].concat();
        let load = Load { indexes_token: true, ..Load::sequential(call) };
        let [gateway, proxy] = run.alternate(3, &mut [true, false], |&mut is_gateway| {
            if is_gateway {
                let setup = Setup { security: Some(&security), ..Setup::default() };
                let rig = Rig::start(&run.binary, setup)?;
                let bytes = connection_memory(&rig.target(), load, &calls, count)?;
                return rig.stop().map(|()| bytes);
            }
            let haproxy = match call {
                Call::Create => Reference::haproxy_for_grpc(upstream.gateway.grpc, &security)?,
                _ => Reference::haproxy_for_rest(upstream.gateway.rest, &security)?,
            };
            connection_memory(&haproxy.target()?, load, &calls, count)
        })?;
        let ratio = spread(&ratios(&gateway, &proxy));
        let [gateway, proxy] = [gateway, proxy].map(|turns| rounded(median(&turns) / 1024.0));
        rows.push(format!("| {name} | {gateway} KiB | {proxy} KiB | {ratio} |"));
    }
    upstream.stop()?;
    Ok(rows)
}
