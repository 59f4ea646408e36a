//! A cluster with the settings for two regions, whose leader steps down and whose terms fall.

use std::path::Path;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::commands::Client;
use super::process::{Peers, TIMEOUT, Version};
use crate::cache;
use crate::gateway::{Backend, Gateway};

/// A job of partition 1.
const JOB: i64 = (1 << 51) + 1;

/// Runs the checks with this compression algorithm.
pub fn check(version: &Version, binary: &Path, compression: &str) -> Result<()> {
    let mut peers = Peers::start_with(version, 2, false, &[("compression", compression)])?;
    peers.control("routing 1 1")?;
    let environment = [
        ("CAMUNDA_CLUSTER_COMPRESSIONALGORITHM", compression),
        ("CAMUNDA_CLUSTER_MEMBERSHIP_PROBETIMEOUT", "1000ms"),
        ("CAMUNDA_CLUSTER_MEMBERSHIP_PROBEINTERVAL", "2s"),
    ];
    let log = cache()?.join(format!("peers-{compression}.log"));
    let backend = Backend::Cluster(&peers.contact_points);
    let gateway = Gateway::start_with_env(&environment, binary, backend, super::SETTINGS, log)?;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    large_commands_return_intact(&client)?;
    super::jobs_are_pushed(&mut peers, &client, "compressed")?;
    // The second change lowers the term, as a restore does.
    for term in [8, 1] {
        only_the_completion_survives_a_step_down(&mut peers, &client, term)?;
        client.create(1, true)?;
    }
    gateway.stop().map(drop)
}

/// Peers respond with the command's record, so this spans many chunks in both directions.
fn large_commands_return_intact(client: &Client) -> Result<()> {
    let id: String = (0..100_000_u64).map(|n| (n * n % 9_973).to_string()).collect();
    let body = json!({"processDefinitionId": id}).to_string();
    let (status, response) = client.request("POST", "/v2/process-instances", &body)?;
    let response: Value = serde_json::from_str(&response)?;
    ensure!(response["processDefinitionId"] == id, "status {status}: {}", response["detail"]);
    Ok(())
}

fn only_the_completion_survives_a_step_down(
    peers: &mut Peers,
    client: &Client,
    term: i64,
) -> Result<()> {
    peers.control("step-down")?;
    let before = peers.mark();
    let results = |peers: &mut Peers| -> Result<usize> {
        Ok(peers.commands(before)?.iter().filter(|command| command.kind.0 == "JOB").count())
    };
    let statuses = std::thread::scope(|scope| {
        let calls = ["completion", "failure"].map(|result| {
            scope.spawn(move || client.request("POST", &format!("/v2/jobs/{JOB}/{result}"), "{}"))
        });
        xtask::until("both are in flight", TIMEOUT, || Ok(results(peers)? == 2))?;
        peers.control(&format!("term {term}"))?;
        let ended = calls.into_iter().map(|call| Ok(call.join().expect("no panic")?.0));
        ended.collect::<Result<Vec<_>>>()
    })?;
    ensure!(statuses == [204, 502], "a completion and a failure got {statuses:?}");
    ensure!(results(peers)? == 3, "not exactly one command was repeated");
    Ok(())
}
