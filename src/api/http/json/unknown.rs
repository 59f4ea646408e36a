//! The fields of a request body that its endpoint does not have, or not in every release.

use std::borrow::Cow;

use beegate_model::{Key, Release};

/// How many fields of one request are noted, and how many characters of a name. Clients choose both.
const FIELDS_MAX: usize = 8;
const NAME_MAX: usize = 64;

/// An unknown field.
#[derive(Debug)]
pub(in crate::http) struct UnknownField {
    /// Its name, after those of the fields that contain it: `result.deny`.
    pub(in crate::http) path: String,
    /// Whether its value is other than null, false or empty.
    pub(in crate::http) has_value: bool,
    /// Its value, if that can be a key.
    pub(in crate::http) key: Option<Key>,
    /// The fields that its object has.
    known: Vec<&'static str>,
}

impl UnknownField {
    /// The field that the client may have meant.
    pub(in crate::http) fn similar(&self) -> Option<String> {
        beegate_model::text::similar(self.path.rsplit('.').next()?, self.known.iter().copied())
            .map(str::to_owned)
    }
}

/// The unknown fields of a value.
#[derive(Debug, Default)]
pub(in crate::http) struct Unknown {
    pub(in crate::http) fields: Vec<UnknownField>,
    /// The first release and the path of the newest field, which is unknown to older releases.
    pub(in crate::http) newest: Option<(Release, Cow<'static, str>)>,
}

impl Unknown {
    /// Adds a field that is not among the `known` ones. `value` is its JSON.
    pub(in crate::http) fn add(
        &mut self,
        name: &str,
        value: &str,
        known: impl IntoIterator<Item = &'static str>,
    ) {
        self.push(UnknownField {
            path: name.chars().take(NAME_MAX).collect(),
            has_value: !is_empty(value),
            key: value.trim_matches('"').parse().ok().map(Key),
            known: known.into_iter().collect(),
        });
    }

    /// Fields that may be ignored must not crowd out one that is refused.
    fn push(&mut self, field: UnknownField) {
        if self.fields.len() == FIELDS_MAX {
            if !field.has_value {
                return;
            }
            let empty = self.fields.iter().position(|noted| !noted.has_value);
            self.fields.remove(empty.unwrap_or(FIELDS_MAX - 1));
        }
        self.fields.push(field);
    }

    /// Notes a field that came with the release `since`.
    pub(in crate::http) fn add_versioned(&mut self, since: Release, path: Cow<'static, str>) {
        if self.newest.as_ref().is_none_or(|(newest, _)| since > *newest) {
            self.newest = Some((since, path));
        }
    }

    /// Takes over those of a nested value, whose path is `prefix`.
    pub(in crate::http) fn take_from(&mut self, nested: &mut Self, prefix: &str) {
        if let Some((since, path)) = nested.newest.take() {
            let path = if prefix.is_empty() { path } else { format!("{prefix}.{path}").into() };
            self.add_versioned(since, path);
        }
        for mut field in nested.fields.drain(..) {
            if !prefix.is_empty() {
                field.path.insert(0, '.');
                field.path.insert_str(0, prefix);
            }
            self.push(field);
        }
    }
}

fn is_empty(json: &str) -> bool {
    match json.strip_prefix(['[', '{']) {
        Some(rest) => matches!(rest.trim_start(), "]" | "}"),
        None => matches!(json, "null" | "false" | "\"\""),
    }
}
