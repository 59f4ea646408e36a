//! Pings and probes, which the gateway sends while a broker delays a response.

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::commands::Client;
use super::process::{Peers, TIMEOUT};
use crate::gateway::{Gateway, http_request};

/// A job of partition 1.
const JOB: i64 = (1 << 51) + 1;

/// The members reply to pings and probes without logging them, so their partition is not ejected.
pub fn a_delayed_response_ejects_nothing(peers: &mut Peers, gateway: &Gateway) -> Result<()> {
    let client = Client::connect(gateway.grpc, gateway.rest)?;
    // A JVM that gets no CPU time is rightly taken for silent. One that ignores pings always is.
    xtask::until("a delayed response ejects nothing", TIMEOUT, || {
        let ejected = ejections(gateway)?;
        peers.control("delay")?;
        let (status, body) = client.request("POST", &format!("/v2/jobs/{JOB}/completion"), "{}")?;
        ensure!(status == 204, "the delayed completion got {status}: {body}");
        Ok(ejections(gateway)? == ejected)
    })?;
    peers.wait_for("probe", 0, |probe| probe[0] == "INVALID_ARGUMENT")?;
    let log = std::fs::read_to_string(&peers.log)?;
    let logged = log.lines().find(|line| line.contains("beegate-ping"));
    ensure!(logged.is_none(), "a member logged a ping: {logged:?}");
    Ok(())
}

fn ejections(gateway: &Gateway) -> Result<u64> {
    let (_, body) = http_request("GET", gateway.admin, "/partitions", TIMEOUT)?;
    let partitions: Value = serde_json::from_str(&body)?;
    partitions[0]["ejections"].as_u64().context("partition 1 is not listed")
}
