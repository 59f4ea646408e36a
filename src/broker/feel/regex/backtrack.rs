//! Searches with `fancy-regex`, charged to the budget.
//!
//! The library does not report how much a search backtracked. So a search is tried with a growing
//! limit, and every attempt is charged its full limit. Once a pattern's attempts have cost more
//! than compiling its [`Outline`] usually does, the two race, because either can be far cheaper: the
//! outline of `.{1000}` keeps a thousand paths open. The outline is charged as it goes on, and those
//! steps also pay for the attempts. So a search costs what the cheaper way does, and its work is at
//! most three times that.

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

/// What a search must return.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Wanted {
    /// The first match, with its groups.
    First,
    /// Only whether there is a match.
    Any,
}

/// The result of a search.
type Found = Result<Option<Match>, FeelError>;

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

    /// The steps of an attempt, from the work that can lie between two backtracks.
    fn steps(&self, attempt: usize, text: &str) -> usize {
        let Translated { length, references, fold, .. } = &self.translated;
        let compared = if fold.is_some() { FOLDED_BYTES_PER_STEP } else { COMPARED_BYTES_PER_STEP };
        let each = 1 + length / CHARACTERS_PER_STEP + references * text.len() / compared;
        limit(attempt).saturating_mul(each)
    }

    /// Returns a match at or after `from`.
    pub(super) fn find(
        &self,
        text: &str,
        from: usize,
        wanted: Wanted,
        budget: &mut Budget,
    ) -> Found {
        for attempt in 0..ATTEMPTS {
            let steps = self.steps(attempt, text);
            self.spent.update(|spent| spent.saturating_add(steps));
            if self.spent.get() >= OUTLINE_FROM_STEPS
                && let Some(outline) = self.outline(budget)?
            {
                return self.race(&mut outline.borrow_mut(), attempt, text, from, wanted, budget);
            }
            budget.steps(steps)?;
            if let Some(found) = self.attempt(attempt, text, from, budget) {
                return found;
            }
        }
        Err(too_much())
    }

    /// Searches the outline, and makes the `next` attempt whenever that has paid for it.
    fn race(
        &self,
        outline: &mut Outline,
        mut next: usize,
        text: &str,
        from: usize,
        wanted: Wanted,
        budget: &mut Budget,
    ) -> Found {
        let mut paid = 0;
        let mut used = 0;
        let mut meter = |steps| -> Result<(), Found> {
            budget.steps(steps).map_err(Err)?;
            paid += steps;
            if next < ATTEMPTS && paid - used >= self.steps(next, text) {
                used += self.steps(next, text);
                next = match self.attempt(next, text, from, budget) {
                    None => next + 1,
                    // The outline may handle what the library cannot.
                    Some(Err(FeelError::Unsupported { .. })) => ATTEMPTS,
                    Some(found) => return Err(found),
                };
            }
            Ok(())
        };
        let is_exact = !self.translated.is_outline_wider;
        if is_exact && (wanted == Wanted::Any || !outline.repeats_nothing) {
            return outline.find(text, from, &mut meter).or_else(|found| found);
        }
        let start = match outline.earliest_start(text, from, &mut meter) {
            Ok(Some(start)) => start,
            Ok(None) => return Ok(None),
            Err(found) => return found,
        };
        // The outline may have ruled out nothing, and must then not add to the cost.
        for attempt in 0..ATTEMPTS {
            let steps = self.steps(attempt, text);
            budget.steps(steps.saturating_sub(paid))?;
            paid = paid.saturating_sub(steps);
            if let Some(found) = self.attempt(attempt, text, start, budget) {
                return found;
            }
        }
        Err(too_much())
    }

    /// Returns `None` if the search reaches the attempt's limit. The caller charges its steps.
    fn attempt(
        &self,
        attempt: usize,
        text: &str,
        from: usize,
        budget: &mut Budget,
    ) -> Option<Found> {
        let regex = match self.regex(attempt, budget) {
            Ok(regex) => regex,
            Err(error) => return Some(Err(error)),
        };
        match regex.captures_from_pos(text, from) {
            Ok(found) => Some(Ok(found.map(|groups| {
                let mut spans = groups.iter().map(|group| group.map_or(0..0, |it| it.range()));
                Match { span: spans.next().unwrap_or_default(), groups: spans.collect() }
            }))),
            Err(Error::RuntimeError(RuntimeError::StackOverflow)) => {
                let what = "a match with this many repetitions".to_owned();
                Some(Err(FeelError::Unsupported { what }))
            }
            // Otherwise, a search fails only by reaching the limit.
            Err(_) => None,
        }
    }
}

fn too_much() -> FeelError {
    FeelError::Unsupported { what: "a search that backtracks this much".to_owned() }
}

fn compile_steps(pattern: &str) -> usize {
    pattern.len() * STEPS_PER_BYTE + pattern.matches(r"\p").count() * UNICODE_CLASS_STEPS
}

fn limit(attempt: usize) -> usize {
    FIRST_LIMIT << (2 * attempt)
}
