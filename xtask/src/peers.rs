//! Gateways in front of newer brokers: members of a cluster that are made of the vendor's libraries under
//! Apache-2.0, of each version. They are real on the wire but have no engine (`tests/interop/peers`).

mod commands;
mod process;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use tonic::{Code, Status};

use crate::gateway::{self, Behind, Gateway, ask};
use crate::{cache, ports, skipped};
use commands::Client;
use process::Peers;

/// A version of brokers, and those of the libraries that make a peer of it: not each was published.
pub struct Version {
    /// Major and minor.
    pub name: &'static str,
    /// What its members say that they are; also the version of the messages.
    pub full: &'static str,
    cluster: &'static str,
    utils: &'static str,
}

const VERSIONS: [Version; 4] = [
    Version { name: "8.7", full: "8.7.26", cluster: "8.7.15", utils: "8.7.15" },
    Version { name: "8.8", full: "8.8.21", cluster: "8.8.9", utils: "8.8.9" },
    Version { name: "8.9", full: "8.9.0-rc2", cluster: "8.8.9", utils: "8.8.9" },
    Version { name: "8.10", full: "8.10.0", cluster: "8.10.0-alpha5-rc3", utils: "8.8.9" },
];

const MEMBERS: u16 = 3;
/// Numbers of partitions that the cluster grows to, one after the other.
const PARTITIONS: [u16; 4] = [1, 2, 3, 5];
/// Creations over each API and number of partitions: a multiple of all of them.
const CREATIONS: usize = 300;
const CREATIONS_SHORT: usize = 30;
/// How long the gateway is watched as a member after all else.
const WATCHED: Duration = Duration::from_secs(180);
const WATCHED_SHORT: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_secs(30);
/// Within `PATIENCE` only a broker's word makes a poll ask again.
const SETTINGS: &[&str] = &[
    "grpc.host=127.0.0.1",
    "rest.host=127.0.0.1",
    "long_polling.timeout=5m",
    "long_polling.probe_timeout=5m",
];

/// What was seen with one version.
struct Report {
    sent: usize,
    arrived: usize,
    spread: Vec<String>,
    member: Duration,
}

/// Runs the suite: `[--short] [--version 8.8]`.
pub fn run(words: &[&str]) -> Result<()> {
    let (mut short, mut only) = (false, None);
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match *word {
            "--short" => short = true,
            "--version" => only = Some(*words.next().context("--version needs one, as 8.8")?),
            other => bail!("peers does not know `{other}`"),
        }
    }
    if skipped(process::tools())? {
        return Ok(());
    }
    let binary = gateway::build()?;
    let chosen: Vec<&Version> =
        VERSIONS.iter().filter(|version| only.is_none_or(|only| only == version.name)).collect();
    ensure!(!chosen.is_empty(), "there are no peers of this version");
    let mut lines = vec!["| brokers | commands | creations | as a member |".to_owned()];
    // One after the other: members that get no processor time suspect each other.
    let started = chosen.iter().map(|version| start_peers(version)).collect::<Result<Vec<_>>>()?;
    let reports = xtask::side_by_side(chosen.iter().zip(started), |(version, (peers, points))| {
        in_front_of(version, peers, &points, &binary, short)
            .with_context(|| format!("in front of {}", version.full))
    })?;
    for (version, report) in chosen.iter().zip(reports) {
        let Report { sent, arrived, spread, member } = report;
        ensure!(sent == arrived, "{arrived} of {sent} commands arrived at {}", version.full);
        lines.push(format!(
            "| {} | {arrived} of {sent} arrived | {} | {} s |",
            version.full,
            spread.join("; "),
            member.as_secs()
        ));
    }
    println!("{}", lines.join("\n"));
    Ok(())
}

/// Peers of a version, and their addresses.
fn start_peers(version: &Version) -> Result<(Peers, Vec<String>)> {
    let first = consecutive_ports(MEMBERS)?;
    let points = (0..MEMBERS).map(|member| format!("127.0.0.1:{}", first + member));
    Ok((Peers::start(version, first, MEMBERS, PARTITIONS[0])?, points.collect()))
}

