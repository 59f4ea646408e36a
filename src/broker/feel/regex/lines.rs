//! Java's meaning of `.`, `^` and `$`. It has five line terminators where the libraries have one,
//! and `$` also matches before a final one.

use regex_automata::util::look::{Look, LookMatcher};

use super::syntax::{TERMINATORS, token_len};

/// How an engine spells the anchors. `T` stands for the [`TERMINATORS`].
pub(super) struct Anchors {
    line_start: &'static str,
    line_end: &'static str,
    last_line_end: &'static str,
}

/// For the automaton, which leaves them to [`matches()`].
pub(super) const MARKERS: Anchors =
    Anchors { line_start: "^", line_end: "$", last_line_end: "(?mR:$)" };

/// For the backtracker.
pub(super) const LOOK_AROUND: Anchors = Anchors {
    line_start: r"(?:(?<![^T])(?!\z|(?<=\r)\n))",
    line_end: r"(?:(?![^T])(?!(?<=\r)\n))",
    last_line_end: r"(?:(?=(?:\r\n|[T])?\z)(?!(?<=\r)\n))",
};

/// Replaces the three operators by the flags that apply to each. Returns `None` for invalid syntax.
pub(super) fn translate(mut pattern: &str, flags: &str, anchors: &Anchors) -> Option<String> {
    let mut flags = String::from_iter("smx".chars().filter(|flag| flags.contains(*flag)));
    let (mut out, mut outer) = (String::new(), Vec::new());
    while !pattern.is_empty() {
        let token;
        (token, pattern) = pattern.split_at_checked(token_len(pattern, flags.contains('x'))?)?;
        if token == ")" {
            flags = outer.pop()?;
        } else if token.starts_with('(') && !token.ends_with(')') {
            outer.push(flags.clone());
        }
        if let Some(set) = token.strip_prefix("(?").and_then(|it| it.strip_suffix([':', ')'])) {
            let (on, off) = set.split_once('-').unwrap_or((set, ""));
            flags = (flags + on).replace(|flag| off.contains(flag), "");
        }
        let replacement = match token {
            "." if !flags.contains('s') => Some("[^T]"),
            "^" if flags.contains('m') => Some(anchors.line_start),
            "$" if flags.contains('m') => Some(anchors.line_end),
            "$" => Some(anchors.last_line_end),
            _ => None,
        };
        // With the flag `d`, only a line feed ends a line.
        match replacement.filter(|_| !flags.contains('d')) {
            Some(replacement) => out.push_str(&replacement.replace('T', TERMINATORS)),
            None => out.push_str(token),
        }
    }
    Some(out)
}

/// Whether an assertion of the automaton holds at a position.
pub(super) fn matches(look: Look, text: &str, at: usize) -> bool {
    const ENDS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];
    let Some((before, after)) = text.split_at_checked(at) else { return false };
    let holds = match look {
        Look::StartLF => !after.is_empty() && (before.is_empty() || before.ends_with(ENDS)),
        Look::EndLF => after.is_empty() || after.starts_with(ENDS),
        Look::EndCRLF => after == "\r\n" || after.strip_prefix(ENDS).unwrap_or(after).is_empty(),
        _ => return LookMatcher::new().matches(look, text.as_bytes(), at),
    };
    holds && !(before.ends_with('\r') && after.starts_with('\n'))
}
