//! Runs the commands in the manual, with the runner in `tests/guides`.

use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};
use xtask::{conda, search_path};

/// Runs these pages. Without any, tests the runner and then runs all pages.
pub fn run_pages(pages: &[String]) -> Result<()> {
    if pages.is_empty() {
        run(Command::new("python3").arg("tests/guides/test_run.py"))?;
    }
    let binary = gateway::build()?.canonicalize()?;
    let mut path = search_path();
    if pages.is_empty() || pages.iter().any(|page| page.ends_with("interceptors.md")) {
        path.push(conda(&["traefik=3.7"])?);
    }
    run(Command::new("python3")
        .arg("tests/guides/run.py")
        .args(pages)
        .env("PATH", std::env::join_paths(path)?)
        .env("BEEGATE_BINARY", binary))
}
