//! Chooses the release of a test run. A run has one broker, so its files must agree.

use std::path::PathBuf;

use super::project::Project;
use crate::error::CallError;
use crate::project::releases;
use beegate_config::{ConfigError, Loader, ProjectRelease, Source};

/// The release of the models and cases in `paths`.
pub(super) fn choose(
    project: &Project,
    paths: &[PathBuf],
    loader: &Loader,
) -> Result<ProjectRelease, CallError> {
    let failed = |error: ConfigError| CallError::Failed(error.to_string());
    // Each file, and whether it may take the release of the others if it names none.
    let mut files = Vec::new();
    for file in project.models.iter().filter(|file| file.is_named && !file.is_excluded) {
        files.push((file.model.path.as_path(), false));
    }
    let models = files.len();
    for file in &project.files {
        files.push((file.path.as_path(), project.has_named_models_for(file)));
    }
    let names = Vec::from_iter(files.iter().map(|(path, _)| *path));
    let found = releases::of_each(loader, &names).map_err(failed)?;
    // A project may name its release only beside its cases. Its models then follow them.
    let (of_models, of_cases) = found.split_at(models);
    let cases_decide = !of_cases.is_empty()
        && of_cases.iter().all(is_from_file)
        && !of_models.iter().any(is_from_file);
    let mut needed = Vec::new();
    for ((path, may_follow), release) in files.into_iter().zip(found) {
        if is_from_file(&release) || !(may_follow || cases_decide) {
            needed.push((path, release));
        }
    }
    // The default comes first, because naming the same release would also refuse unknown fields.
    needed.sort_by_key(|(_, release)| release.source != Source::Default);
    let Some((first, chosen)) = needed.first() else {
        let release = loader.project_release(paths).map_err(failed)?;
        releases::warn_of_skipped([&release]);
        return Ok(release);
    };
    if let Some((path, other)) = needed.iter().find(|(_, other)| !other.agrees_with(chosen)) {
        return Err(CallError::Failed(format!(
            "{} and {} need different brokers: {} differs from {}; test one folder at a time, or \
             choose for all with --camunda or --config",
            path.display(),
            first.display(),
            origin(other),
            origin(chosen),
        )));
    }
    Ok(chosen.clone())
}

const fn is_from_file(release: &ProjectRelease) -> bool {
    matches!(release.source, Source::File { .. })
}

fn origin(release: &ProjectRelease) -> String {
    match &release.source {
        Source::File { .. } => release.source.to_string(),
        Source::Default => "the default release".to_owned(),
        _ => Vec::from_iter(release.settings.iter().map(|(key, value)| format!("{key}={value}")))
            .join(" "),
    }
}
