//! Which elements of a model lead to which.

use std::collections::BTreeSet;

use beegate_bpmn::{ElementIndex, ElementKind, FlowIndex, Process};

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

/// The flows that close a loop: they lead back to an element on the way from a start.
pub(super) fn back_flows(process: &Process) -> BTreeSet<FlowIndex> {
    let exits = |element: ElementIndex| {
        let element = process.element(element);
        let events = element.boundary_events.iter().map(|event| process.element(*event));
        events.chain([element]).flat_map(|it| it.outgoing.iter().copied())
    };
    let starts = (0..).map(ElementIndex).zip(&process.elements).filter(|(_, element)| {
        element.incoming.is_empty() && !matches!(element.kind, ElementKind::BoundaryEvent(_))
    });
    let mut back = BTreeSet::new();
    let mut entered = BTreeSet::new();
    let mut left = BTreeSet::new();
    for (start, _) in starts {
        let mut way = vec![(start, exits(start))];
        while let Some((element, flows)) = way.last_mut() {
            let Some(flow) = flows.next() else {
                left.insert(*element);
                way.pop();
                continue;
            };
            let target = process.flow(flow).target;
            if entered.insert(target) {
                way.push((target, exits(target)));
            } else if !left.contains(&target) {
                back.insert(flow);
            }
        }
    }
    back
}
