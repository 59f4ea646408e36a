//! Finds the Camunda release that a project names in its `config.toml`.
//!
//! That file may also describe a production gateway, or belong to another program. So only
//! [`KEYS`] are taken from it, and only if it names a release.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};

use toml::de::{DeTable, DeValue};

use super::merge::{Merge, RELEASE, join};
use crate::config::Config;
use crate::encoding;
use crate::error::{ConfigError, Source};
use crate::jvm::spelling::{canonical, is_near};
use beegate_model::CamundaVersion;

/// The file that is read, if it exists, when none is named.
pub(super) const DEFAULT_FILE: &str = "config.toml";

/// The release, and the keys that make exceptions to it.
const KEYS: [&str; 3] = [RELEASE, "broker.conditions_in_file_order", "rest.reject_unknown_fields"];
/// The release's key without its table.
const NAME: &str = "camunda_version";

/// The name and text of a file.
type File = (String, String);

/// A project's release, after the environment and the command line.
#[derive(Clone, Debug)]
pub struct ProjectRelease {
    /// The release.
    pub version: CamundaVersion,
    /// What chose it.
    pub source: Source,
    /// The release and its exceptions, as far as they are set, in the form of `--set`.
    pub settings: Vec<(String, String)>,
    /// Why files were skipped that may have been meant to name a release.
    pub skipped: BTreeSet<String>,
}

impl ProjectRelease {
    /// Whether a file in this folder or above it names a release, or is meant to.
    #[must_use]
    pub fn is_named_for(folder: &Path) -> bool {
        !matches!(find(folder, &mut BTreeSet::new()), Ok(None))
    }

    /// Whether both have the same release and exceptions.
    #[must_use]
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
        if let Some((name, text)) = file {
            merge.file(&name, &text)?;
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
        Ok(Self { version, source, settings, skipped: BTreeSet::new() })
    }
}

/// The nearest file that names a release, from the folder of `path` up to its repository's root.
/// The errors of files that may be another program's go to `skipped`.
pub(super) fn find(
    path: &Path,
    skipped: &mut BTreeSet<String>,
) -> Result<Option<File>, ConfigError> {
    let start = if path.is_dir() { path } else { path.parent().unwrap_or(path) };
    let here = resolved(".".into());
    for folder in resolved(here.join(start)).ancestors() {
        let file = folder.strip_prefix(&here).unwrap_or(folder).join(DEFAULT_FILE);
        if file.is_file() || file.is_symlink() {
            match read(&file) {
                Ok(None) => {}
                Err(error) if may_be_foreign(&file) => {
                    skipped.insert(error.to_string());
                }
                found => return found,
            }
        }
        if folder.join(".git").exists() {
            break;
        }
    }
    Ok(None)
}

/// Whether a file with an error is unreadable, or does not look like ours.
fn may_be_foreign(path: &Path) -> bool {
    let Ok(bytes) = std::fs::read(path) else { return true };
    let Ok(table) = toml::from_slice::<toml::Table>(&bytes) else {
        return !mentions(&String::from_utf8_lossy(&bytes), "broker");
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

/// A file with only its [`KEYS`], or `None` if it names no release.
pub(super) fn read(path: &Path) -> Result<Option<File>, ConfigError> {
    let name = path.display().to_string();
    let unreadable = |cause| ConfigError::Unreadable { name: name.clone(), cause };
    let bytes = std::fs::read(path).map_err(|error| unreadable(error.to_string()))?;
    let text = match encoding::decode(&bytes) {
        Ok(text) => text,
        Err(_) if !mentions(&String::from_utf8_lossy(&bytes), NAME) => return Ok(None),
        Err(cause) => return Err(unreadable(cause)),
    };
    let Ok(table) = DeTable::parse(&text) else {
        if mentions(&text, NAME) {
            // This reports the syntax error with its line.
            Merge::new().file(&name, &text)?;
        }
        return Ok(None);
    };
    let mut values = Vec::new();
    collect(&DeValue::Table(table.into_inner()), "", &mut values);
    values.sort_by_key(|(_, span)| span.start);
    let mut kept = String::new();
    for (key, span) in &values {
        let line = text[..span.start].matches('\n').count() + 1;
        if !KEYS.contains(&key.as_str()) {
            let cause = format!("does not choose a release: write `{NAME}` below `[broker]`");
            let at = Source::File { name, line };
            return Err(ConfigError::BadValue { at, key: key.clone(), cause });
        }
        // The value stays on its line, which an error names.
        kept += &"\n".repeat((line - 1).saturating_sub(kept.lines().count()));
        kept += &format!("{key} = {}\n", &text[span.clone()]);
    }
    Ok(values.iter().any(|(key, _)| key == RELEASE).then_some((name, kept)))
}

/// Collects the places of the values of [`KEYS`], and of a release that is misplaced or misspelt.
fn collect(parent: &DeValue<'_>, prefix: &str, values: &mut Vec<(String, Range<usize>)>) {
    if let DeValue::Array(items) = parent {
        items.iter().for_each(|item| collect(item.get_ref(), &format!("{prefix}[]"), values));
    }
    let DeValue::Table(table) = parent else { return };
    for (name, value) in table {
        let key = join(prefix, name.get_ref());
        if KEYS.contains(&key.as_str()) || name.get_ref() == NAME || resembles(&key, RELEASE) {
            values.push((key, value.span()));
        } else {
            collect(value.get_ref(), &key, values);
        }
    }
}

fn resembles(name: &str, known: &str) -> bool {
    is_near(&canonical(name), &canonical(known))
}

/// Whether a file that cannot be parsed has a word outside its comments.
fn mentions(text: &str, word: &str) -> bool {
    text.lines().filter_map(|line| line.split('#').next()).any(|code| code.contains(word))
}
