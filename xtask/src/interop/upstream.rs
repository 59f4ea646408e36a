//! Lists the operations, fields and intents of Camunda's newest libraries that beegate lacks.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use beegate_model::Release;

use super::libraries::maven;
use super::licences;
use crate::gateway::{Backend, Gateway};
use crate::{cache, java, run};

const FOLDER: &str = "tests/interop/upstream";
const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/// Compares both APIs with the Java client whose jars are in this directory.
pub fn compare_client(binary: &Path, jars: &Path) -> Result<()> {
    let log = cache()?.join("interop-compared.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &[], log)?;
    let mut java = Command::new(java::home()?.join("bin/java"));
    java.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]).arg(jars.join("*"));
    java.arg(format!("{FOLDER}/Compare.java")).arg("proto/generated/gateway_descriptor.bin");
    run(java.arg(format!("http://127.0.0.1:{}", gateway.rest)))?;
    gateway.stop().map(drop)
}

/// Compares the newest libraries, including pre-releases, with beegate and with those of the
/// supported release.
pub fn check(binary: &Path) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    let [known, newest] = ["known", "newest"].map(|name| scratch.path().join(name));
    let version = Release::SUPPORTED_VERSION;
    download(&known, version, ["-r", "tests/interop/python/orchestration-10-requirements.txt"])?;
    download(&newest, &format!("[{version},)"), ["--pre", "camunda-orchestration-sdk"])?;
    // Both run, so that the list is complete.
    let of_client = compare_client(binary, &newest);
    run(Command::new("python3").arg(format!("{FOLDER}/compare.py")).args([known, newest]))?;
    of_client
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
