//! Builds the release packages for this machine: an archive, a wheel, an npm package, on Linux a
//! Debian package, and their checksums. Those for Windows are cross-compiled on Linux.

mod debian;
mod licences;
mod npm;
mod platform;
mod wheel;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xtask::{dist, output};

use self::platform::Platform;
use crate::files::{archive, copy, write};
use crate::metadata::Metadata;
use crate::{manual, pgo, root, run, systems};

/// Each shell's completion script, under the name that the shell looks for.
const COMPLETIONS: [(&str, &str); 3] =
    [("bash", "beegate.bash"), ("zsh", "_beegate"), ("fish", "beegate.fish")];
/// The files of the archive that the wheel and the npm package have too.
const LICENCE_FILES: [&str; 3] = ["LICENSE", "NOTICE", licences::FILE];
const SCHEMA: &str = "docs/reference/config.schema.json";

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
    /// Cross-compile the packages for Windows instead; needs MinGW.
    #[arg(long)]
    windows: bool,
}

/// Builds the packages.
pub fn run_task(Options { out, test, no_pgo, windows }: Options) -> Result<()> {
    let out = std::path::absolute(out)?;
    fs::create_dir_all(&out).with_context(|| format!("cannot create {}", out.display()))?;
    let binary = match std::env::var_os("TEST_BINARY") {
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
    if target.ends_with("-linux-musl") {
        require_static(binary)?;
    }
    let metadata = Metadata::read(&["--filter-platform", target])?;
    let package = metadata.package("beegate")?;
    let version = &package.version;

    let scratch = tempfile::tempdir()?;
    let name = format!("beegate-{version}-{target}");
    let contents = scratch.path().join(&name);
    manual::ship(&contents)?;
    copy(&root().join("LICENSE"), &contents.join("LICENSE"))?;
    fs::write(contents.join(licences::FILE), licences::text(&metadata, target)?)?;
    let mut files = Vec::new();
    if target == systems::WINDOWS {
        copy(binary, &contents.join("beegate.exe"))?;
        let file = format!("{name}.zip");
        let create = ["-m", "zipfile", "--create"];
        run(Command::new("python3").args(create).arg(out.join(&file)).arg(&contents))?;
        files.push(file);
    } else {
        collect(binary, &contents)?;
        let file = format!("{name}.tar.gz");
        archive(scratch.path(), &name, &out.join(&file))?;
        files.push(file);
    }
    if target.contains("-linux-") {
        files.push(debian::build(&contents, version, &scratch.path().join("deb"), out)?);
    }
    if let Some(platform) = Platform::of(target) {
        files.push(wheel::build(&contents, package, &platform, out)?);
        files.push(npm::build(&contents, package, &platform, out)?);
    } else {
        eprintln!("there is no wheel or npm package for {target}");
    }
    checksums(out, &files)
}

/// The packages for Linux declare that they need no library.
fn require_static(binary: &Path) -> Result<()> {
    let headers =
        output(Command::new("readelf").args(["--program-headers", "--dynamic"]).arg(binary))?;
    ensure!(
        !headers.contains("INTERP") && !headers.contains("NEEDED"),
        "{} is linked dynamically, but the packages need a static binary; unset TEST_BINARY",
        binary.display()
    );
    Ok(())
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

fn checksums(out: &Path, files: &[String]) -> Result<()> {
    let (program, options): (_, &[&str]) =
        if cfg!(target_os = "macos") { ("shasum", &["-a", "256"]) } else { ("sha256sum", &[]) };
    let sums = output(Command::new(program).args(options).args(files).current_dir(out))?;
    println!("{sums}");
    write(&out.join("SHA256SUMS"), &(sums + "\n"))
}

#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests {
    #[test]
    fn a_dynamically_linked_binary_is_refused() {
        let this_test = std::env::current_exe().unwrap();
        let out = tempfile::tempdir().unwrap();
        let error = super::build(&this_test, "x86_64-unknown-linux-musl", out.path()).unwrap_err();
        assert!(error.to_string().contains("is linked dynamically"), "{error}");
    }
}
