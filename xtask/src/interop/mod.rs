//! Real clients against the real binary, with its embedded broker or several behind it.

mod cluster;
mod contract;
mod envoy;
mod examples;
mod fleet;
mod job_streams;
mod json_cases;
mod libraries;
mod licences;
mod load;
mod newest;
mod opensearch;
mod orders;
mod process_test;
pub mod proxies;
mod recorded;
mod restarts;
mod rolling;
mod starters;
pub mod tours;
mod traces;
mod upstream;
mod xds;

use std::path::Path;

use anyhow::Result;

use crate::cache;
use crate::cluster::Shape;
use crate::gateway::{self, Backend, Gateway};
pub(crate) use json_cases::benchmark as benchmark_test;
use libraries::Libraries;
pub(crate) use libraries::{compiled, java_program, node, npm_project, require_program};
use tours::{Target, Tours, url};

/// The suites. Each is named by a flag.
#[derive(clap::Subcommand)]
pub enum Mode {
    /// Test the embedded broker with all clients; installs pyzeebe into a virtual environment.
    #[command(long_flag = "embedded")]
    Embedded,
    /// Run the clients against three broker processes while gateways start and stop.
    #[command(long_flag = "cluster")]
    Cluster(Shape),
    /// Run the projects in examples/, each with several brokers at once, and the next two suites.
    #[command(long_flag = "examples")]
    Examples,
    /// Run Camunda's Spring starters under `beegate test`.
    #[command(long_flag = "starters")]
    Starters,
    /// Run the JSON cases of `beegate test` through the Java library.
    #[command(long_flag = "json-cases")]
    JsonCases,
    /// Run only the newest version of each client and of Process Test, job streams, the API contract, and MCP.
    #[command(long_flag = "newest")]
    Newest,
    /// Check that the libraries' job streams outlive tokens and restarts.
    #[command(long_flag = "job-streams")]
    JobStreams,
    /// Count the instances that an order starts in each library when its call times out or is repeated.
    #[command(long_flag = "orders")]
    Orders,
    /// Replay the 8.6.0 recordings against the embedded broker.
    #[command(long_flag = "recorded")]
    Recorded,
    /// List what Camunda's newest libraries have and beegate lacks; needs a JDK, Maven and Python.
    #[command(long_flag = "upstream")]
    Upstream,
    /// Run only the clients that balance load over a fleet with xDS.
    #[command(long_flag = "xds")]
    Xds,
    /// Run only the tests with HAProxy, nginx and Envoy.
    #[command(long_flag = "proxies")]
    Proxies,
    /// Run only the clients behind Envoy, and refused uploads through each proxy.
    #[command(long_flag = "envoy")]
    Envoy,
    /// Test exporters against a real OpenSearch that is killed mid-run.
    ///
    /// It is installed with micromamba, unless TEST_OPENSEARCH names its folder.
    #[command(long_flag = "opensearch")]
    Opensearch,
    /// Grow and restart a fleet and its brokers under Java and TypeScript, with TLS and tokens.
    #[command(long_flag = "restarts", mut_arg("ports", |ports| ports.default_value("28600")))]
    Restarts(Shape),
    /// Run only the rolling restart.
    #[command(long_flag = "rolling")]
    Rolling(Brokers),
    /// Run three gateways behind HAProxy, kill one and replace all.
    #[command(long_flag = "fleet")]
    Fleet(Brokers),
}

#[derive(clap::Args)]
pub struct Brokers {
    /// The internal addresses of running brokers. Without them, the embedded broker is started.
    #[arg(value_name = "HOST:PORT", value_delimiter = ',')]
    addresses: Vec<String>,
}

