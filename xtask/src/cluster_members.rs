//! Gateways in front of peers: cluster members of 8.7 to 8.10 that are built from Camunda's
//! Apache-2.0 libraries (`tests/interop/peers`). They speak the real protocols and reject what
//! brokers reject, but keep no state.

mod commands;
mod heartbeats;
mod membership;
mod probes;
mod procedures;
mod process;
mod recordings;
mod renewal;
mod security;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tonic::{Code, Status};

use crate::gateway::{self, Gateway};
use crate::skipped;
use commands::Client;
use membership::wait_for_leaders;
use process::{Peers, TIMEOUT, VERSIONS, Version};
use security::Clients;

const MEMBERS: u16 = 3;
/// The partition counts that the cluster grows through.
const PARTITIONS: [u16; 4] = [1, 2, 3, 5];
/// Creations per API and partition count; a multiple of every count.
const CREATIONS: usize = 300;
const CREATIONS_SHORT: usize = 30;
/// Jobs that a stream must receive, and how many further pushes that may take on a busy machine.
const PUSHES: i64 = 10;
const PUSHES_REPEATED_MAX: i64 = 5;
/// How long the gateway must stay a member while idle.
const IDLE: Duration = Duration::from_secs(180);
const IDLE_SHORT: Duration = Duration::from_secs(5);
/// With these timeouts, only a broker's notification makes a poll query the partitions again.
const SETTINGS: &[&str] = &[
    "grpc.host=127.0.0.1",
    "rest.host=127.0.0.1",
    "authentication.mode=none",
    "long_polling.timeout=5m",
    "long_polling.probe_timeout=5m",
];

#[derive(clap::Args)]
pub struct Options {
    /// Create fewer instances, and stay idle only briefly.
    #[arg(long)]
    short: bool,
    /// Test only this version, such as 8.8.
    #[arg(long, value_parser = known_version)]
    version: Option<&'static Version>,
}

fn known_version(text: &str) -> Result<&'static Version> {
    let found = VERSIONS.iter().find(|version| text == format!("8.{}", version.minor));
    found.context("there are no peers of this version")
}

/// Runs the suite.
pub fn run(Options { short, version }: Options) -> Result<()> {
    if skipped(process::tools())? {
        return Ok(());
    }
    let binary = gateway::build()?;
    let versions = version.map_or_else(|| VERSIONS.iter().collect(), |only| vec![only]);
    let clients = Clients::prepare()?;
    // JVMs start one after the other, because members that get no CPU time suspect each other.
    let start = |version: &&Version| Peers::start(version, MEMBERS, false);
    let mut clusters = versions.iter().map(start).collect::<Result<Vec<_>>>()?;
    let rows = xtask::concurrently(versions.iter().zip(&mut clusters), |(version, peers)| {
        let row = unsecured(version, peers, &binary, short);
        row.map_err(|error| explain(error, version, peers))
    })?;
    let mut table = vec!["| brokers | commands | creations | member for | secured |".to_owned()];
    for ((version, mut peers), row) in versions.iter().zip(clusters).zip(rows) {
        let mut secured = "-".to_owned();
        if version.minor >= 8 {
            let callers = security::check(version, &mut peers, &binary, &clients);
            secured =
                format!("{} callers", callers.map_err(|it| explain(it, version, &mut peers))?);
        }
        recordings::check(version, &mut peers)?;
        table.push(format!("| {} | {row} | {secured} |", version.full));
    }
    if let Some(version) = versions.iter().find(|version| version.minor >= 10) {
        for compression in ["GZIP", "SNAPPY"] {
            procedures::check(version, &binary, compression).context(compression)?;
        }
        renewal::check(version, &binary).context("renewing a certificate")?;
        membership::a_failing_gateway_harms_no_broker(version, &binary)?;
        membership::restarts_keep_ids_intact(version, &binary)?;
        table.push(format!("\nno broken member id in {} restarts", membership::RESTARTS));
    }
    println!("{}", table.join("\n"));
    Ok(())
}

/// Adds the version and the peers' latest rejection to an error.
fn explain(error: anyhow::Error, version: &Version, peers: &mut Peers) -> anyhow::Error {
    let commands = peers.commands(0);
    let rejected = commands.map(|all| all.into_iter().rfind(|it| it.outcome != "ACCEPTED"));
    error.context(format!("in front of {} (latest rejection: {rejected:?})", version.full))
}

