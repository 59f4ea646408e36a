//! The hook through which the shell learns what an engine works on, and keeps it from work that
//! crashes it.

use std::fmt;
use std::sync::Arc;

use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// A piece of work, identified by what stays the same when it runs again after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Work {
    /// A step, timer or message of the process instance with this key.
    Instance(Key),
    /// A step of an instance that the same input started, and that would get another key.
    NewInstance {
        /// The key of its definition.
        definition: Key,
        /// The element.
        element: ElementIndex,
    },
    /// A timer that starts the definition with this key.
    StartTimer(Key),
    /// The broadcast of the signal with this name.
    Signal(Arc<str>),
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Work::Instance(key) => write!(f, "process instance {key}"),
            Work::NewInstance { definition, .. } => {
                write!(f, "a new instance of process definition {definition}")
            }
            Work::StartTimer(key) => write!(f, "the start timer of process definition {key}"),
            Work::Signal(name) => write!(f, "the signal {name:?}"),
        }
    }
}

/// Is asked before each piece of work.
pub trait Supervisor: fmt::Debug + Send + Sync {
    /// Whether the work may run. If not, the engine suspends its process instance with an incident,
    /// or drops it if it has none.
    fn admits(&self, work: &Work) -> bool;
}
