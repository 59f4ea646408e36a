//! Path normalisation. Prefixes are matched against the normalised path, and that same path is sent
//! upstream, so the gateway and the cluster cannot disagree about what a request addresses.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// How many layers of percent-encoding are inspected. Anything deeper is rejected.
const DECODING_DEPTH: usize = 3;

/// Resolves dot segments, merges slashes and decodes segments that need no encoding. `;` and `\` are
/// encoded, because servlet containers give them a meaning.
///
/// Returns `None` for a path that climbs above the root or hides a dot segment.
pub(super) fn normalise(path: &str) -> Option<String> {
    if is_plain(path) {
        return Some(path.to_owned());
    }
    let mut segments = Vec::new();
    for raw in path.strip_prefix('/')?.split('/') {
        let decoded = percent_decode_str(raw).decode_utf8_lossy();
        match decoded.as_ref() {
            "" | "." => {}
            ".." => drop(segments.pop()?),
            plain if plain.chars().all(is_unreserved) => segments.push(decoded),
            other if is_ambiguous(other, DECODING_DEPTH) => return None,
            _ => segments.push(Cow::Owned(raw.replace(';', "%3B").replace('\\', "%5C"))),
        }
    }
    if path.ends_with('/') {
        segments.push(Cow::Borrowed(""));
    }
    Some(["/", &segments.join("/")].concat())
}

/// Whether `path` is `prefix` or lies below it.
pub(super) fn is_under(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Whether a path is normal at first sight, as nearly all are.
fn is_plain(path: &str) -> bool {
    let is_plain = |segment: &[u8]| {
        !matches!(segment, b"" | b"." | b"..")
            && segment.iter().all(|it| is_unreserved((*it).into()))
    };
    let rest = path.as_bytes().strip_prefix(b"/");
    rest.is_some_and(|rest| rest.split(|byte| *byte == b'/').all(is_plain))
}

fn is_unreserved(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '~')
}

/// Whether a server that decodes the segment again, or splits it, could find a dot segment in it.
/// An encoded slash alone is legitimate: group ids such as `/sales` contain one.
fn is_ambiguous(segment: &str, depth: usize) -> bool {
    let has_dots = segment.split(['/', '\\', ';']).any(|part| matches!(part.trim(), "." | ".."));
    if has_dots || segment.contains(char::is_control) {
        return true;
    }
    let decoded = percent_decode_str(segment).decode_utf8_lossy();
    decoded != segment && (depth == 0 || is_ambiguous(&decoded, depth - 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_spellings_have_one_form() {
        for (given, expected) in [
            ("/", "/"),
            ("/v2/users/a.b", "/v2/users/a.b"),
            ("/v2/users/.", "/v2/users"),
            ("//v2///users/./a", "/v2/users/a"),
            ("/v2/../actuator", "/actuator"),
            ("/v2/%2e%2E/actuator/", "/actuator/"),
            ("/%762/%75sers", "/v2/users"),
            ("/v2/groups/%2Fsales/users", "/v2/groups/%2Fsales/users"),
            ("/v2/users/a%40b.example", "/v2/users/a%40b.example"),
            ("/v2/users/100%25", "/v2/users/100%25"),
            ("/v2;x/a\\b", "/v2%3Bx/a%5Cb"),
        ] {
            assert_eq!(normalise(given).as_deref(), Some(expected), "{given}");
        }
    }

    #[test]
    fn hidden_dot_segments_are_rejected() {
        for path in [
            "*",
            "/..",
            "/v2/../..",
            "/v2/..;/actuator",
            "/v2/..%2Factuator",
            "/v2/a%2F..%2F..%2Factuator",
            "/v2/..%5Cactuator",
            "/v2/%252e%252e/actuator",
            "/v2/%25252525252e",
            "/v2/..%00/actuator",
        ] {
            assert_eq!(normalise(path), None, "{path}");
        }
    }

    #[test]
    fn prefixes_match_whole_segments() {
        assert!(is_under("/mcp", "/mcp") && is_under("/mcp/cluster", "/mcp"));
        assert!(!is_under("/mcpx", "/mcp") && !is_under("/mcp%2Fx", "/mcp"));
    }
}