/// Runs the checks of a gateway without authentication, and returns its cells of the table.
fn unsecured(version: &Version, peers: &mut Peers, binary: &Path, short: bool) -> Result<String> {
    let gateway = membership::join(version, peers, binary, SETTINGS)?;
    let joined = Instant::now();
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    let creations = if short { CREATIONS_SHORT } else { CREATIONS };
    let spread = creations_follow_scaling(peers, &gateway, creations)?;
    check_envelopes(version, peers)?;
    probes::a_delayed_response_ejects_nothing(peers, &gateway)?;

    let before = peers.mark();
    let mut sent = client.each_command()?;
    sent.extend(client.newer_commands(version.minor)?);
    let received: Vec<_> = peers.commands(before)?.into_iter().map(|it| it.kind).collect();
    let missing: Vec<_> = sent.iter().filter(|kind| !received.contains(kind)).collect();
    ensure!(missing.is_empty(), "missing commands: {missing:?}; received: {received:?}");
    client.unsupported_commands(version.minor)?;
    check_envelopes(version, peers)?;
    membership::changes_are_relayed(peers)?;
    jobs_are_pushed(peers, &client, "pushed")?;
    match version.minor {
        8 => security::mixed_versions(version, peers, &gateway)?,
        10 => physical_tenants_are_isolated(peers, &gateway)?,
        _ => {}
    }
    // Last, because commands of this poll can still arrive after it is cancelled.
    polls_are_notified(peers, &client, None, 5)?;

    std::thread::sleep(if short { IDLE_SHORT } else { IDLE });
    membership::check_history(peers, &gateway)?;
    let member = joined.elapsed().as_secs();
    gateway.stop()?;
    heartbeats::check(version, peers, binary, short)?;
    Ok(format!("{} accepted | {spread} | {member} s", sent.len()))
}

/// Creations are spread evenly over the active partitions while the cluster grows.
fn creations_follow_scaling(
    peers: &mut Peers,
    gateway: &Gateway,
    creations: usize,
) -> Result<String> {
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    let mut spread = Vec::new();
    for partitions in PARTITIONS {
        peers.control(&format!("partitions {partitions}"))?;
        set_routing(peers, &(1..=partitions).collect::<Vec<_>>(), partitions)?;
        wait_for_leaders(gateway, "/v2/topology", partitions)?;
        creations_are_even(peers, &mut client, creations, partitions)?;
        spread.push(format!("{partitions}: {} each", 2 * creations / usize::from(partitions)));
    }
    // During scaling a partition can exist but not yet accept creations.
    set_routing(peers, &[1, 2, 3, 5], 5)?;
    let reached = create(peers, &mut client, creations, false)?;
    ensure!(reached.keys().eq([1, 2, 3, 5].iter()), "creations reached {reached:?}");
    Ok(spread.join("; "))
}

/// Sends the gateway a cluster configuration with these active partitions.
fn set_routing(peers: &mut Peers, active: &[u16], partitions: u16) -> Result<()> {
    let active: Vec<String> = active.iter().map(ToString::to_string).collect();
    peers.control(&format!("routing {partitions} {}", active.join(" ")))?;
    peers.control("sync")
}

fn creations_are_even(
    peers: &mut Peers,
    client: &mut Client,
    count: usize,
    partitions: u16,
) -> Result<()> {
    let even = (1..=partitions).map(|id| (id, count / usize::from(partitions))).collect();
    for rest in [false, true] {
        let reached = create(peers, client, count, rest)?;
        ensure!(reached == even, "creations reached {reached:?}");
    }
    Ok(())
}

/// Creates instances and returns how many each partition received.
fn create(
    peers: &mut Peers,
    client: &mut Client,
    count: usize,
    rest: bool,
) -> Result<BTreeMap<u16, usize>> {
    let before = peers.mark();
    client.create(count, rest)?;
    let mut reached = BTreeMap::new();
    for command in peers.commands(before)? {
        *reached.entry(command.partition).or_default() += 1;
    }
    Ok(reached)
}

