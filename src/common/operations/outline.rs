//! The outline of a model file: its elements, and what it defines and refers to. Unlike the embedded
//! broker's parser it validates nothing, so it reads whatever a cluster runs.

#![allow(missing_docs, reason = "fields have a comment where their name is not enough")]

use std::collections::{BTreeSet, HashMap};

use roxmltree::{Document, Node};
use serde_json::Value;

use beegate_rest_model::items::is_connector_type;
use beegate_rest_model::tree::label;

/// The property in which Modeler keeps an element's example data.
const EXAMPLE_DATA: &str = "camundaModeler:exampleOutputJson";

/// The defaults of the BPMN and DMN schemas, which Camunda's model libraries write out.
const DEFAULTS: &str = "associationDirection=None behavior=All cancelActivity=true \
    cancelRemainingInstances=true completionQuantity=1 eventGatewayType=Exclusive \
    gatewayDirection=Unspecified hitPolicy=UNIQUE implementation=##WebService \
    implementation=##unspecified instantiate=false isClosed=false isCollection=false \
    isForCompensation=false isInterrupting=true isSequential=false isUnlimited=true \
    itemKind=Information maximum=1 minimum=0 parallelMultiple=false preferredOrientation=Rule-as-Row \
    processType=None startQuantity=1 testBefore=false textFormat=text/plain triggeredByEvent=false";

/// The children of a file's root by their ids, such as messages and signals.
type Named<'a, 'input> = HashMap<String, Node<'a, 'input>>;

