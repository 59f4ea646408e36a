//! Builds the binary of the Linux packages with profile-guided optimization: an instrumented build
//! first, then one that uses the profile of its training.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use xtask::dist::{self, rustc_print};

use crate::gateway::target_folder;
use crate::{bench, root, run};

/// Builds, trains and builds again. Returns the binary.
pub fn build() -> Result<PathBuf> {
    ensure!(cfg!(target_os = "linux"), "the training needs Linux");
    let mut merge = Command::new(profdata()?);
    let folder = root().join(target_folder()).join("pgo");
    let raw = folder.join("raw");
    let merged = folder.join("merged.profdata");
    if raw.exists() {
        std::fs::remove_dir_all(&raw)?;
    }
    // zig rejects the argument with which rustc links the profiler's runtime.
    let instrument = [&format!("-Cprofile-generate={}", raw.display()), "-Clinker=cc"];
    bench::train(&build_with(&instrument, &folder)?)?;
    // Functions that never ran get no profile. With one, they would be optimised for size.
    run(merge.args(["merge", "--sparse", "--output"]).args([&merged, &raw]))?;
    build_with(&[&format!("-Cprofile-use={}", merged.display())], &folder)
}

fn build_with(flags: &[&str], folder: &Path) -> Result<PathBuf> {
    Ok(dist::build_static(flags, folder, &["beegate"])?.join("beegate"))
}

/// Installs the `llvm-profdata` that matches the compiler.
fn profdata() -> Result<PathBuf> {
    let program = Path::new(&rustc_print(&["target-libdir"])?).with_file_name("bin/llvm-profdata");
    if !program.exists() {
        run(Command::new("rustup").args(["component", "add", "llvm-tools"]))?;
    }
    Ok(program)
}
