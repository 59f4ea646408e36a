//! Finds the Camunda release that a project names in its `config.toml`, and its other settings that
//! change a result.
//!
//! That file may also describe a production gateway, or belong to another program. So only
//! [`KEYS`] are taken from it.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};

use toml::de::{DeTable, DeValue};

use super::merge::{Merge, REJECT_UNKNOWN_FIELDS, RELEASE, join};
use crate::config::Config;
use crate::encoding;
use crate::error::{ConfigError, Source};
use crate::jvm::spelling::{canonical, is_near};
use beegate_model::CamundaVersion;

/// The file that is read, if it exists, when none is named.
pub(super) const DEFAULT_FILE: &str = "config.toml";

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
/// The release's key without its table.
const NAME: &str = "camunda_version";

/// The name and text of a file.
type File = (String, String);

/// The [`KEYS`] that a project sets.
#[derive(Default)]
pub(super) struct Found {
    /// The file that names the release, or else the last one that was read.
    name: String,
    settings: Vec<Setting>,
}

struct Setting {
    key: String,
    line: usize,
    /// As TOML.
    value: String,
}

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
    /// Why files were skipped that may have been meant to name a release.
    pub skipped: BTreeSet<String>,
}

impl ProjectRelease {
    /// Whether a file in this folder or above it names a release, or is meant to.
    pub fn is_named_for(folder: &Path) -> bool {
        let found = find(&[folder.to_owned()], &mut BTreeSet::new());
        !found.is_ok_and(|found| !found.names_release())
    }

    /// Whether both have the same release and settings.
    pub fn agrees_with(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| {
            (it.version, Vec::from_iter(it.settings.iter().filter(|(key, _)| key != RELEASE)))
        });
        own == others
    }

    pub(super) fn merge(
        file: Option<File>,
        environment: &[(String, String)],
        command_line: &[(String, String)],
    ) -> Result<Self, ConfigError> {
        let mut merge = Merge::new();
        if let Some((name, text)) = &file {
            merge.file(name, text)?;
        }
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
        let file = file.map(|(name, _)| name);
        Ok(Self { version, source, file, settings, skipped: BTreeSet::new() })
    }
}

impl Found {
    fn has(&self, key: &str) -> bool {
        self.settings.iter().any(|setting| setting.key == key)
    }

    fn names_release(&self) -> bool {
        self.has(RELEASE)
    }

    /// Adds the settings of a farther file. Those that it already has win.
    fn add(&mut self, mut farther: Self) {
        if farther.settings.is_empty() {
            return;
        }
        farther.settings.retain(|setting| !self.has(&setting.key));
        farther.settings.append(&mut self.settings);
        *self = farther;
    }

    /// If it has settings but no release, it goes on to search these paths.
    pub(super) fn complete(
        mut self,
        paths: &[PathBuf],
        skipped: &mut BTreeSet<String>,
    ) -> Result<Self, ConfigError> {
        if !self.settings.is_empty() && !self.names_release() {
            self.add(find(paths, skipped)?);
        }
        Ok(self)
    }

    /// A file with only these settings, or `None` if there are none.
    pub(super) fn file(&self) -> Option<File> {
        let mut text = String::new();
        for Setting { key, line, value } in &self.settings {
            // The value stays on its line, which an error names.
            text += &"\n".repeat((line - 1).saturating_sub(text.lines().count()));
            text += &format!("{key} = {value}\n");
        }
        (!text.is_empty()).then(|| (self.name.clone(), text))
    }
}

