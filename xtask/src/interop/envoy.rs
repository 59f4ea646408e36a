//! Installs what `test_envoy.py` needs, and runs it: the official clients behind Envoy, with the
//! settings of our Helm chart.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use xtask::{conda, program};

use super::job_streams::words;
use super::{libraries, tours};
use crate::{run, skipped};

/// Runs the suite, unless a program is missing that it cannot install.
pub fn check(binary: &Path) -> Result<()> {
    for name in ["haproxy", "nginx", "openssl", "micromamba"] {
        if skipped(program(name))? {
            return Ok(());
        }
    }
    let Some(java) = libraries::newest_java("beegate.tour.Proxied")? else { return Ok(()) };
    let Some(node) = libraries::node()? else { return Ok(()) };
    let python = tours::python()?;
    let envoy = tours::environment("envoy-venv", "envoy-requirements.txt")?.join("envoy");
    let helm = conda(&["kubernetes-helm=4"])?.join("helm");
    let programs = BTreeMap::from([
        ("java", words(&java)),
        ("node", words(Command::new("node").arg(node.join("proxied.js")))),
        ("python", words(&tours::script(&python, "proxies/proxied.py"))),
        ("envoy", words(&Command::new(envoy))),
        ("helm", words(&Command::new(helm))),
        ("haproxy", words(&Command::new(program("haproxy")?))),
        ("nginx", words(&Command::new(program("nginx")?))),
    ]);
    let mut test = tours::script(&python, "proxies/test_envoy.py");
    test.env("TEST_PROGRAMS", serde_json::to_string(&programs)?);
    run(test.env("TEST_BINARY", binary))
}