fn in_front_of(
    version: &Version,
    mut peers: Peers,
    points: &[String],
    binary: &Path,
    short: bool,
) -> Result<Report> {
    let log = cache()?.join(format!("peers-{}.log", version.name));
    let gateway = Gateway::start(binary, Behind::Cluster(points), SETTINGS, log)?;
    let began = Instant::now();
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;

    let creations = if short { CREATIONS_SHORT } else { CREATIONS };
    let mut spread = Vec::new();
    for partitions in PARTITIONS {
        peers.order(&format!("partitions {partitions}"))?;
        peers.order(&routing(version, &(1..=partitions).collect::<Vec<_>>(), partitions))?;
        until_led(&gateway, "/v2/topology", partitions)?;
        for rest in [false, true] {
            let before = peers.mark();
            client.create(creations, rest)?;
            let reached = creations_by_partition(&peers, before, creations);
            ensure!(reached.len() == usize::from(partitions), "creations reached {reached:?}");
            let even = creations / usize::from(partitions);
            ensure!(reached.values().all(|&count| count == even), "creations reached {reached:?}");
        }
        spread.push(format!("{partitions}: {} each", 2 * creations / usize::from(partitions)));
    }
    // While the cluster grows, not each partition that is there takes creations.
    peers.order(&routing(version, &[1, 2, 3, 5], 5))?;
    let before = peers.mark();
    client.create(creations, false)?;
    let reached = creations_by_partition(&peers, before, creations);
    ensure!(reached.keys().eq([1, 2, 3, 5].iter()), "creations reached {reached:?}");

    let before = peers.mark();
    let mut sent = client.each_command()?;
    let minor = version.name.trim_start_matches("8.").parse()?;
    sent.extend(client.newer_commands(minor)?);
    let missing = |came: &[(String, String)]| {
        sent.iter().filter(|one| !came.contains(one)).cloned().collect::<Vec<_>>()
    };
    let arrived = || peers.commands(before).into_iter().map(|c| c.what).collect::<Vec<_>>();
    let came = settled(arrived, |came| missing(came).is_empty());
    let missing = missing(&came);
    ensure!(missing.is_empty(), "what did not arrive: {missing:?}; what did: {came:?}");
    callers_are_named(version, &peers)?;
    jobs_are_pushed(version, &mut peers, &mut client, "pushed")?;
    if version.name == "8.10" {
        tenants_are_apart(version, &mut peers, &gateway)?;
    }
    // Last, because commands of this poll can arrive after it is given up.
    polls_hear_of_jobs(&mut peers, &mut client, None, 5)?;

    std::thread::sleep(if short { WATCHED_SHORT } else { WATCHED });
    let mut changes = peers.membership();
    // It asks for notifications of each physical tenant that it finds.
    changes.retain(|(event, _)| event != "METADATA_CHANGED");
    let stayed = changes.iter().all(|(event, _)| event == "MEMBER_ADDED");
    ensure!(
        stayed && changes.len() == usize::from(MEMBERS),
        "the gateway's membership: {changes:?}"
    );
    let member = began.elapsed();
    gateway.stop()?;
    Ok(Report { sent: sent.len(), arrived: sent.len() - missing.len(), spread, member })
}

/// The order that has the peers tell which partitions take creations, as their version tells it.
fn routing(version: &Version, active: &[u16], partitions: u16) -> String {
    if version.name != "8.7" && active.len() == usize::from(partitions) {
        return format!("routing all {partitions}");
    }
    let active: Vec<String> = active.iter().map(ToString::to_string).collect();
    format!("routing active {partitions} {}", active.join(" "))
}

