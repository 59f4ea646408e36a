//! The optimised build that is shipped and that the suites test. On Linux it is static.
//!
//! zig links it, because its musl has a fast `memcpy`, unlike the one that comes with Rust.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};

use crate::gateway::target_folder;
use crate::{cache, cargo, output, root, run, skipped, virtual_environment};

const CARGO_AUDITABLE: &str = "cargo-auditable@0.7.8";

/// The target triple of the shipped binary for this machine.
pub fn target() -> Result<String> {
    Ok(rustc_print(&["host-tuple"])?.replace("-linux-gnu", "-linux-musl"))
}

/// Builds these packages as they are shipped, and returns the folder with their binaries.
pub fn build(packages: &[&str]) -> Result<PathBuf> {
    if !cfg!(target_os = "linux") {
        return build_dynamic(packages);
    }
    build_static(&[], &target_folder(), packages)
}

/// Like [`build`] on Linux, with these flags for rustc and in this target directory.
pub fn build_static(flags: &[&str], folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let target = target()?;
    let mut cargo = cargo_auditable(vec![static_toolchain()?])?;
    if !flags.is_empty() {
        cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
    }
    // When cargo asks zig to strip debug information, it also strips the names of functions.
    cargo.env("CARGO_PROFILE_DIST_STRIP", "none");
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
    compile(cargo_auditable(Vec::new())?.arg("build"), packages)?;
    Ok(target_folder().join("dist"))
}

/// A cargo that lists a binary's crates in it, for scanners. It also finds the programs in `tools`.
pub fn cargo_auditable(mut tools: Vec<PathBuf>) -> Result<Command> {
    let prefix = std::path::absolute(cache()?)?.join(CARGO_AUDITABLE);
    if !prefix.join("bin/cargo-auditable").exists() {
        let install = ["install", "--locked", "--debug", CARGO_AUDITABLE, "--root"];
        run(cargo().args(install).arg(&prefix).env_remove("CARGO_TARGET_DIR"))?;
    }
    tools.push(prefix.join("bin"));
    tools.extend(crate::search_path());
    let mut cargo = cargo();
    cargo.arg("auditable").env("PATH", std::env::join_paths(tools)?);
    Ok(cargo)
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
