//! The parts of DMN that Camunda does not support. A new deployment with one is rejected, and a
//! stored decision with one fails when it is evaluated.

use std::collections::HashSet;

use roxmltree::Node;

use super::xml::{child, children, is_imported, logic_of, target, text};

/// Finds such constructs in one file.
pub(super) struct Unsupported<'a> {
    /// The names of the business knowledge models that some element requires.
    models: HashSet<&'a str>,
    /// The ids of the decision services.
    services: HashSet<&'a str>,
}

impl<'a> Unsupported<'a> {
    pub fn of<'input: 'a>(root: Node<'a, 'input>) -> Self {
        let required = root.descendants().filter(|it| it.tag_name().name() == "requiredKnowledge");
        let required: HashSet<&str> = required.filter_map(target).collect();
        let models = children(root, "businessKnowledgeModel")
            .filter(|model| model.attribute("id").is_some_and(|id| required.contains(id)))
            .filter_map(|model| model.attribute("name"));
        let services = children(root, "decisionService")
            .filter_map(|service| service.attribute("id").or(service.attribute("name")));
        Self { models: models.collect(), services: services.collect() }
    }

    /// The constructs in an element and below it, each with its description.
    pub fn within<'input: 'a>(
        &self,
        element: Node<'a, 'input>,
    ) -> impl Iterator<Item = (Node<'a, 'input>, String)> {
        let namespace = element.tag_name().namespace();
        let nodes = element.descendants().filter(move |it| it.tag_name().namespace() == namespace);
        nodes.filter_map(|node| Some((node, self.describe(node)?)))
    }

    fn describe(&self, node: Node<'_, '_>) -> Option<String> {
        let parent = node.parent_element()?.tag_name().name();
        let logic = logic_of(node).map(|logic| logic.tag_name().name());
        Some(match node.tag_name().name() {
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
                if self.models.contains(name.trim()) {
                    return None;
                }
                format!("invoking '{name}', which is no required business knowledge model")
            }
            "requiredDecision" | "requiredKnowledge" if is_imported(node) => "imports".to_owned(),
            "requiredKnowledge" if self.services.contains(target(node)?) => {
                "a decision service".to_owned()
            }
            _ => return None,
        })
    }
}
