//! The table of calls that `--run-process` sends over gRPC and REST.

pub(super) mod pattern;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use pattern::Fields;

pub(super) static TABLE: LazyLock<Table> = LazyLock::new(|| {
    let text = concat!(include_str!("calls.toml"), include_str!("scenarios.toml"));
    toml::from_str(text).expect("the table is valid")
});

pub(super) const CANCEL: &str = "CancelProcessInstance";

/// The variables that hold a model.
pub(super) const MODELS: [(&str, &str); 6] = [
    ("process", include_str!("models/process.bpmn")),
    ("tasks", include_str!("models/tasks.bpmn")),
    ("timer", include_str!("models/timer.bpmn")),
    ("tools", include_str!("models/tools.bpmn")),
    ("conditional", include_str!("models/conditional.bpmn")),
    ("decision", include_str!("models/decision.dmn")),
];

#[derive(Deserialize)]
pub(super) struct Table {
    /// The names that a field of REST has in gRPC messages.
    pub(super) grpc_names: BTreeMap<String, Vec<String>>,
    pub(super) calls: BTreeMap<String, Call>,
    pub(super) cancellation: Scenario,
    pub(super) scenarios: Vec<Scenario>,
    pub(super) left_out: Vec<LeftOut>,
}

/// An operation, and what its rows have in common.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Call {
    /// The rpc, unless it has the call's name. A call without one always uses REST.
    pub(super) rpc: Option<String>,
    /// The method and the path below `/v2`.
    pub(super) rest: String,
    pub(super) send: Fields,
    pub(super) expect: Fields,
    /// The list in the response whose only item `expect` describes.
    pub(super) list: Option<String>,
    /// Whether it is repeated after a rejection or an empty list, as the cluster may be behind.
    pub(super) waits: bool,
    /// Whether a caller without permissions may succeed.
    pub(super) open: bool,
    /// A permission whose absence skips the rest of the scenario.
    pub(super) permission: Option<String>,
    /// The fields of the response that name something new, and the call that removes it.
    pub(super) undo: BTreeMap<String, String>,
}

impl Call {
    pub(super) fn is_search(&self) -> bool {
        self.rest.ends_with("/search")
    }
}

/// Rows that build on each other. It is one check of the report.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Scenario {
    pub(super) name: String,
    /// Conditions: a first release, an API, or `searches`.
    #[serde(default)]
    pub(super) when: Vec<String>,
    /// The permission that its cleanup needs, beyond those for processes.
    pub(super) deletes: Option<String>,
    /// Protects its job type with a circuit breaker that opens after this many failed jobs.
    pub(super) breaker_after: Option<u32>,
    pub(super) rows: Vec<Row>,
}

impl Scenario {
    pub(super) fn starts_instances(&self) -> bool {
        self.rows.iter().any(|row| TABLE.calls[&row.call].undo.values().any(|undo| undo == CANCEL))
    }
}

/// One request and its response. Its fields replace those of its call.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Row {
    pub(super) call: String,
    pub(super) when: Vec<String>,
    pub(super) send: Fields,
    pub(super) expect: Fields,
    /// Whether the call's list must be empty.
    pub(super) empty: bool,
    /// Whether the call only has to succeed, because its response depends on timing.
    pub(super) any_response: bool,
    /// The expected rejection, whose response has a `message`.
    pub(super) fails: Option<Rejection>,
    pub(super) skip: Option<Skip>,
    /// The rows that the response waits for.
    pub(super) meanwhile: Vec<Row>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum Rejection {
    NotFound,
    AlreadyExists,
    InvalidState,
}

/// A failure that a setting of the cluster explains.
#[derive(Deserialize)]
pub(super) struct Skip {
    /// A part of the failure's text.
    pub(super) on: String,
    pub(super) because: String,
}

/// Commands, rpcs and fields that no row checks.
#[derive(Debug, Deserialize, Serialize)]
pub(super) struct LeftOut {
    pub(super) reason: String,
    names: Vec<String>,
}

#[cfg(test)]
mod storable;
#[cfg(test)]
mod tests;
