//! The files that `--exclude` names.

use std::path::{MAIN_SEPARATOR, Path};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::error::CallError;
use crate::project::models::resolved;

pub(super) struct Exclusions {
    /// All values, as the lines of a `.gitignore` in the working directory.
    patterns: Gitignore,
    /// The absolute values and those that begin with `..`, which such a file cannot express.
    paths: Vec<Gitignore>,
}

impl Exclusions {
    pub(super) fn new(values: &[String]) -> Result<Self, CallError> {
        let here = std::env::current_dir()?;
        let values = values.iter().map(|value| value.trim_start_matches("./"));
        let mut paths = Vec::new();
        for value in values.clone().map(Path::new) {
            if (value.is_absolute() || value.starts_with(".."))
                && let Some(line) = line_of(&resolved(value))?
                // `/build` is also a pattern, so it must not exclude a whole checkout in `/build`.
                && !(value.is_absolute() && lists_path(&line, &here))
            {
                paths.push(line);
            }
        }
        Ok(Self { patterns: gitignore(&here, values)?, paths })
    }

    pub(super) fn contains(&self, file: &Path) -> bool {
        lists(&self.patterns, file) || self.paths.iter().any(|line| lists_path(line, file))
    }
}

/// A path, which may have wildcards, as a line in its last real folder.
fn line_of(path: &Path) -> Result<Option<Gitignore>, CallError> {
    let Some(folder) = path.ancestors().skip(1).find(|folder| folder.is_dir()) else {
        return Ok(None);
    };
    let below = path.strip_prefix(folder).expect("it is an ancestor");
    let line = format!("/{}", below.display()).replace(MAIN_SEPARATOR, "/");
    gitignore(&resolved(folder), [line.as_str()]).map(Some)
}

fn lists_path(line: &Gitignore, path: &Path) -> bool {
    resolved(path).strip_prefix(line.path()).is_ok_and(|below| lists(line, below))
}

fn gitignore<'a>(
    folder: &Path,
    lines: impl IntoIterator<Item = &'a str>,
) -> Result<Gitignore, CallError> {
    let invalid = |error| CallError::Failed(format!("--exclude: {error}"));
    let mut builder = GitignoreBuilder::new(folder);
    for line in lines {
        builder.add_line(None, line).map_err(invalid)?;
    }
    builder.build().map_err(invalid)
}

fn lists(patterns: &Gitignore, file: &Path) -> bool {
    file.ancestors().any(|path| patterns.matched(path, path != file).is_ignore())
}
