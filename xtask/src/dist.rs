//! The optimised build that is shipped and that the suites test. On Linux it is static.
//!
//! zig links it, because its musl has a fast `memcpy`, unlike the one that comes with Rust.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::gateway::target_folder;
use crate::{cargo, output, root, run, skipped, virtual_environment};

/// The target triple of the shipped binary for this machine.
pub fn target() -> Result<String> {
    Ok(rustc_print(&["host-tuple"])?.replace("-linux-gnu", "-linux-musl"))
}

/// Builds these packages as they are shipped, and returns the folder with their binaries.
pub fn build(packages: &[&str]) -> Result<PathBuf> {
    if !cfg!(target_os = "linux") {
        return build_dynamic(packages);
    }
    build_static(cargo(), &target_folder(), packages)
}

/// Like [`build`] on Linux, with a prepared `cargo` and in this target directory.
pub fn build_static(mut cargo: Command, folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let (tools, target) = (static_toolchain()?, target()?);
    let path = std::env::join_paths([tools].into_iter().chain(crate::search_path()))?;
    // When cargo asks zig to strip debug information, it also strips the names of functions.
    cargo.env("PATH", path).env("CARGO_PROFILE_DIST_STRIP", "none");
    compile(cargo.args(["zigbuild", "--target", &target, "--target-dir"]).arg(folder), packages)?;
    Ok(folder.join(target).join("dist"))
}

/// Like [`build`], but links dynamically if the tools for a static binary cannot be installed.
pub fn build_for_tests(packages: &[&str]) -> Result<PathBuf> {
    if cfg!(target_os = "linux") && skipped(static_toolchain().context("the static build"))? {
        return build_dynamic(packages);
    }
    build(packages)
}

/// Like [`build`], but with this machine's C library.
pub fn build_dynamic(packages: &[&str]) -> Result<PathBuf> {
    compile(cargo().arg("build"), packages)?;
    Ok(target_folder().join("dist"))
}

fn compile(cargo: &mut Command, packages: &[&str]) -> Result<()> {
    let packages = packages.iter().flat_map(|package| ["--package", package]);
    run(cargo.args(["--locked", "--profile", "dist"]).args(packages))
}

/// Installs Rust's musl target, zig and cargo-zigbuild. Returns the folder with the programs.
pub fn static_toolchain() -> Result<PathBuf> {
    install_target(&target()?)?;
    virtual_environment("zig-venv", &root().join("xtask/zig-requirements.txt"), |_| Ok(()))
}

/// Installs Rust's standard library for a target, unless it is there.
pub fn install_target(target: &str) -> Result<()> {
    if Path::new(&rustc_print(&["target-libdir", "--target", target])?).exists() {
        return Ok(());
    }
    run(Command::new("rustup").args(["target", "add", target]))
}

/// The output of `rustc --print`.
pub fn rustc_print(arguments: &[&str]) -> Result<String> {
    output(Command::new("rustc").arg("--print").args(arguments))
}
