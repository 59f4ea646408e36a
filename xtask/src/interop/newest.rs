//! Camunda's clients generated from the 8.9 and 8.10 APIs. They parse responses strictly and expect
//! keys as strings, so they get a separate gateway.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use super::libraries::Libraries;
use super::tours::{Target, environment, point, script};
use super::{contract, orders};
use crate::gateway::{Backend, Gateway};
use crate::{cache, run};

/// The virtual environment and requirements for each version of the Python client.
const PYTHONS: [(&str, &str); 2] = [
    ("orchestration-9", "orchestration-9-requirements.txt"),
    ("orchestration-10", "orchestration-10-requirements.txt"),
];

/// Installs the clients and runs their tours and the contract.
pub fn check(libraries: &Libraries, binary: &Path) -> Result<()> {
    let installed = |(name, wanted): (&str, &str)| Ok(environment(name, wanted)?.join("python"));
    let pythons: Vec<PathBuf> = PYTHONS.into_iter().map(installed).collect::<Result<_>>()?;
    let log = cache()?.join("interop-newest.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &["rest.keys=string"], log)?;
    let target = Target::beegate(&gateway);
    let of_python = pythons.iter().map(|python| script(python, "clients/orchestration_tour.py"));
    let of_node = libraries.node().map(|folder| {
        let mut command = Command::new("node");
        command.arg(folder.join("orchestration.js"));
        command
    });
    for mut tour in of_python.chain(of_node) {
        point(&mut tour, &target);
        run(&mut tour)?;
    }
    gateway.stop()?;
    generated_client(binary)?;
    orders::check_retries(binary)?;
    let newest = pythons.last().context("no Python SDK")?;
    contract::check(binary, newest, libraries.node())
}

/// Calls a gateway with a client that is generated from its own OpenAPI document.
fn generated_client(binary: &Path) -> Result<()> {
    let bin = environment("generated-client", "generated-client-requirements.txt")?;
    let log = cache()?.join("interop-generated-client.log");
    let gateway = Gateway::start(binary, Backend::Embedded, &[], log)?;
    let mut tour = script(&bin.join("python"), "clients/generated_client.py");
    point(&mut tour, &Target::beegate(&gateway));
    run(&mut tour)?;
    gateway.stop().map(drop)
}
