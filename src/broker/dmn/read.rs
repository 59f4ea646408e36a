//! XML to model: decisions, and the functions that they share. What is wrong is collected, so that one
//! look at the rejection is enough.

use std::sync::Arc;

use roxmltree::{Document, Node};

use super::error::DmnError;
use super::files::{self, DependencyKind, Element, Elements, File};
use super::logic_read::{logic_of, parameters};
use super::model::{Body, Decision, DecisionRequirements, Knowledge, Logic, Parameter, Required};
use super::names::Names;

/// Most decisions, business knowledge models and services of a resource, imported ones included.
const MAX_ELEMENTS: usize = 2_000;
/// Most faults reported.
const MAX_FAULTS: usize = 100;
/// The namespace of Zeebe's extensions.
const ZEEBE: &str = "http://camunda.org/schema/zeebe/1.0";

impl DecisionRequirements {
    /// Reads the decisions of a file. `library` has the files that it imports, and those that these
    /// import.
    ///
    /// # Errors
    /// When one of them is no XML, or something in it cannot be evaluated. The text of the error is
    /// what the rejection of the deployment says after `'<resource>': `.
    pub fn parse(file: &[u8], library: &[&[u8]]) -> Result<DecisionRequirements, DmnError> {
        let texts = std::iter::once(&file).chain(library).map(|file| beegate_xml::decode(file));
        let texts = texts.collect::<Result<Vec<_>, _>>()?;
        let documents = texts.iter().map(|text| beegate_xml::parse(text));
        let documents = documents.collect::<Result<Vec<Document<'_>>, _>>()?;
        let roots: Vec<Node<'_, '_>> = documents.iter().map(Document::root_element).collect();
        if roots.iter().any(|root| root.tag_name().name() != "definitions") {
            return Err(DmnError::Xml("the root element must be definitions".to_owned()));
        }
        let files = File::all(&roots);
        let elements = Elements::of(&files);
        if elements.all.len() > MAX_ELEMENTS {
            let message = format!("The model has more than {MAX_ELEMENTS} decisions.");
            return Err(DmnError::Invalid(message));
        }
        let mut reader = Reader {
            files: &files,
            elements: &elements,
            file: 0,
            read: vec![None; elements.all.len()],
            faults: Vec::new(),
            nesting: 0,
        };
        let decisions = reader.decisions();
        if !reader.faults.is_empty() {
            return Err(DmnError::Invalid(reader.faults.join("\n")));
        }
        let text = |name| roots.first().map(|root| attribute(*root, name)).unwrap_or_default();
        let (id, name, namespace) = (text("id"), text("name"), text("namespace"));
        Ok(DecisionRequirements { id, name, namespace, decisions })
    }

    /// The namespace of a file, and those of the files that it imports.
    ///
    /// # Errors
    /// When it is no XML.
    pub fn namespaces(file: &[u8]) -> Result<(String, Vec<String>), DmnError> {
        let text = beegate_xml::decode(file)?;
        let document = beegate_xml::parse(&text)?;
        let root = document.root_element();
        let imports = files::imports(root).map(|(_, namespace)| namespace.to_owned());
        Ok((files::space(root).to_owned(), imports.collect()))
    }
}

/// The children of a node that have its own namespace and this name.
pub(super) fn children<'a, 'input: 'a>(
    node: Node<'a, 'input>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    let namespace = node.tag_name().namespace();
    node.children().filter(move |child| {
        child.is_element()
            && child.tag_name().name() == name
            && child.tag_name().namespace() == namespace
    })
}

/// The first of them.
pub(super) fn child<'a, 'input: 'a>(
    node: Node<'a, 'input>,
    name: &'static str,
) -> Option<Node<'a, 'input>> {
    children(node, name).next()
}

/// An attribute, or nothing.
pub(super) fn attribute(node: Node<'_, '_>, name: &str) -> String {
    node.attribute(name).unwrap_or_default().to_owned()
}

/// The content of `<text>`, also where it is split by comments or CDATA.
pub(super) fn text(node: Node<'_, '_>) -> Option<String> {
    let text = child(node, "text")?;
    Some(text.children().filter_map(|part| part.text()).collect())
}

/// An element that was read.
#[derive(Clone)]
enum Read {
    Decision(Arc<Decision>),
    Knowledge(Arc<Knowledge>),
}

