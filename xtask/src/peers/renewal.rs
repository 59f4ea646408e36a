//! The renewal of a certificate that a gateway shares with a broker, which reads it only at startup.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use harness::certificates::Authority;

use super::commands::Client;
use super::process::{Peers, TIMEOUT, Version};
use super::{SETTINGS, jobs_are_pushed, membership};
use crate::cache;
use crate::gateway::{Backend, Gateway};

/// The gateway works before and after the broker's restart, with the authority in the file or not.
pub fn check(version: &Version, binary: &Path) -> Result<()> {
    let (folder, authority) = (tempfile::tempdir()?, Authority::new("cluster"));
    let [chain, key] = ["chain", "key"].map(|name| folder.path().join(name).display().to_string());
    let renew = |appended: &str| {
        let issued = authority.issue("member");
        fs::write(&chain, issued.chain + appended).and_then(|()| fs::write(&key, issued.key))
    };
    renew("")?;
    let mut peers = Peers::start_with(version, 1, false, &[("chain", &chain), ("key", &key)])?;
    peers.control("routing 1 1")?;
    let tls = [
        "cluster.tls.enabled=true",
        &format!("cluster.tls.certificate_chain_file={chain}"),
        &format!("cluster.tls.private_key_file={key}"),
        "cluster.tls.reload_interval=50ms",
        "cluster.membership.probe_interval=100ms",
        "cluster.membership.probe_timeout=5s",
    ];
    let (behind, log) = (Backend::Cluster(&peers.contact_points), cache()?.join("peers-tls.log"));
    let gateway = Gateway::start(binary, behind, &[SETTINGS, &tls].concat(), log)?;
    let reloads = || gateway.log_text().matches("event=tls_reloaded").count();
    for (name, appended) in [
        ("without-authority", ""),
        ("adding-authority", &authority.certificate),
        ("with-authority", &authority.certificate),
    ] {
        let before = reloads();
        renew(appended)?;
        xtask::until("the gateway reloads", TIMEOUT, || Ok(reloads() > before))?;
        works(&mut peers, &gateway, &format!("{name}-old")).context(name)?;
        let mark = peers.mark();
        peers.control("restart 0")?;
        peers.wait_for("member", mark, |event| event[1] == "MEMBER_ADDED").context(name)?;
        works(&mut peers, &gateway, &format!("{name}-new")).context(name)?;
    }
    let log = gateway.stop_and_read()?;
    anyhow::ensure!(!log.contains("member's certificate"), "the gateway refused the broker: {log}");
    Ok(())
}

fn works(peers: &mut Peers, gateway: &Gateway, job_type: &str) -> Result<()> {
    // Open connections would hide a refused certificate.
    peers.control(&format!("connect {}", gateway.internal))?;
    membership::wait_for_leaders(gateway, "/v2/topology", 1)?;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    // The topology may still show the broker from before its restart.
    xtask::until("a command succeeds", TIMEOUT, || Ok(client.create(1, false).is_ok()))?;
    jobs_are_pushed(peers, &client, job_type)
}
