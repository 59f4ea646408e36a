//! Compares how beegate and Spring Boot read the same files, variables and options.

use std::ops::RangeInclusive;
use std::process::Command;

use anyhow::Result;
use xtask::skipped;

use crate::interop::{compiled, require_program};
use crate::{gateway, java};

const SOURCES: &str = "tests/interop/spring-config";

/// Runs the layouts of a range of seeds.
pub fn run(seeds: &RangeInclusive<u64>) -> Result<()> {
    if skipped(java::home().and(require_program("mvn", "--version")))? {
        return Ok(());
    }
    let home = java::home()?;
    let binary = gateway::build()?;
    let oracle = compiled(&format!("{SOURCES}/oracle"), "spring-oracle", &[])?;
    let mut script = Command::new("python3");
    script.args(["-B", &format!("{SOURCES}/compare.py")]).arg("--beegate").arg(binary);
    script.arg("--java").arg(home.join("bin/java")).arg("--oracle").arg(oracle);
    crate::run(script.arg(format!("{}-{}", seeds.start(), seeds.end())))
}
