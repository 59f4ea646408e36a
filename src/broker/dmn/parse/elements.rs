//! Parsing of decisions, business knowledge models and decision services.

use std::sync::Arc;

use super::files::{DependencyKind, Element};
use super::logic::{logic_of, parameters};
use super::reader::Reader;
use super::xml::{attribute, child, children};
use crate::model::{Body, Decision, Knowledge, Logic, Parameter, Parsed, Required};

/// The namespace of Zeebe's extensions.
const ZEEBE: &str = "http://camunda.org/schema/zeebe/1.0";

impl<'a, 'input: 'a> Reader<'a, 'input> {
    /// Parses all elements and returns the decisions of the first file.
    pub fn decisions(&mut self) -> Vec<Arc<Decision>> {
        let count = self.elements.all.len();
        let order = self.elements.ordered(|_| true);
        if self.elements.ordered(|kind| kind == DependencyKind::Decision).len() < count {
            self.error("Invalid DMN model: Cyclic dependencies between decisions detected.");
        } else if order.len() < count {
            self.error("Invalid DMN model: Cyclic dependencies between BKMs detected.");
        }
        for href in &self.elements.missing {
            self.error(format!("'{href}' is in none of the deployed DMN files"));
        }
        for index in order {
            let Some(element) = self.elements.all.get(index) else { continue };
            self.file = element.file;
            let parsed = match element.node.tag_name().name() {
                "decision" => Parsed::Decision(Arc::new(self.decision(element))),
                "decisionService" => Parsed::Knowledge(Arc::new(self.service(element))),
                _ => Parsed::Knowledge(Arc::new(self.model(element))),
            };
            self.drop_order.push_front(parsed.clone());
            if let Some(slot) = self.parsed.get_mut(index) {
                *slot = Some(parsed);
            }
        }
        let local =
            self.elements.all.iter().zip(&self.parsed).filter(|(element, _)| element.file == 0);
        local
            .filter_map(|(_, parsed)| match parsed {
                Some(Parsed::Decision(decision)) => Some(decision.clone()),
                _ => None,
            })
            .collect()
    }

    fn linked(
        &self,
        element: &Element<'a, 'input>,
        kind: DependencyKind,
    ) -> Vec<Required<Decision>> {
        let links = element.required.iter().filter(|link| link.kind == kind);
        links
            .filter_map(|link| match self.parsed.get(link.to) {
                Some(Some(Parsed::Decision(decision))) => {
                    let import = link.import.map(str::to_owned);
                    Some(Required { import, target: decision.clone() })
                }
                _ => None,
            })
            .collect()
    }

    fn knowledge(&self, element: &Element<'a, 'input>) -> Vec<Required<Knowledge>> {
        let links = element.required.iter().filter(|link| link.kind == DependencyKind::Knowledge);
        links
            .filter_map(|link| match self.parsed.get(link.to) {
                Some(Some(Parsed::Knowledge(knowledge))) => {
                    let import = link.import.map(str::to_owned);
                    Some(Required { import, target: knowledge.clone() })
                }
                _ => None,
            })
            .collect()
    }

    fn decision(&mut self, element: &Element<'a, 'input>) -> Decision {
        let (node, id) = (element.node, element.id.to_owned());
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
            Some(logic) => self.logic(logic),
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
            required: self.linked(element, DependencyKind::Decision),
            knowledge: self.knowledge(element),
            id,
        }
    }

    fn model(&mut self, element: &Element<'a, 'input>) -> Knowledge {
        let definition = child(element.node, "encapsulatedLogic");
        let logic = definition.and_then(logic_of).map_or(Logic::Nothing, |logic| self.logic(logic));
        let parameters = definition.map(parameters).unwrap_or_default();
        self.function(element, parameters, Body::Logic(logic))
    }

    /// The parameters of a service are its input data, followed by its input decisions.
    fn service(&mut self, element: &Element<'a, 'input>) -> Knowledge {
        let decisions = |kind| self.linked(element, kind).into_iter().map(|link| link.target);
        let outputs = decisions(DependencyKind::Output).collect();
        let given: Vec<Arc<Decision>> = decisions(DependencyKind::Input).collect();
        let data = |href: &str| {
            let id = href.rsplit_once('#').map_or(href, |(_, id)| id);
            self.files.get(element.file)?.input_data.get(id).copied()
        };
        let data = children(element.node, "inputData").filter_map(|node| {
            let data = data(node.attribute("href")?)?;
            let variable = child(data, "variable").unwrap_or(data);
            let type_name = variable.attribute("typeRef").map(str::to_owned);
            Some(Parameter { name: attribute(variable, "name"), type_name })
        });
        let decisions = given.iter().map(|decision| Parameter {
            name: decision.result_name.clone(),
            type_name: decision.result_type.clone(),
        });
        let parameters = data.chain(decisions).collect();
        self.function(element, parameters, Body::Service { outputs, given })
    }

    fn function(
        &self,
        element: &Element<'a, 'input>,
        parameters: Vec<Parameter>,
        body: Body,
    ) -> Knowledge {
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
