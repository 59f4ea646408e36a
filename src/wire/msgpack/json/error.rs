//! JSON conversion errors. The messages start like the JVM gateway's, because clients display and
//! parse them.

/// A failed conversion from JSON.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonError {
    /// The input is not valid JSON.
    #[error("Invalid JSON value: {excerpt}\n at line: {line}, column: {column}: {reason}")]
    Syntax {
        /// The input, truncated if it is long.
        excerpt: String,
        /// Line of the offending character, from 1.
        line: usize,
        /// Column of the offending character, from 1, in characters.
        column: usize,
        /// Description of the error.
        reason: &'static str,
    },
    /// An integer outside -2⁶³..2⁶⁴-1.
    #[error("MessagePack cannot serialize BigInteger larger than 2^64-1")]
    IntegerOutOfRange,
    /// The input is not an object.
    #[error(
        "Property 'variables' is invalid: Expected document to be a root level object, but was \
         '{found}'"
    )]
    NotAnObject {
        /// The actual type: `ARRAY`, `INTEGER`, `FLOAT`, `STRING` or `BOOLEAN`.
        found: &'static str,
    },
    /// The input exceeds the nesting limit.
    #[error("Invalid JSON value: nesting deeper than {limit} levels")]
    TooDeep {
        /// The limit.
        limit: usize,
    },
    /// The input exceeds the size limit.
    #[error("Invalid JSON value: text longer than {limit} bytes")]
    TooLong {
        /// The limit.
        limit: usize,
    },
}

/// Maximum length of the input quoted in an error message, in bytes. Messages are sent in headers.
const EXCERPT: usize = 1024;

impl JsonError {
    /// A syntax error at byte `at` of `text`.
    pub(super) fn syntax(text: &str, at: usize, reason: &'static str) -> Self {
        let at = text.floor_char_boundary(at);
        let before = &text[..at];
        let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
        let end = text.floor_char_boundary(EXCERPT);
        let mut excerpt = text[..end].to_owned();
        if end < text.len() {
            excerpt.push('…');
        }
        Self::Syntax {
            excerpt,
            line: before.bytes().filter(|byte| *byte == b'\n').count() + 1,
            column: before[line_start..].chars().count() + 1,
            reason,
        }
    }
}
