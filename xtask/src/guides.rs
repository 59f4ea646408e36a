//! Runs the commands in the manual, with the runner in `tests/guides`.

use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};

/// Runs these pages. Without any, tests the runner and then runs all pages.
pub fn run_pages(pages: &[&str]) -> Result<()> {
    if pages.is_empty() {
        run(Command::new("python3").arg("tests/guides/test_run.py"))?;
    }
    let binary = gateway::build()?.canonicalize()?;
    run(Command::new("python3")
        .arg("tests/guides/run.py")
        .args(pages)
        .env("BEEGATE_BINARY", binary))
}
