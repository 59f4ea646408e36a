//! A search in linear time that finds where a match can start at the earliest, if anywhere.
//!
//! Backtracking is slowest where a pattern does not match: quadratic for `.*urgent.*`, and
//! exponential for `^(\w+\s?)*$`. A pattern's *outline* omits what needs backtracking, such as
//! look-around. It matches wherever the pattern does, so it can rule text out. If it omits nothing,
//! it also decides whether there is a match.

use regex_automata::Input;
use regex_automata::nfa::thompson::Config;
use regex_automata::nfa::thompson::pikevm::PikeVM;

use crate::error::FeelError;
use crate::model::budget::Budget;

/// Maximum size of a compiled outline, in bytes.
const MAX_COMPILED: usize = 1024 * 1024;
/// Steps charged for an outline that reaches that size.
const TOO_LARGE_STEPS: usize = 50_000;
/// States that a search visits in the time of one step.
const VISITS_PER_STEP: usize = 4;

/// A compiled outline.
pub(super) struct Outline(PikeVM);

impl Outline {
    /// Returns `None` if it is too large.
    pub fn new(outline: &str, budget: &mut Budget) -> Result<Option<Outline>, FeelError> {
        let config = Config::new().nfa_size_limit(Some(MAX_COMPILED));
        let compiled = PikeVM::builder().thompson(config).build(outline).ok().map(Outline);
        budget.steps(compiled.as_ref().map_or(TOO_LARGE_STEPS, Outline::states))?;
        Ok(compiled)
    }

    fn states(&self) -> usize {
        self.0.get_nfa().states().len()
    }

    /// The steps of a search through this many bytes, which may visit every state at each of them.
    pub fn steps(&self, bytes: usize) -> usize {
        self.states().saturating_mul(bytes + 1) / VISITS_PER_STEP
    }

    /// The start of its first match at or after `from`.
    pub fn first_start(
        &self,
        text: &str,
        from: usize,
        budget: &mut Budget,
    ) -> Result<Option<usize>, FeelError> {
        budget.steps(self.steps(text.len() - from))?;
        let found = self.0.find(&mut self.0.create_cache(), Input::new(text).range(from..));
        Ok(found.map(|found| found.start()))
    }
}
