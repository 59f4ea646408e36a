//! Java's `^`, `$` and `\b` in an outline. Each is written as an assertion of the library, to which
//! [`holds`] gives Java's meaning.

use std::cell::OnceCell;
use std::sync::LazyLock;

use regex_automata::meta::Regex;
use regex_automata::util::look::{Look, LookMatcher};

pub(super) const TERMINATORS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

pub(super) const LINE_START: &str = "(?m:^)";
pub(super) const LINE_END: &str = "(?m:$)";
pub(super) const LAST_LINE_END: &str = "(?mR:$)";
pub(super) const BOUNDARY: &str = r"(?-u:\b)";
pub(super) const NO_BOUNDARY: &str = r"(?-u:\B)";

/// Whether an assertion holds at a position. `word` caches whether a word starts or ends there.
pub(super) fn holds(look: Look, text: &str, at: usize, word: &OnceCell<bool>) -> bool {
    let Some((before, after)) = text.split_at_checked(at) else { return false };
    let is_boundary = || {
        let with_next = &text[..text.ceil_char_boundary(at + 1)];
        ends_in_word(before) != (!after.is_empty() && ends_in_word(with_next))
    };
    let is_at_line = match look {
        Look::StartLF => !after.is_empty() && (before.is_empty() || before.ends_with(TERMINATORS)),
        Look::EndLF => after.is_empty() || after.starts_with(TERMINATORS),
        Look::EndCRLF => after == "\r\n" || after.trim_prefix(TERMINATORS).is_empty(),
        Look::WordAscii => return *word.get_or_init(is_boundary),
        Look::WordAsciiNegate => return !word.get_or_init(is_boundary),
        _ => return LookMatcher::new().matches(look, text.as_bytes(), at),
    };
    is_at_line && !(before.ends_with('\r') && after.starts_with('\n'))
}

/// Java's words consist of `\w`, and of the combining marks after any letter or digit.
fn ends_in_word(text: &str) -> bool {
    static MARKED: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\A[\p{L}\p{Nd}\p{Mn}]\p{Mn}").expect("a valid pattern"));
    let mut chars = text.char_indices().rev();
    match chars.next() {
        Some((_, '\u{300}'..)) => chars.next().is_some_and(|(at, _)| MARKED.is_match(&text[at..])),
        Some((_, last)) => last.is_ascii_alphanumeric() || last == '_',
        None => false,
    }
}
