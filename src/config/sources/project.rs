//! The Camunda release that a project names in its `config.toml`, and its other settings that change
//! a result.
//!
//! That file may also describe a production gateway, or be another program's, so only [`KEYS`] are
//! read from it.

use toml::Value;

use super::merge::{Merge, REJECT_UNKNOWN_FIELDS, RELEASE};
use crate::config::Config;
use crate::error::{ConfigError, Source};
use crate::jvm::spelling::{canonical, is_near};
use beegate_model::CamundaVersion;

/// [`RELEASE`] without its table.
const RELEASE_NAME: &str = "camunda_version";

/// The keys that change what a process does, or whether a client's request is accepted.
const KEYS: [&str; 12] = [
    RELEASE,
    "broker.conditions_in_file_order",
    "broker.expression_steps",
    "broker.input_mappings",
    "broker.output_mappings",
    "broker.secrets",
    "broker.unique_business_ids",
    "broker.variables_size",
    "limits.name_length",
    "rest.id_pattern",
    "rest.keys",
    REJECT_UNKNOWN_FIELDS,
];

/// A project's release, after the environment and the command line.
#[derive(Clone, Debug)]
pub struct ProjectRelease {
    /// The release.
    pub version: CamundaVersion,
    /// What chose it.
    pub source: Source,
    /// The file with the project's settings, even if something else chose the release.
    pub file: Option<String>,
    /// The settings that change a result, as far as they are set, in the form of `--set`.
    pub settings: Vec<(String, String)>,
}

impl ProjectRelease {
    /// Whether both have the same release and settings.
    pub fn agrees_with(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| {
            (it.version, Vec::from_iter(it.settings.iter().filter(|(key, _)| key != RELEASE)))
        });
        own == others
    }

    /// `file` is the name and the text of the project's file. If the user has named it, it is
    /// beegate's, and all of it must be valid.
    pub(super) fn merge(
        file: Option<(String, String)>,
        is_named: bool,
        environment: &[(String, String)],
        command_line: &[(String, String)],
    ) -> Result<Self, ConfigError> {
        let mut merge = Merge::new();
        match &file {
            Some((name, text)) if is_named => merge.file(name, text)?,
            Some((name, text)) => merge.project_file(name, text)?,
            None => {}
        }
        let has_keys = KEYS.iter().any(|key| merge.sources.contains_key(*key));
        let file = file.filter(|_| has_keys).map(|(name, _)| name);
        // The merge refuses a variable that nearly spells one of these.
        let mut variables = environment.to_vec();
        variables
            .retain(|(name, _)| KEYS.iter().any(|key| resembles(name, &Config::variable(key))));
        merge.beegate_environment(&variables)?;
        for (key, text) in command_line {
            merge.text(key, text, Source::CommandLine)?;
        }
        let mut settings = Vec::new();
        for key in KEYS.into_iter().filter(|key| merge.sources.contains_key(*key)) {
            let value = merge.value(key).expect("the key was set");
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            settings.push((key.to_owned(), text));
        }
        let version = merge.config().expect("every value was checked").broker.camunda_version;
        let source = merge.sources.remove(RELEASE).unwrap_or(Source::Default);
        Ok(Self { version, source, file, settings })
    }
}

impl Merge {
    /// Applies the project's keys. An unknown key in `[broker]` and a release outside it are errors,
    /// because the default release would silently apply.
    fn project_file(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        for (key, value, at) in self.entries(name, text)? {
            let is_misspelt = key.starts_with("broker.") && !self.keys.contains(&key);
            let is_release = key.rsplit('.').next() == Some(RELEASE_NAME);
            if KEYS.contains(&key.as_str()) || is_misspelt || is_release {
                self.set(&key, value, at)?;
            } else if has_release(&value) {
                let cause = format!("has a `{RELEASE_NAME}`; did you mean `{RELEASE}`?");
                return Err(ConfigError::BadValue { at, key, cause });
            }
        }
        Ok(())
    }
}

fn has_release(value: &Value) -> bool {
    match value {
        Value::Table(table) => table.contains_key(RELEASE_NAME) || table.values().any(has_release),
        Value::Array(items) => items.iter().any(has_release),
        _ => false,
    }
}

fn resembles(name: &str, known: &str) -> bool {
    is_near(&canonical(name), &canonical(known))
}
