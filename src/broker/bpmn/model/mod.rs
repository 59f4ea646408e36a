//! The executable model that the engine runs.
//!
//! A process is immutable once parsed. Elements and flows are stored in two vectors and refer to
//! each other by index, so a reference in the engine's state takes four bytes. Element 0 is the
//! process itself, and is the flow scope of the top-level elements.
//!
//! The parser guarantees, and the engine relies on, these invariants: every index is in range; a
//! flow connects two elements of the same scope; `incoming`, `outgoing` and `boundary_events` are
//! in document order; every expression is valid.

mod activity;
mod element;
mod event;
mod index;
mod job;
mod process;

pub use activity::{
    AdHoc, BUSINESS_ID_CHARS_MAX, CallActivity, CalledDecision, Form, Listener, Listeners,
    LoopOutput, MultiInstance, Script, TaskEvent, UserTask,
};
pub use element::{Branching, Element, ElementKind, IoMapping, Mapping, PassTask};
pub use event::{Boundary, Condition, Message, Start, Throw, Timer, Trigger};
pub use index::{ElementIndex, FlowIndex};
pub use job::{Binding, JobTask, JobTaskKind, LinkedResource};
pub(crate) use process::ById;
pub use process::{Process, SequenceFlow};
