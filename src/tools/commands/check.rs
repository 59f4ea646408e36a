//! `beegate check`: validates the configuration, or reports why the embedded broker would reject
//! models.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::dev::CAMUNDA_VERSIONS;
use crate::error::BAD_CONFIGURATION;
use crate::features::{DRY_RUN, feel_error, needs_broker, unknown_functions};
use crate::output::hints::file_hint;
use crate::output::{print, print_json, printable, warn};
use crate::project::models::{self, Model};
use beegate_config::{CamundaVersion, ConfigError, Loaded, Loader, Source};
use beegate_model::Release;
use beegate_operations::outline::{ConnectorExpression, Outline};
use beegate_runtime::clock::Clock;
use beegate_tls as tls;

/// Arguments of `beegate check`.
#[derive(Args, Debug, Default)]
pub struct CheckArguments {
    /// Processes, decisions and forms, or folders that contain them.
    pub(crate) files: Vec<PathBuf>,

    /// Checks models by the rules of this Camunda release.
    #[arg(long, value_name = "VERSION", value_parser = CAMUNDA_VERSIONS)]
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
#[must_use]
pub fn configuration(arguments: &CheckArguments, loaded: &Loaded) -> ExitCode {
    for warning in &loaded.warnings {
        warn(format!("warning: {warning}"));
    }
    if let Err(errors) = tls::check(&loaded.config) {
        errors.iter().for_each(warn);
        return ExitCode::from(BAD_CONFIGURATION);
    }
    let ok = !arguments.strict || loaded.warnings.is_empty();
    let (mode, source) = (json!(loaded.config.authentication.mode), loaded.mode_source());
    if arguments.json {
        let authentication = json!({"mode": mode, "source": source.to_string()});
        let warnings = &loaded.warnings;
        print_json(
            &json!({"ok": ok, "warnings": warnings, "authentication": authentication, "embedded_broker": loaded.config.embedded_broker()}),
        );
    } else {
        match loaded.warnings.len() {
            0 => print("configuration is valid"),
            1 => print("configuration is valid, with 1 warning"),
            count => print(format!("configuration is valid, with {count} warnings")),
        }
        if loaded.config.embedded_broker() {
            print("it runs the embedded broker, because it has no cluster.initial_contact_points");
        }
        let mode = mode.as_str().unwrap_or_default();
        print(match source {
            Source::Default => format!("authentication mode: {mode}, the default"),
            _ => printable(&format!("authentication mode: {mode}, chosen by {source}")),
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
    let resources = models.iter().map(|model| (model.name.clone(), model.content.to_vec()));
    let version = match version(arguments, loader, &models) {
        Ok(version) => version,
        Err(error) => {
            warn(error);
            return ExitCode::from(BAD_CONFIGURATION);
        }
    };
    let rejection = dry_run(Clock::system().now(), version, resources.collect()).err();
    let rejection = rejection.map(|reason| models::locate(&reason, &models));
    let errors = models.iter().flat_map(|model| connector_errors(&model.file(), &model.outline()));
    let rejection = rejection.or_else(|| errors.reduce(|all, next| all + "\n" + &next));
    let calls = |model: &Model| unknown_calls(&model.file(), &model.outline(), version.release());
    let warnings: Vec<String> = models.iter().flat_map(calls).collect();
    warnings.iter().for_each(|warning| warn(format!("warning: {warning}")));
    let has_warnings = !warnings.is_empty() || models.iter().any(Model::is_plain);
    let ok = rejection.is_none() && !(arguments.strict && has_warnings);
    let files: Vec<String> = models.iter().map(Model::file).collect();
    let release = version.release().unwrap_or(Release::SUPPORTED).to_string();
    match (&rejection, &files[..]) {
        _ if arguments.json => print_json(&json!({
            "ok": ok, "files": files, "error": rejection, "camundaVersion": release,
        })),
        (Some(rejection), _) => print(rejection),
        (None, [file]) => print(format!("{} can be deployed", printable(file))),
        (None, _) => print(format!("{} files can be deployed", files.len())),
    }
    if !arguments.json {
        let extensions =
            if version.release().is_none() { ", with beegate's extensions" } else { "" };
        print(format!("checked for Camunda {release}{extensions}"));
    }
    // It may be deployed separately, so this does not fail `--strict`.
    if rejection.is_none() {
        crate::project::references::missing(&models)
            .iter()
            .for_each(|it| warn(format!("note: {it}")));
    }
    if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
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
pub(super) fn unknown_calls(
    file: &str,
    outline: &Outline,
    release: Option<Release>,
) -> Vec<String> {
    let located =
        |(line, call)| printable(&format!("{file}:{line}: {call}, so the call yields null"));
    unknown_functions(&outline.text, release).into_iter().map(located).collect()
}

/// The release to check against. With `--camunda`, the configuration need not be valid.
fn version(
    arguments: &CheckArguments,
    loader: &Loader,
    models: &[Model],
) -> Result<CamundaVersion, ConfigError> {
    if let Ok(named) = serde_json::from_value(json!(arguments.camunda)) {
        return Ok(named);
    }
    let mut paths = arguments.files.clone();
    paths.extend(models.iter().map(|model| model.path.clone()));
    let release = loader.project_release(&paths)?;
    crate::project::print_source(&release, arguments.json);
    Ok(release.version)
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
