//! A search in linear time.
//!
//! Backtracking is quadratic for `.*urgent.*`, exponential for `^(\w+\s?)*$`, and needs memory for
//! each repetition. A pattern's *outline* omits what needs backtracking, such as look-around. It
//! matches wherever the pattern does, so it can rule text out. Most outlines omit nothing, and then
//! replace the pattern.
//!
//! The searches of `regex-automata` can neither be interrupted nor report their cost, so this module
//! follows all paths through its automaton itself, one byte at a time (Pike's algorithm).

use std::cell::OnceCell;
use std::ops::Range;

use regex_automata::nfa::thompson::{Config, NFA, State};
use regex_automata::util::primitives::StateID;
use regex_syntax::hir::{Hir, HirKind};

use super::anchors;
use crate::error::FeelError;
use crate::model::budget::Budget;

/// Maximum size of a compiled outline, in bytes.
const MAX_COMPILED: usize = 1024 * 1024;
/// Maximum number of states times the slots of a path.
const MAX_SLOTS: usize = 1024 * 1024;
/// Steps charged for an outline that is too large.
const TOO_LARGE_STEPS: usize = 50_000;
/// States that a search visits in the time of one step.
const VISITS_PER_STEP: usize = 4;
/// Slots that are copied in the time of one visit.
const SLOTS_PER_VISIT: usize = 16;

/// The bytes of a match and of its groups.
pub(crate) struct Match {
    pub span: Range<usize>,
    /// Group 1 comes first. A group that took no part is empty.
    pub groups: Vec<Range<usize>>,
}

/// What a search looks for.
#[derive(Clone, Copy, PartialEq)]
enum Goal {
    MatchAtStart,
    FirstMatch,
    /// It ends as soon as any path matches.
    AnyMatch,
}

/// Receives the steps of a search as it goes on, and ends it with an error.
pub(super) type Meter<'a, E> = &'a mut dyn FnMut(usize) -> Result<(), E>;

/// What remains to be tried at one position.
enum Pending {
    State(StateID),
    /// Restore a slot of the path.
    Slot(usize, usize),
}

/// A compiled outline, with the memory of its searches.
pub(super) struct Outline {
    nfa: NFA,
    /// Whether it repeats something that can be empty. Java may then prefer another match.
    pub repeats_nothing: bool,
    /// The slots of the current path: where the match and each group start and end.
    path: Vec<usize>,
    /// The paths that go on at the next position, best first: the state and the slots of each.
    next: Vec<usize>,
    /// Those of the current position.
    current: Vec<usize>,
    pending: Vec<Pending>,
    /// Counts the positions of all searches.
    round: usize,
    /// For each state, the last round in which a path reached it.
    reached: Vec<usize>,
    /// The visits that are not charged yet.
    visits: usize,
}

impl Outline {
    /// Returns `None` if it is too large.
    pub fn new(text: &str, groups: usize, budget: &mut Budget) -> Result<Option<Self>, FeelError> {
        let compiled = Outline::compile(text, 2 * (1 + groups));
        budget.steps(compiled.as_ref().map_or(TOO_LARGE_STEPS, |it| it.reached.len()))?;
        Ok(compiled)
    }

    fn compile(text: &str, slots: usize) -> Option<Outline> {
        let tree = regex_syntax::parse(text).ok()?;
        let config = Config::new().nfa_size_limit(Some(MAX_COMPILED));
        let nfa = NFA::compiler().configure(config).build_from_hir(&tree).ok()?;
        let states = nfa.states().len();
        (states * slots <= MAX_SLOTS).then(|| Outline {
            nfa,
            repeats_nothing: repeats_nothing(&tree),
            path: vec![0; slots],
            next: Vec::new(),
            current: Vec::new(),
            pending: Vec::new(),
            round: 0,
            reached: vec![0; states],
            visits: 0,
        })
    }

    /// A position at or after `from` before which no match starts, unless there is no match.
    pub fn earliest_start<E>(
        &mut self,
        text: &str,
        from: usize,
        meter: Meter<'_, E>,
    ) -> Result<Option<usize>, E> {
        let found = self.search(text, from, Goal::AnyMatch, meter)?;
        // The best path that is still open began first.
        Ok(found.map(|slots| self.next.get(1).copied().unwrap_or(slots[0])))
    }