/// All commands so far were accepted, and had the subject and caller encoding of this version.
fn check_envelopes(version: &Version, peers: &mut Peers) -> Result<()> {
    let prefix = if version.minor >= 10 { "default-" } else { "" };
    for command in peers.commands(0)? {
        ensure!(command.outcome == "ACCEPTED", "rejected: {command:?}");
        ensure!(command.prefix == prefix, "wrong subject: {command:?}");
        let msgpack = command.encoding == "msgpack";
        ensure!(msgpack == (version.minor >= 8), "wrong encoding of the caller: {command:?}");
    }
    Ok(())
}

fn jobs_are_pushed(peers: &mut Peers, client: &Client, job_type: &str) -> Result<()> {
    let mut jobs = client.stream(job_type)?;
    // Member 0 does the pushing.
    let added = peers.wait_for("stream", 0, |stream| stream[0] == "0" && stream[1] == job_type)?;
    ensure!(added[2] == "ACCEPTED", "the stream was registered as {added:?}");
    // A broker repeats a push that was not accepted. Here each attempt has its own key, so that
    // one that arrives late cannot hide the loss of another.
    let mut delivered = 0;
    let mut unanswered = Vec::new();
    for key in 1..=PUSHES + PUSHES_REPEATED_MAX {
        let before = peers.mark();
        peers.control(&format!("push {job_type} {key}"))?;
        let outcome = peers.wait_for("pushed", before, |push| push[0] == job_type)?;
        match outcome[1].as_str() {
            "accepted" => {
                loop {
                    let received = client.next(&mut jobs).context("an accepted push was lost")?;
                    if received == key {
                        break;
                    }
                    ensure!(unanswered.contains(&received), "received job {received}, not {key}");
                }
                delivered += 1;
            }
            "rejected" => {}
            _ => unanswered.push(key),
        }
        if delivered == PUSHES {
            return Ok(());
        }
    }
    bail!("too few pushes were accepted: {:?}", peers.events("pushed", 0))
}

/// An empty poll queries the partitions again when a broker notifies it, and not before.
fn polls_are_notified(
    peers: &mut Peers,
    client: &Client,
    tenant: Option<&str>,
    partitions: usize,
) -> Result<()> {
    let before = peers.mark();
    let polls = |peers: &mut Peers| -> Result<usize> {
        let commands = peers.commands(before)?.into_iter();
        Ok(commands.filter(|it| it.kind.0 == "JOB_BATCH" && it.tenant() == tenant).count())
    };
    let poll = client.poll("late", 0);
    xtask::until("the first round", TIMEOUT, || Ok(polls(peers)? >= partitions))?;
    std::thread::sleep(Duration::from_millis(200));
    ensure!(polls(peers)? == partitions, "the poll repeated without a notification");
    peers.control(&format!("available late {}", tenant.unwrap_or_default()))?;
    xtask::until("the second round", TIMEOUT, || Ok(polls(peers)? > partitions))?;
    poll.abort();
    Ok(())
}

/// Requests for a physical tenant reach only that tenant, and those for an unknown one fail.
fn physical_tenants_are_isolated(peers: &mut Peers, gateway: &Gateway) -> Result<()> {
    const PARTITIONS: u16 = 2;
    let before = peers.mark();
    let unknown = Client::connect(gateway.grpc, gateway.rest)?.of_tenant("sales").create(1, false);
    let unknown = unknown.err().and_then(|error| Some(error.downcast_ref::<Status>()?.code()));
    ensure!(unknown == Some(Code::NotFound), "a request for an unknown tenant got {unknown:?}");
    peers.control(&format!("group billing {PARTITIONS}"))?;
    wait_for_leaders(gateway, "/physical-tenants/billing/v2/topology", PARTITIONS)?;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?.of_tenant("billing");
    creations_are_even(peers, &mut client, CREATIONS_SHORT, PARTITIONS)?;
    let sent = client.each_command()?.len() + 2 * CREATIONS_SHORT;
    let received = peers.commands(before)?.len();
    ensure!(received >= sent, "{received} of {sent} commands arrived");
    jobs_are_pushed(peers, &client, "billed")?;
    polls_are_notified(peers, &client, Some("billing"), PARTITIONS.into())?;
    let stray = peers.commands(before)?.into_iter().find(|command| command.prefix != "billing-");
    ensure!(stray.is_none(), "a command reached another tenant: {stray:?}");
    let added = peers.wait_for("stream", 0, |stream| stream[1] == "billed")?;
    ensure!(added[3] == "billing-", "the stream was registered as {added:?}");
    Ok(())
}
