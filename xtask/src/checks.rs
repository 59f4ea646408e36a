//! Static checks that run before the tests.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use xtask::conda;

use crate::interop::tours::environment;
use crate::{advisories, cargo, skipped};

const WORKFLOWS: [&str; 2] = [".github/workflows/ci.yml", ".github/workflows/release.yml"];

/// Checks formatting, lints, documentation and dependencies.
pub fn run() -> Result<()> {
    let bin = environment("lint-venv", "lint-requirements.txt")?;
    scripts(&bin)?;
    workflows()?;
    dependencies(&bin)?;
    crate::run(cargo().args(["fmt", "--all", "--check"]))?;
    crate::run(cargo().args(["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"]))?;
    crate::run(cargo().args(["test", "--quiet", "-p", "xtask", "-p", "gateway-bench"]))?;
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
    let pages = ["src/api/assets", "src/api/admin/page", "src/api/http/page/assets"];
    let tests = ["tests/interop/node-client", "tests/interop/page-reference"];
    let scripts = pages.into_iter().chain(tests).chain(["examples/node"]);
    crate::run(Command::new(bin.join("oxlint")).arg("--deny-warnings").args(scripts))
}

/// Lints the GitHub workflows and the shell scripts.
fn workflows() -> Result<()> {
    let bin = match conda(&["actionlint", "shellcheck"]) {
        Ok(bin) => bin,
        Err(error) => return skipped::<()>(Err(error)).map(drop),
    };
    let shellcheck = bin.join("shellcheck");
    let mut actionlint = Command::new(bin.join("actionlint"));
    crate::run(actionlint.arg("-shellcheck").arg(&shellcheck).args(WORKFLOWS))?;
    let scripts = ["postinst", "prerm", "postrm"].map(|name| format!("deploy/debian/{name}"));
    crate::run(Command::new(shellcheck).arg(".ci/run").args(scripts))
}

/// Checks all crates against the current advisory database, and for yanked versions.
pub fn live_advisories() -> Result<()> {
    let bin = environment("lint-venv", "lint-requirements.txt")?;
    crate::run(Command::new(bin.join("cargo-deny")).args(["--workspace", "check", "advisories"]))
}

/// Checks the licenses, sources and advisories of all crates.
fn dependencies(bin: &Path) -> Result<()> {
    let check = ["check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    crate::run(Command::new(bin.join("cargo-deny")).args(check))?;
    advisories::check()
}
