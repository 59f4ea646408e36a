//! Runs the commands in the manual, with the runner in `tests/guides`.

use std::process::Command;

use anyhow::Result;

use crate::interop::require_program;
use crate::{gateway, run};
use xtask::{conda, search_path, skipped};

/// Runs these pages. Without any, tests the runner and then runs all pages.
/// The README also runs in zsh, the default shell of macOS.
pub fn run_pages(pages: &[String]) -> Result<()> {
    if pages.is_empty() {
        run(Command::new("python3").arg("tests/guides/test_run.py"))?;
    }
    let binary = gateway::build()?.canonicalize()?;
    let mut path = search_path();
    if pages.is_empty() || pages.iter().any(|page| page.ends_with("replace-gateway.md")) {
        path.push(conda(&["traefik=3.7"])?);
    }
    let path = std::env::join_paths(path)?;
    let runner = || {
        let mut command = Command::new("python3");
        command.arg("tests/guides/run.py").env("PATH", &path).env("TEST_BINARY", &binary);
        command
    };
    run(runner().args(pages))?;
    let has_readme = pages.is_empty() || pages.iter().any(|page| page == "README.md");
    if has_readme && !skipped(require_program("zsh", "--version"))? {
        run(runner().args(["--zsh", "README.md"]))?;
    }
    Ok(())
}
