//! Compares the embedded broker with the Apache-2.0 libraries of each Camunda release: which models
//! and expressions it accepts, and what they evaluate to.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use xtask::{concurrently, skipped};

use crate::gateway::{self, Backend, Gateway};
use crate::interop::{compiled, require_program};
use crate::{cache, java};

const SOURCES: &str = "tests/interop/differential";

/// Each release with its versions of `zeebe-bpmn-model`, `feel-engine` and `dmn-engine`.
const RELEASES: [(&str, [&str; 3]); 5] = [
    ("8.6", ["8.6.39", "1.18.5", "1.10.0"]),
    ("8.7", ["8.7.26", "1.19.5", "1.10.1"]),
    ("8.8", ["8.8.21", "1.19.5", "1.10.1"]),
    ("8.9", ["8.9.0", "1.21.0", "1.12.2"]),
    ("8.10", ["8.10.7", "1.22.1", "1.12.2"]),
];
const NEWEST: &str = "8.10";

/// Runs all cases for the newest release. The others get a sample unless `all` is set.
pub fn run(all: bool) -> Result<()> {
    if skipped(java::home().and(require_program("mvn", "--version")))? {
        return Ok(());
    }
    let home = java::home()?;
    let binary = gateway::build()?;
    let mut runs = Vec::new();
    for (release, versions) in RELEASES {
        runs.push((release, reference(release, versions)?));
    }
    // Two runs at a time: the samples, and the newest release.
    concurrently(runs.chunks(4), |runs| {
        runs.iter().try_for_each(|(release, built)| {
            compare(&binary, &home, release, built, all || *release == NEWEST)
        })
    })
    .map(drop)
}

/// Builds the program that calls a release's libraries, after checking their licences.
fn reference(release: &str, [bpmn, feel, dmn]: [&str; 3]) -> Result<PathBuf> {
    let options = [("bpmn", bpmn), ("feel", feel), ("dmn", dmn)]
        .map(|(library, version)| format!("-D{library}.version={version}"));
    let options = options.each_ref().map(String::as_str);
    compiled(&format!("{SOURCES}/reference"), &format!("reference-{release}"), &options)
}

fn compare(binary: &Path, java: &Path, release: &str, built: &Path, all: bool) -> Result<()> {
    let version = format!("broker.camunda_version={release}");
    let settings = [version.as_str(), "broker.partitions=1", "broker.finished_instances=0"];
    let log = cache()?.join(format!("differential{}.log", release.replace('.', "-")));
    let gateway = Gateway::start(binary, Backend::Embedded, &settings, log)?;
    let mut script = Command::new("python3");
    script.args(["-B", &format!("{SOURCES}/compare.py"), "--release", release]);
    script.args(["--port", &gateway.rest.to_string()]).args(all.then_some("--all"));
    crate::run(script.arg("--java").arg(java.join("bin/java")).arg("--reference").arg(built))?;
    gateway.stop().map(drop)
}
