//! Arranges the archive's files as a Debian package, with the scripts in `deploy/debian`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};
use xtask::output;

use super::licences;
use crate::files::{copy, ignore_umask, read, write};
use crate::{manual, root, run};

/// The files of the archive that are installed unchanged, and where.
const INSTALLED: [(&str, &str); 6] = [
    ("beegate", "usr/bin/beegate"),
    ("systemd/config.toml", "etc/beegate/config.toml"),
    ("completions/beegate.bash", "usr/share/bash-completion/completions/beegate"),
    ("completions/_beegate", "usr/share/zsh/vendor-completions/_beegate"),
    ("completions/beegate.fish", "usr/share/fish/vendor_completions.d/beegate.fish"),
    (licences::FILE, "usr/share/doc/beegate/THIRD-PARTY-LICENSES"),
];

/// Assembles the package in `tree` from the archive's `contents`, writes it to `out`, and returns
/// its file name.
pub fn build(contents: &Path, version: &str, tree: &Path, out: &Path) -> Result<String> {
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))
        .context("a Debian package needs dpkg")?;
    let maintainer = std::env::var("DEBEMAIL").unwrap_or_else(|_| "beegate contributors".into());
    let fields = [
        ("@VERSION@", debian_version(version)),
        ("@ARCHITECTURE@", architecture.clone()),
        ("@MAINTAINER@", maintainer),
        ("@DATE@", output(Command::new("date").arg("--rfc-email"))?),
        ("@NOTICE@", read(&contents.join("NOTICE"))?),
    ];
    let template = |name: &str| -> Result<String> {
        let text = read(&root().join("deploy/debian").join(name))?;
        Ok(fields.iter().fold(text, |text, (field, value)| text.replace(field, value)))
    };

    for (from, to) in INSTALLED {
        copy(&contents.join(from), &tree.join(to))?;
    }
    let unit = read(&contents.join("systemd/beegate.service"))?;
    let unit = unit.replace("/usr/local/bin/", "/usr/bin/");
    write(&tree.join("usr/lib/systemd/system/beegate.service"), &unit)?;
    let share = tree.join("usr/share");
    manual::ship(&share.join("doc/beegate"))?;
    write(&share.join("doc/beegate/copyright"), &template("copyright")?)?;
    write(&share.join("lintian/overrides/beegate"), &template("lintian-overrides")?)?;
    let changelog = share.join("doc/beegate/changelog.Debian");
    let man = share.join("man/man1");
    write(&changelog, &template("changelog")?)?;
    for page in fs::read_dir(contents.join("man"))? {
        let page = page?;
        copy(&page.path(), &man.join(page.file_name()))?;
    }
    run(Command::new("gzip").arg("-9nr").args([changelog, man]))?;

    // These two describe the installed files, so they come before the control files.
    let in_tree = |script: &str| output(Command::new("sh").args(["-ec", script]).current_dir(tree));
    let size = in_tree("du -sk --apparent-size . | cut -f1")?;
    let sums = in_tree("find usr -type f -exec md5sum {} +")?;
    let control = tree.join("DEBIAN");
    write(&control.join("md5sums"), &(sums + "\n"))?;
    write(&control.join("control"), &template("control")?.replace("@SIZE@", &size))?;
    write(&control.join("conffiles"), &template("conffiles")?)?;
    for script in ["postinst", "prerm", "postrm"] {
        write(&control.join(script), &template(script)?)?;
        fs::set_permissions(control.join(script), fs::Permissions::from_mode(0o755))?;
    }
    ignore_umask(tree)?;

    let file = format!("beegate_{version}-1_{architecture}.deb");
    // Debian 11 cannot read zstd, which Ubuntu's dpkg-deb would choose.
    let options = ["--root-owner-group", "-Zgzip", "--build"];
    run(Command::new("dpkg-deb").args(options).arg(tree).arg(out.join(&file)))?;
    Ok(file)
}

/// In Debian's ordering, only a tilde puts a pre-release before its release.
fn debian_version(version: &str) -> String {
    format!("{}-1", version.replacen('-', "~", 1))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_pre_release_gets_a_tilde() {
        assert_eq!(super::debian_version("0.1.0"), "0.1.0-1");
        assert_eq!(super::debian_version("0.2.0-rc.1"), "0.2.0~rc.1-1");
    }
}
