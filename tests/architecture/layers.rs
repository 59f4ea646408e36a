//! What each folder of `src` may use, as `docs/development/architecture.md` shows it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::sources;

/// The folders of the programs, and what each may use besides the shared folders.
const PROGRAMS: &[(&str, &[&str])] = &[
    ("bootstrap", &["admin", "api", "actors", "rules", "cli", "broker"]),
    ("admin", &["api", "actors"]),
    ("api", &["actors"]),
    ("actors", &["rules"]),
    ("rules", &[]),
    ("cli", &["broker"]),
    ("broker", &[]),
];

/// The shared folders, by layer. Each may use the layers after its own.
const SHARED: &[&[&str]] =
    &[&["cluster"], &["telemetry"], &["common"], &["config", "wire"], &["model"]];

fn may_use(folder: &str, used: &str) -> bool {
    let layer = |name| SHARED.iter().position(|layer| layer.contains(&name));
    if folder == used {
        return true;
    }
    match PROGRAMS.iter().find(|(program, _)| *program == folder) {
        Some((_, others)) => others.contains(&used) || layer(used).is_some(),
        None => layer(used) > layer(folder),
    }
}

#[test]
fn the_layers_point_one_way() {
    assert!(may_use("admin", "api") && may_use("api", "model") && may_use("cluster", "common"));
    assert!(!may_use("api", "admin") && !may_use("api", "rules") && !may_use("actors", "broker"));
    assert!(!may_use("common", "cluster") && !may_use("config", "wire") && !may_use("wire", "cli"));
}

#[test]
fn every_folder_has_a_layer() {
    let files = sources();
    let found: BTreeSet<_> =
        files.iter().filter_map(|(file, _)| Some(file.split_once('/')?.0)).collect();
    let mut listed: BTreeSet<_> = PROGRAMS.iter().map(|(folder, _)| *folder).collect();
    listed.extend(SHARED.concat());
    assert_eq!(found, listed);
}

/// Dependencies of tests count too, so that a layer can be tested without those above it.
#[test]
fn crates_use_only_what_their_folder_may() {
    let mut manifests = BTreeMap::new();
    for (file, _) in sources() {
        let Some(path) = file.strip_suffix("/lib.rs") else { continue };
        let manifest = fs::read_to_string(format!("src/{path}/Cargo.toml")).expect("a manifest");
        let name = manifest.lines().find_map(|line| line.strip_prefix("name = ")).expect("a name");
        let folder = path.split('/').next().expect("a folder").to_owned();
        manifests.insert(name.trim_matches('"').to_owned(), (folder, manifest));
    }
    let mut wrong = Vec::new();
    for (name, (folder, manifest)) in &manifests {
        for key in manifest.lines().filter_map(|line| line.split(['.', ' ']).next()) {
            if let Some((used, _)) = manifests.get(key)
                && !may_use(folder, used)
            {
                wrong.push(format!("{name} in {folder}/ must not use {key} in {used}/"));
            }
        }
    }
    assert!(manifests.len() > PROGRAMS.len(), "the manifests were not found");
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}
