//! Runs the gateway of a [`Rig`] under valgrind.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::load::Rig;
use crate::root;

/// Writes a script that runs the binary under valgrind with the shipped configuration. The last of
/// the `options` receives the path of the file `out` in `folder` as its value.
pub fn under_valgrind(binary: &Path, folder: &Path, options: &str) -> Result<PathBuf> {
    std::fs::create_dir_all(folder)?;
    let script = folder.join("beegate");
    let out = folder.join("out");
    let binary = binary.canonicalize()?;
    let config = root().join("config.toml");
    std::fs::write(
        &script,
        format!(
            "#!/bin/sh\nexec valgrind {options}={out:?} {binary:?} --config {config:?} \"$@\"\n"
        ),
    )?;
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755))?;
    Ok(script)
}

/// Sends a monitor command to the valgrind tool and returns its output.
pub fn monitor_command(rig: &Rig, command: &str) -> Result<String> {
    let pid = format!("--pid={}", rig.gateway.pid());
    let output = Command::new("vgdb").args([&pid, command]).output()?;
    ensure!(output.status.success(), "vgdb: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
