//! Arranges the binary as an npm package.
//!
//! The packages of all platforms differ only in `os`, `cpu` and the folder with the binary, so
//! `deploy/npm/combine.sh` can make one of them for a team on several platforms.

use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::json;

use super::platform::Platform;
use super::{LICENCE_FILES, SCHEMA};
use crate::files::{archive, copy, write};
use crate::metadata::Package;
use crate::root;

/// Writes the npm package of the archive's `contents` to `out`, and returns its file name.
pub fn build(
    contents: &Path,
    package: &Package,
    platform: &Platform,
    out: &Path,
) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    let tree = scratch.path().join("package");
    let program = platform.program();
    copy(&contents.join(program), &tree.join(platform.in_node).join(program))?;
    copy(&root().join("deploy/npm/beegate.mjs"), &tree.join("beegate.mjs"))?;
    copy(&contents.join(SCHEMA), &tree.join("config.schema.json"))?;
    for file in LICENCE_FILES {
        copy(&contents.join(file), &tree.join(file))?;
    }
    let (os, cpu) = platform.in_node.split_once('-').context("a platform is OS-CPU")?;
    let manifest = json!({
        "name": "beegate",
        "version": package.version,
        "description": package.description,
        "license": package.license,
        "engines": { "node": ">=26" },
        "os": [os],
        "cpu": [cpu],
        "bin": { "beegate": "beegate.mjs" },
        // Yarn would otherwise keep the package in a zip file, where the binary cannot run.
        "preferUnplugged": true,
    });
    write(&tree.join("package.json"), &format!("{manifest:#}\n"))?;

    let file = format!("beegate-{}-{}.tgz", package.version, platform.in_node);
    archive(scratch.path(), "package", &out.join(&file))?;
    Ok(file)
}
