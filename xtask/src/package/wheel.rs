//! Arranges the binary as a Python wheel.
//!
//! It is a script of the wheel, so an installer puts it on the environment's `PATH`. No Python
//! stands between the caller and beegate's signals or exit code.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail};
use xtask::virtual_environment;

use super::platform::Platform;
use super::{LICENCE_FILES, SCHEMA};
use crate::files::{copy, ignore_umask, write};
use crate::metadata::Package;
use crate::{root, run};

/// Writes the wheel of the archive's `contents` to `out`, and returns its file name.
pub fn build(
    contents: &Path,
    package: &Package,
    platform: &Platform,
    out: &Path,
) -> Result<String> {
    let version = python_version(&package.version)?;
    let tree = tempfile::tempdir()?;
    let data = tree.path().join(format!("beegate-{version}.data"));
    copy(&contents.join(platform.program()), &data.join("scripts").join(platform.program()))?;
    copy(&contents.join(SCHEMA), &data.join("data/share/beegate/config.schema.json"))?;

    let info = tree.path().join(format!("beegate-{version}.dist-info"));
    let mut metadata = format!("Metadata-Version: 2.4\nName: beegate\nVersion: {version}\n");
    writeln!(metadata, "Summary: {}", package.description.as_ref().context("no description")?)?;
    writeln!(metadata, "License-Expression: {}", package.license.as_ref().context("no licence")?)?;
    for file in LICENCE_FILES {
        copy(&contents.join(file), &info.join("licenses").join(file))?;
        writeln!(metadata, "License-File: {file}")?;
    }
    write(&info.join("METADATA"), &metadata)?;
    let mut wheel = String::from("Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false\n");
    for tag in platform.wheel_tags.split('.') {
        writeln!(wheel, "Tag: py3-none-{tag}")?;
    }
    write(&info.join("WHEEL"), &wheel)?;
    ignore_umask(tree.path())?;

    let requirements = root().join("xtask/wheel-requirements.txt");
    let tools = virtual_environment("wheel-venv", &requirements, |_| Ok(()))?;
    run(Command::new(tools.join("wheel")).arg("pack").arg(tree.path()).arg("--dest-dir").arg(out))?;
    Ok(format!("beegate-{version}-py3-none-{}.whl", platform.wheel_tags))
}

/// The version as PEP 440 spells it, which knows three kinds of pre-release.
fn python_version(version: &str) -> Result<String> {
    if !version.contains('-') {
        return Ok(version.to_owned());
    }
    for (in_cargo, in_python) in [("-alpha.", "a"), ("-beta.", "b"), ("-rc.", "rc")] {
        if let Some((release, number)) = version.split_once(in_cargo)
            && let Ok(number) = number.parse::<u32>()
        {
            return Ok(format!("{release}{in_python}{number}"));
        }
    }
    bail!("a wheel cannot have the version {version}; end it with -alpha.N, -beta.N or -rc.N")
}

#[cfg(test)]
mod tests {
    use super::python_version;

    #[test]
    fn a_version_is_spelt_as_in_python_or_refused() {
        for (version, expected) in [
            ("0.1.0", Some("0.1.0")),
            ("0.2.0-alpha.3", Some("0.2.0a3")),
            ("0.2.0-beta.2", Some("0.2.0b2")),
            ("0.2.0-rc.1", Some("0.2.0rc1")),
            ("0.2.0-rc.1.2", None),
            ("0.2.0-nightly", None),
        ] {
            assert_eq!(python_version(version).ok().as_deref(), expected, "{version}");
        }
    }
}
