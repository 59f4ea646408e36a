//! Which elements of a model lead to which.

use std::collections::BTreeSet;

use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex, Process};

/// The elements with a path to one of the flows that passes neither `avoided` nor a `skipped` flow.
pub(super) fn upstream(
    process: &Process,
    flows: &[FlowIndex],
    avoided: ElementIndex,
    skipped: &BTreeSet<FlowIndex>,
) -> BTreeSet<ElementIndex> {
    let source = |flow: &FlowIndex| (!skipped.contains(flow)).then(|| process.flow(*flow).source);
    let mut found = BTreeSet::new();
    let mut next: Vec<_> = flows.iter().filter_map(source).collect();
    while let Some(element) = next.pop() {
        if element == avoided || !found.insert(element) {
            continue;
        }
        let element = process.element(element);
        next.extend(element.incoming.iter().filter_map(source));
        if let ElementKind::BoundaryEvent(boundary) = &element.kind {
            next.push(boundary.attached_to);
        }
    }
    found
}

/// These elements, and those to which a path leads from them without a `skipped` flow.
pub(super) fn downstream(
    process: &Process,
    elements: &[ElementIndex],
    skipped: &BTreeSet<FlowIndex>,
) -> BTreeSet<ElementIndex> {
    let mut found = BTreeSet::new();
    let mut next = elements.to_vec();
    while let Some(element) = next.pop() {
        if found.insert(element) {
            let element = process.element(element);
            let flows = element.outgoing.iter().filter(|flow| !skipped.contains(flow));
            next.extend(flows.map(|flow| process.flow(*flow).target));
            next.extend(&element.boundary_events);
        }
    }
    found
}

/// Whether one element comes before the other in each round. That is unknown if one is in a loop
/// with several entries, which also leads from a branch to the branches beside it.
pub(super) fn are_in_sequence(process: &Process, one: ElementIndex, other: ElementIndex) -> bool {
    let back = back_flows(process);
    let ahead_unless_in_loop = |element: ElementIndex| {
        let ahead = downstream(process, &[element], &back);
        let mut incoming = process.element(element).incoming.iter().filter(|it| !back.contains(it));
        (!incoming.any(|flow| ahead.contains(&process.flow(*flow).source))).then_some(ahead)
    };
    let both = ahead_unless_in_loop(one).zip(ahead_unless_in_loop(other));
    both.is_some_and(|(of_one, of_other)| of_one.contains(&other) || of_other.contains(&one))
}

/// Whether every path from a start to these flows into `target` passes one of the elements.
pub(super) fn are_behind(
    process: &Process,
    flows: &[FlowIndex],
    target: ElementIndex,
    elements: impl IntoIterator<Item = ElementIndex>,
) -> bool {
    let skipped = elements.into_iter().flat_map(|element| exits(process, element)).collect();
    let sources = upstream(process, flows, target, &skipped);
    !sources.into_iter().any(|element| is_start(process.element(element)))
}

/// The flows that lead back to the only entry of a loop. A loop with several entries has no first
/// element, so none of its flows counts.
pub(super) fn back_flows(process: &Process) -> BTreeSet<FlowIndex> {
    let mut back = Search::of(process, None).back;
    back.retain(|flow| {
        let entry = process.flow(*flow).target;
        are_behind(process, &[*flow], entry, [entry])
    });
    back
}

/// The flows that close a loop before a join, or that lead back there from behind it.
pub(super) fn back_flows_to(process: &Process, join: ElementIndex) -> BTreeSet<FlowIndex> {
    let Search { mut back, entered } = Search::of(process, Some(join));
    let before = upstream(process, &process.element(join).incoming, join, &back);
    let incoming = before.intersection(&entered).flat_map(|it| &process.element(*it).incoming);
    back.extend(incoming.filter(|flow| {
        let source = process.flow(**flow).source;
        source == join || !entered.contains(&source)
    }));
    back
}

/// The outgoing flows of an element and of its boundary events.
fn exits(process: &Process, element: ElementIndex) -> impl Iterator<Item = FlowIndex> {
    let element = process.element(element);
    let events = element.boundary_events.iter().map(|event| process.element(*event));
    events.chain([element]).flat_map(|it| it.outgoing.iter().copied())
}

fn is_start(element: &Element) -> bool {
    element.incoming.is_empty() && !matches!(element.kind, ElementKind::BoundaryEvent(_))
}

/// The result of a depth-first search from all starts.
struct Search {
    /// The flows that lead back to an element on the way from a start.
    back: BTreeSet<FlowIndex>,
    entered: BTreeSet<ElementIndex>,
}

impl Search {
    /// The search does not continue behind `last`.
    fn of(process: &Process, last: Option<ElementIndex>) -> Self {
        let starts = (0..).map(ElementIndex).zip(&process.elements).filter(|(_, it)| is_start(it));
        let mut back = BTreeSet::new();
        let mut entered = BTreeSet::new();
        let mut left = BTreeSet::new();
        for (start, _) in starts {
            entered.insert(start);
            let mut way = vec![(start, exits(process, start))];
            while let Some((element, flows)) = way.last_mut() {
                let Some(flow) = flows.next().filter(|_| Some(*element) != last) else {
                    entered.extend(&process.element(*element).boundary_events);
                    left.insert(*element);
                    way.pop();
                    continue;
                };
                let target = process.flow(flow).target;
                if entered.insert(target) {
                    way.push((target, exits(process, target)));
                } else if !left.contains(&target) {
                    back.insert(flow);
                }
            }
        }
        Self { back, entered }
    }
}
