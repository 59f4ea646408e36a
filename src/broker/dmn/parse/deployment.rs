//! Camunda's rules for a new deployment. Stored files load without them.

use std::collections::HashSet;

use beegate_model::{Behaviour, Release};
use beegate_xml::excess_length;
use roxmltree::Node;

use super::unsupported::Unsupported;
use super::xml::{child, children, is_imported, target};

/// The FEEL namespace of DMN 1.5.
const FEEL_1_5: &str = "https://www.omg.org/spec/DMN/20230324/FEEL/";

/// Returns the problems of a file, each with its place.
pub(super) fn problems<'a, 'input>(
    root: Node<'a, 'input>,
    release: Release,
) -> Vec<(Node<'a, 'input>, String)> {
    let namespace = root.tag_name().namespace();
    let all = || root.descendants().filter(move |node| node.tag_name().namespace() == namespace);
    let ids: HashSet<&str> = root.children().filter_map(|node| node.attribute("id")).collect();
    let mut found: Vec<_> = all().filter_map(|node| Some((node, invalid(node, &ids)?))).collect();
    if Behaviour::LimitedNames.applies(release) {
        found.extend(all().filter_map(|node| Some((node, too_long(node)?))));
    }
    let missing = all().filter_map(|node| Some((node, missing_in(release, node)?)));
    for (node, what) in Unsupported::of(root).within(root).chain(missing) {
        found.push((node, format!("Camunda {release} does not support {what}")));
    }
    found
}

fn too_long(node: Node<'_, '_>) -> Option<String> {
    let owner = match node.tag_name().name() {
        "definitions" => "DRG".to_owned(),
        "decision" => "decision".to_owned(),
        part @ ("input" | "output" | "rule") => format!("decision {part}"),
        _ => return None,
    };
    let limited = [("id", "ID", "id"), ("name", "name", "name"), ("label", "name", "name")];
    limited.into_iter().find_map(|(attribute, what, kind)| {
        excess_length(&format!("The {what} of a {owner}"), kind, node.attribute(attribute)?)
    })
}

fn invalid(node: Node<'_, '_>, ids: &HashSet<&str>) -> Option<String> {
    match node.tag_name().name() {
        "requiredDecision" | "requiredKnowledge" if !is_imported(node) => {
            let id = target(node).filter(|id| !ids.contains(id))?;
            Some(format!("Unable to find a model element instance for id {id}"))
        }
        "context" => {
            let entries: Vec<_> = children(node, "contextEntry").collect();
            let Some((_, earlier)) = entries.split_last() else {
                return Some("A context must have at least one entry.".to_owned());
            };
            let has_unnamed = earlier.iter().any(|entry| child(*entry, "variable").is_none());
            has_unnamed.then(|| "Only the last entry of a context may have no name.".to_owned())
        }
        _ => None,
    }
}

/// Describes what an element needs and the release lacks, although a stored decision may have it.
fn missing_in(release: Release, node: Node<'_, '_>) -> Option<String> {
    if node.tag_name().name() == "decision" && node.attribute("id").is_none() {
        return Some("a decision without an id".to_owned());
    }
    let is_newer = node.attribute("expressionLanguage") == Some(FEEL_1_5)
        && !Behaviour::Feel15.applies(release);
    (is_newer && node.parent_element().is_some())
        .then(|| format!("the expression language '{FEEL_1_5}'"))
}
