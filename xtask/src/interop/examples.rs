//! Runs the projects in `examples/` at the same time. Each starts several brokers at once.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use xtask::concurrently;

use super::libraries::{attempt, java_and_maven, maven, require_program};
use super::licences;
use super::tours::environment;
use crate::{cache, root, run, skipped};

/// Installs the projects' dependencies and runs their tests.
pub fn check(binary: &Path) -> Result<()> {
    let binary = binary.canonicalize()?;
    let tests = [junit()?, Some(pytest()?), node()?].into_iter().flatten();
    concurrently(tests, |mut test| run(test.env("BEEGATE", &binary)))?;
    println!("examples passed");
    Ok(())
}

fn junit() -> Result<Option<Command>> {
    let Some(java) = java_and_maven()? else { return Ok(None) };
    let project = copy("junit")?;
    let maven = || maven(&project.display().to_string(), &java);
    attempt(|| licences::check_maven(maven(), &project.join("target")))?;
    // Downloads are retried, tests are not.
    attempt(|| run(maven().arg("test-compile")))?;
    let mut test = maven();
    test.arg("test");
    Ok(Some(test))
}

fn pytest() -> Result<Command> {
    let project = copy("pytest")?;
    let requirements = project.join("requirements.txt").display().to_string();
    let mut test = Command::new(environment("example-venv", &requirements)?.join("pytest"));
    test.arg(project);
    Ok(test)
}

fn node() -> Result<Option<Command>> {
    if skipped(require_program("npm", "--version"))? {
        return Ok(None);
    }
    let project = copy("node")?;
    licences::check_npm(&fs::read_to_string(project.join("package-lock.json"))?)?;
    let npm = || {
        let mut npm = Command::new("npm");
        npm.arg("--prefix").arg(&project);
        npm
    };
    attempt(|| run(npm().args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"])))?;
    let mut test = npm();
    test.arg("test");
    Ok(Some(test))
}

/// Copies a project out of the repository, as a user would.
fn copy(name: &str) -> Result<PathBuf> {
    let project = cache()?.join(format!("example-{name}"));
    if project.exists() {
        fs::remove_dir_all(&project)?;
    }
    run(Command::new("cp").arg("-R").arg(root().join("examples").join(name)).arg(&project))?;
    Ok(project)
}
