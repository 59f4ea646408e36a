//! The ids that a model defines, and those in other files that it refers to.

use std::collections::BTreeSet;

use roxmltree::Node;
use serde_json::Value;

use super::features::did_you_mean;
use super::models::Model;
use beegate_broker::xml;

/// Each kind of definition, with the element and the attribute that refer to one.
const REFERENCES: [(&str, &str, &str); 3] = [
    ("process", "calledElement", "processId"),
    ("decision", "calledDecision", "decisionId"),
    ("form", "formDefinition", "formId"),
];

/// A sentence for each process, decision and form that the models use but do not define. It ignores
/// files that cannot be parsed, and ids that expressions compute.
pub(super) fn missing(models: &[Model]) -> Vec<String> {
    let (mut defined, mut used) = (Vec::new(), Vec::new());
    for model in models {
        if model.name.ends_with(".form") {
            let form: Value = serde_json::from_slice(&model.content).unwrap_or_default();
            defined.extend(form["id"].as_str().map(|id| ("form", id.to_owned())));
        }
        let Ok(text) = xml::decode(&model.content) else { continue };
        let Ok(document) = xml::parse(&text) else { continue };
        for node in document.descendants() {
            for (kind, element, attribute) in REFERENCES {
                if name(node) == kind {
                    defined.extend(node.attribute("id").map(|id| (kind, id.to_owned())));
                }
                let id = node.attribute(attribute).filter(|_| name(node) == element);
                if let Some(id) = id.filter(|id| !id.is_empty() && !id.starts_with('=')) {
                    let line = document.text_pos_at(node.range().start).row;
                    used.push((format!("{}:{line}", model.file()), kind, id.to_owned()));
                }
            }
        }
    }
    let sentence = |(place, kind, id): (String, &str, String)| {
        let known = defined.iter().filter(|(other, _)| *other == kind);
        let known: Vec<String> = known.map(|(_, id)| id.clone()).collect();
        let similar = || did_you_mean(&id, &known);
        let is_missing = !known.contains(&id);
        is_missing.then(|| format!("{place}: the {kind} {id} is not in these files{}", similar()))
    };
    used.into_iter().filter_map(sentence).collect()
}

/// The ids of the flow nodes and sequence flows of a process.
pub(super) fn element_ids(text: &str, process: &str) -> Result<BTreeSet<String>, String> {
    const ENDINGS: [&str; 7] =
        ["Event", "Gateway", "Task", "task", "Process", "callActivity", "sequenceFlow"];
    let document = xml::parse(text).map_err(|error| format!("the model of {process}: {error}"))?;
    let root = document.root_element();
    let processes = root.children().filter(|node| node.attribute("id") == Some(process));
    let elements = processes.flat_map(|process| process.descendants()).filter(|node| {
        node.tag_name().namespace() == root.tag_name().namespace()
            && ENDINGS.iter().any(|ending| name(*node).ends_with(ending))
    });
    Ok(elements.filter_map(|node| node.attribute("id")).map(str::to_owned).collect())
}

fn name<'a>(node: Node<'a, '_>) -> &'a str {
    node.tag_name().name()
}
