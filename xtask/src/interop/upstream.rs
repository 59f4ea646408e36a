//! Lists the operations, fields and intents of Camunda's newest libraries that beegate lacks.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use beegate_model::Release;

use super::libraries::maven;
use super::licences;
use crate::{java, run};

const FOLDER: &str = "tests/interop/upstream";
const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/// Compares the newest libraries, including pre-releases, with those of the supported release.
pub fn check() -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let [known, newest] = ["known", "newest"].map(|name| scratch.path().join(name));
    let version = Release::SUPPORTED_VERSION;
    download(&known, version, ["-r", "tests/interop/python/orchestration-10-requirements.txt"])?;
    download(&newest, &format!("[{version},)"), ["--pre", "camunda-orchestration-sdk"])?;
    run(Command::new("python3").arg(format!("{FOLDER}/compare.py")).args([known, newest]))
}

fn download(into: &Path, protocol: &str, sdk: [&str; 2]) -> Result<()> {
    let java = java::home()?;
    let maven = || {
        let mut maven = maven(FOLDER, &java);
        maven.arg("--update-snapshots").arg(format!("-Dprotocol={protocol}"));
        maven
    };
    licences::check_maven(maven(), into)?;
    run(maven().arg(COPY).arg(format!("-DoutputDirectory={}", into.display())))?;
    run(Command::new("python3").args(["-m", "venv"]).arg(into))?;
    let python = into.join("bin/python");
    let install = ["-m", "pip", "install", "--quiet", "--no-deps", "--no-compile"];
    run(Command::new(&python).args(install).args(sdk))?;
    licences::check_python(&python)
}