fn until_led(gateway: &Gateway, topology: &str, partitions: u16) -> Result<()> {
    let began = Instant::now();
    loop {
        let (_, body) = ask("GET", gateway.rest, topology, PATIENCE)?;
        let seen: Value = serde_json::from_str(&body)?;
        let brokers = seen["brokers"].as_array().cloned().unwrap_or_default();
        let replicas =
            brokers.iter().filter_map(|broker| broker["partitions"].as_array()).flatten();
        let led = replicas.filter(|replica| replica["role"] == "leader").count();
        if seen["partitionsCount"] == partitions && led == usize::from(partitions) {
            return Ok(());
        }
        ensure!(began.elapsed() < PATIENCE, "{partitions} partitions are not led: {body}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// What peers tell is read a little after they have answered: the first look that has all, or the last.
fn settled<T>(look: impl Fn() -> T, has_all: impl Fn(&T) -> bool) -> T {
    let began = Instant::now();
    loop {
        let seen = look();
        if has_all(&seen) || began.elapsed() > PATIENCE {
            return seen;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Which partitions so many creations reached.
fn creations_by_partition(peers: &Peers, since: usize, sent: usize) -> BTreeMap<u16, usize> {
    settled(|| told(peers, since), |reached| reached.values().sum::<usize>() >= sent)
}

fn told(peers: &Peers, since: usize) -> BTreeMap<u16, usize> {
    let mut reached = BTreeMap::new();
    for command in peers.commands(since) {
        if command.what.0 == "PROCESS_INSTANCE_CREATION" {
            *reached.entry(command.partition).or_default() += 1;
        }
    }
    reached
}

/// Brokers from 8.8 on refuse commands that do not say who calls; older ones get what they always did.
fn callers_are_named(version: &Version, peers: &Peers) -> Result<()> {
    let checks = version.name != "8.7";
    let prefix = if version.name == "8.10" { "default-" } else { "" };
    for command in peers.commands(0) {
        let named = command.claims.contains("\"authorized_anonymous_user\":true");
        ensure!(named == checks, "{command:?} has other claims than {} reads", version.full);
        ensure!(command.prefix == prefix, "{command:?} came under another name");
    }
    Ok(())
}

fn jobs_are_pushed(
    version: &Version,
    peers: &mut Peers,
    client: &mut Client,
    job_type: &str,
) -> Result<()> {
    let mut jobs = client.stream(job_type)?;
    // The one that will push them.
    let added = peers.until("stream", |parts| parts[0] == "0" && parts[1] == job_type)?;
    let metadata = added[2].clone();
    let named = metadata.contains("authorized_anonymous_user");
    ensure!(named == (version.name != "8.7"), "the stream's metadata is {metadata}");
    for key in 1..=10 {
        peers.order(&format!("push {job_type} {key}"))?;
        ensure!(client.next(&mut jobs)? == key, "another job than the one that was pushed");
    }
    peers.until("pushed", |parts| parts[0] == job_type && parts[1] == "taken")?;
    Ok(())
}

/// A poll that found nothing asks again when a broker says that there are jobs, not when its time is up.
fn polls_hear_of_jobs(
    peers: &mut Peers,
    client: &mut Client,
    tenant: Option<&str>,
    partitions: usize,
) -> Result<()> {
    let before = peers.mark();
    let polls = |peers: &Peers| {
        let commands = peers.commands(before).into_iter();
        commands.filter(|one| one.what.0 == "JOB_BATCH" && one.tenant() == tenant).count()
    };
    let poll = client.poll("late", 0);
    xtask::until("the first pass", PATIENCE, || Ok(polls(peers) >= partitions))?;
    std::thread::sleep(Duration::from_millis(200));
    ensure!(polls(peers) == partitions, "the poll asked again by itself");
    peers.order(&format!("available late {}", tenant.unwrap_or_default()))?;
    xtask::until("the poll to ask again", PATIENCE, || Ok(polls(peers) > partitions))?;
    poll.abort();
    Ok(())
}

/// What clients ask of a physical tenant reaches that tenant and no other, and of an unknown one nobody.
fn tenants_are_apart(version: &Version, peers: &mut Peers, gateway: &Gateway) -> Result<()> {
    const PARTITIONS: u16 = 2;
    let before = peers.mark();
    let unknown = Client::connect(gateway.grpc, gateway.rest)?.of_tenant("sales").create(1, false);
    let unknown = unknown.err().and_then(|error| Some(error.downcast_ref::<Status>()?.code()));
    ensure!(unknown == Some(Code::NotFound), "a call for a tenant that there is not: {unknown:?}");
    peers.order(&format!("group billing {PARTITIONS}"))?;
    until_led(gateway, "/physical-tenants/billing/v2/topology", PARTITIONS)?;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?.of_tenant("billing");
    for rest in [false, true] {
        let before = peers.mark();
        client.create(CREATIONS_SHORT, rest)?;
        let reached = creations_by_partition(peers, before, CREATIONS_SHORT);
        let even = CREATIONS_SHORT / usize::from(PARTITIONS);
        ensure!(reached == BTreeMap::from([(1, even), (2, even)]), "creations reached {reached:?}");
    }
    let sent = client.each_command()?.len() + 2 * CREATIONS_SHORT;
    let came = || peers.commands(before);
    let came = settled(came, |came| came.len() >= sent);
    ensure!(came.len() >= sent, "{} of {sent} commands arrived", came.len());
    jobs_are_pushed(version, peers, &mut client, "billed")?;
    polls_hear_of_jobs(peers, &mut client, Some("billing"), PARTITIONS.into())?;
    let stray = peers.commands(before).into_iter().find(|command| command.prefix != "billing-");
    ensure!(stray.is_none(), "this came to another tenant: {stray:?}");
    let added = peers.until("stream", |parts| parts[1] == "billed")?;
    ensure!(added[3] == "billing-", "the stream was added at {added:?}");
    Ok(())
}

/// The first of so many free ports side by side.
fn consecutive_ports(count: u16) -> Result<u16> {
    let free = ports::free(usize::from(count) * 20)?;
    let aligned = |run: &&[u16]| run.windows(2).all(|pair| pair[1] == pair[0] + 1);
    let found = free.windows(usize::from(count)).find(aligned);
    found.and_then(|run| run.first().copied()).context("no free ports side by side")
}
