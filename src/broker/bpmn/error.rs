//! Errors for invalid BPMN resources, formatted for a deployment rejection.
//!
//! The deployer prefixes the message with `'<resource>': ` (vectors `grpc/02-deploy`).

use std::fmt;

use beegate_feel::FeelError;

/// Maximum number of findings reported. A generated file can have one for every element.
const MAX_FINDINGS: usize = 100;

/// The reason why a BPMN resource was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BpmnError {
    /// The resource is not well-formed XML, or is too large.
    #[error("Fatal Error: URI=null Line={line}: {message}")]
    Xml {
        /// The line, from 1.
        line: u32,
        /// The error message.
        message: String,
    },
    /// The XML violates the BPMN schema.
    #[error("Error: URI=null Line={line}: {message}")]
    Schema {
        /// The line, from 1.
        line: u32,
        /// The error message.
        message: String,
    },
    /// The model is invalid because it is for another engine.
    #[error(
        "This model is for Camunda 7. Convert it to Camunda 8, for example with Camunda's Diagram \
         Converter."
    )]
    Camunda7,
    /// The model is invalid, or uses a feature that the engine does not support.
    #[error("{0}")]
    Invalid(Findings),
}

impl From<beegate_xml::XmlError> for BpmnError {
    fn from(error: beegate_xml::XmlError) -> BpmnError {
        BpmnError::Xml { line: error.line, message: error.message }
    }
}

/// The finding for an attribute with invalid FEEL.
pub(crate) fn unparsable(text: &str, error: &FeelError) -> String {
    let excerpt: String = text.trim().trim_start_matches('=').trim().chars().take(200).collect();
    format!("failed to parse expression '{excerpt}': {error}")
}

/// The finding for a space before `=`. Stored models evaluate such a text, and Camunda does not.
pub(crate) fn space_before_equals(text: &str) -> Option<String> {
    (!text.starts_with('=') && text.trim_start().starts_with('=')).then(|| {
        format!(
            "Camunda does not evaluate '{text}', because it starts with a space. Remove the space, \
             or write the text as a FEEL string."
        )
    })
}

/// The finding for static text where an expression is required.
pub(crate) fn not_an_expression(text: &str) -> String {
    format!(
        "Expected expression but found static value '{text}'. An expression must start with '=' \
         (e.g. '={text}')."
    )
}

/// All findings in a resource, by element, in the order they were found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    elements: Vec<(String, Vec<String>)>,
    count: usize,
}

impl Findings {
    /// Adds a finding about an element.
    pub(super) fn add(&mut self, element: &str, message: impl Into<String>) {
        self.count += 1;
        if self.count > MAX_FINDINGS {
            return;
        }
        let message = message.into();
        match self.elements.iter_mut().find(|(id, _)| id == element) {
            // A definition that several events reference is checked once for each.
            Some((_, messages)) if messages.contains(&message) => self.count -= 1,
            Some((_, messages)) => messages.push(message),
            None => self.elements.push((element.to_owned(), vec![message])),
        }
    }

    /// Whether there are no findings.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Iterates over the elements and their messages.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &[String])> {
        self.elements.iter().map(|(id, messages)| (id.as_str(), messages.as_slice()))
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (element, messages) in &self.elements {
            writeln!(f, "- Element: {element}")?;
            for message in messages {
                writeln!(f, "    - ERROR: {message}")?;
            }
        }
        if self.count > MAX_FINDINGS {
            writeln!(f, "- and {} more errors", self.count - MAX_FINDINGS)?;
        }
        Ok(())
    }
}
