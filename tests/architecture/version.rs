//! The places that repeat the version of `Cargo.toml`, because their tools cannot refer to it.

use std::fs;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A file, and the text that precedes each version in it.
const PLACES: &[(&str, &str)] = &[
    ("deploy/helm/beegate/Chart.yaml", "\nversion: "),
    ("deploy/helm/beegate/Chart.yaml", "\nappVersion: \""),
    ("deploy/helm/worker/Chart.yaml", "\nversion: "),
    ("README.md", "Version "),
    ("docs/getting-started/installation.md", "prints the version, "),
    ("docs/guides/cluster.md", "example.com/beegate:"),
    ("docs/development/releasing.md", "beegate-"),
    ("docs/development/releasing.md", "beegate_"),
    ("docs/development/releasing.md", "beegate=="),
    ("docs/development/releasing.md", "/download/v"),
];

#[test]
fn the_charts_and_the_manual_have_the_version_of_the_crates() {
    let mut others = Vec::new();
    for (file, prefix) in PLACES {
        let text = fs::read_to_string(file).expect("readable");
        let is_number = |rest: &&str| rest.starts_with(|c: char| c.is_ascii_digit());
        let numbers: Vec<_> = text.split(prefix).skip(1).filter(is_number).collect();
        assert!(!numbers.is_empty(), "{file} has no version after {prefix:?}");
        if numbers.iter().any(|rest| !rest.starts_with(VERSION)) {
            others.push((file, prefix));
        }
    }
    assert!(others.is_empty(), "these are not followed by {VERSION}: {others:?}");
}

#[test]
fn each_dependency_on_our_own_crates_asks_for_this_version() {
    let manifest = fs::read_to_string("Cargo.toml").expect("readable");
    let is_own = |line: &&str| line.starts_with("beegate-") && line.contains("{ path = ");
    let own: Vec<_> = manifest.lines().filter(is_own).collect();
    assert!(!own.is_empty());
    for line in own {
        assert!(line.contains(&format!("version = \"{VERSION}\"")), "{line}");
    }
}

#[test]
fn the_newest_release_in_the_changelog_is_this_version() {
    let changelog = fs::read_to_string("CHANGELOG.md").expect("readable");
    let mut sections = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    assert_eq!(sections.find(|title| *title != "Unreleased"), Some(VERSION));
}
