//! Real clients against the real binary, with its embedded broker or several behind it.

mod cluster;
mod contract;
mod examples;
mod fleet;
mod job_streams;
mod json_cases;
mod libraries;
mod licences;
mod load;
mod newest;
mod opensearch;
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

use anyhow::{Result, bail};

use crate::cache;
use crate::gateway::{self, Backend, Gateway};
pub(crate) use json_cases::benchmark as benchmark_test;
use libraries::Libraries;
pub(crate) use libraries::{compiled, java_program, node, npm_project, require_program};
use tours::{Target, Tours, url};

/// Runs the suite that the arguments select.
pub fn run(arguments: &[&str]) -> Result<()> {
    match arguments {
        ["--embedded"] => embedded(),
        ["--newest"] => newest::check(&Libraries::prepare()?, &gateway::build()?),
        ["--examples"] => {
            let binary = gateway::build()?;
            // The JSON cases mostly wait for the library's polls.
            let suites = [examples::check, json_cases::check, starters::check];
            xtask::concurrently(suites, |check| check(&binary)).map(drop)
        }
        ["--json-cases"] => json_cases::check(&gateway::build()?),
        ["--starters"] => starters::check(&gateway::build()?),
        ["--job-streams"] => job_streams::check(&Tours::prepare()?, &gateway::build()?),
        ["--proxies"] => proxies::alone(),
        ["--opensearch"] => opensearch::alone(),
        ["--recorded"] => recorded::alone(),
        ["--restarts", options @ ..] => restarts::alone(options),
        ["--rolling", brokers] => rolling::alone(brokers),
        ["--upstream"] => upstream::check(),
        ["--xds"] => xds_alone(),
        ["--cluster", options @ ..] => cluster::run(options),
        ["--fleet", brokers @ ..] => fleet::alone(brokers),
        other => {
            bail!(
                "`interop` needs --embedded, --cluster, --examples, --job-streams, --json-cases, --newest, --opensearch, --proxies, --recorded, --restarts, --rolling HOST:PORT, --starters, --upstream, --xds or \
                 --fleet, not {other:?}"
            )
        }
    }
}

/// All tours against the embedded broker.
fn embedded() -> Result<()> {
    let (tours, libraries) = (Tours::prepare()?, Libraries::prepare_more()?);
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
        recorded::run(&tours, &binary)
    };
    let suites: [&(dyn Fn() -> Result<()> + Sync); 2] = [&schema, &others];
    xtask::concurrently(suites, |suite| suite())?;
    let took = gateway.stop()?;
    println!("stopped within {:.1} s of SIGTERM", took.as_secs_f64());
    Ok(())
}

/// Runs only the clients with client-side load balancing.
fn xds_alone() -> Result<()> {
    let binary = gateway::build()?;
    let log = cache()?.join("interop-xds.log");
    let gateway = Gateway::start(&binary, Backend::Embedded, &[], log)?;
    xds::run(&binary, &[format!("127.0.0.1:{}", gateway.internal)])?;
    gateway.stop().map(drop)
}
