//! Searches with `fancy-regex`, charged to the budget.
//!
//! The library does not report how much a search backtracked. So a search is tried with a growing
//! limit, and every attempt is charged its full limit. Once a pattern's attempts have cost more
//! than compiling its [`Outline`] usually does, that goes first.

use std::cell::{Cell, OnceCell, RefCell};

use fancy_regex::{Error, Regex, RegexBuilder, RuntimeError};

use super::outline::{Match, Outline};
use super::translate::Translated;
use crate::error::FeelError;
use crate::model::budget::Budget;

/// The backtracks of the first attempt. Each further one has four times as many.
const FIRST_LIMIT: usize = 16;
const ATTEMPTS: usize = 11;
/// The steps of all attempts from which it is worth compiling the outline.
const OUTLINE_FROM_STEPS: usize = 16_384;
/// Maximum size of a compiled part of a pattern, in bytes.
const MAX_COMPILED: usize = 1024 * 1024;
/// Steps charged for compiling one byte of a translated pattern.
const STEPS_PER_BYTE: usize = 4;
/// Steps charged for compiling a class such as `\p{L}`, which has hundreds of ranges.
const UNICODE_CLASS_STEPS: usize = 500;
/// Characters that are tested in the time of one step.
const CHARACTERS_PER_STEP: usize = 64;
/// Bytes that a back-reference compares in the time of one step, exactly and ignoring case.
const COMPARED_BYTES_PER_STEP: usize = 16_384;
const FOLDED_BYTES_PER_STEP: usize = 1_024;

/// What a search must tell.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Wanted {
    /// The first match, with its groups.
    First,
    /// Only whether there is a match.
    Any,
}

/// A translated pattern, which is compiled for each attempt on first use.
pub(crate) struct Backtracker {
    pub(super) translated: Translated,
    compiled: [OnceCell<Regex>; ATTEMPTS],
    outline: OnceCell<Option<RefCell<Outline>>>,
    /// The steps of the attempts so far, in all searches.
    spent: Cell<usize>,
}

impl Backtracker {
    pub(super) fn new(translated: Translated) -> Backtracker {
        let (compiled, outline, spent) = Default::default();
        Backtracker { translated, compiled, outline, spent }
    }

    fn regex(&self, attempt: usize, budget: &mut Budget) -> Result<&Regex, FeelError> {
        if let Some(regex) = self.compiled[attempt].get() {
            return Ok(regex);
        }
        let Translated { pattern, fold, length, .. } = &self.translated;
        budget.steps(compile_steps(pattern))?;
        budget.steps(*length)?;
        let regex = RegexBuilder::new(pattern)
            .optimize(false)
            .backref_fold(*fold)
            .delegate_size_limit(MAX_COMPILED)
            .backtrack_limit(limit(attempt))
            .build()
            .map_err(|error| FeelError::Unsupported {
                what: format!("this regular expression ({error})"),
            })?;
        Ok(self.compiled[attempt].get_or_init(|| regex))
    }

    fn outline(&self, budget: &mut Budget) -> Result<Option<&RefCell<Outline>>, FeelError> {
        if let Some(outline) = self.outline.get() {
            return Ok(outline.as_ref());
        }
        budget.steps(compile_steps(&self.translated.outline))?;
        let outline =
            Outline::new(&self.translated.outline, self.translated.groups as usize, budget)?;
        Ok(self.outline.get_or_init(|| outline.map(RefCell::new)).as_ref())
    }

    /// The steps that the work between two backtracks can take.
    fn steps_per_backtrack(&self, text: &str) -> usize {
        let Translated { length, references, fold, .. } = &self.translated;
        let compared = if fold.is_some() { FOLDED_BYTES_PER_STEP } else { COMPARED_BYTES_PER_STEP };
        1 + length / CHARACTERS_PER_STEP + references * text.len() / compared
    }

    /// Returns a match at or after `from`.
    pub(super) fn find(
        &self,
        text: &str,
        mut from: usize,
        wanted: Wanted,
        budget: &mut Budget,
    ) -> Result<Option<Match>, FeelError> {
        let mut is_narrowed = false;
        for attempt in 0..ATTEMPTS {
            let steps = limit(attempt).saturating_mul(self.steps_per_backtrack(text));
            self.spent.update(|spent| spent.saturating_add(steps));
            if !is_narrowed
                && self.spent.get() >= OUTLINE_FROM_STEPS
                && let Some(outline) = self.outline(budget)?
            {
                let mut outline = outline.borrow_mut();
                let is_exact = !self.translated.is_outline_wider;
                if is_exact && (wanted == Wanted::Any || !outline.repeats_nothing) {
                    return outline.find(text, from, budget);
                }
                let Some(start) = outline.earliest_start(text, from, budget)? else {
                    return Ok(None);
                };
                from = start;
                is_narrowed = true;
            }
            budget.steps(steps)?;
            let found = match self.regex(attempt, budget)?.captures_from_pos(text, from) {
                Ok(found) => found,
                Err(Error::RuntimeError(RuntimeError::StackOverflow)) => {
                    let what = "a match with this many repetitions".to_owned();
                    return Err(FeelError::Unsupported { what });
                }
                // Otherwise, a search fails only by reaching the limit.
                Err(_) => continue,
            };
            return Ok(found.map(|groups| {
                let mut spans = groups.iter().map(|group| group.map_or(0..0, |it| it.range()));
                Match { span: spans.next().unwrap_or_default(), groups: spans.collect() }
            }));
        }
        let what = "a search that backtracks this much".to_owned();
        Err(FeelError::Unsupported { what })
    }
}

fn compile_steps(pattern: &str) -> usize {
    pattern.len() * STEPS_PER_BYTE + pattern.matches(r"\p").count() * UNICODE_CLASS_STEPS
}

fn limit(attempt: usize) -> usize {
    FIRST_LIMIT << (2 * attempt)
}
