//! The files of a project: finding them, watching them, their release, and what they refer to.
//!
//! A file's project is the folder of the nearest `config.toml`, or else its repository.

pub mod models;
pub(crate) mod references;
pub(crate) mod releases;
pub mod watch;

use std::path::{Component, Path, PathBuf};

use models::resolved;

/// The file that declares a project.
pub(crate) const CONFIG_FILE: &str = "config.toml";

/// The real path of the project that has this file or folder.
#[cfg(feature = "broker")]
pub(crate) fn root_of(path: &Path) -> Option<PathBuf> {
    let is_root = |folder: &&Path| is_declared(folder) || is_repository(folder);
    absolute(path).ancestors().find(is_root).map(resolved)
}

/// Whether the folder has a `config.toml`. A broken link shows that it is meant to have one.
pub(crate) fn is_declared(folder: &Path) -> bool {
    folder.join(CONFIG_FILE).symlink_metadata().is_ok_and(|entry| !entry.is_dir())
}

/// Whether the folder is the root of a Git repository, or of one of its worktrees. A submodule is
/// part of the repository around it.
fn is_repository(folder: &Path) -> bool {
    let git = folder.join(".git");
    // Both have a file that names their Git directory: `…/worktrees/NAME` or `…/modules/NAME`.
    let is_submodule = |link: String| link.contains("/modules/") && !link.contains("/worktrees/");
    git.exists() && !std::fs::read_to_string(&git).is_ok_and(is_submodule)
}

/// The path without `..`. Its links stay, so that a file belongs to the project that links to it.
fn absolute(path: &Path) -> PathBuf {
    let mut absolute = std::env::current_dir().unwrap_or_default();
    for part in path.components() {
        absolute.push(part);
        if part == Component::ParentDir {
            absolute = resolved(&absolute);
        }
    }
    absolute.components().collect()
}
