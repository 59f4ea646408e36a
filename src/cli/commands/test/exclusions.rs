//! The files that `--exclude` names.

use std::path::{MAIN_SEPARATOR, Path};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::error::CallError;
use crate::project::models::resolved;

pub(super) struct Exclusions {
    /// All values, as the lines of a `.gitignore` in the working directory.
    patterns: Gitignore,
    /// The absolute values and those that begin with `..`, which such a file cannot express. Each is
    /// a line in the last real folder of its path.
    paths: Vec<Gitignore>,
}

impl Exclusions {
    pub(super) fn new(values: &[String]) -> Result<Self, CallError> {
        let values = values.iter().map(|value| value.trim_start_matches("./"));
        let mut paths = Vec::new();
        for path in values.clone().filter(|value| is_path(value)).map(|it| resolved(it.as_ref())) {
            if let Some(folder) = path.ancestors().skip(1).find(|folder| folder.is_dir())
                && let Ok(below) = path.strip_prefix(folder)
            {
                let line = format!("/{}", below.display()).replace(MAIN_SEPARATOR, "/");
                paths.push(gitignore(&resolved(folder), [line.as_str()])?);
            }
        }
        Ok(Self { patterns: gitignore(&std::env::current_dir()?, values)?, paths })
    }

    pub(super) fn contains(&self, file: &Path) -> bool {
        let is_below = |line: &Gitignore| {
            resolved(file).strip_prefix(line.path()).is_ok_and(|below| lists(line, below))
        };
        lists(&self.patterns, file) || self.paths.iter().any(is_below)
    }
}

/// As in a `.gitignore`, `/dist` is in the working directory, if that has such an entry.
fn is_path(value: &str) -> bool {
    let path = Path::new(value);
    path.starts_with("..") || (path.is_absolute() && !Path::new(&format!(".{value}")).exists())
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
