//! gRPC clients that balance their load over a fleet through xDS, while gateways start and stop.
//!
//! The Go, Java and Python clients send requests continuously, each with a different rpc. The
//! gateways' metrics show which gateways receive them.

use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::json;

use super::libraries::{attempt, java_program, require_program};
use super::tours::{self, script};
use crate::gateway::{Backend, Gateway, http_request};
use crate::{cache, run as execute, skipped};

const GO_FOLDER: &str = "tests/interop/go-xds";
const JAVA_FOLDER: &str = "tests/interop/java-xds";
/// The name that clients dial; the gateways' certificates must include it.
const NAME: &str = "beegate";
/// How long clients may take to receive a change and follow it.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The number of requests from which a gateway counts as used.
const ENOUGH: u64 = 40;
const PAUSE: Duration = Duration::from_millis(50);

/// A client under load.
struct Client {
    name: &'static str,
    /// The rpc that only this client calls.
    method: &'static str,
    child: Child,
}

/// A client's location and its xDS server.
struct Place<'a> {
    /// The xDS server.
    ads: &'a str,
    rack: &'a str,
    /// The gateways' certificate authority, if they use TLS.
    authority: Option<&'a Path>,
}

impl Client {
    fn start(program: Program, place: &Place) -> Result<Self> {
        let Program { name, method, mut command } = program;
        let Place { ads, rack, authority } = place;
        let credentials = authority.map_or_else(
            || json!({ "type": "insecure" }),
            |file| json!({ "type": "tls", "config": { "ca_certificate_file": file } }),
        );
        let bootstrap = json!({
            "xds_servers": [{
                "server_uri": ads,
                "channel_creds": [credentials],
                "server_features": ["xds_v3"],
            }],
            "node": { "id": name, "locality": { "zone": rack } },
        });
        command
            .env("TEST_TOUR_TARGET", format!("xds:///{NAME}"))
            .env("GRPC_XDS_BOOTSTRAP_CONFIG", bootstrap.to_string())
            .envs(authority.map(|file| ("TEST_TOUR_CA", file)))
            .stdin(Stdio::piped());
        let child = command.spawn().with_context(|| format!("cannot run {command:?}"))?;
        Ok(Self { name, method, child })
    }

    /// The number of this client's requests that each gateway received.
    fn calls(&self, gateways: &[&Gateway]) -> Result<Vec<u64>> {
        gateways.iter().map(|gateway| started(gateway, self.method)).collect()
    }

    /// Waits until exactly the expected gateways receive its requests, in similar shares.
    fn goes_to(&self, gateways: &[&Gateway], meant: &[bool], why: &str) -> Result<()> {
        let began = Instant::now();
        let mut before = self.calls(gateways)?;
        loop {
            let now = self.calls(gateways)?;
            let got: Vec<u64> = now.iter().zip(&before).map(|(now, then)| now - then).collect();
            let strays = got.iter().zip(meant).any(|(got, meant)| !meant && *got > 0);
            let to: Vec<u64> =
                got.iter().zip(meant).filter(|(_, meant)| **meant).map(|(got, _)| *got).collect();
            let least = to.iter().min().copied();
            let most = to.iter().max().copied();
            if !strays && least >= Some(ENOUGH) && most <= least.map(|least| least * 3 / 2) {
                println!("{}: {why}: {got:?} after {:.1?}", self.name, began.elapsed());
                return Ok(());
            }
            ensure!(began.elapsed() < TIMEOUT, "{}: {why}: calls go to {got:?}", self.name);
            // The distribution is not right yet, so restart the count.
            if strays || most > Some(ENOUGH * 4) {
                before = now;
            }
            std::thread::sleep(PAUSE);
        }
    }

