//! A DMN file with its imports, and the dependency order of their elements.

use std::collections::HashMap;
use std::hash::Hash;

use roxmltree::Node;

use super::names::Names;
use super::xml::{child, children, text};

/// A file.
pub(super) struct File<'a, 'input> {
    pub root: Node<'a, 'input>,
    pub names: Names<'a>,
    /// The input data, by id.
    pub input_data: HashMap<&'a str, Node<'a, 'input>>,
    /// The name of each import, by its namespace.
    imports: HashMap<&'a str, &'a str>,
}

/// A decision, a business knowledge model or a decision service.
pub(super) struct Element<'a, 'input> {
    pub file: usize,
    pub node: Node<'a, 'input>,
    /// The id, or the name if there is none.
    pub id: &'a str,
    pub required: Vec<Dependency<'a>>,
}

/// A requirement of an element.
#[derive(Clone, Copy)]
pub(super) struct Dependency<'a> {
    pub kind: DependencyKind,
    /// The name of the import, if the target is in another file.
    pub import: Option<&'a str>,
    /// The target's index in [`Elements::all`].
    pub to: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DependencyKind {
    Decision,
    Knowledge,
    /// A business knowledge model that is referenced only by an invocation.
    Called,
    /// The output and input decisions of a decision service.
    Output,
    Input,
}

/// Requirements: the element that holds the reference, and the reference.
const LINKS: [(DependencyKind, &str, &str); 2] = [
    (DependencyKind::Decision, "informationRequirement", "requiredDecision"),
    (DependencyKind::Knowledge, "knowledgeRequirement", "requiredKnowledge"),
];

/// All elements of all files.
pub(super) struct Elements<'a, 'input> {
    pub all: Vec<Element<'a, 'input>>,
    /// The indices of the business knowledge models, by file and name.
    pub models: HashMap<(usize, &'a str), usize>,
    /// References into other files that cannot be resolved.
    pub missing: Vec<String>,
}

impl<'a, 'input: 'a> File<'a, 'input> {
    /// Indexes each file. Its expressions may also use the names in the files that it imports.
    pub fn all(roots: &[Node<'a, 'input>]) -> Vec<File<'a, 'input>> {
        let file = |root: &Node<'a, 'input>| {
            let imports = first_wins(imports(*root).map(|(name, namespace)| (namespace, name)));
            let with_id = |data: Node<'a, 'input>| Some((data.attribute("id")?, data));
            let input_data = first_wins(children(*root, "inputData").filter_map(with_id));
            let used = |other: &&Node<'a, 'input>| {
                *other == root || imports.contains_key(namespace_of(**other))
            };
            let seen = roots.iter().filter(used).copied();
            File { root: *root, names: Names::of(seen), input_data, imports }
        };
        roots.iter().map(file).collect()
    }
}

/// Collects entries. Of several with the same key, the first stays.
fn first_wins<K: Eq + Hash, V>(entries: impl Iterator<Item = (K, V)>) -> HashMap<K, V> {
    let mut map = HashMap::new();
    for (key, value) in entries {
        map.entry(key).or_insert(value);
    }
    map
}

/// The namespace of a file.
pub(super) fn namespace_of<'a>(root: Node<'a, '_>) -> &'a str {
    root.attribute("namespace").unwrap_or_default()
}

/// The names and namespaces of the DMN files that a file imports.
pub(super) fn imports<'a, 'input: 'a>(
    root: Node<'a, 'input>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let is_dmn = |import: &Node<'a, 'input>| {
        import.attribute("importType").is_some_and(|kind| kind.contains("/DMN/"))
    };
    children(root, "import").filter(is_dmn).filter_map(|import| {
        Some((import.attribute("name").unwrap_or_default(), import.attribute("namespace")?))
    })
}

impl<'a, 'input: 'a> Elements<'a, 'input> {
    pub fn of(files: &[File<'a, 'input>]) -> Elements<'a, 'input> {
        let mut all: Vec<Element<'a, 'input>> = Vec::new();
        for (file, File { root, .. }) in files.iter().enumerate() {
            for kind in ["decision", "businessKnowledgeModel", "decisionService"] {
                all.extend(children(*root, kind).map(|node| {
                    let id = node.attribute("id").or(node.attribute("name")).unwrap_or_default();
                    Element { file, node, id, required: Vec::new() }
                }));
            }
        }
        let indexed = || all.iter().zip(0..);
        let indices = first_wins(indexed().map(|(element, at)| ((element.file, element.id), at)));
        let models = first_wins(indexed().filter_map(|(element, at)| {
            let is_model = element.node.tag_name().name() == "businessKnowledgeModel";
            is_model.then_some(((element.file, element.node.attribute("name")?), at))
        }));
        let mut missing = Vec::new();
        let required: Vec<Vec<Dependency<'a>>> = all
            .iter()
            .map(|element| links(element, files, &models, &indices, &mut missing))
            .collect();
        for (element, required) in all.iter_mut().zip(required) {
            element.required = required;
        }
        Elements { all, models, missing }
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

fn links<'a, 'input: 'a>(
    element: &Element<'a, 'input>,
    files: &[File<'a, 'input>],
    models: &HashMap<(usize, &str), usize>,
    indices: &HashMap<(usize, &str), usize>,
    missing: &mut Vec<String>,
) -> Vec<Dependency<'a>> {
    let mut found = Vec::new();
    let Some(file) = files.get(element.file) else { return found };
    let mut add = |kind, href: &'a str| {
        // `#id` or `namespace#id`.
        let (namespace, id) = href.rsplit_once('#').unwrap_or(("", href));
        if namespace.is_empty() || namespace == namespace_of(file.root) {
            let to = indices.get(&(element.file, id));
            found.extend(to.map(|to| Dependency { kind, import: None, to: *to }));
            return;
        }
        let import = file.imports.get(namespace);
        let other = files.iter().position(|file| namespace_of(file.root) == namespace);
        let to = other.and_then(|other| indices.get(&(other, id)));
        match import.zip(to) {
            Some((name, to)) => found.push(Dependency { kind, import: Some(name), to: *to }),
            None => missing.push(href.to_owned()),
        }
    };
    for (kind, outer, inner) in LINKS {
        for requirement in children(element.node, outer) {
            if let Some(href) = child(requirement, inner).and_then(|node| node.attribute("href")) {
                add(kind, href);
            }
        }
    }
    for (kind, name) in
        [(DependencyKind::Output, "outputDecision"), (DependencyKind::Input, "inputDecision")]
    {
        for href in children(element.node, name).filter_map(|node| node.attribute("href")) {
            add(kind, href);
        }
    }
    let invocations =
        element.node.descendants().filter(|node| node.tag_name().name() == "invocation");
    for name in invocations.filter_map(|node| text(child(node, "literalExpression")?)) {
        let called = models.get(&(element.file, name.trim())).copied();
        found.extend(called.map(|to| Dependency {
            kind: DependencyKind::Called,
            import: None,
            to,
        }));
    }
    found
}
