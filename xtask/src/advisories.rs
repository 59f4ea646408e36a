//! Checks the crates in `Cargo.lock` against the security advisories in `xtask/advisories.txt`.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use semver::{Version, VersionReq};
use serde::Deserialize;
use toml::Table;

use crate::root;

const LIST: &str = "xtask/advisories.txt";
const HEAD: &str = "\
# The RustSec advisory database (https://github.com/rustsec/advisory-db), one advisory per line:
# id, crate, kind, unaffected versions. Its authors' work, CC0-1.0; some entries come from
# the GitHub Advisory Database, CC-BY-4.0. Written by `cargo xtask advisories DIRECTORY`.
";

/// An advisory, parsed from one line of the list.
struct Advisory<'a> {
    id: &'a str,
    package: &'a str,
    kind: &'a str,
    safe: Vec<VersionReq>,
}

impl<'a> Advisory<'a> {
    fn read(line: &'a str) -> Result<Self> {
        let mut fields = line.splitn(4, ' ');
        let mut field = || fields.next().with_context(|| format!("{LIST}: {line:?} is too short"));
        let (id, package, kind) = (field()?, field()?, field()?);
        let safe = fields.next().into_iter().flat_map(|safe| safe.split(" | "));
        let safe = safe.map(VersionReq::parse).collect::<Result<_, _>>();
        Ok(Self { id, package, kind, safe: safe.with_context(|| line.to_owned())? })
    }

    fn affects(&self, version: &Version) -> bool {
        !self.safe.iter().any(|safe| safe.matches(version))
    }
}

#[derive(Deserialize)]
struct Lock {
    package: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: Version,
}

/// Fails if a dependency has an advisory that `deny.toml` does not ignore with a reason, or if
/// `deny.toml` ignores an advisory that affects no dependency.
pub fn check() -> Result<()> {
    let read = |path: &str| fs::read_to_string(root().join(path)).context(path.to_owned());
    let lock: Lock = toml::from_str(&read("Cargo.lock")?)?;
    let accepted = accepted(&read("deny.toml")?)?;
    let found = findings(&read(LIST)?, &lock)?;
    let open: Vec<_> = found.iter().filter(|(id, _)| !accepted.contains(id)).collect();
    for (id, text) in &open {
        println!("{text}: https://rustsec.org/advisories/{id}");
    }
    ensure!(open.is_empty(), "{} advisories are open", open.len());
    let stale = accepted.iter().find(|id| !found.iter().any(|(found, _)| found == *id));
    ensure!(stale.is_none(), "deny.toml accepts {stale:?}, which affects no dependency");
    Ok(())
}

/// The advisory ids that `deny.toml` ignores with a reason.
fn accepted(deny: &str) -> Result<Vec<String>> {
    let deny: Table = deny.parse()?;
    let ignored = deny["advisories"]["ignore"].as_array().context("deny.toml: no list `ignore`")?;
    let ids = ignored.iter().map(|one| one["id"].as_str().map(str::to_owned));
    ids.collect::<Option<_>>().context("deny.toml: an id is not a string")
}

fn findings(list: &str, lock: &Lock) -> Result<Vec<(String, String)>> {
    let mut versions: HashMap<&str, Vec<&Version>> = HashMap::new();
    for package in &lock.package {
        versions.entry(&package.name).or_default().push(&package.version);
    }
    let mut found = Vec::new();
    for line in list.lines().filter(|line| !line.starts_with('#')) {
        let advisory = Advisory::read(line)?;
        let used = versions.get(advisory.package).into_iter().flatten();
        for version in used.filter(|version| advisory.affects(version)) {
            let text = format!("{} {version}: {}", advisory.package, advisory.kind);
            found.push((advisory.id.to_owned(), text));
        }
    }
    Ok(found)
}

/// Regenerates the list from a checkout of the advisory database.
pub fn refresh(database: &Path) -> Result<()> {
    let mut lines = Vec::new();
    for package in
        fs::read_dir(database.join("crates")).context("a checkout has a folder `crates`")?
    {
        for file in fs::read_dir(package?.path())? {
            lines.extend(summary(&fs::read_to_string(file?.path())?)?);
        }
    }
    ensure!(!lines.is_empty(), "no advisories in {}", database.display());
    lines.sort();
    fs::write(root().join(LIST), HEAD.to_owned() + &lines.concat())?;
    Ok(())
}

/// Summarizes a database file as one line, unless the advisory was withdrawn.
fn summary(file: &str) -> Result<Option<String>> {
    let Some((head, _)) = file.split_once("```toml").and_then(|(_, rest)| rest.split_once("\n```"))
    else {
        bail!("an advisory begins with a block of TOML");
    };
    let head: Table = head.parse()?;
    let (advisory, versions) = (&head["advisory"], &head["versions"]);
    if advisory.get("withdrawn").is_some() {
        return Ok(None);
    }
    let text = |key| advisory.get(key).and_then(toml::Value::as_str);
    let kind = text("informational").unwrap_or("vulnerability");
    let (id, package) = (text("id").context("no id")?, text("package").context("no package")?);
    let safe =
        ["patched", "unaffected"].into_iter().filter_map(|key| versions.get(key)?.as_array());
    let safe: Vec<_> = safe.flatten().filter_map(toml::Value::as_str).collect();
    let line = format!("{id} {package} {kind} {}", safe.join(" | "));
    Ok(Some(line.trim_end().to_owned() + "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "```toml
[advisory]
id = \"RUSTSEC-2026-0001\"
package = \"leaky\"
[versions]
patched = [\">= 1.2.3\", \"^0.9.4\"]
unaffected = [\"< 0.5\"]
```
# A title
";

    #[test]
    fn an_advisory_matches_the_affected_versions() {
        let line = summary(FILE).unwrap().unwrap();
        assert_eq!(line, "RUSTSEC-2026-0001 leaky vulnerability >= 1.2.3 | ^0.9.4 | < 0.5\n");
        for (version, expected) in
            [("1.2.2", 1), ("1.2.3", 0), ("0.9.3", 1), ("0.9.7", 0), ("0.4.0", 0), ("2.0.0", 0)]
        {
            let package = Package { name: "leaky".to_owned(), version: version.parse().unwrap() };
            let other = Package { name: "other".to_owned(), version: Version::new(1, 0, 0) };
            let found = findings(&line, &Lock { package: vec![package, other] }).unwrap();
            assert_eq!(found.len(), expected, "{version}");
        }
    }

    #[test]
    fn every_advisory_of_a_dependency_is_accepted_with_a_reason() {
        check().unwrap();
    }

    #[test]
    fn withdrawn_advisories_are_left_out() {
        let file = FILE.replace("[versions]", "withdrawn = \"2026-01-01\"\n[versions]");
        assert_eq!(summary(&file).unwrap(), None);
    }
}
