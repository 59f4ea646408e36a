//! Spring's `${name:default}` placeholders.

use super::document::{Document, Kind, Setting};
use crate::error::ConfigError;

/// How many placeholders one value may expand, which also ends circular references.
const EXPANSIONS_MAX: usize = 256;
/// Prefixes of the properties that a JVM provides. Taking the default would give another value.
const OF_THE_JVM: [&str; 4] = ["random.", "java.", "os.", "user."];

/// Replaces the placeholders in a setting. `documents` are in order of falling precedence.
///
/// # Errors
/// A placeholder has no value.
pub(crate) fn resolve(setting: &Setting, documents: &[&Document]) -> Result<Setting, ConfigError> {
    let text = Resolver { documents, expansions: 0 }.text(&setting.text);
    Ok(Setting { text: text.map_err(|why| setting.refuse(&why))?, ..setting.clone() })
}

struct Resolver<'d> {
    documents: &'d [&'d Document],
    expansions: usize,
}

impl Resolver<'_> {
    fn text(&mut self, mut rest: &str) -> Result<String, String> {
        let mut resolved = String::new();
        while let Some((before, after)) = rest.split_once("${") {
            if before.ends_with('\\') {
                return Err("escaped placeholders are not supported".to_owned());
            }
            let (inner, after) =
                split_outside_braces(after, '}').ok_or("a placeholder lacks its `}`")?;
            resolved = resolved + before + &self.placeholder(inner)?;
            rest = after;
        }
        Ok(resolved + rest)
    }

    fn placeholder(&mut self, inner: &str) -> Result<String, String> {
        self.expansions += 1;
        if self.expansions > EXPANSIONS_MAX {
            return Err("its placeholders are circular, or too many".to_owned());
        }
        let (name, default) = split_outside_braces(inner, ':').unzip();
        let name = self.text(name.unwrap_or(inner))?;
        let found = self.documents.iter().find_map(|document| find(document, &name));
        let is_unsupported =
            name.contains('[') || OF_THE_JVM.iter().any(|prefix| name.starts_with(prefix));
        match (found, default) {
            (Some(setting), _) => self.text(&setting.text),
            _ if is_unsupported => Err(format!("the placeholder `{name}` is not supported")),
            (None, Some(default)) => self.text(default),
            (None, None) => Err(format!("the placeholder `{name}` has no value; set it")),
        }
    }
}

fn split_outside_braces(text: &str, separator: char) -> Option<(&str, &str)> {
    let mut depth = 0_usize;
    for (at, character) in text.char_indices() {
        match character {
            _ if character == separator && depth == 0 => {
                return Some((&text[..at], &text[at + 1..]));
            }
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

/// Only a name in lower case with dashes finds other spellings. So `server.port: ${SERVER_PORT:1}`
/// does not refer to itself.
fn find<'d>(document: &'d Document, name: &str) -> Option<&'d Setting> {
    let is_relaxed = !name.contains(|c: char| c.is_ascii_uppercase() || c == '_');
    let uniform = |name: &str| name.replace(['-', '_'], "").to_ascii_lowercase();
    let variable = name.replace(['.', '-'], "_");
    let is_spelling = |other: &str| match (document.kind, is_relaxed) {
        (Kind::Variables, true) => {
            other.eq_ignore_ascii_case(&variable)
                || uniform(&other.replace('_', ".")) == uniform(name)
        }
        (Kind::Variables, false) => other == variable || other == variable.to_ascii_uppercase(),
        (_, true) => uniform(other) == uniform(name),
        (_, false) => false,
    };
    let exact = document.settings.iter().rfind(|setting| setting.name == name);
    exact.or_else(|| document.settings.iter().find(|setting| is_spelling(&setting.name)))
}
