//! Builds the release packages for this machine: an archive, on Linux a Debian package, and their
//! checksums. The archive for Windows is cross-compiled on Linux.

mod debian;
mod licences;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use xtask::{dist, output};

use crate::files::{copy, ignore_umask, write};
use crate::metadata::Metadata;
use crate::{manual, pgo, root, run, systems};

/// Each shell's completion script, under the name that the shell looks for.
const COMPLETIONS: [(&str, &str); 3] =
    [("bash", "beegate.bash"), ("zsh", "_beegate"), ("fish", "beegate.fish")];

#[derive(clap::Args)]
pub struct Options {
    /// Where the packages go.
    #[arg(long, value_name = "FOLDER")]
    out: PathBuf,
    /// Install them outside the checkout, and run the README's first process.
    #[arg(long)]
    test: bool,
    /// Package the suites' binary, which saves two builds.
    #[arg(long)]
    no_pgo: bool,
    /// Cross-compile the archive for Windows instead; needs MinGW.
    #[arg(long)]
    windows: bool,
}

/// Builds the packages.
pub fn run_task(Options { out, test, no_pgo, windows }: Options) -> Result<()> {
    let out = std::path::absolute(out)?;
    fs::create_dir_all(&out).with_context(|| format!("cannot create {}", out.display()))?;
    let binary = match std::env::var_os("BEEGATE_BINARY") {
        Some(binary) => PathBuf::from(binary),
        None if windows => systems::build_for_windows("dist")?,
        None if cfg!(target_os = "linux") && !no_pgo => pgo::build()?,
        None => dist::build(&["beegate"])?.join("beegate"),
    };
    let target = if windows { systems::WINDOWS.to_owned() } else { dist::target()? };
    build(&binary, &target, &out)?;
    if test && windows {
        systems::test_under_wine(&binary)?;
    } else if test {
        run(Command::new("python3").arg("tests/interop/shipping/packages.py").arg(out))?;
    }
    Ok(())
}

/// Writes the packages of this binary to `out`.
fn build(binary: &Path, target: &str, out: &Path) -> Result<()> {
    let metadata = Metadata::read(&["--filter-platform", target])?;
    let version = &metadata.package("beegate")?.version;

    let scratch = tempfile::tempdir()?;
    let name = format!("beegate-{version}-{target}");
    let contents = scratch.path().join(&name);
    manual::ship(&contents)?;
    copy(&root().join("LICENSE"), &contents.join("LICENSE"))?;
    fs::write(contents.join(licences::FILE), licences::text(&metadata, target)?)?;
    if target == systems::WINDOWS {
        copy(binary, &contents.join("beegate.exe"))?;
        let file = format!("{name}.zip");
        let create = ["-m", "zipfile", "--create"];
        run(Command::new("python3").args(create).args([out.join(&file), contents]))?;
        return checksums(out, &[file]);
    }

    collect(binary, &contents)?;
    let mut files = vec![archive(scratch.path(), &name, out)?];
    if cfg!(target_os = "linux") {
        files.push(debian::build(&contents, version, &scratch.path().join("deb"), out)?);
    }
    checksums(out, &files)
}

/// Adds the binary, and the files that only Unix uses.
fn collect(binary: &Path, folder: &Path) -> Result<()> {
    let beegate = folder.join("beegate");
    copy(binary, &beegate)?;
    if cfg!(target_os = "linux") {
        // The names of functions stay, for backtraces and profiles.
        run(Command::new("strip").arg("--strip-debug").arg(&beegate))?;
    }
    for file in ["beegate.service", "config.toml"] {
        copy(&root().join("deploy/systemd").join(file), &folder.join("systemd").join(file))?;
    }
    for (shell, file) in COMPLETIONS {
        let script = output(Command::new(&beegate).args(["completions", shell]))?;
        write(&folder.join("completions").join(file), &(script + "\n"))?;
    }
    run(Command::new(&beegate).arg("man").arg(folder.join("man")))
}

/// Packs the folder `name` of `parent`, and returns the archive's file name.
fn archive(parent: &Path, name: &str, out: &Path) -> Result<String> {
    let file = format!("{name}.tar.gz");
    ignore_umask(&parent.join(name))?;
    let mut tar = Command::new("tar");
    if cfg!(target_os = "macos") {
        tar.args(["--uid=0", "--gid=0", "--no-xattrs"]).env("COPYFILE_DISABLE", "1");
    } else {
        tar.args(["--owner=0", "--group=0"]);
    }
    run(tar
        .args(["--numeric-owner", "-czf"])
        .arg(out.join(&file))
        .arg("-C")
        .arg(parent)
        .arg(name))?;
    Ok(file)
}

fn checksums(out: &Path, files: &[String]) -> Result<()> {
    let (program, options): (_, &[&str]) =
        if cfg!(target_os = "macos") { ("shasum", &["-a", "256"]) } else { ("sha256sum", &[]) };
    let sums = output(Command::new(program).args(options).args(files).current_dir(out))?;
    println!("{sums}");
    write(&out.join("SHA256SUMS"), &(sums + "\n"))
}
