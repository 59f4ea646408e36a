//! Runs a Camunda Process Test suite against the embedded broker.

use std::path::Path;

use anyhow::Result;

use super::libraries::{attempt, java_and_maven, maven};
use super::licences;
use crate::gateway::{Backend, Gateway};
use crate::{cache, run};

const FOLDER: &str = "tests/interop/process-test";

/// Tests that need a separate gateway with multi-tenancy.
const TENANTS: &str = "TenantsTest";

/// Runs the suite if Java is installed. It also validates the records exported to `events`.
pub fn check(binary: &Path, gateway: &Gateway, events: &Path) -> Result<()> {
    let Some(java) = java_and_maven()? else { return Ok(()) };
    let output = cache()?.join("process-test");
    attempt(|| licences::check_maven(maven(FOLDER, &java), &output))?;
    // Downloads are retried, tests are not.
    attempt(|| run(maven(FOLDER, &java).arg("test-compile")))?;
    suite(&java, gateway, &format!("!{TENANTS}"), events)?;
    let log = cache()?.join("interop-tenants.log");
    let tenants = Gateway::start(binary, Backend::Embedded, &["multi_tenancy.enabled=true"], log)?;
    suite(&java, &tenants, TENANTS, events)?;
    tenants.stop()?;
    println!("process-test passed");
    Ok(())
}

fn suite(java: &Path, gateway: &Gateway, tests: &str, events: &Path) -> Result<()> {
    let mut maven = maven(FOLDER, java);
    maven.arg(format!("-Dgrpc={}", gateway.grpc)).arg(format!("-Drest={}", gateway.rest));
    maven.arg(format!("-Dmonitoring={}", gateway.monitoring)).arg(format!("-Dtest={tests}"));
    run(maven.arg(format!("-Devents={}", events.display())).arg("test"))
}
