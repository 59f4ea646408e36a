//! Runs a Camunda Process Test suite against the embedded broker.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::libraries::{attempt, java_and_maven, maven};
use super::licences;
use crate::gateway::{Backend, Gateway};
use crate::{cache, run};

const FOLDER: &str = "tests/interop/process-test";
/// A version that learns the end of a purge from `/v2/topology`. The POM has the newest.
const OLDER: &str = "-Dcamunda.version=8.8.14";
/// Tests that need a separate gateway with multi-tenancy.
const TENANTS: &str = "TenantsTest";
/// The library only logs that it could not control the broker, and its tests still pass.
const WARNINGS: [&str; 3] =
    ["Failed to delete the runtime data", "Failed to reset the time", "Failed to read the current"];

/// Runs the typical tests with the newest version, if Java is installed.
pub fn newest(gateway: &Gateway) -> Result<()> {
    let Some(java) = java_and_maven()? else { return Ok(()) };
    prepare(&java, &[])?;
    suite(maven(FOLDER, &java), gateway, &format!("!{TENANTS}"))?;
    println!("process-test passed");
    Ok(())
}

/// Runs all tests with both versions. They also validate the records exported to `events`.
pub fn check(binary: &Path, gateway: &Gateway, events: &Path) -> Result<()> {
    let Some(java) = java_and_maven()? else { return Ok(()) };
    let log = cache()?.join("interop-tenants.log");
    let tenants = Gateway::start(binary, Backend::Embedded, &["multi_tenancy.enabled=true"], log)?;
    for options in [&[][..], &[OLDER]] {
        prepare(&java, options)?;
        for (gateway, tests) in [(gateway, &*format!("!{TENANTS}")), (&tenants, TENANTS)] {
            let mut maven = maven(FOLDER, &java);
            maven.args(options).arg(format!("-Devents={}", events.display()));
            suite(maven, gateway, tests)?;
        }
    }
    tenants.stop()?;
    println!("process-test passed");
    Ok(())
}

/// Downloads and compiles the suite. That is retried, and the tests are not.
fn prepare(java: &Path, options: &[&str]) -> Result<()> {
    let maven = || {
        let mut maven = maven(FOLDER, java);
        maven.args(options);
        maven
    };
    let output = cache()?.join("process-test");
    attempt(|| licences::check_maven(maven(), &output))?;
    attempt(|| run(maven().arg("test-compile")))
}

fn suite(mut maven: Command, gateway: &Gateway, tests: &str) -> Result<()> {
    maven.arg(format!("-Dgrpc={}", gateway.grpc)).arg(format!("-Drest={}", gateway.rest));
    maven.arg(format!("-Dmonitoring={}", gateway.monitoring)).arg(format!("-Dtest={tests}"));
    let output = maven.arg("test").current_dir(crate::root()).output()?;
    let log = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    ensure!(output.status.success(), "{log}\nthe tests {tests} failed");
    for warning in WARNINGS {
        ensure!(!log.contains(warning), "{log}\nthe library warned: {warning}");
    }
    Ok(())
}
