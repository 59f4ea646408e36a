//! What tests need to know of a model file: its ids and names, and the parts that coverage counts.

use std::collections::BTreeMap;

use roxmltree::Node;
use serde_json::Value;

use crate::models::Model;
use beegate_broker::xml;

/// The property in which Modeler keeps an element's example data.
const EXAMPLE_DATA: &str = "camundaModeler:exampleOutputJson";

/// The parts of a model file. One that is not well-formed has none; its deployment says why.
#[derive(Debug, Default)]
pub(super) struct Outline {
    /// The XML, decoded.
    pub(super) text: String,
    pub(super) processes: Vec<Process>,
    pub(super) decisions: Vec<Decision>,
    /// The ids that no other file of the same deployment may have, each with its kind.
    pub(super) ids: Vec<(&'static str, String)>,
    /// The names that instructions can refer to, each with the field that does.
    pub(super) names: Vec<(&'static str, String)>,
}

/// An executable process.
#[derive(Debug, Default)]
pub(super) struct Process {
    pub(super) id: String,
    pub(super) elements: Vec<String>,
    pub(super) flows: Vec<Flow>,
    /// JSON, by element id.
    pub(super) example_data: BTreeMap<String, String>,
}

#[derive(Debug)]
pub(super) struct Flow {
    pub(super) id: String,
    /// After an event-based gateway, the event. The engine reaches it without taking the flow.
    pub(super) event: Option<String>,
}

#[derive(Debug)]
pub(super) struct Decision {
    pub(super) id: String,
    /// The number of rules in its table.
    pub(super) rules: usize,
}

impl Outline {
    pub(super) fn of(model: &Model) -> Self {
        let mut outline = Self::default();
        if model.name.ends_with(".form") {
            let form: Value = serde_json::from_slice(&model.content).unwrap_or_default();
            outline.ids.extend(form["id"].as_str().map(|id| ("form", id.to_owned())));
            return outline;
        }
        let Ok(text) = xml::decode(&model.content) else { return outline };
        let Ok(document) = xml::parse(&text) else { return outline };
        let root = document.root_element();
        for node in root.children() {
            match name(node) {
                "process" if matches!(node.attribute("isExecutable"), Some("true" | "1")) => {
                    outline.add_process(node);
                }
                "decision" => outline.add_decision(node),
                "message" => outline.add_name("messageName", node.attribute("name")),
                "signal" => outline.add_name("signalName", node.attribute("name")),
                _ => {}
            }
        }
        if !outline.decisions.is_empty() {
            outline.ids.push(("decision requirements", id(root)));
        }
        outline.text = text.to_string();
        outline
    }

    fn add_process(&mut self, xml: Node<'_, '_>) {
        let mut process = Process { id: id(xml), ..Process::default() };
        let gateways = xml.descendants().filter(|node| name(*node) == "eventBasedGateway");
        let gateways: Vec<String> = gateways.map(id).collect();
        for node in xml.descendants() {
            if is_flow_node(node) {
                process.elements.push(id(node));
                process.example_data.extend(example_data(node).map(|data| (id(node), data)));
                self.add_name("elementId", node.attribute("id"));
                self.add_name("elementName", node.attribute("name"));
            } else if name(node) == "sequenceFlow" {
                let follows_gateway =
                    gateways.iter().any(|gateway| node.attribute("sourceRef") == Some(gateway));
                let event = node.attribute("targetRef").filter(|_| follows_gateway);
                process.flows.push(Flow { id: id(node), event: event.map(str::to_owned) });
            } else if matches!(name(node), "taskDefinition" | "taskListener" | "executionListener")
            {
                self.add_name("jobType", node.attribute("type"));
            } else if name(node) == "calledElement" {
                self.add_name("processDefinitionId", node.attribute("processId"));
            } else if name(node) == "calledDecision" {
                self.add_name("decisionDefinitionId", node.attribute("decisionId"));
            }
        }
        self.add_name("processDefinitionId", Some(&process.id));
        self.ids.push(("process", process.id.clone()));
        self.processes.push(process);
    }

    fn add_decision(&mut self, xml: Node<'_, '_>) {
        let rules = children(xml, "decisionTable").flat_map(|table| children(table, "rule"));
        self.decisions.push(Decision { id: id(xml), rules: rules.count() });
        self.ids.push(("decision", id(xml)));
        self.add_name("decisionDefinitionId", xml.attribute("id"));
        self.add_name("decisionDefinitionName", xml.attribute("name"));
    }

    fn add_name(&mut self, field: &'static str, name: Option<&str>) {
        self.names.extend(name.map(|name| (field, name.to_owned())));
    }
}

fn is_flow_node(node: Node<'_, '_>) -> bool {
    const CONTAINERS: [&str; 4] = ["process", "subProcess", "adHocSubProcess", "transaction"];
    const ENDINGS: [&str; 6] = ["Event", "Gateway", "Task", "task", "Process", "Activity"];
    node.parent_element().is_some_and(|parent| CONTAINERS.contains(&name(parent)))
        && ENDINGS.iter().any(|ending| name(node).ends_with(ending))
}

fn example_data(element: Node<'_, '_>) -> Option<String> {
    let lists = children(element, "extensionElements").flat_map(|all| children(all, "properties"));
    let mut properties = lists.flat_map(|list| children(list, "property"));
    let property = properties.find(|property| property.attribute("name") == Some(EXAMPLE_DATA))?;
    property.attribute("value").map(str::to_owned)
}

fn children<'a, 'input>(
    parent: Node<'a, 'input>,
    wanted: &'static str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    parent.children().filter(move |child| name(*child) == wanted)
}

fn name<'a>(node: Node<'a, '_>) -> &'a str {
    node.tag_name().name()
}

fn id(node: Node<'_, '_>) -> String {
    node.attribute("id").unwrap_or_default().to_owned()
}
