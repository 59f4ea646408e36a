//! The Camunda release of a project's files, with the settings that change a result.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::{CONFIG_FILE, absolute, is_declared, is_repository};
use crate::output::{print, printable, warn};
use beegate_config::{ConfigError, Loader, ProjectRelease, Source};
use beegate_runtime::os::NULL_DEVICE;

/// Finds the releases of files, and reads each `config.toml` once.
pub(crate) struct Releases<'a> {
    loader: &'a Loader,
    read: BTreeMap<PathBuf, ProjectRelease>,
}

impl<'a> Releases<'a> {
    pub(crate) const fn new(loader: &'a Loader) -> Self {
        Self { loader, read: BTreeMap::new() }
    }

    /// The release of a file or folder. It comes from one file: that of `--config`, or else the
    /// nearest that has a setting for it.
    pub(crate) fn of(&mut self, path: &Path) -> Result<ProjectRelease, ConfigError> {
        if let Some(file) = &self.loader.file {
            return self.read(file);
        }
        let default = self.read(NULL_DEVICE.as_ref())?;
        let mut nearest = None::<ProjectRelease>;
        for file in files_above(path) {
            let release = self.read(&file).map_err(|error| unknown_release(path, &error))?;
            match (&nearest, &release.source) {
                _ if release.file.is_none() => {}
                (None, Source::Default) => nearest = Some(release),
                (None, _) => return Ok(release),
                (Some(_), Source::Default) => {}
                // The default release would silently replace the one that this file names.
                (Some(nearest), outer) => {
                    let cause = format!(
                        "it replaces the settings of {outer}, so it needs its own \
                         `camunda_version` below `[broker]`"
                    );
                    return Err(ConfigError::Unreadable { name: origin(nearest), cause });
                }
            }
        }
        Ok(nearest.unwrap_or(default))
    }

    /// The release of files that share one broker, or else of `otherwise`.
    pub(crate) fn common<'p>(
        &mut self,
        files: impl IntoIterator<Item = &'p Path>,
        otherwise: &Path,
    ) -> Result<ProjectRelease, ConfigError> {
        let mut all = Vec::new();
        for file in files {
            all.push((file, self.of(file)?));
        }
        // The default comes first, because naming the same release would also refuse unknown fields.
        all.sort_by_key(|(_, release)| release.source != Source::Default);
        let Some((first, chosen)) = all.first() else { return self.of(otherwise) };
        let Some((file, other)) = all.iter().find(|(_, other)| !other.agrees_with(chosen)) else {
            return Ok(chosen.clone());
        };
        // `--camunda` does not replace the other settings.
        let options =
            if other.version == chosen.version { "--config" } else { "--camunda or --config" };
        let cause = format!(
            "it needs another broker than {}: {} differs from {}; name one project at a time, or \
             choose for all with {options}",
            first.display(),
            origin(other),
            origin(chosen),
        );
        Err(ConfigError::Unreadable { name: file.display().to_string(), cause })
    }

    /// Refuses the default release for a path if the working directory has other settings. The user
    /// may mean either.
    pub(crate) fn refuse_ambiguous(
        &mut self,
        path: &Path,
        release: &ProjectRelease,
    ) -> Result<(), ConfigError> {
        // An invalid file there is no error, because it is not this path's.
        if release.source == Source::Default
            && let Ok(here) = self.of(".".as_ref())
            && (here.version != release.version
                || (release.file.is_none() && !here.agrees_with(release)))
        {
            let cause = format!(
                "it names no release, and is outside the project of {}; choose its settings with \
                 --config, or in a {CONFIG_FILE} above it, or only its release with --camunda",
                origin(&here)
            );
            return Err(ConfigError::Unreadable { name: path.display().to_string(), cause });
        }
        Ok(())
    }

    fn read(&mut self, file: &Path) -> Result<ProjectRelease, ConfigError> {
        if let Some(release) = self.read.get(file) {
            return Ok(release.clone());
        }
        let release = self.loader.project_release(file)?;
        self.read.insert(file.to_owned(), release.clone());
        Ok(release)
    }
}

/// The `config.toml` files from a path up to its repository's root, the nearest first.
fn files_above(path: &Path) -> Vec<PathBuf> {
    let here = absolute(".".as_ref());
    let mut files = Vec::new();
    for folder in absolute(path).ancestors() {
        if is_declared(folder) {
            files.push(folder.strip_prefix(&here).unwrap_or(folder).join(CONFIG_FILE));
        }
        if is_repository(folder) {
            break;
        }
    }
    files
}

fn unknown_release(path: &Path, error: &ConfigError) -> ConfigError {
    let cause = format!(
        "cannot find its release: {error}\nIf that file is another program's, name the release in \
         a nearer {CONFIG_FILE}, or pass `--config {NULL_DEVICE}`."
    );
    ConfigError::Unreadable { name: path.display().to_string(), cause }
}

fn origin(release: &ProjectRelease) -> String {
    match (&release.source, &release.file) {
        (Source::File { .. }, _) => release.source.to_string(),
        (_, Some(file)) => file.clone(),
        (Source::Default, None) => "the default release".to_owned(),
        (source, None) => source.to_string(),
    }
}

/// Says which file chose the release, if one did. JSON keeps standard output to itself.
pub(crate) fn print_source(release: &ProjectRelease, prints_json: bool) {
    if let Source::File { .. } = release.source {
        let line = printable(&format!("using the release in {}", release.source));
        if prints_json { warn(line) } else { print(line) }
    }
}
