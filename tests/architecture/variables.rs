//! A gateway takes every `BEEGATE_*` variable for a setting, so the build and the tests use no others.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::manual::files;

const PREFIX: &str = "BEEGATE_";
/// Files and folders that have no reason to name an invalid setting.
const TOOLS: [&str; 10] = [
    ".cargo",
    ".ci",
    ".github",
    "Dockerfile",
    "benches",
    "build.rs",
    "tests/guides",
    "tests/harness",
    "tests/interop",
    "xtask",
];
/// How Rust reads a variable. The tests of settings set invalid ones on purpose.
const READS: [&str; 3] = ["var(\"", "var_os(\"", "env!(\""];

/// The names of beegate's own variables, without their prefix.
fn settings() -> BTreeSet<String> {
    let defaults = fs::read_to_string("src/config/defaults.toml").expect("readable");
    let mut names = BTreeSet::from(["USE_PROXY".to_owned()]);
    let mut table = String::new();
    for line in defaults.lines() {
        if let Some(name) = line.strip_prefix('[') {
            table = name.replace(['.', ']'], "_");
        } else if let Some((key, _)) = line.split_once(" = ") {
            names.insert(format!("{table}{key}").to_uppercase());
        }
    }
    names
}

/// The names with the prefix in a file or folder, each with whether Rust reads it, and its file.
fn variables(place: &str) -> Vec<(String, bool, String)> {
    let place = Path::new(place);
    let is_in_name = |c: char| c.is_ascii_uppercase() || c == '_';
    let mut found = Vec::new();
    for file in if place.is_dir() { files(place) } else { vec![place.to_owned()] } {
        // Compiled files may be out of date.
        let Ok(text) = String::from_utf8(fs::read(&file).expect("readable")) else { continue };
        for (at, _) in text.match_indices(PREFIX) {
            let before = &text[..at];
            let rest = text[at + PREFIX.len()..].chars();
            let name = String::from_iter(rest.take_while(|c| is_in_name(*c)));
            if !name.is_empty() && !before.ends_with(is_in_name) {
                let is_read = READS.iter().any(|call| before.ends_with(call));
                found.push((name, is_read, file.display().to_string()));
            }
        }
    }
    found
}

#[test]
fn no_variable_of_the_build_or_the_tests_looks_like_a_setting() {
    let settings = settings();
    let read = ["src", "tests"].into_iter().flat_map(variables).filter(|(_, is_read, _)| *is_read);
    let all = TOOLS.into_iter().flat_map(variables).chain(read);
    let (valid, invalid): (Vec<_>, Vec<_>) = all.partition(|(name, ..)| settings.contains(name));
    assert!(!valid.is_empty());
    assert!(invalid.is_empty(), "give these another prefix than {PREFIX}: {invalid:?}");
}
