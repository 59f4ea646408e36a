//! Runs the suites in `tests/interop/shipping`: the files in `deploy/`, Kubernetes and Keycloak.

use std::process::Command;

use anyhow::Result;

use crate::{cache, gateway, java, ports, run, skipped};
use xtask::{conda, search_path};

/// Runs the shipped binary as the systemd unit, the Dockerfile, the Kubernetes manifest and the Helm
/// chart specify.
pub fn run_tour() -> Result<()> {
    let binary = gateway::build()?.canonicalize()?;
    let script = "tests/interop/shipping/shipping.py";
    let mut path = search_path();
    if !["helm", "docker-compose"].iter().all(|name| path.iter().any(|it| it.join(name).exists())) {
        // Without them, the script skips the chart or fails, as for its other programs.
        match conda(&["kubernetes-helm", "docker-compose"]) {
            Ok(folder) => path.push(folder),
            Err(error) => println!("{error:#}"),
        }
    }
    let mut command = Command::new("python3");
    run(command.arg(script).env("TEST_BINARY", binary).env("PATH", std::env::join_paths(path)?))
}

/// Installs the charts on an API server, and calls a gateway through Traefik.
pub fn run_kubernetes() -> Result<()> {
    let packages =
        ["kubernetes-server=1.34", "kubernetes-client", "kubernetes-helm=4", "etcd", "traefik=3.7"];
    let mut path = match conda(&packages) {
        Ok(bin) => vec![bin],
        Err(error) => return skipped::<()>(Err(error)).map(drop),
    };
    path.extend(search_path());
    run(with_servers("kubernetes.py")?.env("PATH", std::env::join_paths(path)?))
}

/// Tests authentication with the tokens and keys of a Keycloak.
pub fn run_keycloak() -> Result<()> {
    match java::home() {
        Ok(home) => run(with_servers("keycloak.py")?.env("JAVA_HOME", home)),
        Err(error) => skipped::<()>(Err(error)).map(drop),
    }
}

/// The command for a script that starts servers. This process reserves their ports.
fn with_servers(script: &str) -> Result<Command> {
    let binary = gateway::build()?.canonicalize()?;
    let ports: Vec<_> = ports::free(60)?.iter().map(u16::to_string).collect();
    let mut command = Command::new("python3");
    command.arg(format!("tests/interop/shipping/{script}")).env("TEST_BINARY", binary);
    command.env("XTASK_CACHE", cache()?).env("FREE_PORTS", ports.join(" "));
    Ok(command)
}
