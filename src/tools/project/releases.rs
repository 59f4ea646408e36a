//! The Camunda release of each of a project's files.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::output::{print, printable, warn};
use beegate_config::{ConfigError, Loader, ProjectRelease, Source};

/// The release of each file, in their order. A file never takes that of a neighbouring folder.
pub(crate) fn of_each(
    loader: &Loader,
    files: &[&Path],
) -> Result<Vec<ProjectRelease>, ConfigError> {
    let mut by_folder = BTreeMap::new();
    for file in files {
        if let Entry::Vacant(entry) = by_folder.entry(file.parent()) {
            entry.insert(loader.project_release(&[file.to_path_buf()])?);
        }
    }
    warn_of_skipped(by_folder.values());
    Ok(files.iter().map(|file| by_folder[&file.parent()].clone()).collect())
}

/// Names the files that the search for releases could not use.
pub(crate) fn warn_of_skipped<'a>(releases: impl IntoIterator<Item = &'a ProjectRelease>) {
    for error in BTreeSet::from_iter(releases.into_iter().flat_map(|release| &release.skipped)) {
        warn(format!("warning: ignoring a file that may be another program's: {error}"));
    }
}

/// Says which file chose the release, if one did. JSON keeps standard output to itself.
pub(crate) fn print_source(release: &ProjectRelease, prints_json: bool) {
    if let Source::File { .. } = release.source {
        let line = printable(&format!("using the release in {}", release.source));
        if prints_json { warn(line) } else { print(line) }
    }
}
