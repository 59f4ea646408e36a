//! The gateway of a [`Rig`] under valgrind.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::Rig;
use crate::{gateway, root};

/// A script that runs the binary with the shipped file. The last of the `options` gets the file `out` in `folder`.
pub fn under_valgrind(folder: &Path, options: &str) -> Result<PathBuf> {
    std::fs::create_dir_all(folder)?;
    let (script, out, binary) =
        (folder.join("beegate"), folder.join("out"), gateway::build()?.canonicalize()?);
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

/// Gives the tool a command, and returns what it prints.
pub fn tell(rig: &Rig, command: &str) -> Result<String> {
    let pid = format!("--pid={}", rig.gateway.pid());
    let told = Command::new("vgdb").args([&pid, command]).output()?;
    ensure!(told.status.success(), "vgdb: {}", String::from_utf8_lossy(&told.stderr));
    Ok(String::from_utf8(told.stdout)?)
}
