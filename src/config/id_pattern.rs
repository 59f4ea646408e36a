//! The pattern that ids of users, groups, roles and similar entities must match.

use regex_lite::Regex;
use serde::{Deserialize, Serialize};

/// A regular expression that must match a whole id.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct IdPattern {
    source: String,
    anchored: Regex,
}

impl IdPattern {
    /// Whether the whole id matches.
    pub fn matches(&self, id: &str) -> bool {
        self.anchored.is_match(id)
    }
}

impl AsRef<str> for IdPattern {
    fn as_ref(&self) -> &str {
        &self.source
    }
}

impl PartialEq for IdPattern {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl TryFrom<String> for IdPattern {
    type Error = String;

    fn try_from(source: String) -> Result<Self, String> {
        match Regex::new(&format!("^(?:{source})$")) {
            Ok(anchored) => Ok(Self { source, anchored }),
            Err(error) => Err(format!("`{source}` is not a supported regular expression: {error}")),
        }
    }
}

impl From<IdPattern> for String {
    fn from(pattern: IdPattern) -> Self {
        pattern.source
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_id_must_match() {
        let pattern = IdPattern::try_from("a+|b".to_owned()).expect("valid");
        assert!(pattern.matches("aa") && pattern.matches("b"));
        assert!(!pattern.matches("ab") && !pattern.matches("a\n"));
        assert!(IdPattern::try_from("[a".to_owned()).unwrap_err().starts_with("`[a` is not"));
    }
}
