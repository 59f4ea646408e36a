//! Chooses the release of a test run. A run has one broker, so its files must agree.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::cases::CaseFile;
use super::plan::claim;
use super::project::{Project, tested};
use crate::error::CallError;
use crate::project::models::resolved;
use crate::project::releases::Releases;
use beegate_config::{ConfigError, Loader, ProjectRelease, Source};

/// A file or folder, and a release that it needs.
type Need = (PathBuf, ProjectRelease);

/// The release of the models and cases in `paths`.
pub(super) fn choose(
    project: &Project,
    paths: &[PathBuf],
    loader: &Loader,
) -> Result<ProjectRelease, CallError> {
    let failed = |error: ConfigError| CallError::Failed(error.to_string());
    let models = project.models.iter().map(|file| file.model.path.as_path());
    let files = Vec::from_iter(models.chain(project.files.iter().map(|file| file.path.as_path())));
    let mut releases = Releases::new(loader, paths, &files);
    let mut needs = needs(project, &mut releases).map_err(failed)?;
    // The default comes first, because naming the same release would also refuse unknown fields.
    needs.sort_by_key(|(_, release)| release.source != Source::Default);
    let Some((first, chosen)) = needs.first() else { return releases.fallback().map_err(failed) };
    if let Some((path, other)) = needs.iter().find(|(_, other)| !other.agrees_with(chosen)) {
        // `--camunda` does not replace the other settings.
        let options =
            if other.version == chosen.version { "--config" } else { "--camunda or --config" };
        return Err(CallError::Failed(format!(
            "{} and {} need different brokers: {} differs from {}; test one folder at a time, or \
             choose for all with {options}",
            path.display(),
            first.display(),
            origin(other),
            origin(chosen),
        )));
    }
    Ok(chosen.clone())
}

/// A model without a release, such as a stub or a form, needs none.
fn needs(project: &Project, releases: &mut Releases<'_>) -> Result<Vec<Need>, ConfigError> {
    let mut needs = Vec::new();
    let mut add = |path: &Path, found: Vec<ProjectRelease>| {
        needs.extend(found.into_iter().map(|release| (path.to_owned(), release)));
    };
    for file in project.models.iter().filter(|file| file.is_named && !file.is_excluded) {
        add(&file.model.path, releases.of(&file.model.path)?);
    }
    for file in &project.files {
        let own = releases.of(&file.path)?;
        add(&file.path, if own.is_empty() { of_tested(project, file, releases)? } else { own });
    }
    Ok(needs)
}

/// The releases of the models that a file's cases name. If these have none either, they are a
/// project of their own, which must not run on a neighbour's release.
fn of_tested(
    project: &Project,
    file: &CaseFile,
    releases: &mut Releases<'_>,
) -> Result<Vec<ProjectRelease>, ConfigError> {
    let location = resolved(&file.path);
    let nearest = |id| project.defining(&id).max_by_key(|model| claim(model, &location));
    let models = Vec::from_iter(BTreeSet::from_iter(tested(file)).into_iter().filter_map(nearest));
    let mut found = Vec::new();
    for model in models.iter().filter(|model| !model.is_excluded) {
        found.extend(releases.of(&model.location)?);
    }
    if found.is_empty() && !models.is_empty() {
        let fallback = releases.fallback()?;
        // An option or a variable has chosen for all projects.
        if !matches!(fallback.source, Source::CommandLine | Source::Environment(_)) {
            found.push(fallback);
        }
    }
    Ok(found)
}

fn origin(release: &ProjectRelease) -> String {
    match (&release.source, &release.file) {
        (Source::File { .. }, _) => release.source.to_string(),
        (_, Some(file)) => file.clone(),
        (Source::Default, None) => "the default release".to_owned(),
        (source, None) => source.to_string(),
    }
}