    /// The first match at or after `from`.
    pub fn find<E>(
        &mut self,
        text: &str,
        from: usize,
        meter: Meter<'_, E>,
    ) -> Result<Option<Match>, E> {
        // Where matches adjoin, as with `.{76}`, this saves a path for each later start.
        let found = match self.search(text, from, Goal::MatchAtStart, meter)? {
            None => self.search(text, from, Goal::FirstMatch, meter)?,
            found => found,
        };
        Ok(found.map(|slots| {
            let mut spans = slots.as_chunks().0.iter().map(|&[start, end]| start..end);
            Match { span: spans.next().unwrap_or_default(), groups: spans.collect() }
        }))
    }

    /// Returns the slots of the match.
    fn search<E>(
        &mut self,
        text: &str,
        from: usize,
        goal: Goal,
        meter: Meter<'_, E>,
    ) -> Result<Option<Vec<usize>>, E> {
        let mut found: Option<Vec<usize>> = None;
        let width = 1 + self.path.len();
        self.next.clear();
        for at in from..=text.len() {
            let may_start = found.is_none() && (at == from || goal != Goal::MatchAtStart);
            if may_start && text.is_char_boundary(at) {
                self.next.push(self.nfa.start_anchored().as_usize());
                self.next.extend(std::iter::repeat_n(0, self.path.len()));
            } else if !may_start && (self.next.is_empty() || goal == Goal::AnyMatch) {
                break;
            }
            std::mem::swap(&mut self.current, &mut self.next);
            self.next.clear();
            self.round += 1;
            let is_boundary = OnceCell::new();
            for first in (0..self.current.len()).step_by(width) {
                self.path.copy_from_slice(&self.current[first + 1..first + width]);
                self.visits += 1 + width / SLOTS_PER_VISIT;
                if self.follow(StateID::must(self.current[first]), text, at, &is_boundary) {
                    // The remaining paths are worse than this one.
                    found.get_or_insert_default().clone_from(&self.path);
                    break;
                }
            }
            meter(self.visits / VISITS_PER_STEP)?;
            self.visits %= VISITS_PER_STEP;
        }
        Ok(found)
    }

    /// Follows the current path up to the next byte, and says whether it ends in a match first.
    fn follow(&mut self, state: StateID, text: &str, at: usize, word: &OnceCell<bool>) -> bool {
        self.pending.clear();
        let mut state = Some(state);
        loop {
            let Some(id) = state.take() else {
                match self.pending.pop() {
                    Some(Pending::State(id)) => state = Some(id),
                    Some(Pending::Slot(slot, before)) => self.path[slot] = before,
                    None => return false,
                }
                continue;
            };
            self.visits += 1;
            if std::mem::replace(&mut self.reached[id], self.round) == self.round {
                continue;
            }
            let byte = text.as_bytes().get(at).copied();
            let mut target = None;
            match self.nfa.state(id) {
                State::Match { .. } => return true,
                State::Fail => {}
                State::ByteRange { trans } => {
                    target = byte.filter(|byte| trans.matches_byte(*byte)).map(|_| trans.next);
                }
                State::Sparse(all) => target = byte.and_then(|byte| all.matches_byte(byte)),
                State::Dense(all) => target = byte.and_then(|byte| all.matches_byte(byte)),
                State::Look { look, next } => {
                    state = anchors::holds(*look, text, at, word).then_some(*next);
                }
                State::Union { alternates } => {
                    self.pending.extend(alternates.iter().rev().copied().map(Pending::State));
                }
                State::BinaryUnion { alt1, alt2 } => {
                    self.pending.push(Pending::State(*alt2));
                    state = Some(*alt1);
                }
                State::Capture { next, slot, .. } => {
                    let before = std::mem::replace(&mut self.path[*slot], at);
                    self.pending.push(Pending::Slot(slot.as_usize(), before));
                    state = Some(*next);
                }
            }
            if let Some(target) = target {
                self.next.push(target.as_usize());
                self.next.extend_from_slice(&self.path);
            }
        }
    }
}

fn repeats_nothing(tree: &Hir) -> bool {
    let is_here = matches!(tree.kind(), HirKind::Repetition(it)
        if it.max != Some(1) && it.sub.properties().minimum_len().is_none_or(|len| len == 0));
    is_here || tree.kind().subs().iter().any(repeats_nothing)
}
