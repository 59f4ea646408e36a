//! Static checks.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xtask::{conda, output, root};

use crate::interop::npm_project;
use crate::interop::tours::environment;
use crate::{cargo, skipped};

const WORKFLOWS: [&str; 2] = [".github/workflows/ci.yml", ".github/workflows/release.yml"];
/// Their features depend on the crate under test, so that it does not wait for larger ones.
const TEST_HELPERS: [&str; 2] = ["harness", "test-features"];

/// Checks formatting, lints, documentation and dependencies.
pub fn run() -> Result<()> {
    let bin = environment("lint-venv", "lint-requirements.txt")?;
    python(&bin)?;
    javascript()?;
    workflows()?;
    configurations()?;
    dependencies(&bin)?;
    features()?;
    crate::run(cargo().args(["fmt", "--all", "--check"]))?;
    crate::run(cargo().args(["fmt", "--manifest-path", "fuzz/Cargo.toml", "--check"]))?;
    crate::run(cargo().args(["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"]))?;
    let simulated = ["clippy", "--workspace", "--features", "simulation", "--test", "simulation"];
    crate::run(cargo().args(simulated).args(["--", "-D", "warnings"]))?;
    crate::run(
        cargo()
            .args(["doc", "--workspace", "--no-deps", "--document-private-items"])
            .env("RUSTDOCFLAGS", "-D warnings"),
    )
}

/// Lints all Python, and type-checks what `mypy.ini` selects.
fn python(bin: &Path) -> Result<()> {
    crate::run(Command::new(bin.join("ruff")).args(["check", "--no-cache", "."]))?;
    crate::run(&mut Command::new(bin.join("mypy")))
}

/// Checks the format of all JavaScript with Prettier, lints it with ESLint, and type-checks what
/// `jsconfig.json` selects.
fn javascript() -> Result<()> {
    let Some(tools) = npm_project("lint")? else { return Ok(()) };
    let bin = tools.join("node_modules/.bin");
    let scripts = "{deploy,examples,src,tests}/**/*.{js,mjs,mts}";
    let mut prettier = Command::new(bin.join("prettier"));
    crate::run(prettier.args(["--check", scripts])).with_context(|| {
        format!("{} --write FILE formats a file", bin.join("prettier").display())
    })?;
    let mut eslint = Command::new(bin.join("eslint"));
    eslint.arg("--config").arg(tools.join("eslint.config.mjs"));
    crate::run(eslint.args(["--max-warnings", "0", scripts]))?;
    crate::run(Command::new(bin.join("tsc")).args(["--project", "jsconfig.json"]))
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
    let others = [".ci/run", "deploy/npm/combine.sh", "tests/interop/windows/wine.sh"];
    crate::run(Command::new(shellcheck).args(others).args(scripts))
}

/// Checks the shipped configurations against their JSON Schema.
fn configurations() -> Result<()> {
    let taplo = match conda(&["taplo"]) {
        Ok(bin) => bin.join("taplo"),
        Err(error) => return skipped::<()>(Err(error)).map(drop),
    };
    crate::run(Command::new("python3").arg("tests/interop/shipping/schema.py").arg(taplo))
}

/// Checks the licenses and sources of all crates. Advisories need a network, so the workflow
/// checks them.
fn dependencies(bin: &Path) -> Result<()> {
    let check = ["check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    crate::run(Command::new(bin.join("cargo-deny")).args(check))
}

/// Checks that no selection of crates compiles a dependency again, and that packages get no test
/// features.
fn features() -> Result<()> {
    let workspace = crates_with_features(&["--workspace"])?;
    let members = crates_with_features(&["--workspace", "--depth", "0"])?;
    let mut selections = vec![vec!["--edges", "no-dev"], vec![]];
    selections.extend(members.iter().map(|member| vec!["--package", name_of(member)]));
    for selection in selections {
        let mut twice = &crates_with_features(&selection)? - &workspace;
        twice.retain(|line| {
            !selection.contains(&name_of(line)) && !TEST_HELPERS.contains(&name_of(line))
        });
        let wanted: Vec<&String> = workspace
            .iter()
            .filter(|line| twice.iter().any(|other| name_of(other) == name_of(line)))
            .collect();
        ensure!(
            twice.is_empty(),
            "{selection:?} compiles these again; add their features to tests/features: {wanted:#?}"
        );
    }
    let mut shipped = crates_with_features(&["--edges", "no-dev", "--package", "beegate"])?;
    shipped.retain(|line| line.contains("test-util") || line.contains("test-hooks"));
    ensure!(shipped.is_empty(), "these are shipped with test features: {shipped:#?}");
    Ok(())
}

/// The name, version and features of each crate that `cargo tree` lists with these options.
fn crates_with_features(options: &[&str]) -> Result<BTreeSet<String>> {
    let mut tree = cargo();
    tree.args(["tree", "--locked", "--prefix", "none", "--format", "{p} {f}"]).args(options);
    let tree = output(tree.current_dir(root()))?;
    let lines = tree.lines().filter(|line| !line.is_empty());
    Ok(lines.map(|line| line.trim_end_matches("(*)").trim_end().to_owned()).collect())
}

fn name_of(line: &str) -> &str {
    line.split_once(' ').map_or(line, |(name, _)| name)
}
