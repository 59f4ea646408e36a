//! Checks macOS and Windows from Linux: both are type-checked, and Windows' binary runs under Wine.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use xtask::dist;

use crate::gateway::target_folder;
use crate::{cargo, run};

/// The target of the Windows archive, which MinGW links.
pub const WINDOWS: &str = "x86_64-pc-windows-gnu";

/// Runs all checks.
pub fn check() -> Result<()> {
    // With the tests, which also run there.
    lint("aarch64-apple-darwin", &["--tests", "--bins"])?;
    lint(WINDOWS, &["--package", "beegate"])?;
    test_under_wine(&build_for_windows("dev")?)
}

fn lint(target: &str, selection: &[&str]) -> Result<()> {
    dist::install_target(target)?;
    let mut clippy = cargo();
    if target != WINDOWS {
        // Apple's headers are not here, and a type check links no C code.
        clippy.envs(["CC", "CXX", "AR"].map(|tool| (format!("{tool}_{target}"), "true")));
    }
    clippy.args(["clippy", "--locked", "--target", target]).args(selection);
    run(clippy.args(["--", "-D", "warnings"]))
}

/// Cross-compiles the binary with a profile, and returns its path.
pub fn build_for_windows(profile: &str) -> Result<PathBuf> {
    dist::install_target(WINDOWS)?;
    let build = ["build", "--locked", "--package", "beegate", "--target", WINDOWS];
    run(dist::cargo_auditable(Vec::new())?.args(build).args(["--profile", profile]))?;
    let folder = if profile == "dev" { "debug" } else { profile };
    Ok(target_folder().join(WINDOWS).join(folder).join("beegate.exe"))
}

/// Runs the README's steps and the tests for Windows.
pub fn test_under_wine(binary: &Path) -> Result<()> {
    run(Command::new("tests/interop/windows/wine.sh").arg(binary))
}
