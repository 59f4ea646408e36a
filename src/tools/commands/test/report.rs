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
    pub(super) r#type: String,
}

impl Outcome {
    /// Its line, followed by its failure.
    pub(super) fn text(&self) -> String {
        let name = printable(&self.name);
        let Some(failure) = &self.failure else { return format!("  ok    {name}") };
        let indented = |line: &str| format!("        {line}").trim_end().to_owned() + "\n";
        format!("  FAIL  {name}\n{}\n", failure.text().lines().map(indented).collect::<String>())
    }
}

impl Explained {
    fn text(&self) -> String {
        let mut lines = Vec::new();
        lines.extend(self.step.iter().map(|step| format!("step {}: {}", step.number, step.r#type)));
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

/// JUnit XML, with a suite for each file.
pub(super) fn junit(outcomes: &[Outcome]) -> String {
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
        for Outcome { name, seconds, failure, .. } in suite {
            let failure = failure.as_ref().map(|failure| {
                let (summary, text) = (escaped(&failure.summary()), escaped(&failure.text()));
                format!(r#"<failure message="{summary}">{text}</failure>"#)
            });
            lines.push(format!(
                r#"    <testcase classname="{file}" name="{}" time="{seconds:.3}">{}</testcase>"#,
                escaped(name),
                failure.unwrap_or_default(),
            ));
        }
        lines.push("  </testsuite>".to_owned());
    }
    lines.join("\n") + "\n</testsuites>\n"
}
