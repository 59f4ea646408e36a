//! Runs the commands in the manual, with the runner in `tests/guides`.

use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};
use xtask::conda;

/// Runs these pages. Without any, tests the runner and then runs all pages.
pub fn run_pages(pages: &[String]) -> Result<()> {
    if pages.is_empty() {
        run(Command::new("python3").arg("tests/guides/test_run.py"))?;
    }
    let binary = gateway::build()?.canonicalize()?;
    let mut path: Vec<_> =
        std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
    if pages.is_empty() || pages.iter().any(|page| page.ends_with("interceptors.md")) {
        path.push(conda(&["traefik=3.7"])?);
    }
    run(Command::new("python3")
        .arg("tests/guides/run.py")
        .args(pages)
        .env("PATH", std::env::join_paths(path)?)
        .env("BEEGATE_BINARY", binary))
}
