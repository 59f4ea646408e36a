//! The Camunda release of each of a project's files, for `check` and `test`. The rule is in
//! `docs/development/engine-rules.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use super::models::{resolved, walker};
use crate::output::{print, printable, warn};
use beegate_config::{ConfigError, Loader, ProjectRelease, Source};

/// The folders through which a command has reached a file, the nearest first.
type Route = Vec<PathBuf>;

/// Finds the releases of the files in the paths of a command line.
pub(crate) struct Releases<'a> {
    loader: &'a Loader,
    /// By the real path of each file. Links can give it several.
    routes: BTreeMap<PathBuf, Vec<Route>>,
    /// The paths with none of the files, which can only contribute a release.
    empty_paths: Vec<PathBuf>,
    found: BTreeMap<Route, Option<ProjectRelease>>,
    fallback: Option<ProjectRelease>,
    /// The errors of the files that were skipped.
    reported: BTreeSet<String>,
}

impl<'a> Releases<'a> {
    pub(crate) fn new(loader: &'a Loader, paths: &[PathBuf], files: &[&Path]) -> Self {
        let mut routes = BTreeMap::from_iter(files.iter().map(|file| (resolved(file), Vec::new())));
        let endings = BTreeSet::from_iter(files.iter().map(|file| file.extension()));
        let mut empty_paths = Vec::new();
        for path in paths {
            let mut is_empty = true;
            // The search for the files has reported what cannot be read.
            for entry in walker(path).build().flatten() {
                if endings.contains(&entry.path().extension())
                    && let Some(routes) = routes.get_mut(&resolved(entry.path()))
                {
                    let route = route(entry.path(), path);
                    routes.extend(linking_project(&route).map(|folder| vec![folder]));
                    routes.push(route);
                    is_empty = false;
                }
            }
            if is_empty {
                empty_paths.push(path.clone());
            }
        }
        let (found, fallback, reported) = Default::default();
        Self { loader, routes, empty_paths, found, fallback, reported }
    }

    /// The releases on the routes to a file or folder, or else that of its real place.
    pub(crate) fn of(&mut self, path: &Path) -> Result<Vec<ProjectRelease>, ConfigError> {
        let place = resolved(path);
        let mut releases = Vec::new();
        for route in self.routes.get(&place).cloned().unwrap_or_default() {
            releases.extend(self.first_on(route)?);
        }
        if releases.is_empty() {
            let route = if place.is_dir() { vec![place] } else { route(&place, &place) };
            releases.extend(self.first_on(route)?);
        }
        Ok(releases)
    }

    /// For a file without a release: that of an empty path or the working directory, or the default.
    pub(crate) fn fallback(&mut self) -> Result<ProjectRelease, ConfigError> {
        if let Some(release) = &self.fallback {
            return Ok(release.clone());
        }
        let release = self.loader.project_release(&self.empty_paths)?;
        self.report(release.skipped.clone());
        self.fallback = Some(release.clone());
        Ok(release)
    }

    fn first_on(&mut self, route: Route) -> Result<Option<ProjectRelease>, ConfigError> {
        if let Some(release) = self.found.get(&route) {
            return Ok(release.clone());
        }
        let mut skipped = BTreeSet::new();
        let release = self.loader.first_release(&route, &self.empty_paths, &mut skipped)?;
        self.report(skipped);
        self.found.insert(route, release.clone());
        Ok(release)
    }

    fn report(&mut self, skipped: BTreeSet<String>) {
        warn_of_skipped(skipped.difference(&self.reported));
        self.reported.extend(skipped);
    }
}

/// The file's folder, and those above it within the named path or the working directory. A search
/// from the first alone would end at the root of a submodule, or continue above a link's target.
fn route(file: &Path, named: &Path) -> Route {
    let here = std::env::current_dir().unwrap_or_default();
    let leads_up = named.components().any(|part| part == Component::ParentDir);
    let file = here.join(file);
    let named = here.join(named);
    let top = if named.starts_with(&here) && !leads_up { here } else { named };
    let above = file.ancestors().skip(2).take_while(|folder| folder.starts_with(&top));
    file.parent().into_iter().chain(above).map(Path::to_owned).collect()
}

/// The nearest folder with a configuration, if the route leaves it through a link. A release above
/// the link's target would otherwise hide it.
fn linking_project(route: &Route) -> Option<PathBuf> {
    let project = route.iter().find(|folder| has_configuration(folder))?;
    let is_inside = resolved(route.first()?).starts_with(resolved(project));
    (!is_inside).then(|| project.clone())
}

fn has_configuration(folder: &Path) -> bool {
    folder.join("config.toml").exists()
}

/// Names the files that the search for releases could not use.
pub(crate) fn warn_of_skipped<'a>(errors: impl IntoIterator<Item = &'a String>) {
    for error in errors {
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
