//! Where a modification has moved a branch, as seen from an inclusive join.
//!
//! Consuming the wrong token loses the work behind the join, so in doubt the token stays.

use std::collections::BTreeSet;

use super::paths::{are_behind, back_flows_to, downstream, upstream};
use beegate_bpmn::{ElementIndex, FlowIndex, Process};

/// The parts of a model around a join, within one round of any loop.
pub(super) struct Move<'a> {
    process: &'a Process,
    join: ElementIndex,
    /// The flows that begin a new round, and those that leave the join.
    skipped: BTreeSet<FlowIndex>,
    /// The join, and what follows it.
    after: BTreeSet<ElementIndex>,
    /// What leads to a flow on which no token waits.
    missing_branches: BTreeSet<ElementIndex>,
    /// What leads to a terminated element.
    passed: BTreeSet<ElementIndex>,
    /// What the terminated branches could have reached without the join, now or earlier.
    ahead: BTreeSet<ElementIndex>,
}

impl<'a> Move<'a> {
    /// `None` if the terminated elements have nothing to do with the `missing` flows.
    pub(super) fn of(
        process: &'a Process,
        join: ElementIndex,
        waiting: &[FlowIndex],
        missing: &[FlowIndex],
        terminated: &[ElementIndex],
    ) -> Option<Self> {
        let mut skipped = back_flows_to(process, join);
        let after = downstream(process, &[join], &skipped);
        skipped.extend(&process.element(join).outgoing);
        let missing_branches = upstream(process, missing, join, &skipped);
        let was_awaited = |it| missing_branches.contains(it) && !after.contains(it);
        if !terminated.is_empty() && !terminated.iter().any(was_awaited) {
            return None;
        }
        let entries = terminated.iter().flat_map(|it| &process.element(*it).incoming);
        let passed = upstream(process, &Vec::from_iter(entries.copied()), join, &skipped);
        let arrived = upstream(process, waiting, join, &skipped);
        let branches = Vec::from_iter(passed.difference(&arrived).chain(terminated).copied());
        let ahead = downstream(process, &branches, &skipped);
        Some(Self { process, join, skipped, after, missing_branches, passed, ahead })
    }

    /// Those of the waiting tokens whose place an activated element takes.
    pub(super) fn replaced_by(
        &self,
        element: ElementIndex,
        waiting: &[FlowIndex],
    ) -> Vec<FlowIndex> {
        let Self { process, join, .. } = *self;
        // The branch could have gone there by itself, and the join would then have continued.
        if element != join && self.ahead.contains(&element) {
            return Vec::new();
        }
        if self.after.contains(&element) {
            return waiting.to_vec();
        }
        let reached = downstream(process, &[element], &self.skipped);
        let is_reached = |flow: &FlowIndex| reached.contains(&process.flow(*flow).source);
        let tokens = Vec::from_iter(waiting.iter().copied().filter(is_reached));
        // An element of a missing branch may lead to the others too, but only one before their fork
        // repeats them.
        let repeated = reached.intersection(&self.passed).copied();
        if self.missing_branches.contains(&element) && !are_behind(process, &tokens, join, repeated)
        {
            return Vec::new();
        }
        tokens
    }
}
