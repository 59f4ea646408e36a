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

/// Whether a path leads from one element to another without a `skipped` flow.
pub(super) fn leads_to(
    process: &Process,
    from: ElementIndex,
    to: ElementIndex,
    skipped: &BTreeSet<FlowIndex>,
) -> bool {
    upstream(process, &process.element(to).incoming, to, skipped).contains(&from)
}

/// The flows that close a loop: they lead back to an element on the way from a start.
pub(super) fn back_flows(process: &Process) -> BTreeSet<FlowIndex> {
    Search::of(process, None).back
}

/// The flows that close a loop before a join, or that lead back there from behind it. In a loop
/// with several entries, [`back_flows`] may choose one of the join's own branches instead.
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

/// The result of a depth-first search from all starts.
struct Search {
    back: BTreeSet<FlowIndex>,
    entered: BTreeSet<ElementIndex>,
}

impl Search {
    /// The search does not continue behind `last`.
    fn of(process: &Process, last: Option<ElementIndex>) -> Self {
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
            entered.insert(start);
            let mut way = vec![(start, exits(start))];
            while let Some((element, flows)) = way.last_mut() {
                let Some(flow) = flows.next().filter(|_| Some(*element) != last) else {
                    entered.extend(&process.element(*element).boundary_events);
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
        Self { back, entered }
    }
}
