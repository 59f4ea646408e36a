//! Static checks that run before the tests.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::interop::tours::environment;
use crate::{advisories, cargo};

/// Checks formatting, lints, documentation and dependencies.
pub fn run() -> Result<()> {
    let bin = environment("lint-venv", "lint-requirements.txt")?;
    scripts(&bin)?;
    dependencies(&bin)?;
    crate::run(cargo().args(["fmt", "--all", "--check"]))?;
    crate::run(cargo().args(["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"]))?;
    crate::run(cargo().args(["test", "--quiet", "--package", "xtask"]))?;
    let simulated = ["clippy", "--features", "simulation", "--test", "turmoil"];
    crate::run(cargo().args(simulated).args(["--", "-D", "warnings"]))?;
    crate::run(
        cargo()
            .args(["doc", "--workspace", "--no-deps", "--document-private-items"])
            .env("RUSTDOCFLAGS", "-D warnings"),
    )
}

/// Lints the Python suites and the JavaScript of the pages and the tour.
fn scripts(bin: &Path) -> Result<()> {
    crate::run(Command::new(bin.join("ruff")).args(["check", "--no-cache", "."]))?;
    let pages = ["src/api/assets", "src/api/admin/page", "src/api/http/page"];
    let tests = ["tests/interop/node-client", "tests/interop/page-reference"];
    let scripts = pages.into_iter().chain(tests).chain(["examples/node"]);
    crate::run(Command::new(bin.join("oxlint")).arg("--deny-warnings").args(scripts))
}

/// Checks the licenses, sources and advisories of all crates.
fn dependencies(bin: &Path) -> Result<()> {
    let check = ["check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    crate::run(Command::new(bin.join("cargo-deny")).args(check))?;
    advisories::check()
}
