//! Checks that beegate installs from source: from a git URL, and from its packaged crates.
//!
//! Both builds are unoptimised and use the shared target directory. Their sources are at fixed paths
//! in the cache, so that each run replaces the artifacts of the previous one. Installing removes the
//! debug artifacts of beegate's own crates.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use xtask::output;

use crate::gateway::target_folder;
use crate::metadata::{Metadata, Package};
use crate::{cache, cargo, root, run};

/// Packages the crates and type-checks them, which finds missing files and dependencies, or
/// installs in both ways.
pub fn check(with_install: bool) -> Result<()> {
    let folder = std::path::absolute(cache()?)?.join("crates");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let repository = folder.join("repository");
    let commit = snapshot(&repository)?;
    let metadata = Metadata::read(&["--no-deps"])?;
    let version = &metadata.package("beegate")?.version;
    let expected = format!("beegate {version} ({commit:.9})");

    let unpacked = folder.join("unpacked");
    let published = metadata.packages.iter().filter(|package| package.publish.is_none());
    let published: Vec<_> = published.collect();
    let patches = package(&repository, &published, &unpacked)?;
    let mut from_crates = cargo();
    let main_crate = unpacked.join(format!("beegate-{version}"));
    if !with_install {
        from_crates.args(["check", "--manifest-path"]).arg(main_crate.join("Cargo.toml"));
        return run(from_crates.args(patches).arg("--target-dir").arg(target_folder()));
    }
    from_crates.args(["install", "--path"]).arg(main_crate);
    install(from_crates.args(patches), &folder.join("from-crates"), &expected)?;

    // cargo assumes that git sources never change, and would reuse an earlier commit's artifacts.
    let mut clean = cargo();
    clean.args(["clean", "--profile", "dev", "--target-dir"]).arg(target_folder());
    run(clean.args(published.iter().flat_map(|package| ["--package", &package.name])))?;
    let url = format!("file://{}", repository.display());
    install(
        cargo().args(["install", "--git", &url, "beegate"]),
        &folder.join("from-git"),
        &expected,
    )
}

/// Commits the checkout's files to a new repository, and returns the commit. This includes
/// uncommitted changes, and also works for a shallow clone, from which cargo cannot fetch.
fn snapshot(repository: &Path) -> Result<String> {
    fs::create_dir_all(repository)?;
    let git =
        |arguments: &[&str]| output(Command::new("git").args(arguments).current_dir(repository));
    git(&["init", "--quiet"])?;
    git(&["--work-tree", &root().to_string_lossy(), "add", "--all"])?;
    let settings = ["user.name=xtask", "user.email=xtask@localhost", "commit.gpgSign=false"];
    let settings: Vec<_> = settings.iter().flat_map(|setting| ["-c", setting]).collect();
    git(&[&settings[..], &["commit", "--quiet", "--no-verify", "--message", "Snapshot"]].concat())?;
    git(&["reset", "--quiet", "--hard"])?;
    git(&["rev-parse", "HEAD"])
}

/// Packages the crates in dependency order, and unpacks them. Returns the options with which cargo
/// takes them from there instead of crates.io.
///
/// cargo's own verification would build each crate with other features of its dependencies, and so
/// compile those many times.
fn package(repository: &Path, packages: &[&Package], unpacked: &Path) -> Result<Vec<String>> {
    let mut command = cargo();
    command.args(["package", "--locked", "--no-verify", "--manifest-path"]);
    command.arg(repository.join("Cargo.toml")).arg("--target-dir").arg(unpacked);
    run(command.args(packages.iter().flat_map(|package| ["--package", &package.name])))?;
    let mut patches = Vec::new();
    for Package { name, version, description, license, .. } in packages {
        ensure!(description.is_some(), "crates.io rejects {name} without a description");
        ensure!(license.is_some(), "crates.io rejects {name} without a licence");
        let file = unpacked.join(format!("package/{name}-{version}.crate"));
        ensure!(file.metadata()?.len() < 10 << 20, "crates.io rejects {name}: it exceeds 10 MiB");
        // The times in a crate are constant. Without -m, cargo would not notice a change.
        run(Command::new("tar").arg("-xmzf").arg(file).arg("-C").arg(unpacked))?;
        let path = unpacked.join(format!("{name}-{version}"));
        ensure!(path.join("LICENSE").is_file(), "{name} is packaged without the licence text");
        if name != "beegate" {
            patches.push(format!("--config=patch.crates-io.{name}.path={path:?}"));
        }
    }
    Ok(patches)
}

fn install(command: &mut Command, prefix: &Path, expected: &str) -> Result<()> {
    command.args(["--locked", "--debug", "--root"]).arg(prefix).env_remove("BUILD_BEEGATE_COMMIT");
    run(command.arg("--target-dir").arg(target_folder()))?;
    let version = output(Command::new(prefix.join("bin/beegate")).arg("--version"))?;
    ensure!(version == expected, "the installed binary is {version:?}, not {expected:?}");
    Ok(())
}
