//! Builds the gateway and the benchmarks in `benches/gateway`, and runs them.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use xtask::bench_options::Options;

use crate::gateway::{self, target_folder};
use crate::{cargo, root};

/// Passes the command line on. Only the tables go to standard output.
pub fn run(&Options { smoke, .. }: &Options) -> Result<()> {
    // A smoke run reports no real figures, so it uses what the other suites have already built.
    let binary = if smoke { gateway::build()? } else { release_binary()? };
    let arguments: Vec<String> = std::env::args().skip(2).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    run_bench(if smoke { "dev" } else { "release" }, &binary, &arguments)
}

/// Gives an instrumented binary the work that its profile should reflect.
pub fn train(binary: &Path) -> Result<()> {
    run_bench("dev", binary, &["--train"])
}

fn run_bench(profile: &str, binary: &Path, arguments: &[&str]) -> Result<()> {
    let binary = binary.to_str().context("the binary's path is not UTF-8")?;
    let bench = ["run", "--profile", profile, "--package", "gateway-bench", "--", binary];
    run_cargo(&[&bench, arguments].concat())
}

/// Builds the `release` binary, unless `TEST_BINARY` names an existing one.
pub fn release_binary() -> Result<PathBuf> {
    if let Some(binary) = std::env::var_os("TEST_BINARY") {
        return Ok(binary.into());
    }
    // Built on its own, so that the benchmarks' dependencies add no features to it.
    run_cargo(&["build", "--release", "--package", "beegate"])?;
    Ok(root().join(target_folder()).join("release/beegate"))
}

fn run_cargo(arguments: &[&str]) -> Result<()> {
    let status = cargo().args(arguments).status().context("cannot run cargo")?;
    ensure!(status.success(), "`cargo {}` exited with {status}", arguments.join(" "));
    Ok(())
}