/// The parts of a model file. One that is not well-formed has none; its deployment says why.
#[derive(Debug, Default)]
pub struct Outline {
    /// The XML, decoded.
    pub text: String,
    pub processes: Vec<Process>,
    pub decisions: Vec<Decision>,
    pub version_tags: Vec<String>,
    /// The ids that no other file of the same deployment may have, each with its kind.
    pub ids: Vec<(&'static str, String)>,
    pub references: Vec<Reference>,
    /// The names that instructions of tests can refer to, each with the field that does.
    pub names: Vec<(&'static str, String)>,
    pub connector_expressions: Vec<ConnectorExpression>,
}

/// FEEL that a connector runtime evaluates, and that a deployment therefore does not check.
#[derive(Debug)]
pub struct ConnectorExpression {
    /// The name of its header or property.
    pub name: String,
    /// Without a leading `=`.
    pub text: String,
    /// Its position in the text of the file.
    pub offset: usize,
}

/// The use of a process, decision, form or resource.
#[derive(Debug)]
pub struct Reference {
    pub kind: &'static str,
    /// It starts with `=` if it is computed.
    pub id: String,
    /// Whether it means the version in the same deployment.
    pub is_bound: bool,
    /// The version that it is bound to by a tag.
    pub version_tag: Option<String>,
    /// Its position in the text.
    pub offset: usize,
}

/// An executable process.
#[derive(Debug, Default)]
pub struct Process {
    pub id: String,
    /// Its flow nodes and sequence flows, at any depth.
    pub elements: Vec<Element>,
    by_id: HashMap<String, usize>,
}

#[derive(Debug)]
pub struct Element {
    pub id: String,
    pub name: Option<String>,
    /// Its name on one line, or else its id.
    pub label: String,
    /// Its tag, such as `serviceTask`.
    pub kind: String,
    /// The id of the process or sub-process around it.
    pub scope: String,
    /// The source and the target of a sequence flow.
    pub ends: Option<(String, String)>,
    /// The activity of a boundary event, or the scope around the event sub-process of a start event.
    pub host: Option<String>,
    /// The type of an event, such as `timer`.
    pub event: Option<String>,
    /// The name of its signal or message, or the expression of its timer or condition.
    pub trigger: String,
    pub interrupts: bool,
    pub is_multi_instance: bool,
    pub is_sequential: bool,
    /// Whether it is a user task that the engine manages, instead of a job.
    pub is_native_task: bool,
    /// Whether it has output mappings or execution listeners.
    pub has_effects: bool,
    pub input_element: Option<String>,
    pub job_type: Option<String>,
    /// JSON.
    pub example_data: Option<String>,
}

#[derive(Debug, Default)]
pub struct Decision {
    pub id: String,
    pub name: Option<String>,
    /// A literal expression.
    pub expression: Option<String>,
    /// The input expressions of a table.
    pub inputs: Vec<String>,
    /// The input entries of each rule.
    pub rules: Vec<Vec<String>>,
}

impl Process {
    pub fn element(&self, id: &str) -> Option<&Element> {
        self.elements.get(*self.by_id.get(id)?)
    }

    /// Each sequence flow, with its source and its target.
    pub fn flows(&self) -> impl Iterator<Item = [&Element; 3]> {
        self.elements.iter().filter_map(|flow| {
            let (source, target) = flow.ends.as_ref()?;
            Some([flow, self.element(source)?, self.element(target)?])
        })
    }
}

impl Outline {
    /// Reads the file with this resource name.
    pub fn of(name: &str, content: &[u8]) -> Self {
        let text = beegate_xml::decode(content).unwrap_or_default();
        let kind = match name.rsplit('.').next() {
            Some("form") => "form",
            Some("rpa") => "resource",
            _ => return Self::parse(&text),
        };
        let json: Value = serde_json::from_str(&text).unwrap_or_default();
        let id = json["id"].as_str().map(|id| (kind, id.to_owned()));
        let version_tags = Vec::from_iter(json["versionTag"].as_str().map(str::to_owned));
        Self { ids: Vec::from_iter(id), version_tags, ..Self::default() }
    }

    /// Reads BPMN or DMN.
    pub fn parse(text: &str) -> Self {
        let mut outline = Self::default();
        let Some(document) = document(text) else { return outline };
        let root = document.root_element();
        let mut named = HashMap::new();
        for node in root.children() {
            named.entry(id(node)).or_insert(node);
        }
        for node in root.children() {
            match name(node) {
                "process" if is_true(node, "isExecutable") => outline.add_process(node, &named),
                "decision" => outline.add_decision(node),
                "message" => outline.add_name("messageName", node.attribute("name")),
                "signal" => outline.add_name("signalName", node.attribute("name")),
                _ => {}
            }
        }
        if !outline.decisions.is_empty() {
            outline.ids.push(("decision requirements", id(root)));
        }
        let tags = root.descendants().filter(|node| name(*node) == "versionTag");
        outline.version_tags.extend(tags.filter_map(|tag| attribute(tag, "value")));
        outline.text = text.to_owned();
        outline
    }

    /// Whether `xml` is this model, apart from its formatting and its diagrams.
    pub fn is_same_as(&self, xml: &str) -> bool {
        content(&self.text).is_some_and(|own| Some(own) == content(xml))
    }

    pub fn into_process(self, id: &str) -> Option<Process> {
        self.processes.into_iter().find(|process| process.id == id)
    }

    fn add_process(&mut self, xml: Node<'_, '_>, named: &Named<'_, '_>) {
        let mut process = Process { id: id(xml), ..Process::default() };
        for node in xml.descendants() {
            match name(node) {
                "taskDefinition" | "taskListener" | "executionListener" => {
                    self.add_name("jobType", node.attribute("type"));
                }
                "calledElement" => {
                    self.add_name("processDefinitionId", node.attribute("processId"));
                    self.add_reference("process", node);
                }
                "calledDecision" => {
                    self.add_name("decisionDefinitionId", node.attribute("decisionId"));
                    self.add_reference("decision", node);
                }
                "formDefinition" => self.add_reference("form", node),
                "linkedResource" => self.add_reference("resource", node),
                "header" | "property" => {
                    self.connector_expressions.extend(connector_expression(node))
                }
                "sequenceFlow" => process.elements.push(element(node, named)),
                _ if is_flow_node(node) => {
                    process.elements.push(element(node, named));
                    self.add_name("elementId", node.attribute("id"));
                    self.add_name("elementName", node.attribute("name"));
                }
                _ => {}
            }
        }
        process.by_id.extend(process.elements.iter().map(|element| element.id.clone()).zip(0..));
        self.add_name("processDefinitionId", Some(&process.id));
        self.ids.push(("process", process.id.clone()));
        self.processes.push(process);
    }

    fn add_decision(&mut self, xml: Node<'_, '_>) {
        let texts = |node, path| Vec::from_iter(below(node, path).map(|part| text(part, "text")));
        self.decisions.push(Decision {
            id: id(xml),
            name: attribute(xml, "name"),
            expression: texts(xml, "literalExpression").pop(),
            inputs: texts(xml, "decisionTable/input/inputExpression"),
            rules: below(xml, "decisionTable/rule").map(|rule| texts(rule, "inputEntry")).collect(),
        });
        self.ids.push(("decision", id(xml)));
        self.add_name("decisionDefinitionId", xml.attribute("id"));
        self.add_name("decisionDefinitionName", xml.attribute("name"));
    }

    fn add_name(&mut self, field: &'static str, name: Option<&str>) {
        self.names.extend(name.map(|name| (field, name.to_owned())));
    }

    fn add_reference(&mut self, kind: &'static str, node: Node<'_, '_>) {
        if let Some(id) = attribute(node, &format!("{kind}Id")) {
            let is_bound = node.attribute("bindingType") == Some("deployment");
            let is_tagged = node.attribute("bindingType") == Some("versionTag");
            let version_tag = attribute(node, "versionTag").filter(|_| is_tagged);
            let offset = node.range().start;
            self.references.push(Reference { kind, id, is_bound, version_tag, offset });
        }
    }
}

/// XML beyond the limits of a deployment is not read, because that could take minutes.
fn document(xml: &str) -> Option<Document<'_>> {
    beegate_xml::check_limits(xml).ok()?;
    beegate_xml::parse(xml).ok()
}

/// A line for each element outside the diagrams, which does not depend on the formatting.
fn content(xml: &str) -> Option<Vec<String>> {
    let document = document(xml)?;
    let defaults = BTreeSet::from_iter(DEFAULTS.split(' ').filter_map(|it| it.split_once('=')));
    let line = |node: Node<'_, '_>| {
        let attributes = node.attributes().filter(|it| it.namespace().is_none());
        let attributes = BTreeSet::from_iter(attributes.map(|it| (it.name(), it.value())));
        let text =
            String::from_iter(node.children().filter(Node::is_text).filter_map(|it| it.text()));
        let children = node.children().filter(Node::is_element).count();
        format!("{:?} {:?} {children} {}", node.tag_name(), &attributes - &defaults, text.trim())
    };
    let parts = document.root_element().children();
    let parts = parts.filter(|part| !matches!(name(*part), "BPMNDiagram" | "DMNDI"));
    Some(parts.flat_map(|part| part.descendants()).filter(Node::is_element).map(line).collect())
}

fn connector_expression(node: Node<'_, '_>) -> Option<ConnectorExpression> {
    let name = node.attribute("key").or(node.attribute("name"));
    let name = name.filter(|name| matches!(*name, "resultExpression" | "errorExpression"))?;
    let value = node.attribute("value").map(str::trim).filter(|value| !value.is_empty())?;
    // Another worker may have a header of this name in another language.
    let mut tasks = below(node.parent()?.parent()?, "taskDefinition");
    let is_feel = tasks.any(|task| task.attribute("type").is_some_and(is_connector_type));
    let text = value.strip_prefix('=').or(is_feel.then_some(value))?.to_owned();
    Some(ConnectorExpression { name: name.to_owned(), text, offset: node.range().start })
}

fn is_flow_node(node: Node<'_, '_>) -> bool {
    const CONTAINERS: [&str; 4] = ["process", "subProcess", "adHocSubProcess", "transaction"];
    const ENDINGS: [&str; 6] = ["Event", "Gateway", "Task", "task", "Process", "Activity"];
    node.parent_element().is_some_and(|parent| CONTAINERS.contains(&name(parent)))
        && ENDINGS.iter().any(|ending| name(node).ends_with(ending))
}

fn element(node: Node<'_, '_>, named: &Named<'_, '_>) -> Element {
    let scope = node.parent_element().unwrap_or(node);
    let is_handler = name(node) == "startEvent" && is_true(scope, "triggeredByEvent");
    let definition = node.children().find(|child| name(*child).ends_with("EventDefinition"));
    let repeat = below(node, "multiInstanceLoopCharacteristics").next();
    let items = repeat.and_then(|all| below(all, "extensionElements/loopCharacteristics").next());
    let mut properties = below(node, "extensionElements/properties/property");
    let example = properties.find(|property| property.attribute("name") == Some(EXAMPLE_DATA));
    let interrupts = node.attribute("cancelActivity").or(node.attribute("isInterrupting"));
    Element {
        id: id(node),
        name: attribute(node, "name"),
        label: label(node.attribute("name"), &id(node)),
        kind: name(node).to_owned(),
        scope: id(scope),
        ends: attribute(node, "sourceRef").zip(attribute(node, "targetRef")),
        host: if is_handler { scope.parent().map(id) } else { attribute(node, "attachedToRef") },
        event: definition.map(|definition| name(definition).replace("EventDefinition", "")),
        trigger: definition.and_then(|definition| trigger(definition, named)).unwrap_or_default(),
        interrupts: interrupts.is_none_or(|value| value.trim() == "true"),
        is_multi_instance: repeat.is_some(),
        is_sequential: repeat.is_some_and(|repeat| is_true(repeat, "isSequential")),
        is_native_task: below(node, "extensionElements/userTask").next().is_some(),
        has_effects: below(node, "extensionElements/ioMapping/output")
            .chain(below(node, "extensionElements/executionListeners/executionListener"))
            .next()
            .is_some(),
        input_element: items.and_then(|items| attribute(items, "inputElement")),
        job_type: below(node, "extensionElements/taskDefinition")
            .find_map(|task| attribute(task, "type")),
        example_data: example.and_then(|property| attribute(property, "value")),
    }
}

fn trigger(definition: Node<'_, '_>, named: &Named<'_, '_>) -> Option<String> {
    let Some(wanted) = definition.attribute("signalRef").or(definition.attribute("messageRef"))
    else {
        let parts = ["condition", "timeDate", "timeDuration", "timeCycle"];
        return Some(parts.map(|part| text(definition, part)).concat());
    };
    attribute(*named.get(wanted)?, "name")
}

/// The nodes at a path of tags, such as `decisionTable/rule`.
fn below<'a, 'input>(parent: Node<'a, 'input>, path: &str) -> std::vec::IntoIter<Node<'a, 'input>> {
    let mut nodes = vec![parent];
    for tag in path.split('/') {
        nodes = nodes.iter().flat_map(Node::children).filter(|node| name(*node) == tag).collect();
    }
    nodes.into_iter()
}

fn text(parent: Node<'_, '_>, path: &str) -> String {
    let parts = below(parent, path).flat_map(|node| node.children()).filter(Node::is_text);
    parts.filter_map(|part| part.text()).collect::<String>().trim().to_owned()
}

fn attribute(node: Node<'_, '_>, name: &str) -> Option<String> {
    node.attribute(name).filter(|value| !value.is_empty()).map(str::to_owned)
}

/// Unlike XML Schema, Camunda takes `1` for false.
fn is_true(node: Node<'_, '_>, attribute: &str) -> bool {
    node.attribute(attribute) == Some("true")
}

fn name<'a>(node: Node<'a, '_>) -> &'a str {
    node.tag_name().name()
}

fn id(node: Node<'_, '_>) -> String {
    attribute(node, "id").unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Camunda's model library reads them with Java's `Boolean.parseBoolean`.
    #[test]
    fn only_the_word_true_is_true() {
        for (value, expected) in [("true", true), ("false", false), ("1", false), ("0", false)] {
            let outline = Outline::parse(&format!(
                "<definitions><process id='p' isExecutable='true'>
                    <task id='a'><multiInstanceLoopCharacteristics isSequential='{value}'/></task>
                    <boundaryEvent id='b' cancelActivity='{value}'/>
                </process></definitions>"
            ));
            let [task, event] = &outline.processes[0].elements[..] else { panic!("{outline:?}") };
            assert_eq!((task.is_sequential, event.interrupts), (expected, expected), "{value}");
        }
    }

    #[test]
    fn a_model_beyond_the_limits_is_not_read() {
        let model = |namespaces| {
            let declared = String::from_iter((0..namespaces).map(|n| format!(" xmlns:n{n}='u'")));
            format!("<definitions{declared}><process id='p' isExecutable='true'/></definitions>")
        };
        let outline = Outline::parse(&model(64));
        assert_eq!(outline.processes.len(), 1);
        assert!(outline.is_same_as(&model(1)) && !outline.is_same_as(&model(65)));
        assert!(Outline::parse(&model(65)).processes.is_empty());
    }
}