pub(super) struct Reader<'a, 'input> {
    files: &'a [File<'a, 'input>],
    elements: &'a Elements<'a, 'input>,
    /// The file that is being read.
    file: usize,
    /// What was read, by its place among the elements.
    read: Vec<Option<Read>>,
    faults: Vec<String>,
    pub nesting: usize,
}

impl<'a, 'input: 'a> Reader<'a, 'input> {
    pub fn fault(&mut self, message: impl Into<String>) {
        if self.faults.len() < MAX_FAULTS {
            self.faults.push(message.into());
        }
    }

    /// The names that expressions of the file use.
    pub fn names(&self) -> Option<&'a Names<'a>> {
        self.files.get(self.file).map(|file| &file.names)
    }

    /// Reads all elements and answers the decisions of the first file.
    fn decisions(&mut self) -> Vec<Arc<Decision>> {
        let count = self.elements.all.len();
        let order = self.elements.ordered(|_| true);
        if self.elements.ordered(|kind| kind == DependencyKind::Decision).len() < count {
            self.fault("Invalid DMN model: Cyclic dependencies between decisions detected.");
        } else if order.len() < count {
            self.fault("Invalid DMN model: Cyclic dependencies between BKMs detected.");
        }
        for href in &self.elements.missing {
            self.fault(format!("'{href}' is in none of the deployed DMN files"));
        }
        for place in order {
            let Some(element) = self.elements.all.get(place) else { continue };
            self.file = element.file;
            let read = match element.node.tag_name().name() {
                "decision" => Read::Decision(Arc::new(self.decision(element))),
                "decisionService" => Read::Knowledge(Arc::new(self.service(element))),
                _ => Read::Knowledge(Arc::new(self.model(element))),
            };
            if let Some(slot) = self.read.get_mut(place) {
                *slot = Some(read);
            }
        }
        let own = self.elements.all.iter().zip(&self.read).filter(|(element, _)| element.file == 0);
        own.filter_map(|(_, read)| match read {
            Some(Read::Decision(decision)) => Some(decision.clone()),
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
            .filter_map(|link| match self.read.get(link.to) {
                Some(Some(Read::Decision(decision))) => {
                    let import = link.import.map(str::to_owned);
                    Some(Required { import, what: decision.clone() })
                }
                _ => None,
            })
            .collect()
    }

    fn knowledge(&self, element: &Element<'a, 'input>) -> Vec<Required<Knowledge>> {
        let links = element.required.iter().filter(|link| link.kind == DependencyKind::Knowledge);
        links
            .filter_map(|link| match self.read.get(link.to) {
                Some(Some(Read::Knowledge(knowledge))) => {
                    let import = link.import.map(str::to_owned);
                    Some(Required { import, what: knowledge.clone() })
                }
                _ => None,
            })
            .collect()
    }

    /// The business knowledge model of this name in the file.
    pub fn called(&self, name: &str) -> Option<Arc<Knowledge>> {
        self.elements.all.iter().zip(&self.read).find_map(|(element, read)| match read {
            Some(Read::Knowledge(knowledge)) if element.file == self.file => {
                let is_model = matches!(knowledge.body, Body::Logic(_));
                (is_model && knowledge.name == name).then(|| knowledge.clone())
            }
            _ => None,
        })
    }

    fn decision(&mut self, element: &Element<'a, 'input>) -> Decision {
        let (node, id) = (element.node, element.id.to_owned());
        if id.is_empty() {
            self.fault("A decision must have an id.");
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
                self.fault(format!("The decision '{id}' has no logic."));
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

    /// A service takes its input data first, then its input decisions.
    fn service(&mut self, element: &Element<'a, 'input>) -> Knowledge {
        let decisions = |kind| self.linked(element, kind).into_iter().map(|link| link.what);
        let outputs = decisions(DependencyKind::Output).collect();
        let given: Vec<Arc<Decision>> = decisions(DependencyKind::Input).collect();
        let root = self.files.get(element.file).map(|file| file.root);
        let data = |href: &str| {
            let id = href.rsplit_once('#').map_or(href, |(_, id)| id);
            let mut data = root.into_iter().flat_map(|root| children(root, "inputData"));
            data.find(|data| data.attribute("id") == Some(id))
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