    /// Stops the client; all its requests must have succeeded.
    fn end(mut self) -> Result<()> {
        drop(self.child.stdin.take());
        let began = Instant::now();
        while self.child.try_wait()?.is_none() {
            ensure!(began.elapsed() < TIMEOUT, "the client in {} does not exit", self.name);
            std::thread::sleep(PAUSE);
        }
        ensure!(self.child.wait()?.success(), "calls of the client in {} failed", self.name);
        Ok(())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It still runs only after a failure. An error means that it has exited.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// The number of calls of this rpc that a gateway received.
fn started(gateway: &Gateway, method: &str) -> Result<u64> {
    let (status, text) =
        http_request("GET", gateway.monitoring, "/metrics", Duration::from_secs(5))?;
    ensure!(status == 200, "the metrics request returned {status}");
    let label = format!("method=\"{method}\"");
    let of =
        |line: &&str| line.starts_with("grpc_server_requests_received_") && line.contains(&label);
    let Some(line) = text.lines().find(of) else { return Ok(0) };
    Ok(line.rsplit(' ').next().context("no value")?.parse()?)
}

/// A client that is not started yet.
struct Program {
    name: &'static str,
    /// The rpc that only this client calls.
    method: &'static str,
    command: Command,
}

impl Program {
    fn python() -> Result<Self> {
        let command = script(&tours::python()?, "clients/xds_client.py");
        Ok(Self { name: "Python", method: "Topology", command })
    }

    /// The Go client, if Go is installed.
    fn go() -> Result<Option<Self>> {
        if skipped(require_program("go", "version"))? {
            return Ok(None);
        }
        let binary = cache()?.join("go-xds");
        attempt(|| {
            let mut build = Command::new("go");
            build.env("CGO_ENABLED", "0").args(["build", "-C", GO_FOLDER, "-mod=readonly", "-o"]);
            execute(build.arg(&binary).arg("."))
        })?;
        Ok(Some(Self { name: "Go", method: "Check", command: Command::new(binary) }))
    }

    /// The Java client, if Java is installed.
    fn java() -> Result<Option<Self>> {
        let command = java_program(JAVA_FOLDER, "java-xds", "beegate.xds.Main")?;
        Ok(command.map(|command| Self { name: "Java", method: "Gateways", command }))
    }

    /// All clients without a rack preference.
    fn others() -> Result<Vec<Self>> {
        Ok([Self::go()?, Self::java()?].into_iter().flatten().collect())
    }
}

/// A port that forwards each connection to the first of these ports that accepts it.
fn forward(ports: Vec<u16>) -> Result<u16> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).context("a port in front")?;
    let port = listener.local_addr()?.port();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server =
                ports.iter().find_map(|port| TcpStream::connect(("127.0.0.1", *port)).ok());
            // Without a server the connection is dropped, and the client retries.
            let Some(server) = server else { continue };
            if let Err(error) = super::rolling::join(client, server) {
                eprintln!("forwarder: {error}");
            }
        }
    });
    Ok(port)
}

/// Clients and gateways in front of the brokers at these addresses.
pub fn run(binary: &Path, point: &[String]) -> Result<()> {
    changing(binary, point)?;
    encrypted(binary, point)
}

/// A gateway of the fleet under test.
fn start(binary: &Path, point: &[String], name: &str, more: &[&str]) -> Result<Gateway> {
    let log = cache()?.join(format!("interop-xds-{name}.log"));
    let fleet = ["fleet.cluster_id=xds", "drain.delay=1s", "drain.timeout=20s"];
    Gateway::start(binary, Backend::Cluster(point), &[&fleet, more].concat(), log)
}

