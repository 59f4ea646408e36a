//! The files of a project: finding them, watching them, and what they refer to.

pub mod models;
pub(crate) mod references;
pub mod watch;

use crate::output::{print, printable, warn};
use beegate_config::{ProjectRelease, Source};

/// Says which file chose the release, if one did. JSON keeps standard output to itself.
pub(crate) fn print_source(release: &ProjectRelease, prints_json: bool) {
    if let Source::File { .. } = release.source {
        let line = printable(&format!("using the release in {}", release.source));
        if prints_json { warn(line) } else { print(line) }
    }
}
