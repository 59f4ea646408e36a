//! File operations for assembling a package or the manual.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::run;

/// Makes a folder readable for everyone, and writable only for its owner.
pub fn ignore_umask(folder: &Path) -> Result<()> {
    run(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(folder))
}

/// Copies a file, and creates the folder for it.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to.parent().context("a file is in a folder")?)?;
    fs::copy(from, to).with_context(|| format!("cannot copy {}", from.display()))?;
    Ok(())
}

/// Writes a file, and creates the folder for it.
pub fn write(file: &Path, text: &str) -> Result<()> {
    fs::create_dir_all(file.parent().context("a file is in a folder")?)?;
    fs::write(file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// Reads a text file.
pub fn read(file: &Path) -> Result<String> {
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok(String::from_utf8_lossy_owned(bytes))
}

/// Packs the folder `name` of `parent` as a compressed tar file.
pub fn archive(parent: &Path, name: &str, file: &Path) -> Result<()> {
    ignore_umask(&parent.join(name))?;
    let mut tar = Command::new("tar");
    if cfg!(target_os = "macos") {
        tar.args(["--uid=0", "--gid=0", "--no-xattrs"]).env("COPYFILE_DISABLE", "1");
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    run(tar.args(["--numeric-owner", "-czf"]).arg(file).arg("-C").arg(parent).arg(name))
}
