//! Patterns with look-around, back-references or atomic groups, matched by `fancy-regex`.
//!
//! Such a search can take exponential time, so it is charged to the budget. The library limits
//! only backtracking: a loop that succeeds is free, and `(?=.*x)` runs one at every position. So
//! [`metered`] makes each loop iteration backtrack once, and the limit then bounds all work.

use std::cell::OnceCell;

use fancy_regex::{Regex, RegexBuilder};

use super::captures::Captures;
use super::lines;
use super::syntax::{MAX_COMPILED, compile_steps, may_ignore_case, token_len};
use crate::error::FeelError;
use crate::model::budget::Budget;

/// The library does not report how much a search backtracked. So a search is tried with each of
/// these limits in turn, and every attempt is charged its full limit. The last exceeds any budget.
const LIMITS: [usize; 10] = [8, 32, 128, 512, 2_048, 8_192, 32_768, 131_072, 524_288, usize::MAX];
/// Steps charged for one byte of a pattern, whose parts the library compiles one by one.
const STEPS_PER_BYTE: usize = 16;
/// A case-insensitive back-reference can compare much of the input after every backtrack, so each
/// backtrack then costs another step per this many bytes of input.
const FOLDED_BYTES_PER_STEP: usize = 2_048;
/// Matches the empty string, after backtracking once.
const TICK: &str = "(?:(?!)|)";

/// A pattern for the backtracking engine.
pub(super) struct Backtracker {
    pattern: String,
    flags: String,
    /// Whether the pattern may have a case-insensitive back-reference.
    folds_references: bool,
    /// The pattern compiled with each of the [`LIMITS`], on first use.
    compiled: [OnceCell<Option<Regex>>; LIMITS.len()],
}

impl Backtracker {
    /// Compiles a translated pattern. Returns `None` if it is invalid.
    pub fn new(
        pattern: &str,
        flags: &str,
        budget: &mut Budget,
    ) -> Result<Option<Backtracker>, FeelError> {
        let pattern = lines::translate(pattern, flags, &lines::LOOK_AROUND);
        let Some(pattern) = pattern.and_then(|it| metered(&it, flags.contains('x'))) else {
            return Ok(None);
        };
        let has_reference = |rest: &str| rest.starts_with(|c| matches!(c, '1'..='9' | 'k'));
        let folds_references =
            pattern.split('\\').skip(1).any(has_reference) && may_ignore_case(&pattern, flags);
        let (flags, compiled) = (flags.to_owned(), Default::default());
        let this = Backtracker { pattern, flags, folds_references, compiled };
        budget.steps(this.size())?;
        Ok(this.regex(0).is_some().then_some(this))
    }

    /// The cost of compiling the pattern, in steps.
    fn size(&self) -> usize {
        self.pattern.len() * STEPS_PER_BYTE + compile_steps(&self.pattern, &self.flags)
    }

    fn regex(&self, attempt: usize) -> Option<&Regex> {
        let compile = || {
            RegexBuilder::new(&self.pattern)
                .case_insensitive(self.flags.contains('i'))
                .dot_matches_new_line(self.flags.contains('s'))
                .multi_line(self.flags.contains('m'))
                .delegate_size_limit(MAX_COMPILED)
                .backtrack_limit(LIMITS[attempt])
                .build()
        };
        self.compiled[attempt].get_or_init(|| compile().ok()).as_ref()
    }

    /// Returns the first match at or after `from`.
    pub fn find(
        &self,
        text: &str,
        from: usize,
        budget: &mut Budget,
    ) -> Result<Option<Captures>, FeelError> {
        let cost = 1 + if self.folds_references { text.len() / FOLDED_BYTES_PER_STEP } else { 0 };
        for (attempt, limit) in LIMITS.into_iter().enumerate() {
            budget.steps(limit.saturating_mul(cost))?;
            if self.compiled[attempt].get().is_none() {
                budget.steps(self.size())?;
            }
            // A search fails only by reaching the limit.
            if let Some(Ok(found)) = self.regex(attempt).map(|r| r.captures_from_pos(text, from)) {
                return Ok(found.map(|groups| {
                    let bounds = |group: Option<fancy_regex::Match<'_>>| {
                        [group.map(|group| group.start()), group.map(|group| group.end())]
                    };
                    Captures(groups.iter().flat_map(bounds).collect())
                }));
            }
        }
        Err(FeelError::Failed("The regular expression is too complex".to_owned()))
    }
}

/// The state that a group restores when it closes.
#[derive(Clone, Copy)]
struct Mode {
    /// The flag `x`: whitespace and comments are ignored.
    extended: bool,
    in_look_behind: bool,
}

/// Adds a [`TICK`] to the start of the pattern and to the body of every loop. Returns `None` for
/// syntax that the library supports and Java does not, such as recursion.
fn metered(pattern: &str, extended: bool) -> Option<String> {
    let (mut out, mut rest) = (TICK.to_owned(), pattern);
    let (mut mode, mut groups) = (Mode { extended, in_look_behind: false }, Vec::new());
    // The offset in `out` of the item that a quantifier would repeat.
    let mut atom = None;
    while !rest.is_empty() {
        let (token, after) = rest.split_at_checked(token_len(rest, mode.extended)?)?;
        rest = after;
        match token.as_bytes() {
            [b'#' | b' ' | b'\t'..=b'\r', ..] if mode.extended => continue,
            [b'\\', b'g' | b'K'] => return None,
            [b'(', ..] => {
                if !token.ends_with(')') {
                    groups.push((out.len(), mode));
                }
                atom = None;
                out.push_str(&open_group(token, &mut mode)?);
                continue;
            }
            [b')'] => {
                let start;
                (start, mode) = groups.pop()?;
                atom = Some(start);
            }
            [b'*' | b'+' | b'{', ..] => match atom.take() {
                // As in Java, a look-behind must have a maximum length.
                Some(_) if mode.in_look_behind && (token.len() == 1 || token.ends_with(",}")) => {
                    return None;
                }
                Some(start) if !mode.in_look_behind => {
                    out.insert_str(start, &format!("(?:{TICK}"));
                    out.push(')');
                }
                None if token != "+" => return None,
                _ => {}
            },
            [b'?' | b'|'] => atom = None,
            _ => atom = Some(out.len()),
        }
        out.push_str(token);
    }
    Some(out)
}

/// Applies a token such as `(?<=` or `(?i)` to `mode`, and returns it in the library's syntax.
fn open_group(token: &str, mode: &mut Mode) -> Option<String> {
    match token {
        "(?<=" | "(?<!" => mode.in_look_behind = true,
        "(?=" | "(?!" => mode.in_look_behind = false,
        _ if token.ends_with([':', ')']) => {
            let (flags, end) = token[2..].split_at(token.len() - 3);
            if !flags.chars().all(|flag| "ismxuUd-".contains(flag)) {
                return None;
            }
            if let Some(at) = flags.find('x') {
                mode.extended = !flags[..at].contains('-');
            }
            // Java's flags `u`, `U` and `d` have no effect here.
            let flags = flags.replace(['x', 'u', 'U', 'd'], "");
            return Some(match (flags.trim_end_matches('-'), end) {
                ("", ")") => String::new(),
                (flags, end) => format!("(?{flags}{end}"),
            });
        }
        _ if token.starts_with("(?") && !token.starts_with("(?<") && token != "(?>" => return None,
        _ => {}
    }
    Some(token.to_owned())
}