/// Gateways in two racks start and stop.
fn changing(binary: &Path, point: &[String]) -> Result<()> {
    let start = |name, rack: &str| start(binary, point, name, &[&format!("fleet.rack_id={rack}")]);
    let one = start("0", "a")?;
    let two = start("1", "a")?;
    let far = start("2", "b")?;
    let all = [&one, &two, &far];
    // Python's initial xDS server is the gateway that stops first.
    let fronted = forward(all.iter().map(|gateway| gateway.grpc).collect())?;
    let place = |ads: &str, rack: &str| {
        let ads = ads.to_owned();
        let rack = rack.to_owned();
        move |program| Client::start(program, &Place { ads: &ads, rack: &rack, authority: None })
    };
    let near = place(&format!("127.0.0.1:{fronted}"), "a")(Program::python()?)?;
    let anywhere = place(&format!("127.0.0.1:{}", far.grpc), "");
    let others: Vec<Client> =
        Program::others()?.into_iter().map(anywhere).collect::<Result<_>>()?;
    let see = |gateways: &[&Gateway], of_near: &[bool], of_all: &[bool], why: &str| {
        near.goes_to(gateways, of_near, why)?;
        others.iter().try_for_each(|client| client.goes_to(gateways, of_all, why))
    };
    see(&all, &[true, true, false], &[true; 3], "three gateways, one of them in another rack")?;
    let new = start("3", "a")?;
    see(
        &[&one, &two, &far, &new],
        &[true, true, false, true],
        &[true; 4],
        "one more in the first rack",
    )?;
    one.stop()?;
    see(&[&two, &far, &new], &[true, false, true], &[true; 3], "Python's xDS server stopped")?;
    two.stop()?;
    new.stop()?;
    see(&[&far], &[true], &[true], "only the other rack is left")?;
    all_served(others.into_iter().chain([near]).collect(), far)
}

/// Gateways that use TLS for clients and xDS; one of them stops.
fn encrypted(binary: &Path, point: &[String]) -> Result<()> {
    let made = rcgen::generate_simple_self_signed(
        [NAME, "localhost", "127.0.0.1"].map(str::to_owned).to_vec(),
    )?;
    let file = |name: &str, text: String| -> Result<PathBuf> {
        let file = cache()?.join(name);
        std::fs::write(&file, text)?;
        Ok(file)
    };
    let chain = file("interop-xds-chain.pem", made.cert.pem())?;
    let key = file("interop-xds-key.pem", made.signing_key.serialize_pem())?;
    let trusted = trust_store(&chain)?;
    let settings = [
        "grpc.tls.enabled=true".to_owned(),
        format!("grpc.tls.certificate_chain_file={}", chain.display()),
        format!("grpc.tls.private_key_file={}", key.display()),
    ];
    let start = |name| start(binary, point, name, &settings.each_ref().map(String::as_str));
    let one = start("4")?;
    let two = start("5")?;
    let ads = format!("localhost:{}", two.grpc);
    let place = Place { ads: &ads, rack: "", authority: Some(&chain) };
    let programs = Program::others()?.into_iter().chain([Program::python()?]).map(|mut program| {
        program.command.env("JAVA_TOOL_OPTIONS", &trusted);
        program
    });
    let clients: Vec<Client> =
        programs.map(|program| Client::start(program, &place)).collect::<Result<_>>()?;
    for client in &clients {
        client.goes_to(&[&one, &two], &[true; 2], "two gateways that speak TLS")?;
    }
    one.stop()?;
    for client in &clients {
        client.goes_to(&[&two], &[true], "one of them left")?;
    }
    all_served(clients, two)
}

/// The options of a JVM that trusts this certificate. Java's library connects to the xDS server
/// with the JVM's credentials, regardless of the bootstrap file.
fn trust_store(certificate: &Path) -> Result<String> {
    const PASSWORD: &str = "changeit";
    let store = certificate.with_extension("p12");
    // An existing trust store would contain an outdated certificate.
    std::fs::remove_file(&store).ok();
    let mut import = Command::new("keytool");
    import.args(["-importcert", "-noprompt", "-alias", NAME, "-storetype", "PKCS12"]);
    import.args(["-storepass", PASSWORD, "-file"]).arg(certificate).arg("-keystore").arg(&store);
    if skipped(require_program("keytool", "-help"))? {
        return Ok(String::new());
    }
    execute(&mut import)?;
    let store = store.display();
    Ok(format!("-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword={PASSWORD}"))
}

/// No request may have failed, and no client may have rejected an update from the last gateway.
fn all_served(clients: Vec<Client>, last: Gateway) -> Result<()> {
    let ended: Vec<_> = clients.into_iter().map(Client::end).collect();
    ended.into_iter().collect::<Result<()>>()?;
    let log = last.stop_and_read()?;
    if log.contains("event=xds_refused_by_client") {
        bail!("a client rejected an xDS update:\n{log}");
    }
    Ok(())
}
