//! The elements of a DMN file, and their dependency order.

use std::collections::HashMap;

use roxmltree::Node;

use super::xml::{child, children, is_imported, target, text};

/// A decision or a business knowledge model.
pub(super) struct Element<'a, 'input> {
    pub node: Node<'a, 'input>,
    /// The id, or the name if there is none.
    pub id: &'a str,
    pub required: Vec<Dependency>,
}

/// A requirement of an element.
#[derive(Clone, Copy)]
pub(super) struct Dependency {
    pub kind: DependencyKind,
    /// The target's index in [`Elements::all`].
    pub to: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DependencyKind {
    Decision,
    Knowledge,
    /// A business knowledge model that is referenced only by an invocation.
    Called,
}

/// Requirements: the element that holds the reference, and the reference.
const LINKS: [(DependencyKind, &str, &str); 2] = [
    (DependencyKind::Decision, "informationRequirement", "requiredDecision"),
    (DependencyKind::Knowledge, "knowledgeRequirement", "requiredKnowledge"),
];

/// All elements of a file.
pub(super) struct Elements<'a, 'input> {
    pub all: Vec<Element<'a, 'input>>,
    /// The indices of the business knowledge models, by name.
    pub models: HashMap<&'a str, usize>,
}

impl<'a, 'input: 'a> Elements<'a, 'input> {
    /// Of several elements with the same id or name, references mean the first.
    pub fn of(root: Node<'a, 'input>) -> Elements<'a, 'input> {
        let mut all = Vec::new();
        let mut indices = HashMap::new();
        let mut models = HashMap::new();
        for node in children(root, "decision").chain(children(root, "businessKnowledgeModel")) {
            let id = node.attribute("id").or(node.attribute("name")).unwrap_or_default();
            indices.entry(id).or_insert(all.len());
            if node.tag_name().name() == "businessKnowledgeModel"
                && let Some(name) = node.attribute("name")
            {
                models.entry(name).or_insert(all.len());
            }
            all.push(Element { node, id, required: Vec::new() });
        }
        for element in &mut all {
            element.required = links(element.node, &models, &indices);
        }
        Elements { all, models }
    }

    /// Returns the element indices in topological order. Elements that are in a cycle, or depend on
    /// one, are omitted.
    pub fn ordered(&self, follows: impl Fn(DependencyKind) -> bool) -> Vec<usize> {
        let mut waiting: Vec<usize> = Vec::with_capacity(self.all.len());
        let mut dependants: Vec<Vec<usize>> = vec![Vec::new(); self.all.len()];
        for (index, element) in self.all.iter().enumerate() {
            let links = element.required.iter().filter(|link| follows(link.kind));
            let mut count = 0;
            for link in links {
                if let Some(dependants) = dependants.get_mut(link.to) {
                    dependants.push(index);
                    count += 1;
                }
            }
            waiting.push(count);
        }
        let mut order: Vec<usize> = waiting
            .iter()
            .enumerate()
            .filter(|(_, count)| **count == 0)
            .map(|(at, _)| at)
            .collect();
        let mut next = 0;
        while let Some(index) = order.get(next).copied() {
            next += 1;
            for dependant in dependants.get(index).into_iter().flatten() {
                if let Some(count) = waiting.get_mut(*dependant) {
                    *count -= 1;
                    if *count == 0 {
                        order.push(*dependant);
                    }
                }
            }
        }
        order
    }
}

fn links(
    element: Node<'_, '_>,
    models: &HashMap<&str, usize>,
    indices: &HashMap<&str, usize>,
) -> Vec<Dependency> {
    let mut found = Vec::new();
    for (kind, outer, inner) in LINKS {
        let references = children(element, outer).filter_map(|node| child(node, inner));
        for id in references.filter(|node| !is_imported(*node)).filter_map(target) {
            found.extend(indices.get(id).map(|&to| Dependency { kind, to }));
        }
    }
    let invocations = element.descendants().filter(|node| node.tag_name().name() == "invocation");
    for name in invocations.filter_map(|node| text(child(node, "literalExpression")?)) {
        let kind = DependencyKind::Called;
        found.extend(models.get(name.trim()).map(|&to| Dependency { kind, to }));
    }
    found
}