/// Runs a suite.
pub fn run(mode: Mode) -> Result<()> {
    match mode {
        Mode::Embedded => embedded(),
        Mode::Cluster(shape) => cluster::run(shape),
        Mode::Examples => {
            let binary = gateway::build()?;
            // The JSON cases mostly wait for the library's polls.
            let suites = [examples::check, json_cases::check, starters::check];
            xtask::concurrently(suites, |check| check(&binary)).map(drop)
        }
        Mode::Starters => starters::check(&gateway::build()?),
        Mode::JsonCases => json_cases::check(&gateway::build()?),
        Mode::Newest => newest_clients(),
        Mode::JobStreams => job_streams::check(&Tours::prepare()?, &gateway::build()?),
        Mode::Orders => {
            let binary = gateway::build()?;
            orders::check(&binary)?;
            orders::check_retries(&binary)
        }
        Mode::Recorded => recorded::run(&Tours::prepare()?, &gateway::build()?),
        Mode::Upstream => upstream::check(&gateway::build()?),
        Mode::Xds => in_front_of(&[], "xds", xds::run),
        Mode::Proxies => in_front_of(&[], "proxies", |binary, brokers| {
            proxies::run(&Tours::prepare()?, binary, brokers)?;
            envoy::check(binary)
        }),
        Mode::Envoy => envoy::check(&gateway::build()?),
        Mode::Opensearch => opensearch::alone(),
        Mode::Restarts(shape) => restarts::alone(shape),
        Mode::Rolling(brokers) => in_front_of(&brokers.addresses, "rolling", |binary, brokers| {
            rolling::run(&Tours::prepare()?, binary, brokers)
        }),
        Mode::Fleet(brokers) => in_front_of(&brokers.addresses, "fleet", |binary, brokers| {
            fleet::run(&Tours::prepare()?, binary, brokers)
        }),
    }
}

/// The tours of each client's newest version against the embedded broker.
fn newest_clients() -> Result<()> {
    let tours = Tours::prepare()?;
    let libraries = Libraries::prepare()?;
    let binary = gateway::build()?;
    let log = cache()?.join("interop-newest-clients.log");
    let gateway = Gateway::start(&binary, Backend::Embedded, &[], log)?;
    let target = Target { embedded: url(gateway.admin), ..Target::beegate(&gateway) };
    tours.run(&target)?;
    libraries.run(&target)?;
    process_test::newest(&gateway)?;
    gateway.stop()?;
    if let Some(jars) = libraries.newest_jars() {
        upstream::compare_client(&binary, &jars)?;
    }
    job_streams::check(&tours, &binary)?;
    newest::check(&libraries, &binary)
}

/// All tours against the embedded broker.
fn embedded() -> Result<()> {
    let tours = Tours::prepare()?;
    let libraries = Libraries::prepare_more()?;
    let binary = gateway::build()?;
    let log = cache()?.join("interop-embedded.log");
    let events = cache()?.join("events.jsonl");
    // Remove the events of an earlier run. An error only means that there are none.
    std::fs::remove_file(&events).ok();
    let export = format!("broker.export_to=file:{}", events.display());
    let gateway = Gateway::start(&binary, Backend::Embedded, &[&export], log)?;
    println!("ready after {:.1} ms", gateway.ready_after.as_secs_f64() * 1000.0);
    let target = Target { embedded: url(gateway.admin), ..Target::beegate(&gateway) };
    tours.run(&target)?;
    tours.elements(&target)?;
    libraries.run(&target)?;
    process_test::check(&binary, &gateway, &events)?;
    newest::check(&libraries, &binary)?;
    // The first keeps one core busy; the others have their own gateways, and mostly wait.
    let schema = || tours.schema(&target);
    let others = || {
        traces::check(&tours, &binary)?;
        job_streams::check(&tours, &binary)?;
        orders::check(&binary)?;
        recorded::run(&tours, &binary)
    };
    let suites: [&(dyn Fn() -> Result<()> + Sync); 2] = [&schema, &others];
    xtask::concurrently(suites, |suite| suite())?;
    let took = gateway.stop()?;
    println!("stopped within {:.1} s of SIGTERM", took.as_secs_f64());
    Ok(())
}

/// Runs a suite whose gateways join these brokers, or an embedded one if there are none.
fn in_front_of(
    brokers: &[String],
    name: &str,
    suite: fn(&Path, &[String]) -> Result<()>,
) -> Result<()> {
    let binary = gateway::build()?;
    if !brokers.is_empty() {
        return suite(&binary, brokers);
    }
    let log = cache()?.join(format!("interop-{name}-broker.log"));
    let broker = Gateway::start(&binary, Backend::Embedded, &[], log)?;
    suite(&binary, &[format!("127.0.0.1:{}", broker.internal)])?;
    broker.stop().map(drop)
}
