//! Detection of loops in which nothing waits. Camunda rejects them, whatever their conditions.

use std::collections::{HashMap, HashSet};

use beegate_model::{Behaviour, Release};

use crate::error::Findings;
use crate::model::{Element, ElementIndex, ElementKind, Process, Throw, Trigger};

/// An element: the index of its process in the file, and its index there.
type Place = (usize, ElementIndex);

/// Reports the first loop of each process of a file.
pub(super) fn check(processes: &[Process], release: Release, findings: &mut Findings) {
    let by_id = processes.iter().enumerate().map(|(at, process)| (&*process.id, at)).collect();
    let graph = Graph { processes, by_id, release };
    let mut finished = HashSet::new();
    for (at, process) in processes.iter().enumerate() {
        // A loop of gateways alone is allowed, so the search does not start at them.
        for start in
            process.indices().filter(|index| graph.is_pass_through(process.element(*index)))
        {
            if let Some(cycle) = graph.cycle_from((at, start), &mut finished) {
                let ids: Vec<&str> = cycle.iter().map(|it| &*graph.element(*it).id).collect();
                let message = format!(
                    "Processes are not allowed to contain a straight-through processing loop: {}",
                    ids.join(" > ")
                );
                findings.add(&process.id, message);
                break;
            }
        }
    }
}

struct Graph<'a> {
    processes: &'a [Process],
    by_id: HashMap<&'a str, usize>,
    release: Release,
}

impl Graph<'_> {
    /// Whether it is an activity or an event that needs nothing from outside.
    fn is_pass_through(&self, element: &Element) -> bool {
        match &element.kind {
            ElementKind::PassTask(_)
            | ElementKind::CallActivity(_)
            | ElementKind::ScriptTask(_) => true,
            ElementKind::IntermediateThrowEvent(throw) => !matches!(throw, Throw::Message(_)),
            ElementKind::IntermediateCatchEvent(Trigger::Link) => {
                Behaviour::LinksDoNotWait.applies(self.release)
            }
            ElementKind::DecisionTask(_) => Behaviour::DecisionsDoNotWait.applies(self.release),
            _ => false,
        }
    }

    fn element(&self, (at, index): Place) -> &Element {
        self.processes[at].element(index)
    }

    /// A depth-first search. It skips the elements in `finished`, from which no new loop is
    /// reachable.
    fn cycle_from(&self, start: Place, finished: &mut HashSet<Place>) -> Option<Vec<Place>> {
        let mut path = vec![(start, self.successors(start))];
        let mut entered = HashSet::from([start]);
        while let Some((place, successors)) = path.last_mut() {
            match successors.pop() {
                None => {
                    finished.insert(*place);
                    path.pop();
                }
                Some(next) if finished.contains(&next) => {}
                Some(next) if entered.insert(next) => path.push((next, self.successors(next))),
                Some(next) => {
                    let cycle = path.iter().map(|(place, _)| *place).skip_while(|it| *it != next);
                    // Processes that call into this loop need not report it again.
                    finished.extend(entered);
                    return Some(cycle.chain([next]).collect());
                }
            }
        }
        None
    }

    /// The elements that follow without a wait.
    fn successors(&self, place @ (at, index): Place) -> Vec<Place> {
        let process = &self.processes[at];
        let element = self.element(place);
        let start = |at: usize, scope| Some((at, self.processes[at].none_start(scope)?));
        match &element.kind {
            ElementKind::SubProcess => return start(at, index).into_iter().collect(),
            ElementKind::CallActivity(call) => {
                let called = call.process_id.static_text().and_then(|id| self.by_id.get(id));
                return called
                    .and_then(|at| start(*at, ElementIndex::PROCESS))
                    .into_iter()
                    .collect();
            }
            ElementKind::StartEvent(_)
            | ElementKind::EndEvent(_)
            | ElementKind::ExclusiveGateway(_)
            | ElementKind::InclusiveGateway(_)
            | ElementKind::ParallelGateway => {}
            _ if self.is_pass_through(element) => {}
            _ => return Vec::new(),
        }
        // The end of a sub-process continues behind it.
        let scope = element.flow_scope.filter(|_| element.outgoing.is_empty());
        let flows = &scope.map_or(element, |scope| process.element(scope)).outgoing;
        flows.iter().map(|flow| (at, process.flow(*flow).target)).collect()
    }
}
