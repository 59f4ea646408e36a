//! Camunda's rules for a new deployment. Stored files load without them.

use std::collections::HashSet;

use beegate_model::{Behaviour, Release};
use beegate_xml::excess_length;
use roxmltree::Node;

use super::logic::logic_of;
use super::xml::{attribute, child, children, text};

/// The FEEL namespace of DMN 1.5.
const FEEL_1_5: &str = "https://www.omg.org/spec/DMN/20230324/FEEL/";

/// Returns the problems of a file, each with its place. With a release, they include the use of our
/// extensions.
pub(super) fn problems<'a, 'input>(
    root: Node<'a, 'input>,
    release: Option<Release>,
) -> Vec<(Node<'a, 'input>, String)> {
    let namespace = root.tag_name().namespace();
    let all = || root.descendants().filter(move |node| node.tag_name().namespace() == namespace);
    let ids: HashSet<&str> = root.children().filter_map(|node| node.attribute("id")).collect();
    let mut found: Vec<_> = all().filter_map(|node| Some((node, invalid(node, &ids)?))).collect();
    if Behaviour::LimitedNames.applies(release) {
        found.extend(all().filter_map(|node| Some((node, too_long(node)?))));
    }
    if let Some(release) = release {
        let required = all().filter(|node| node.tag_name().name() == "requiredKnowledge");
        let required: HashSet<&str> = required.filter_map(target).collect();
        let is_required = |node: &Node<'_, '_>| required.contains(&*attribute(*node, "id"));
        let models = children(root, "businessKnowledgeModel").filter(is_required);
        let models: HashSet<&str> = models.filter_map(|node| node.attribute("name")).collect();
        let services = children(root, "decisionService").filter(is_required);
        let unsupported = all().filter_map(|node| Some((node, extension(node, &models, release)?)));
        let services = services.map(|node| (node, "a decision service".to_owned()));
        for (node, what) in unsupported.chain(services) {
            found.push((node, format!("Camunda {release} does not support {what}")));
        }
    }
    found
}

/// The id that an `href` points to.
fn target<'a>(reference: Node<'a, '_>) -> Option<&'a str> {
    reference.attribute("href")?.rsplit('#').next()
}

/// Whether an `href` points into another file.
fn is_imported(reference: Node<'_, '_>) -> bool {
    let own = reference.document().root_element().attribute("namespace");
    let namespace = reference.attribute("href").and_then(|href| href.rsplit_once('#'));
    namespace.is_some_and(|(namespace, _)| !namespace.is_empty() && Some(namespace) != own)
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

/// Describes the extension that an element uses, if any. `models` has the names of the business
/// knowledge models that some element requires.
fn extension(node: Node<'_, '_>, models: &HashSet<&str>, release: Release) -> Option<String> {
    let parent = node.parent_element()?.tag_name().name();
    let logic = logic_of(node).map(|logic| logic.tag_name().name());
    let language = node.attribute("expressionLanguage");
    Some(match node.tag_name().name() {
        "decision" if node.attribute("id").is_none() => "a decision without an id".to_owned(),
        name @ ("conditional" | "filter" | "for" | "some" | "every") => {
            format!("the boxed expression '{name}'")
        }
        name @ ("functionDefinition" | "invocation") if parent == "encapsulatedLogic" => {
            format!("'{name}' as the logic of a business knowledge model")
        }
        "functionDefinition" if parent == "decision" => {
            "'functionDefinition' as the logic of a decision".to_owned()
        }
        "functionDefinition" if logic != Some("literalExpression") => {
            "a function definition whose body is no literal expression".to_owned()
        }
        "encapsulatedLogic" if logic.is_none() => "a function without logic".to_owned(),
        "invocation" => {
            let name = child(node, "literalExpression").and_then(text).unwrap_or_default();
            if models.contains(name.trim()) {
                return None;
            }
            format!("invoking '{name}', which is no required business knowledge model")
        }
        "requiredDecision" | "requiredKnowledge" if is_imported(node) => "imports".to_owned(),
        _ if !Behaviour::Feel15.applies(Some(release)) && language == Some(FEEL_1_5) => {
            format!("the expression language '{FEEL_1_5}'")
        }
        _ => return None,
    })
}
