//! The renewal of a certificate that a gateway shares with a broker, which reads it only at startup.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result};
use harness::certificates::Authority;

use super::commands::Client;
use super::process::{Peers, TIMEOUT, Version};
use super::{SETTINGS, jobs_are_pushed, membership};
use crate::cache;
use crate::gateway::{Backend, Gateway};

/// The name of a version of the files, its issuer, and what follows the certificate in its chain.
type Step<'a> = (&'a str, &'a Authority, &'a str);

/// Renews with the authority in the file or not, and then changes the authority as the manual says.
pub fn check(version: &Version, binary: &Path) -> Result<()> {
    let old = Authority::new("cluster");
    let new = Authority::new("next");
    let renewals = [
        ("first", &old, ""),
        ("without-authority", &old, ""),
        ("adding-authority", &old, &old.certificate),
        ("with-authority", &old, &old.certificate),
    ];
    // Without an authority, two brokers would refuse each other.
    roll(version, binary, 1, &renewals)?;
    let change: [Step<'_>; 3] = [
        ("old-authority", &old, &old.certificate),
        ("cross-signed", &new, &(old.cross_sign(&new) + &old.certificate)),
        ("new-authority", &new, &new.certificate),
    ];
    roll(version, binary, 2, &change)
}

/// All members work with each other before, during and after a rolling restart for each step.
fn roll(version: &Version, binary: &Path, brokers: u16, steps: &[Step<'_>]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let [chain, key] = ["chain", "key"].map(|name| folder.path().join(name).display().to_string());
    let renew = |(_, authority, appended): Step<'_>| {
        let issued = authority.issue("member");
        fs::write(&chain, issued.chain + appended).and_then(|()| fs::write(&key, issued.key))
    };
    renew(steps[0])?;
    let mut peers =
        Peers::start_with(version, brokers, false, &[("chain", &chain), ("key", &key)])?;
    peers.control("routing 1 1")?;
    let tls = [
        "cluster.tls.enabled=true",
        &format!("cluster.tls.certificate_chain_file={chain}"),
        &format!("cluster.tls.private_key_file={key}"),
        "cluster.tls.reload_interval=50ms",
        "cluster.membership.probe_interval=100ms",
        "cluster.membership.probe_timeout=5s",
    ];
    let behind = Backend::Cluster(&peers.contact_points);
    let log = cache()?.join("peers-tls.log");
    let gateway = Gateway::start(binary, behind, &[SETTINGS, &tls].concat(), log)?;
    let reloads = || gateway.log_text().matches("event=tls_reloaded").count();
    for &step in &steps[1..] {
        let name = step.0.to_owned();
        let before = reloads();
        renew(step)?;
        xtask::until("the gateway reloads", TIMEOUT, || Ok(reloads() > before))?;
        works(&mut peers, &gateway, &format!("{name}-old")).context(name.clone())?;
        for broker in (0..brokers).rev() {
            let mark = peers.mark();
            let name = format!("{name}-{broker}");
            // This waits until the restarted broker has reached the other.
            peers.control(&format!("restart {broker}")).context(name.clone())?;
            peers
                .wait_for("member", mark, |event| event[1] == "MEMBER_ADDED")
                .context(name.clone())?;
            works(&mut peers, &gateway, &name).context(name)?;
        }
    }
    let log = gateway.stop_and_read()?;
    anyhow::ensure!(!log.contains("member's certificate"), "the gateway refused the broker: {log}");
    Ok(())
}

fn works(peers: &mut Peers, gateway: &Gateway, job_type: &str) -> Result<()> {
    // Open connections would hide a refused certificate.
    peers.control(&format!("connect {}", gateway.internal))?;
    for broker in peers.contact_points.clone().iter().skip(1) {
        peers.control(&format!("connect {}", broker.parse::<SocketAddr>()?.port()))?;
    }
    membership::wait_for_leaders(gateway, "/v2/topology", 1)?;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    // The topology may still show the broker from before its restart.
    xtask::until("a command succeeds", TIMEOUT, || Ok(client.create(1, false).is_ok()))?;
    jobs_are_pushed(peers, &client, job_type)
}
