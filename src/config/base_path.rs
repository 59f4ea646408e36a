//! The path prefix of a frontend, for ingresses that route several applications by path.

use serde::{Deserialize, Serialize};

/// Empty, or one or more segments such as `/zeebe`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct BasePath(String);

impl BasePath {
    /// Strips the prefix from a path; `None` if the path is outside it.
    pub fn within<'p>(&self, path: &'p str) -> Option<&'p str> {
        let rest = path.strip_prefix(self.0.as_str())?;
        (self.0.is_empty() || rest.starts_with('/')).then_some(rest)
    }
}

impl AsRef<str> for BasePath {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for BasePath {
    type Error = String;

    fn try_from(input: String) -> Result<Self, String> {
        let segments = input.trim().trim_matches('/');
        let allowed = |c: char| c.is_ascii_alphanumeric() || "-._~/".contains(c);
        if !segments.chars().all(allowed) || segments.contains("//") {
            return Err(format!("`{input}` is not a path like `/zeebe`"));
        }
        Ok(Self(if segments.is_empty() { String::new() } else { format!("/{segments}") }))
    }
}

impl From<BasePath> for String {
    fn from(path: BasePath) -> Self {
        path.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(input: &str) -> BasePath {
        input.to_owned().try_into().expect("a path")
    }

    #[test]
    fn only_whole_segments_count() {
        let base = path("zeebe/");
        assert_eq!(base.within("/zeebe/v2/topology"), Some("/v2/topology"));
        assert_eq!(base.within("/zeebe/"), Some("/"));
        for other in ["/", "/zeebe", "/zeebex/v2", "/v2/topology", ""] {
            assert_eq!(base.within(other), None, "{other}");
        }
        assert_eq!(path("/a/b").within("/a/b/c"), Some("/c"));
    }

    #[test]
    fn an_empty_prefix_matches_every_path() {
        for none in ["", "/", " "] {
            assert_eq!(path(none).within("/v2/topology"), Some("/v2/topology"));
        }
        assert!(BasePath::try_from("/a?b".to_owned()).is_err());
    }
}
