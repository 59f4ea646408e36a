//! The paths in the tables of routes.

/// A route's path. Where it has `{` or `…`, its variable begins.
#[derive(Clone, Copy, Debug)]
pub(super) enum Pattern {
    /// It has no variable.
    Exact(&'static str),
    /// The variable is one segment as it was sent, and may be empty.
    Segment(&'static str),
    /// The variable is the rest of the path as it was sent, and may be empty.
    Rest(&'static str),
    /// The variable is one segment, percent-decoded. It does not match if it is empty or not UTF-8.
    DecodedSegment(&'static str),
    /// Like [`Self::DecodedSegment`], but the variable is the rest of the path.
    DecodedRest(&'static str),
}

impl Pattern {
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Exact(text)
            | Self::Segment(text)
            | Self::Rest(text)
            | Self::DecodedSegment(text)
            | Self::DecodedRest(text) => text,
        }
    }

    /// The value of the variable, if the path matches. It is empty if there is no variable.
    pub(super) fn variable(self, path: &str) -> Option<String> {
        let prefix = self.text().split(['{', '…']).next()?;
        let rest = path.strip_prefix(prefix)?;
        match self {
            Self::Exact(_) if !rest.is_empty() => None,
            Self::Segment(_) | Self::DecodedSegment(_) if rest.contains('/') => None,
            Self::Exact(_) | Self::Segment(_) | Self::Rest(_) => Some(rest.to_owned()),
            Self::DecodedSegment(_) | Self::DecodedRest(_) => decoded(rest),
        }
    }
}

/// Percent-decodes a part of a path; `None` if it is empty or not UTF-8.
pub(super) fn decoded(segment: &str) -> Option<String> {
    let name = percent_encoding::percent_decode_str(segment).decode_utf8().ok()?;
    (!name.is_empty()).then(|| name.into_owned())
}

#[cfg(test)]
mod tests {
    use super::Pattern::{DecodedRest, DecodedSegment, Exact, Rest, Segment};
    use super::*;

    #[test]
    fn names_are_percent_decoded() {
        let name = decoded("leader-connection%5Bpartition=3%5d");
        assert_eq!(name.as_deref(), Some("leader-connection[partition=3]"));
        for invalid in ["", "%ff"] {
            assert_eq!(decoded(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn each_kind_of_pattern_takes_its_own_variables() {
        let paths = ["/a", "/a/", "/a/b%20", "/a/b/c", "/a/%ff"];
        for (pattern, expected) in [
            (Exact("/a"), [Some(""), None, None, None, None]),
            (Segment("/a/{b}"), [None, Some(""), Some("b%20"), None, Some("%ff")]),
            (Rest("/a/…"), [None, Some(""), Some("b%20"), Some("b/c"), Some("%ff")]),
            (DecodedSegment("/a/{b}"), [None, None, Some("b "), None, None]),
            (DecodedRest("/a/{b}"), [None, None, Some("b "), Some("b/c"), None]),
        ] {
            for (path, expected) in paths.into_iter().zip(expected) {
                assert_eq!(pattern.variable(path).as_deref(), expected, "{pattern:?}: {path}");
            }
        }
    }
}
