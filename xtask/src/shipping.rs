//! Tests the files in `deploy/` with `tests/interop/shipping/shipping.py`.

use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};

/// Runs the release binary as the systemd unit, the Dockerfile and the Kubernetes manifest specify.
pub fn run_tour() -> Result<()> {
    let binary = gateway::build()?.canonicalize()?;
    let script = "tests/interop/shipping/shipping.py";
    run(Command::new("python3").arg(script).env("BEEGATE_BINARY", binary))
}
