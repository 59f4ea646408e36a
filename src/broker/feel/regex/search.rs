//! A linear-time search (a Pike VM) over the NFA of `regex-automata`. Unlike that library's
//! searches, it charges every visited state to the budget.

use regex_automata::nfa::thompson::{Config, NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;
use regex_automata::util::syntax;

use super::captures::Captures;
use super::lines;
use super::syntax::MAX_COMPILED;
use crate::error::FeelError;
use crate::model::budget::Budget;

/// Maximum number of positions stored during a search: one per state and group boundary.
const MAX_POSITIONS: usize = 1 << 18;
/// States visited per step of the budget. A visit takes a few nanoseconds.
const VISITS_PER_STEP: usize = 4;
/// Positions that are copied or cleared in the time of a visit.
const POSITIONS_PER_VISIT: usize = 32;

/// A pattern compiled to an NFA.
pub(super) struct Automaton {
    nfa: NFA,
    /// Number of group boundaries recorded: 2 if only the entire match is needed.
    slots: usize,
}

/// The active states at one position of the input, in priority order.
struct Threads {
    order: Vec<StateID>,
    present: Vec<bool>,
    positions: Vec<Option<usize>>,
}

impl Threads {
    fn new(states: usize, slots: usize) -> Threads {
        Threads {
            order: Vec::new(),
            present: vec![false; states],
            positions: vec![None; states * slots],
        }
    }

    fn clear(&mut self) {
        for state in self.order.drain(..) {
            self.present[state.as_usize()] = false;
        }
    }
}

/// Pending work while following epsilon transitions.
enum Follow {
    State(StateID),
    Restore(usize, Option<usize>),
}

impl Automaton {
    /// Compiles a translated pattern. Returns `None` if it is invalid, too large or needs
    /// backtracking.
    pub fn new(pattern: &str, flags: &str, groups: bool) -> Option<Automaton> {
        let syntax = syntax::Config::new()
            .case_insensitive(flags.contains('i'))
            .dot_matches_new_line(flags.contains('s'))
            .multi_line(flags.contains('m'))
            .ignore_whitespace(flags.contains('x'));
        let captures = if groups { WhichCaptures::All } else { WhichCaptures::Implicit };
        let config = Config::new().nfa_size_limit(Some(MAX_COMPILED)).which_captures(captures);
        let pattern = lines::translate(pattern, flags, &lines::MARKERS)?;
        let compiled = NFA::compiler().configure(config).syntax(syntax).build(&pattern);
        let nfa = compiled.ok()?;
        let slots = nfa.group_info().slot_len().max(2);
        if nfa.states().len().saturating_mul(slots) > MAX_POSITIONS {
            return None;
        }
        Some(Automaton { nfa, slots })
    }

    /// The number of states.
    pub fn size(&self) -> usize {
        self.nfa.states().len()
    }

    /// Starts a search of `text`.
    pub fn search<'a>(
        &'a self,
        text: &'a str,
        budget: &mut Budget,
    ) -> Result<Search<'a>, FeelError> {
        budget.steps(self.size() * self.slots / POSITIONS_PER_VISIT)?;
        Ok(Search {
            pattern: self,
            text,
            visits: 0,
            now: Threads::new(self.nfa.states().len(), self.slots),
            next: Threads::new(self.nfa.states().len(), self.slots),
            todo: Vec::new(),
            path: Vec::new(),
        })
    }
}

/// A search in progress.
pub(super) struct Search<'a> {
    pattern: &'a Automaton,
    text: &'a str,
    visits: usize,
    now: Threads,
    next: Threads,
    todo: Vec<Follow>,
    /// The group boundaries of the path being followed.
    path: Vec<Option<usize>>,
}

impl Search<'_> {
    /// Returns the leftmost match at or after `from`, with Perl's preference among alternatives.
    pub fn find(
        &mut self,
        from: usize,
        budget: &mut Budget,
    ) -> Result<Option<Captures>, FeelError> {
        let bytes = self.text.as_bytes();
        let mut found: Option<Vec<Option<usize>>> = None;
        self.now.clear();
        for at in from..=bytes.len() {
            if found.is_none() && self.text.is_char_boundary(at) {
                self.path.clear();
                self.path.resize(self.pattern.slots, None);
                self.follow(self.pattern.nfa.start_anchored(), at, false);
            }
            if self.now.order.is_empty() && found.is_some() {
                break;
            }
            for index in 0..self.now.order.len() {
                let state = self.now.order[index];
                let first = state.as_usize() * self.pattern.slots;
                let positions = &self.now.positions[first..first + self.pattern.slots];
                let target = match self.pattern.nfa.state(state) {
                    State::Match { .. } => {
                        // The remaining threads have lower priority.
                        found = Some(positions.to_vec());
                        break;
                    }
                    State::ByteRange { trans } => {
                        bytes.get(at).filter(|byte| trans.matches_byte(**byte)).map(|_| trans.next)
                    }
                    State::Sparse(all) => bytes.get(at).and_then(|byte| all.matches_byte(*byte)),
                    State::Dense(all) => bytes.get(at).and_then(|byte| all.matches_byte(*byte)),
                    _ => None,
                };
                if let Some(target) = target {
                    self.path.clear();
                    self.path.extend_from_slice(positions);
                    self.follow(target, at + 1, true);
                }
            }
            std::mem::swap(&mut self.now, &mut self.next);
            self.next.clear();
            if self.visits >= VISITS_PER_STEP {
                budget.steps(self.visits / VISITS_PER_STEP)?;
                self.visits %= VISITS_PER_STEP;
            }
        }
        Ok(found.map(Captures))
    }

    /// Adds a state and all states reachable from it by epsilon transitions.
    fn follow(&mut self, state: StateID, at: usize, to_next: bool) {
        let Search { pattern, text, visits, now, next, todo, path: positions } = self;
        let threads = if to_next { next } else { now };
        todo.push(Follow::State(state));
        while let Some(follow) = todo.pop() {
            let mut state = match follow {
                Follow::Restore(slot, before) => {
                    positions[slot] = before;
                    continue;
                }
                Follow::State(state) => state,
            };
            loop {
                *visits += 1 + pattern.slots / POSITIONS_PER_VISIT;
                if std::mem::replace(&mut threads.present[state.as_usize()], true) {
                    break;
                }
                threads.order.push(state);
                match pattern.nfa.state(state) {
                    State::Look { look, next } => {
                        if !lines::matches(*look, text, at) {
                            break;
                        }
                        state = *next;
                    }
                    State::Union { alternates } => {
                        let Some((first, others)) = alternates.split_first() else { break };
                        todo.extend(others.iter().rev().map(|other| Follow::State(*other)));
                        state = *first;
                    }
                    State::BinaryUnion { alt1, alt2 } => {
                        todo.push(Follow::State(*alt2));
                        state = *alt1;
                    }
                    State::Capture { next, slot, .. } => {
                        if let Some(position) = positions.get_mut(slot.as_usize()) {
                            todo.push(Follow::Restore(slot.as_usize(), *position));
                            *position = Some(at);
                        }
                        state = *next;
                    }
                    _ => {
                        let first = state.as_usize() * pattern.slots;
                        threads.positions[first..first + pattern.slots].copy_from_slice(positions);
                        break;
                    }
                }
            }
        }
    }
}
