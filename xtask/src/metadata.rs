//! The packages that `cargo metadata` lists.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use xtask::output;

use crate::{cargo, root};

/// The workspace's packages and their dependencies.
#[derive(Deserialize)]
pub struct Metadata {
    pub packages: Vec<Package>,
}

/// The fields of a manifest.
#[derive(Deserialize)]
pub struct Package {
    pub name: String,
    pub version: String,
    pub description: Option<String>,
    pub license: Option<String>,
    pub authors: Vec<String>,
    pub manifest_path: PathBuf,
    /// The registry; none for a package of the workspace.
    pub source: Option<String>,
    /// The allowed registries; empty for `publish = false`.
    pub publish: Option<Vec<String>>,
}

impl Metadata {
    /// Runs `cargo metadata` with these options.
    pub fn read(options: &[&str]) -> Result<Self> {
        let command = ["metadata", "--locked", "--format-version", "1"];
        Ok(serde_json::from_str(&output(cargo().args(command).args(options).current_dir(root()))?)?)
    }

    /// The package with this name.
    pub fn package(&self, name: &str) -> Result<&Package> {
        let found = self.packages.iter().find(|package| package.name == name);
        found.with_context(|| format!("there is no package {name}"))
    }
}
