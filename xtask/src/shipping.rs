//! Tests the files in `deploy/` with `tests/interop/shipping/shipping.py`.

use std::process::Command;

use anyhow::Result;

use crate::{gateway, run};
use xtask::conda;

/// Runs the shipped binary as the systemd unit, the Dockerfile, the Kubernetes manifest and the Helm
/// chart specify.
pub fn run_tour() -> Result<()> {
    let binary = gateway::build()?.canonicalize()?;
    let script = "tests/interop/shipping/shipping.py";
    let mut path: Vec<_> =
        std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
    if !["helm", "docker-compose"].iter().all(|name| path.iter().any(|it| it.join(name).exists())) {
        // Without them, the script skips the chart or fails, as for its other programs.
        match conda(&["kubernetes-helm", "docker-compose"]) {
            Ok(folder) => path.push(folder),
            Err(error) => println!("{error:#}"),
        }
    }
    let mut command = Command::new("python3");
    run(command.arg(script).env("BEEGATE_BINARY", binary).env("PATH", std::env::join_paths(path)?))
}
