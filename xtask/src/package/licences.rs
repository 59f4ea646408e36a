//! Collects the licences of the third-party code in the binary.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};
use walkdir::WalkDir;
use xtask::{dist, output};

use crate::files::read;
use crate::metadata::{Metadata, Package};
use crate::{cargo, root};

/// The name of the result in the packages.
pub const FILE: &str = "THIRD-PARTY-LICENSES";

const HEAD: &str = "\
The beegate binary contains the following software. The licence texts follow the list.
The Apache License 2.0 is also in the file LICENSE.

Rust standard library: MIT OR Apache-2.0, by the Rust Project Developers
SQLite: public domain
IANA time zone database: public domain
";

/// What zig links into a static binary, and where its licence is in zig's folder.
const STATIC_LIBRARIES: [(&str, &str, &str); 3] = [
    ("musl", "MIT", "lib/libc/musl/COPYRIGHT"),
    ("Zig runtime library", "MIT", "LICENSE"),
    ("LLVM libunwind", "Apache-2.0 WITH LLVM-exception", "lib/libunwind/LICENSE.TXT"),
];

/// Debian's file with the licences of the runtime that is linked into the Windows binary.
const MINGW_LICENCES: &str = "/usr/share/doc/mingw-w64-common/copyright";

/// Lists each component with its licence, followed by each distinct licence text and its users.
pub fn text(metadata: &Metadata, target: &str) -> Result<String> {
    let mut list = HEAD.to_owned();
    let mut texts: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    if target.ends_with("musl") {
        let mut python = Command::new(dist::static_toolchain()?.join("python"));
        let zig = output(python.args(["-c", "import ziglang; print(ziglang.__path__[0])"]))?;
        for (name, licence, file) in STATIC_LIBRARIES {
            writeln!(list, "{name}: {licence}")?;
            texts.entry(read(&Path::new(&zig).join(file))?).or_default().insert(name);
        }
    }
    if target.contains("windows") {
        writeln!(list, "mingw-w64 runtime: ZPL-2.1 and others")?;
        texts.entry(read(Path::new(MINGW_LICENCES))?).or_default().insert("mingw-w64 runtime");
    }
    for package in linked(metadata, target)? {
        let Package { name, version, authors, .. } = package;
        let licence = package.license.as_ref().with_context(|| format!("{name} has no licence"))?;
        let by = if authors.is_empty() { "" } else { ", by " };
        writeln!(list, "{name} {version}: {licence}{by}{}", authors.join(", "))?;
        for text in licence_files(package.manifest_path.parent().context("no folder")?)? {
            texts.entry(text).or_default().insert(name);
        }
    }
    for (text, users) in texts {
        let users = Vec::from_iter(users).join(", ");
        writeln!(list, "\n{:=<80}\n{users}\n{:-<80}\n{}", "", "", text.trim_end())?;
    }
    Ok(list)
}

/// The third-party crates in the binary. `cargo metadata` alone would add those that only tests use.
fn linked<'a>(metadata: &'a Metadata, target: &str) -> Result<Vec<&'a Package>> {
    let mut tree = cargo();
    tree.args(["tree", "--locked", "--package", "beegate", "--edges", "normal,no-proc-macro"]);
    let tree = output(tree.args(["--prefix", "none", "--target", target]).current_dir(root()))?;
    let names: BTreeSet<_> = tree.lines().map(|line| line.trim_end_matches(" (*)")).collect();
    let is_linked = |it: &&Package| names.contains(&*format!("{} v{}", it.name, it.version));
    Ok(metadata.packages.iter().filter(|it| it.source.is_some()).filter(is_linked).collect())
}

/// The licences and notices in a crate, including those of the C code that it bundles.
fn licence_files(folder: &Path) -> Result<Vec<String>> {
    let mut texts = Vec::new();
    for entry in WalkDir::new(folder) {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        let is_licence = ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"]
            .iter()
            .any(|start| name.starts_with(start));
        if is_licence && entry.file_type().is_file() && !name.ends_with(".RS") {
            texts.push(read(entry.path())?);
        }
    }
    Ok(texts)
}