/// Reads the files from the folder of each path up to its repository's root, until one names a
/// release. The errors of files that may be another program's go to `skipped`.
pub(super) fn find(
    paths: &[PathBuf],
    skipped: &mut BTreeSet<String>,
) -> Result<Found, ConfigError> {
    let mut found = Found::default();
    for file in paths.iter().flat_map(|path| files_above(path)) {
        match read(&file) {
            Ok(own) if own.names_release() => {
                found.add(own);
                break;
            }
            Ok(_) if may_be_foreign(&file) => {}
            Ok(own) => found.add(own),
            Err(error) if may_be_foreign(&file) => {
                skipped.insert(error.to_string());
            }
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

/// The configuration files in and above the folder of `path`, the nearest first.
fn files_above(path: &Path) -> Vec<PathBuf> {
    let start = if path.is_dir() { path } else { path.parent().unwrap_or(path) };
    let here = resolved(".".into());
    let mut files = Vec::new();
    for folder in resolved(here.join(start)).ancestors() {
        let file = folder.strip_prefix(&here).unwrap_or(folder).join(DEFAULT_FILE);
        if file.is_file() || file.is_symlink() {
            files.push(file);
        }
        if folder.join(".git").exists() {
            break;
        }
    }
    files
}

/// Whether a file is unreadable, or does not look like ours.
pub(super) fn may_be_foreign(path: &Path) -> bool {
    let Ok(bytes) = std::fs::read(path) else { return true };
    let Ok(table) = toml::from_slice::<toml::Table>(&bytes) else {
        return !mentions(&encoding::legible(&bytes), "broker");
    };
    // `[Broker]` and `[brokers]` are mistakes in our file.
    let is_broker = |name: &str| canonical(name).starts_with("broker");
    let has_release = table.iter().any(|(name, it)| is_broker(name) && it.get(NAME).is_some());
    let defaults = Merge::new();
    !has_release && table.keys().any(|name| name != NAME && defaults.value(name).is_none())
}

fn resolved(path: PathBuf) -> PathBuf {
    path.canonicalize().unwrap_or(path)
}

/// The [`KEYS`] that a file sets.
pub(super) fn read(path: &Path) -> Result<Found, ConfigError> {
    let name = path.display().to_string();
    let unreadable = |cause| ConfigError::Unreadable { name: name.clone(), cause };
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let text = match encoding::decode(&bytes) {
        Ok(text) => text,
        Err(_) if !mentions(&encoding::legible(&bytes), NAME) => return Ok(Found::default()),
        Err(cause) => return Err(unreadable(cause)),
    };
    let Ok(table) = DeTable::parse(&text) else {
        let mut names = KEYS.iter().filter_map(|key| key.strip_prefix("broker."));
        if names.any(|name| mentions(&text, name)) {
            // This reports the syntax error with its line.
            Merge::new().file(&name, &text)?;
        }
        return Ok(Found::default());
    };
    let mut values = Vec::new();
    collect(&DeValue::Table(table.into_inner()), "", &mut values);
    values.sort_by_key(|(_, span)| span.start);
    let mut settings = Vec::new();
    for (key, span) in values {
        let line = text[..span.start].matches('\n').count() + 1;
        if key != RELEASE && is_meant_as_release(&key) {
            let cause = format!("does not choose a release: write `{NAME}` below `[broker]`");
            return Err(ConfigError::BadValue { at: Source::File { name, line }, key, cause });
        }
        settings.push(Setting { key, line, value: text[span].to_owned() });
    }
    let found = Found { name, settings };
    if let Some((name, text)) = found.file() {
        // Later, an error could name another file.
        Merge::new().file(&name, &text)?;
    }
    Ok(found)
}

/// Collects the places of the values of [`KEYS`], including those that are misspelt.
fn collect(parent: &DeValue<'_>, prefix: &str, values: &mut Vec<(String, Range<usize>)>) {
    if let DeValue::Array(items) = parent {
        items.iter().for_each(|item| collect(item.get_ref(), &format!("{prefix}[]"), values));
    }
    let DeValue::Table(table) = parent else { return };
    for (name, value) in table {
        let key = join(prefix, name.get_ref());
        if KEYS.contains(&key.as_str()) || is_meant_as_release(&key) || is_misspelt(&key) {
            values.push((key, value.span()));
        } else {
            collect(value.get_ref(), &key, values);
        }
    }
}

fn is_meant_as_release(key: &str) -> bool {
    key.rsplit('.').next() == Some(NAME) || resembles(key, RELEASE)
}

fn is_misspelt(key: &str) -> bool {
    KEYS.iter().any(|known| resembles(key, known)) && Merge::new().value(key).is_none()
}

fn resembles(name: &str, known: &str) -> bool {
    is_near(&canonical(name), &canonical(known))
}

/// Whether a file that cannot be parsed has a word outside its comments.
fn mentions(text: &str, word: &str) -> bool {
    text.lines().filter_map(|line| line.split('#').next()).any(|code| code.contains(word))
}
