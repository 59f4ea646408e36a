//! Builds the binary with profile-guided optimization: an instrumented build first, then one that
//! uses the collected profile.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use xtask::dist::rustc_print;

use crate::gateway::target_folder;
use crate::load::{Call, Load, Rig, Security, Setup};
use crate::{cargo, run};

/// Builds, trains and builds again.
pub fn build() -> Result<()> {
    let mut merge = Command::new(profdata()?);
    let folder = std::path::absolute(target_folder())?.join("pgo");
    let (raw, merged) = (folder.join("raw"), folder.join("merged.profdata"));
    if raw.exists() {
        std::fs::remove_dir_all(&raw)?;
    }
    train(&build_with("generate", &raw, &folder)?)?;
    run(merge.args(["merge", "--output"]).args([&merged, &raw]))?;
    println!("{}", build_with("use", &merged, &folder)?.display());
    Ok(())
}

fn build_with(step: &str, profile: &Path, folder: &Path) -> Result<PathBuf> {
    // With an explicit target, build scripts and proc macros are not instrumented.
    let host = rustc_print(&["host-tuple"])?;
    run(cargo()
        .args(["build", "--profile", "dist", "--bin", "beegate", "--target", &host, "--target-dir"])
        .arg(folder)
        .env("CARGO_ENCODED_RUSTFLAGS", format!("-Cprofile-{step}={}", profile.display())))?;
    Ok(folder.join(host).join("dist/beegate"))
}

/// Runs each kind of call, sequentially and under load, and creations also with TLS and a token.
fn train(binary: &Path) -> Result<()> {
    let security = Security::new()?;
    for (kinds, security) in [(&Call::TYPICAL[..], None), (&Call::SECURED[..], Some(&security))] {
        let settings = &["limits.max_queue_time=0s"];
        let rig = Rig::start(binary, Setup { security, settings, ..Setup::default() })?;
        for &call in kinds {
            let calls = if call == Call::Activate { 500 } else { 5_000 };
            for (in_flight, connections) in [(1, 1), (32, 4)] {
                let load = Load { in_flight, connections, ..Load::sequential(call) };
                rig.clients(load)?.run(calls / in_flight)?;
            }
        }
        rig.stop()?;
    }
    Ok(())
}

/// Finds `llvm-profdata` in rustup's `llvm-tools` component or on the `PATH`.
fn profdata() -> Result<PathBuf> {
    let bundled = Path::new(&rustc_print(&["target-libdir"])?).with_file_name("bin/llvm-profdata");
    let runs = |program: &PathBuf| Command::new(program).arg("--version").output().is_ok();
    let found = [bundled, "llvm-profdata".into()].into_iter().find(runs);
    found.context("no llvm-profdata: `rustup component add llvm-tools` installs it")
}
