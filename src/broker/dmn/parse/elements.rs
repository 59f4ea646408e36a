//! Parsing of decisions and business knowledge models.

use std::sync::Arc;

use roxmltree::Node;

use super::graph::{DependencyKind, Element};
use super::logic::parameters;
use super::reader::Reader;
use super::xml::{attribute, child, logic_of};
use crate::model::{Decision, Knowledge, Logic, Parsed};

/// The namespace of Zeebe's extensions.
const ZEEBE: &str = "http://camunda.org/schema/zeebe/1.0";

impl<'a, 'input: 'a> Reader<'a, 'input> {
    /// Parses all elements and returns the decisions.
    pub fn decisions(&mut self) -> Vec<Arc<Decision>> {
        let count = self.elements.all.len();
        let order = self.elements.ordered(|_| true);
        if self.elements.ordered(|kind| kind == DependencyKind::Decision).len() < count {
            self.error("Invalid DMN model: Cyclic dependencies between decisions detected.");
        } else if order.len() < count {
            self.error("Invalid DMN model: Cyclic dependencies between BKMs detected.");
        }
        for index in order {
            let Some(element) = self.elements.all.get(index) else { continue };
            let parsed = match element.node.tag_name().name() {
                "decision" => Parsed::Decision(Arc::new(self.decision(element))),
                _ => Parsed::Knowledge(Arc::new(self.model(element))),
            };
            self.drop_order.push_front(parsed.clone());
            if let Some(slot) = self.parsed.get_mut(index) {
                *slot = Some(parsed);
            }
        }
        self.parsed.iter().flatten().filter_map(Parsed::decision).collect()
    }

    /// The parsed targets of an element's links of one kind.
    fn linked(
        &self,
        element: &Element<'a, 'input>,
        kind: DependencyKind,
    ) -> impl Iterator<Item = &Parsed> {
        let links = element.required.iter().filter(move |link| link.kind == kind);
        links.filter_map(|link| self.parsed.get(link.to)?.as_ref())
    }

    fn required_decisions(&self, element: &Element<'a, 'input>) -> Vec<Arc<Decision>> {
        self.linked(element, DependencyKind::Decision).filter_map(Parsed::decision).collect()
    }

    fn knowledge(&self, element: &Element<'a, 'input>) -> Vec<Arc<Knowledge>> {
        self.linked(element, DependencyKind::Knowledge).filter_map(Parsed::knowledge).collect()
    }

    /// Parses the logic of an element. In a stored file, logic that needs something which Camunda
    /// does not support becomes [`Logic::Unsupported`].
    fn supported_logic(
        &mut self,
        element: &Element<'a, 'input>,
        logic: Option<Node<'a, 'input>>,
    ) -> Logic {
        if !self.is_new()
            && let Some(what) = self.unsupported_construct(element)
        {
            return Logic::Unsupported(what);
        }
        let logic = logic.map_or(Logic::Nothing, |logic| self.logic(logic));
        self.unquoted.take().map_or(logic, Logic::Unsupported)
    }

    /// The first such construct in an element or in a function that it may call. It is found
    /// beforehand, because FEEL turns the failure of a function into null.
    fn unsupported_construct(&self, element: &Element<'a, 'input>) -> Option<String> {
        if let Some((_, what)) = self.unsupported.within(element.node).next() {
            return Some(what);
        }
        let required = self.linked(element, DependencyKind::Knowledge);
        let called = self.linked(element, DependencyKind::Called);
        required.chain(called).find_map(|function| match &function.knowledge()?.body {
            Logic::Unsupported(what) => Some(what.clone()),
            _ => None,
        })
    }

    fn decision(&mut self, element: &Element<'a, 'input>) -> Decision {
        let node = element.node;
        let id = element.id.to_owned();
        if id.is_empty() {
            self.error_at(node, "A decision must have an id.");
        }
        let variable = child(node, "variable");
        let named = variable.and_then(|variable| variable.attribute("name"));
        let version_tag = child(node, "extensionElements").and_then(|extensions| {
            let tag = extensions.children().find(|child| child.has_tag_name((ZEEBE, "versionTag")));
            tag?.attribute("value").map(str::to_owned)
        });
        let logic = match logic_of(node) {
            Some(logic) => self.supported_logic(element, Some(logic)),
            None => {
                self.error_at(node, format!("The decision '{id}' has no logic."));
                Logic::Nothing
            }
        };
        Decision {
            name: attribute(node, "name"),
            version_tag,
            logic,
            result_name: named.map_or_else(|| id.clone(), str::to_owned),
            result_type: variable.and_then(|v| v.attribute("typeRef")).map(str::to_owned),
            required: self.required_decisions(element),
            knowledge: self.knowledge(element),
            id,
        }
    }

    fn model(&mut self, element: &Element<'a, 'input>) -> Knowledge {
        let definition = child(element.node, "encapsulatedLogic");
        let body = self.supported_logic(element, definition.and_then(logic_of));
        let parameters = definition.map(parameters).unwrap_or_default();
        Knowledge {
            id: element.id.to_owned(),
            name: attribute(element.node, "name"),
            parameter_names: parameters.iter().map(|parameter| parameter.name.clone()).collect(),
            parameters,
            body,
            required: self.knowledge(element),
        }
    }
}
