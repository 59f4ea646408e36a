//! The results of checks, and their output as lines or JSON.

use std::io::{self, IsTerminal as _};

use serde::Serialize;

use super::compare::Difference;
use super::table::LeftOut;
use crate::output::{print, print_json, printable};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verdict {
    Pass,
    /// It works, but probably not as intended. The exit code is unaffected.
    Warn,
    Fail,
    Skip,
}

/// The result of one check.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Finding {
    pub(super) status: Verdict,
    /// What was observed. For a warning or failure, the cause.
    pub(super) detail: String,
    pub(super) cure: Option<String>,
}

/// A finding either way: `Err` lets a check return early with `?`.
pub(super) type Outcome = Result<Finding, Finding>;

pub(super) fn pass(detail: impl Into<String>) -> Finding {
    Finding { status: Verdict::Pass, detail: detail.into(), cure: None }
}

pub(super) fn skip(reason: impl Into<String>) -> Finding {
    Finding { status: Verdict::Skip, detail: reason.into(), cure: None }
}

pub(super) fn warn(cause: impl Into<String>, cure: impl Into<String>) -> Finding {
    Finding { status: Verdict::Warn, detail: cause.into(), cure: Some(cure.into()) }
}

pub(super) fn fail(cause: impl Into<String>, cure: impl Into<String>) -> Finding {
    Finding { status: Verdict::Fail, detail: cause.into(), cure: Some(cure.into()) }
}

/// Skips a check that an access rule has refused, because the gateway then works as configured.
pub(super) fn unless_denied(outcome: Outcome) -> Outcome {
    outcome.or_else(|failure| match failure.detail.find("Access rule ") {
        Some(start) if failure.detail.contains(" denies the operation ") => {
            Ok(skip(&failure.detail[start..]))
        }
        _ => Err(failure),
    })
}

#[derive(Debug, Serialize)]
struct Check {
    name: &'static str,
    #[serde(flatten)]
    finding: Finding,
}

/// Collects findings. Without `--json` it prints each one immediately.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    /// Whether no check has failed.
    pub(super) ok: bool,
    checks: Vec<Check>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) differences: Vec<Difference>,
    #[serde(rename = "leftOut", skip_serializing_if = "<[_]>::is_empty")]
    pub(super) left_out: &'static [LeftOut],
    #[serde(skip)]
    json: bool,
    #[serde(skip)]
    began_on_terminal: bool,
}

impl Report {
    pub(super) fn new(json: bool) -> Self {
        Self {
            ok: true,
            checks: Vec::new(),
            differences: Vec::new(),
            left_out: &[],
            json,
            began_on_terminal: io::stdout().is_terminal(),
        }
    }

    /// Records a check. Returns whether checks that depend on it can run.
    pub(super) fn record(&mut self, name: &'static str, outcome: Outcome) -> bool {
        let (Ok(finding) | Err(finding)) = outcome;
        let status = finding.status;
        // Printing to a closed terminal would end the process before its cleanup.
        let is_closed = self.began_on_terminal && !io::stdout().is_terminal();
        if !self.json && !is_closed {
            let label = format!("{status:?}").to_uppercase();
            let cure = finding.cure.as_ref().map(|cure| format!(" -> {cure}")).unwrap_or_default();
            let line = format!("{label}  {name:<14}  {}{cure}", finding.detail);
            print(printable(&line.replace('\n', " ")));
        }
        self.ok &= status != Verdict::Fail;
        self.checks.push(Check { name, finding });
        matches!(status, Verdict::Pass | Verdict::Warn)
    }

    pub(super) fn has_passed(&self, name: &str) -> bool {
        self.checks.iter().any(|check| check.name == name && check.finding.status == Verdict::Pass)
    }

    pub(super) fn has_skipped(&self, name: &str) -> bool {
        self.checks.iter().any(|check| check.name == name && check.finding.status == Verdict::Skip)
    }

    /// Records those of `names` that have not run as skipped.
    pub(super) fn skip_remaining(&mut self, names: &[&'static str]) {
        for name in names {
            if self.checks.iter().all(|check| check.name != *name) {
                self.record(name, Ok(skip("depends on a check that did not pass")));
            }
        }
    }

    /// Prints the JSON document or the summary line.
    pub(super) fn finish(&self) {
        if self.json {
            return print_json(self);
        }
        for LeftOut { reason, .. } in self.left_out {
            print(format!("      {:<14}  {reason}", "left out"));
        }
        let count = |status| self.checks.iter().filter(|one| one.finding.status == status).count();
        let [passed, warned, failed, skipped] =
            [Verdict::Pass, Verdict::Warn, Verdict::Fail, Verdict::Skip].map(count);
        print(format!("\n{passed} passed, {warned} warned, {failed} failed, {skipped} skipped\n"));
    }
}
