//! The build without default features: a gateway with its operator commands, and no broker.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::gateway::target_folder;
use crate::{cargo, output, root, run};

const SELECTION: [&str; 4] = ["--locked", "--package", "beegate", "--no-default-features"];
/// Crates that this build must not contain.
const LEFT_OUT: [&str; 5] =
    ["beegate-broker", "beegate-engine", "beegate-feel", "beegate-bpmn", "libsqlite3-sys"];
/// The exit code for an invalid configuration.
const BAD_CONFIGURATION: i32 = 78;

/// Builds and checks the unoptimised binary, unless `TEST_BINARY` names an existing one.
pub fn build() -> Result<PathBuf> {
    if let Some(binary) = std::env::var_os("TEST_BINARY") {
        return Ok(binary.into());
    }
    check_dependencies()?;
    run(cargo().arg("build").args(SELECTION))?;
    // The next build with the default features replaces `beegate`.
    let folder = std::path::absolute(target_folder())?.join("debug");
    let binary = folder.join("beegate-gateway-only");
    std::fs::copy(folder.join("beegate"), &binary)?;
    check_messages(&binary)?;
    Ok(binary)
}

fn check_dependencies() -> Result<()> {
    let mut tree = cargo();
    tree.args(["tree", "--edges", "normal", "--prefix", "none"]).args(SELECTION);
    let crates = output(tree.current_dir(root()))?;
    for name in crates.lines().filter_map(|line| line.split(' ').next()) {
        ensure!(!LEFT_OUT.contains(&name), "the build without the broker contains {name}");
    }
    Ok(())
}

/// Whatever needs the broker fails, and says why.
fn check_messages(binary: &Path) -> Result<()> {
    let without_config = tempfile::tempdir()?;
    for arguments in [&[][..], &["dev"], &["check"], &["check", "order.bpmn"]] {
        let output = Command::new(binary).args(arguments).current_dir(&without_config).output()?;
        let message = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.code() == Some(BAD_CONFIGURATION)
                && message.contains("needs the embedded broker"),
            "without the broker, beegate {arguments:?} exits with {}: {message}",
            output.status
        );
    }
    Ok(())
}
