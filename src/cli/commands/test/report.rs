//! The results of a run: for the terminal, as JSON, and as JUnit XML.

use serde::Serialize;

use super::markup::escaped;
use crate::output::printable;

/// The result of one case.
#[derive(Debug, Serialize)]
pub(super) struct Outcome {
    pub(super) file: String,
    pub(super) name: String,
    pub(super) seconds: f64,
    pub(super) failure: Option<Explained>,
    pub(super) warnings: Vec<String>,
}

/// A failure with its cause.
#[derive(Debug, Default, Serialize)]
pub(super) struct Explained {
    pub(super) step: Option<Step>,
    pub(super) expected: Option<String>,
    /// What was found instead, or the error.
    pub(super) actual: String,
    /// Lines of text.
    pub(super) cause: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Step {
    /// Starts at 1.
    pub(super) number: usize,
    pub(super) line: usize,
    pub(super) r#type: String,
}

impl Outcome {
    /// A failure that belongs to no case.
    pub(super) fn error(file: String, name: &str, error: String) -> Self {
        let failure = Some(Explained::error(error));
        Self { file, name: name.to_owned(), seconds: 0.0, failure, warnings: Vec::new() }
    }

    /// Its line, followed by its warnings and its failure.
    pub(super) fn text(&self) -> String {
        let verdict = if self.failure.is_some() { "FAIL" } else { "ok" };
        let mut details = warning_lines(&self.warnings);
        details.extend(self.failure.iter().map(|failure| failure.text() + "\n\n"));
        let indented = |line: &str| format!("        {line}").trim_end().to_owned() + "\n";
        let details: String = details.lines().map(indented).collect();
        format!("  {verdict:<4}  {}\n{details}", printable(&self.name))
    }
}

impl Explained {
    pub(super) fn error(actual: String) -> Self {
        Self { actual, ..Self::default() }
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        if let Some(Step { number, line, r#type: kind }) = &self.step {
            lines.push(format!("step {number}: {kind}, line {line}"));
        }
        if let Some(expected) = &self.expected {
            lines.push(format!("expected: {expected}"));
            lines.push(format!("actual:   {}", self.actual));
        } else {
            lines.push(format!("error: {}", self.actual));
        }
        if !self.cause.is_empty() {
            lines.push(format!("\n{}", self.cause.join("\n")));
        }
        lines.join("\n")
    }

    fn summary(&self) -> String {
        let mismatch = |expected| format!("expected: {expected}; actual: {}", self.actual);
        self.expected.as_ref().map_or_else(|| self.actual.clone(), mismatch)
    }
}

/// The number of cases that failed.
pub(super) fn failed(outcomes: &[Outcome]) -> usize {
    outcomes.iter().filter(|outcome| outcome.failure.is_some()).count()
}

pub(super) fn warning_lines(warnings: &[String]) -> String {
    warnings.iter().map(|warning| format!("warning: {warning}\n")).collect()
}

/// JUnit XML, with a suite for each file, and one for the warnings about the project.
pub(super) fn junit(outcomes: &[Outcome], warnings: &[String]) -> String {
    let output = |warnings: &[String]| match escaped(&warning_lines(warnings)) {
        none if none.is_empty() => none,
        text => format!("<system-err>{text}</system-err>"),
    };
    let totals = |outcomes: &[Outcome]| {
        let seconds: f64 = outcomes.iter().map(|outcome| outcome.seconds).sum();
        format!(r#"tests="{}" failures="{}" time="{seconds:.3}""#, outcomes.len(), failed(outcomes))
    };
    let mut lines = vec![
        r#"<?xml version="1.0" encoding="UTF-8"?>"#.to_owned(),
        format!("<testsuites {}>", totals(outcomes)),
    ];
    for suite in outcomes.chunk_by(|a, b| a.file == b.file) {
        let file = escaped(&suite[0].file);
        lines.push(format!(r#"  <testsuite name="{file}" {}>"#, totals(suite)));
        for Outcome { name, seconds, failure, warnings, .. } in suite {
            let failure = failure.as_ref().map(|failure| {
                let summary = escaped(&failure.summary());
                let text = escaped(&failure.text());
                format!(r#"<failure message="{summary}">{text}</failure>"#)
            });
            lines.push(format!(
                r#"    <testcase classname="{file}" name="{}" time="{seconds:.3}">{}</testcase>"#,
                escaped(name),
                failure.unwrap_or_default() + &output(warnings),
            ));
        }
        lines.push("  </testsuite>".to_owned());
    }
    if !warnings.is_empty() {
        let output = output(warnings);
        lines.push(format!(r#"  <testsuite name="project" tests="0">{output}</testsuite>"#));
    }
    lines.join("\n") + "\n</testsuites>\n"
}
