//! Actor snapshots for the admin port.

use std::collections::BTreeMap;

use serde::Serialize;

/// The label on actors and metrics of a physical tenant other than the default one.
pub const PHYSICAL_TENANT: &str = "physical_tenant";

/// The lifecycle state of an actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ActorState {
    /// Starting.
    Starting,
    /// Running.
    Running,
    /// Failed; waiting to be restarted.
    BackingOff,
    /// Stopped normally.
    Stopped,
    /// Failed too often, and will not be restarted.
    Failed,
}

/// How often an actor was restarted, by cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RestartCounts {
    /// A handler panicked.
    pub panic: u64,
    /// It stopped itself because of an error.
    pub error: u64,
}

/// The state of one actor at one moment. Reading it never waits for the actor.
///
/// `Status` is the struct that its kind publishes, or that struct as JSON in a list of all kinds.
#[derive(Clone, Debug, Serialize)]
pub struct ActorSnapshot<Status = serde_json::Value> {
    /// Unique name: kind and labels, for example `leader-connection[partition=3]`.
    pub name: String,
    /// Kind, for example `leader-connection`.
    pub kind: &'static str,
    /// The labels that distinguish it from other actors of its kind.
    pub labels: BTreeMap<String, String>,
    /// Its lifecycle state.
    pub state: ActorState,
    /// Whether it has work but has not run for 5 s, because it or another actor on its thread is
    /// blocking.
    pub stalled: bool,
    /// Restarts so far.
    pub restarts: RestartCounts,
    /// The message of the last panic, if any.
    pub last_panic: Option<String>,
    /// Messages handled.
    pub messages_in: u64,
    /// Messages or commands that it forwarded.
    pub messages_out: u64,
    /// Messages waiting for it.
    pub depth: u64,
    /// Time since its (re)start, milliseconds.
    pub age_ms: u64,
    /// Time since it last ran, milliseconds.
    pub idle_ms: u64,
    /// The state that it last published.
    pub observed: Status,
}

impl<Status> ActorSnapshot<Status> {
    /// The physical tenant that it serves, unless that is the default one.
    pub fn physical_tenant(&self) -> Option<&str> {
        self.labels.get(PHYSICAL_TENANT).map(String::as_str)
    }
}
