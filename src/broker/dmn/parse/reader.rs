//! State shared by the element parsers: the files, the elements parsed so far, and the errors.

use std::sync::Arc;

use beegate_model::Release;

use super::files::{Elements, File};
use super::names::Names;
use crate::model::{Body, Decision, Knowledge};

/// Maximum number of errors reported.
const MAX_ERRORS: usize = 100;

/// The rules that a file must satisfy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rules {
    /// It was deployed earlier, and only has to be executable.
    Stored,
    /// It is being deployed, and may use our extensions.
    Extended,
    /// It is being deployed, and this release must accept it.
    Camunda(Release),
}

/// A parsed element.
#[derive(Clone)]
pub(super) enum Parsed {
    Decision(Arc<Decision>),
    Knowledge(Arc<Knowledge>),
}

pub(super) struct Reader<'a, 'input> {
    pub files: &'a [File<'a, 'input>],
    pub elements: &'a Elements<'a, 'input>,
    /// Index of the file being parsed.
    pub file: usize,
    /// The parsed elements, by their index in `elements`.
    pub parsed: Vec<Option<Parsed>>,
    pub errors: Vec<String>,
    pub nesting: usize,
    pub rules: Rules,
}

impl<'a, 'input: 'a> Reader<'a, 'input> {
    pub fn new(
        files: &'a [File<'a, 'input>],
        elements: &'a Elements<'a, 'input>,
        rules: Rules,
    ) -> Self {
        let parsed = vec![None; elements.all.len()];
        Reader { files, elements, file: 0, parsed, errors: Vec::new(), nesting: 0, rules }
    }

    pub fn error(&mut self, message: impl Into<String>) {
        let message = message.into();
        if self.errors.len() < MAX_ERRORS && !self.errors.contains(&message) {
            self.errors.push(message);
        }
    }

    /// The names that expressions in the current file may use.
    pub fn names(&self) -> Option<&'a Names<'a>> {
        self.files.get(self.file).map(|file| &file.names)
    }

    /// The business knowledge model with this name in the current file.
    pub fn called(&self, name: &str) -> Option<Arc<Knowledge>> {
        self.elements.all.iter().zip(&self.parsed).find_map(|(element, parsed)| match parsed {
            Some(Parsed::Knowledge(knowledge)) if element.file == self.file => {
                let is_model = matches!(knowledge.body, Body::Logic(_));
                (is_model && knowledge.name == name).then(|| knowledge.clone())
            }
            _ => None,
        })
    }
}
