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

    /// The release of files that share one broker. Those without settings follow the others, or else
    /// the paths of the command line, or else the working directory.
    pub(crate) fn common<'p>(
        &mut self,
        files: impl IntoIterator<Item = &'p Path>,
        named: &'p [PathBuf],
    ) -> Result<ProjectRelease, ConfigError> {
        let files = Vec::from_iter(files);
        let mut stated = self.stated(files.iter().copied())?;
        let has_unstated = stated.len() < files.len();
        let of_named = self.stated(named.iter().map(PathBuf::as_path))?;
        let is_named = !of_named.is_empty();
        if stated.is_empty() {
            stated = of_named;
        } else if stated.iter().all(|(_, release)| release.source == Source::Default) {
            // The default release must not silently replace that of a named folder.
            stated.extend(of_named.into_iter().filter(|(_, it)| it.source != Source::Default));
        }
        // The default comes first, because naming the same release would also refuse unknown fields.
        stated.sort_by_key(|(_, release)| release.source != Source::Default);
        let Some((first, chosen)) = stated.first() else { return self.of(".".as_ref()) };
        let Some((file, other)) = stated.iter().find(|(_, it)| !it.agrees_with(chosen)) else {
            // Nor does a project that was merely found refuse them for the files outside it.
            let default = self.read(NULL_DEVICE.as_ref())?;
            let keeps_default = has_unstated && !is_named && default.agrees_with(chosen);
            return Ok(if keeps_default { default } else { chosen.clone() });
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

    /// The release of the files without settings, where each release has its own broker: that of the
    /// paths of the command line if they state just one, or else that of the working directory.
    pub(crate) fn followed(&mut self, named: &[PathBuf]) -> Result<ProjectRelease, ConfigError> {
        let mut stated = self.stated(named.iter().map(PathBuf::as_path))?;
        stated.dedup_by_key(|(_, release)| release.version);
        match &stated[..] {
            [(_, only)] => Ok(only.clone()),
            _ => self.of(".".as_ref()),
        }
    }

    /// The paths that have settings, with their releases.
    fn stated<'p>(
        &mut self,
        paths: impl IntoIterator<Item = &'p Path>,
    ) -> Result<Vec<(&'p Path, ProjectRelease)>, ConfigError> {
        let mut stated = Vec::new();
        for path in paths {
            let release = self.of(path)?;
            if release.file.is_some() {
                stated.push((path, release));
            }
        }
        Ok(stated)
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

/// The place of a release that has settings.
fn origin(release: &ProjectRelease) -> String {
    match (&release.source, &release.file) {
        (Source::File { .. }, _) | (_, None) => release.source.to_string(),
        (_, Some(file)) => file.clone(),
    }
}

/// Says which file chose the release, if one did. JSON keeps standard output to itself.
pub(crate) fn print_source(release: &ProjectRelease, prints_json: bool) {
    if let Source::File { .. } = release.source {
        let line = printable(&format!("using the release in {}", release.source));
        if prints_json { warn(line) } else { print(line) }
    }
}
