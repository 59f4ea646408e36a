//! The files of a project: finding them, watching them, and what they refer to.

pub mod models;
pub(crate) mod references;
pub mod watch;

use crate::output::{print, printable, warn};
use beegate_config::{ProjectRelease, Source};

/// Names the files that the search for a release could not use.
pub(crate) fn warn_of_skipped(release: &ProjectRelease) {
    for error in &release.skipped {
        warn(format!("warning: ignoring a file that may be another program's: {error}"));
    }
}

/// Says which file chose the release, if one did. JSON keeps standard output to itself.
pub(crate) fn print_source(release: &ProjectRelease, prints_json: bool) {
    warn_of_skipped(release);
    if let Source::File { .. } = release.source {
        let line = printable(&format!("using the release in {}", release.source));
        if prints_json { warn(line) } else { print(line) }
    }
}
