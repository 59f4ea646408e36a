//! The CPU time of a new TLS connection with one gRPC creation, beside HAProxy.

use anyhow::Result;
use xtask::load::{Call, Load, Mode, Offer, Rig, Security, Setup, connection_cost};

use super::cost::row;
use crate::references::Reference;
use crate::run::Run;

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
