//! `beegate check`: validates the configuration, or reports why the embedded broker would reject
//! models.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::dev::CAMUNDA_VERSIONS;
use crate::error::BAD_CONFIGURATION;
use crate::features::{DRY_RUN, DryRun, feel_error, needs_broker, unknown_functions};
use crate::output::hints::file_hint;
use crate::output::{counted, print, print_json, printable, warn};
use crate::project::models::{self, Model};
use crate::project::references;
use crate::project::releases::{Releases, print_source};
use beegate_config::{CamundaVersion, ConfigError, Loaded, Loader, Source};
use beegate_model::Release;
use beegate_operations::outline::{ConnectorExpression, Outline};
use beegate_runtime::clock::Clock;
use beegate_tls as tls;

/// A release, and the indexes of the models that follow it.
type Group = (CamundaVersion, Vec<usize>);

/// Arguments of `beegate check`.
#[derive(Args, Debug, Default)]
pub struct CheckArguments {
    /// Processes, decisions and forms, or folders that contain them.
    pub(crate) files: Vec<PathBuf>,

    /// Checks models by the rules of this Camunda release.
    #[arg(long, value_name = "VERSION", value_parser = CAMUNDA_VERSIONS, requires = "files")]
    pub(crate) camunda: Option<String>,

    /// Fails on warnings too.
    #[arg(long)]
    strict: bool,

    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

/// Prints warnings and certificate errors, or confirms that the configuration is valid and names
/// its authentication mode. The caller has already checked the rules between keys.
pub fn configuration(arguments: &CheckArguments, loaded: &Loaded) -> ExitCode {
    for warning in &loaded.warnings {
        warn(format!("warning: {warning}"));
    }
    let mut warnings = loaded.warnings.clone();
    match tls::check(&loaded.config) {
        Ok(more) => {
            more.iter().for_each(|warning| warn(format!("warning: {warning}")));
            warnings.extend(more);
        }
        Err(errors) => {
            errors.iter().for_each(warn);
            return ExitCode::from(BAD_CONFIGURATION);
        }
    }
    let ok = !arguments.strict || warnings.is_empty();
    let mode = json!(loaded.config.authentication.mode);
    let source = loaded.mode_source();
    if arguments.json {
        let authentication = json!({"mode": mode, "source": source.to_string()});
        print_json(
            &json!({"ok": ok, "warnings": warnings, "authentication": authentication, "embedded_broker": loaded.config.brokers().is_embedded()}),
        );
    } else {
        match warnings.len() {
            0 => print("configuration is valid"),
            1 => print("configuration is valid, with 1 warning"),
            count => print(format!("configuration is valid, with {count} warnings")),
        }
        if loaded.config.brokers().is_embedded() {
            print("it runs the embedded broker, because it has no cluster.initial_contact_points");
        }
        let mode = mode.as_str().unwrap_or_default();
        print(match loaded.config.authentication.implied() {
            Some(reason) => format!("authentication mode: {mode}, {reason}"),
            None => printable(&format!("authentication mode: {mode}, chosen by {source}")),
        });
    }
    if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the rejection, if any, with the line number of each element.
pub(crate) fn models(arguments: &CheckArguments, loader: &Loader) -> ExitCode {
    let Some(dry_run) = DRY_RUN else {
        warn(needs_broker("checking models"));
        return ExitCode::from(BAD_CONFIGURATION);
    };
    let hint = arguments.files.iter().find_map(|file| file_hint(&file.display().to_string()));
    let read = || models::load(&arguments.files).map_err(|error| error.to_string());
    let models = match hint.map_or_else(read, Err) {
        Ok(models) => models,
        Err(error) => {
            warn(error);
            return ExitCode::FAILURE;
        }
    };
    let groups = match by_version(arguments, loader, &models) {
        Ok(groups) => groups,
        Err(error) => {
            warn(error);
            return ExitCode::from(BAD_CONFIGURATION);
        }
    };
    let (errors, warnings) = errors_and_warnings(dry_run, &groups, &models);
    let rejection = errors.into_iter().reduce(|all, next| all + "\n" + &next);
    warnings.iter().for_each(|warning| warn(format!("warning: {warning}")));
    let has_warnings = !warnings.is_empty() || models.iter().any(Model::is_plain);
    let ok = rejection.is_none() && !(arguments.strict && has_warnings);
    let files: Vec<String> = models.iter().map(Model::file).collect();
    let oldest = groups.iter().map(|(version, _)| version.release()).min().map(|it| it.to_string());
    match (&rejection, &files[..]) {
        _ if arguments.json => print_json(&json!({
            "ok": ok, "files": files, "error": rejection, "camundaVersion": oldest,
        })),
        (Some(rejection), _) => print(rejection),
        (None, [file]) => print(format!("{} can be deployed", printable(file))),
        (None, _) => print(format!("{} files can be deployed", files.len())),
    }
    if !arguments.json {
        for (version, members) in &groups {
            let mut line = format!("checked for Camunda {}", version.release());
            if groups.len() > 1 {
                line += &format!(": {}", counted(members.len(), "file"));
            }
            print(line);
        }
    }
    // It may be deployed separately, so this does not fail `--strict`.
    if rejection.is_none() {
        references::missing(&models).iter().for_each(|it| warn(format!("note: {it}")));
    }
    if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Deploys each group on a broker of its release.
fn errors_and_warnings(
    dry_run: DryRun,
    groups: &[Group],
    models: &[Model],
) -> (Vec<String>, Vec<String>) {
    let outlines = Vec::from_iter(models.iter().map(Model::outline));
    let mut errors = Vec::new();
    let mut warnings = Vec::new();
    for (version, members) in groups {
        let deployed = references::with_bound(members.clone(), models, &outlines);
        let resource = |at: usize| (models[at].name.clone(), models[at].content.to_vec());
        let resources = deployed.into_iter().map(resource).collect();
        if let Err(reason) = dry_run(Clock::system().now(), *version, resources) {
            errors.push(models::locate(&reason, models));
        }
        for &at in members {
            warnings.extend(unknown_calls(&models[at].file(), &outlines[at], version.release()));
        }
    }
    if errors.is_empty() {
        for (model, outline) in models.iter().zip(&outlines) {
            errors.extend(connector_errors(&model.file(), outline));
        }
    }
    (errors, warnings)
}

/// A line for each expression that a broker deploys, but a connector runtime cannot parse.
pub(super) fn connector_errors(file: &str, outline: &Outline) -> Vec<String> {
    let error = |ConnectorExpression { name, text, offset }: &ConnectorExpression| {
        let error = feel_error(text)?;
        let line = outline.text[..*offset].matches('\n').count() + 1;
        Some(printable(&format!("{file}:{line}: the connector's {name} is invalid: {error}")))
    };
    outline.connector_expressions.iter().filter_map(error).collect()
}

/// A line for each call of a FEEL function that the release lacks.
pub(super) fn unknown_calls(file: &str, outline: &Outline, release: Release) -> Vec<String> {
    let located =
        |(line, call)| printable(&format!("{file}:{line}: {call}, so the call yields null"));
    unknown_functions(&outline.text, release).into_iter().map(located).collect()
}

/// Groups the models by their release. With `--camunda`, the configuration need not be valid.
fn by_version(
    arguments: &CheckArguments,
    loader: &Loader,
    models: &[Model],
) -> Result<Vec<Group>, ConfigError> {
    if let Ok(named) = serde_json::from_value(json!(arguments.camunda)) {
        return Ok(vec![(named, (0..models.len()).collect())]);
    }
    let mut releases = Releases::new(loader);
    let mut groups = BTreeMap::new();
    let mut sources = Vec::new();
    let mut by_default = Vec::new();
    let mut followed = None;
    for (at, model) in models.iter().enumerate() {
        let mut found = releases.of(&model.path)?;
        if found.file.is_none() {
            found = followed.take().map_or_else(|| releases.followed(&arguments.files), Ok)?;
            followed = Some(found.clone());
        }
        groups.entry(found.version.release()).or_insert((found.version, Vec::new())).1.push(at);
        if found.source == Source::Default {
            by_default.push(&model.path);
        }
        if !sources.contains(&found.source) {
            print_source(&found, arguments.json);
            sources.push(found.source);
        }
    }
    if let Some(file) = by_default.first()
        && sources.len() > 1
    {
        let files = counted(by_default.len(), "file");
        let example = file.display();
        warn(format!("note: no config.toml names a release for {files}, such as {example}"));
    }
    Ok(groups.into_values().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strict_fails_on_a_file_that_is_not_read_as_a_model() {
        let folder = tempfile::tempdir().expect("a folder");
        let check = |name: &str, strict| {
            let file = folder.path().join(name);
            std::fs::write(&file, r#"{"id": "a"}"#).expect("written");
            let arguments = CheckArguments { files: vec![file], strict, ..Default::default() };
            models(&arguments, &Loader::default())
        };
        assert_eq!(check("a.FORM", true), ExitCode::SUCCESS);
        assert_eq!(check("a.from", false), ExitCode::SUCCESS);
        assert_eq!(check("a.from", true), ExitCode::FAILURE);
    }
}
