//! A gateway in mode `cluster` in front of peers that check who calls. Their users, clients and
//! permissions are in `Directory.java`.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::commands::Client;
use super::membership::wait_for_leaders;
use super::process::{Peers, TIMEOUT, Version};
use crate::gateway::{Backend, Gateway, http_request};
use crate::interop::tours::{Target, environment, point, script};
use crate::interop::{java_program, node};
use crate::{cache, run};

/// Authentication method, id, secret, tenant, and the HTTP status that the caller must get.
const CALLERS: [&str; 11] = [
    "basic demo demo-password <default> 200",
    "basic demo demo-password acme 200",
    // Permitted through a group that the cluster stores.
    "basic operator operator-password <default> 200",
    "basic operator operator-password acme 403",
    "basic guest guest-password <default> 403",
    "basic demo wrong-password <default> 401",
    "oauth worker worker-secret <default> 200",
    "oauth worker worker-secret acme 403",
    // Permitted through a group in its token.
    "oauth grouped grouped-secret <default> 200",
    // Permissions and tenant both come from a mapping rule on a nested claim.
    "oauth mapped mapped-secret acme 200",
    "oauth unprivileged unprivileged-secret <default> 403",
];

/// Camunda's newest clients, installed.
pub struct Clients {
    python: PathBuf,
    node: Option<PathBuf>,
}

impl Clients {
    /// Installs them into the cache if necessary.
    pub fn prepare() -> Result<Self> {
        Self::java()?;
        let python = environment("orchestration-10", "orchestration-10-requirements.txt")?;
        Ok(Self { python: python.join("python"), node: node()? })
    }

    fn java() -> Result<Option<Command>> {
        java_program("tests/interop/java-secured", "java-secured", "beegate.secured.Main")
    }

    fn commands(&self) -> Result<Vec<Command>> {
        let typescript = self.node.as_ref().map(|directory| {
            let mut command = Command::new("node");
            command.arg(directory.join("secured.js"));
            command
        });
        let python = script(&self.python, "clients/secured_tour.py");
        Ok([Self::java()?, Some(python), typescript].into_iter().flatten().collect())
    }
}

/// Runs all checks and returns the number of callers that each client tried.
pub fn check(
    version: &Version,
    peers: &mut Peers,
    binary: &Path,
    clients: &Clients,
) -> Result<usize> {
    let reads_from = format!("rest.reads_from={}", peers.rest);
    let settings = [
        "authentication.mode=cluster",
        &reads_from,
        "multi_tenancy.enabled=true",
        "rest.keys=string",
    ];
    let log = cache()?.join(format!("peers-8.{}-secured.log", version.minor));
    let gateway = Gateway::start(binary, Backend::Cluster(&peers.contact_points), &settings, log)?;
    let before = peers.mark();
    for mut client in clients.commands()? {
        point(&mut client, &Target::beegate(&gateway));
        run(client.env("TEST_TOUR_TOKEN_URL", format!("{}/token", peers.rest)).args(CALLERS))?;
    }
    // It must be the brokers who decide on permissions and tenants, not the gateway.
    let received = peers.commands(before)?;
    for reason in ["Insufficient permissions", "not assigned to tenant"] {
        ensure!(received.iter().any(|it| it.reason.contains(reason)), "no peer said `{reason}`");
    }
    owners_must_exist(peers, &gateway)?;
    streams_carry_the_caller(peers, &gateway)?;
    gateway.stop()?;
    Ok(CALLERS.len())
}

/// Brokers reject an authorization for an unknown owner only if the claims say that the cluster
/// stores such owners, which depends on the authentication method.
fn owners_must_exist(peers: &Peers, gateway: &Gateway) -> Result<()> {
    let basic = basic("demo");
    let bearer = bearer(peers, "grouped")?;
    for (caller, owner_type, owner, exists) in [
        (&basic, "USER", "guest", true),
        (&basic, "USER", "nobody", false),
        (&basic, "GROUP", "nobody", false),
        (&bearer, "USER", "external", true),
        (&bearer, "GROUP", "external", true),
    ] {
        let body = json!({
            "ownerId": owner, "ownerType": owner_type,
            "resourceId": "*", "resourceType": "RESOURCE", "permissionTypes": ["READ"],
        });
        let client = Client::connect(gateway.grpc, gateway.rest)?.with_credentials(caller);
        let (status, body) = client.request("POST", "/v2/authorizations", &body.to_string())?;
        ensure!(status == if exists { 201 } else { 404 }, "{owner_type} {owner}: {body}");
    }
    Ok(())
}

fn streams_carry_the_caller(peers: &Peers, gateway: &Gateway) -> Result<()> {
    for (job_type, credentials, expected) in [
        ("for-mapped", bearer(peers, "mapped")?, "ACCEPTED"),
        ("for-guest", basic("guest"), "FORBIDDEN"),
    ] {
        let client = Client::connect(gateway.grpc, gateway.rest)?.with_credentials(&credentials);
        let _open = client.stream(job_type)?;
        let added = peers.wait_for("stream", 0, |stream| stream[1] == job_type)?;
        ensure!(added[2] == expected, "the stream was registered as {added:?}");
    }
    Ok(())
}

fn basic(user: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{user}-password")))
}

/// Fetches a token from the peers' identity provider.
fn bearer(peers: &Peers, client: &str) -> Result<String> {
    let form = format!("client_id={client}&client_secret={client}-secret");
    let mut stream = TcpStream::connect(peers.rest.trim_start_matches("http://"))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    write!(stream, "POST /token HTTP/1.0\r\nContent-Length: {}\r\n\r\n{form}", form.len())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let body: Value = serde_json::from_str(response.split_once("\r\n\r\n").context("no body")?.1)?;
    Ok(format!("Bearer {}", body["access_token"].as_str().context("no token")?))
}

/// During an upgrade from 8.7, each leader gets the caller in the encoding that it reads. Member 0
/// leads partitions 1 and 4.
pub fn mixed_versions(version: &Version, peers: &mut Peers, gateway: &Gateway) -> Result<()> {
    const PARTITIONS: u16 = 5;
    let mut client = Client::connect(gateway.grpc, gateway.rest)?;
    for (announced, encoding) in [("8.7.26", "jwt"), (version.full, "msgpack")] {
        peers.control(&format!("version 0 {announced}"))?;
        xtask::until("the gateway sees the new version", TIMEOUT, || {
            let topology = http_request("GET", gateway.rest, "/v2/topology", TIMEOUT)?.1;
            let topology: Value = serde_json::from_str(&topology)?;
            let mut brokers = topology["brokers"].as_array().into_iter().flatten();
            Ok(brokers.any(|broker| broker["nodeId"] == 0 && broker["version"] == announced))
        })?;
        wait_for_leaders(gateway, "/v2/topology", PARTITIONS)?;
        let before = peers.mark();
        client.create(2 * usize::from(PARTITIONS), false)?;
        let received = peers.commands(before)?;
        ensure!(received.iter().any(|command| command.partition == 1), "member 0 got nothing");
        for command in received {
            let expected = if matches!(command.partition, 1 | 4) { encoding } else { "msgpack" };
            ensure!(command.encoding == expected, "with member 0 at {announced}: {command:?}");
        }
    }
    Ok(())
}
