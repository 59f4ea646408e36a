//! Runs the commands in the manual, with the runner in `tests/guides`.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};

/// Runs these pages. Without any, tests the runner and then runs all pages.
pub fn run_pages(pages: &[&str]) -> Result<()> {
    if pages.is_empty() {
        run(Command::new("python3").arg("tests/guides/test_run.py"))?;
    }
    run(runner(&gateway::build()?)?.args(pages))
}

/// Runs the README's first process with this binary in an empty directory, as a user without a
/// clone would.
pub fn first_process(binary: &Path) -> Result<()> {
    run(runner(binary)?.args(["--empty", "--until", "A worker", "README.md"]))
}

fn runner(binary: &Path) -> Result<Command> {
    let mut runner = Command::new("python3");
    runner.arg("tests/guides/run.py").env("BEEGATE_BINARY", binary.canonicalize()?);
    Ok(runner)
}
