//! A set of settings with one precedence, which Spring calls a property source: the variables, a
//! JVM's options, or one document of a file.

use std::collections::BTreeMap;

use super::names::{self, JvmName};
use super::spelling::{canonical, same};
use crate::error::{ConfigError, Source};
use crate::secret::printable;

/// One option with its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Setting {
    pub(crate) at: Source,
    pub(crate) name: String,
    pub(crate) text: String,
}

impl Setting {
    /// The elements of a comma-separated list.
    pub(super) fn items(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.text.split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    /// Its value, as a message may quote it. Only that of a key may be quoted: any other could be
    /// another program's secret, in any syntax.
    pub(crate) fn printable(&self) -> Option<String> {
        names::key_of(&self.name).map(|key| printable(key, &self.text))
    }

    pub(super) fn refuse(&self, why: &str) -> ConfigError {
        let value = self.printable().map_or_default(|text| format!("= `{text}` "));
        let cause = format!("{value}cannot be honoured: {why}");
        ConfigError::BadValue { at: self.at.clone(), key: self.name.clone(), cause }
    }
}

/// Where a document comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    Variables,
    /// `-Dname=value` or `SPRING_APPLICATION_JSON`.
    Options,
    #[default]
    File,
}

#[derive(Debug, Default)]
pub(crate) struct Document {
    pub(crate) kind: Kind,
    pub(crate) settings: Vec<Setting>,
}

impl Document {
    /// Joins the elements of each list into one setting, because a list replaces that of another
    /// document as a whole.
    pub(crate) fn new(kind: Kind, given: impl IntoIterator<Item = Setting>) -> Self {
        let mut document = Self { kind, settings: Vec::new() };
        let mut lists = BTreeMap::<String, BTreeMap<usize, Setting>>::new();
        for setting in given {
            match element(kind, &setting.name) {
                Some((name, index)) => {
                    let list = lists.entry(canonical(name)).or_default();
                    list.insert(index, Setting { name: name.to_owned(), ..setting });
                }
                None => document.settings.push(setting),
            }
        }
        for elements in lists.into_values() {
            let joined = elements
                .into_values()
                .reduce(|list, next| Setting { text: list.text + "," + &next.text, ..list });
            let joined = joined.filter(|list| document.get(&list.name).is_none());
            document.settings.extend(joined);
        }
        document
    }

    /// A setting in any spelling.
    pub(crate) fn get(&self, name: &str) -> Option<&Setting> {
        self.settings.iter().rfind(|setting| same(&setting.name, name))
    }
}

/// The list and the index in a name such as `list[0]` or `LIST_0`.
fn element(kind: Kind, name: &str) -> Option<(&str, usize)> {
    let (list, index) = name.trim_end_matches([']', '_']).rsplit_once(['[', '_', '.'])?;
    let index = index.parse().ok()?;
    // Many other variables end in a number.
    let is_list = kind != Kind::Variables
        || canonical(name).starts_with("spring")
        || matches!(names::jvm(name), Some(JvmName::Item(_)));
    is_list.then_some((list, index))
}
