//! The facts that explain the engine's work to a developer. They are part of records only: they
//! change no state and are not in the log, so replayed records lack them.

use std::sync::Arc;

use bytes::Bytes;

use crate::state::{State, VariableSource};
use beegate_bpmn::FlowIndex;
use beegate_feel::Value;
use beegate_model::{CommandKind, Key};
use beegate_wire::msgpack::Writer;

/// The command that a transaction is executing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// Its kind.
    pub command: CommandKind,
    /// The name of its caller, if authenticated.
    pub caller: Option<Arc<str>>,
}

/// The origin of a variable's value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    /// The id of the element that set it.
    pub element: Option<String>,
    /// The command that set it, or that made the element do so.
    pub cause: Option<Cause>,
    /// The partition's next key at that moment. Element instances from this key on started later.
    pub next_key: Option<Key>,
    /// Whether exporters already have the value: an output collection at the end of its activity.
    pub is_exported: bool,
    /// The source for exporters. Unlike the rest, it is logged while they need it.
    pub source: VariableSource,
}

/// An outgoing flow of an exclusive or inclusive gateway.
#[derive(Clone, Debug)]
pub struct FlowChoice {
    /// The flow.
    pub flow: FlowIndex,
    /// Whether it is the gateway's default flow.
    pub is_default: bool,
    /// Whether the gateway took it.
    pub is_taken: bool,
    /// The evaluation of its condition, if it has one.
    pub trace: Option<Trace>,
}

/// The evaluation of an expression.
#[derive(Clone, Debug)]
pub struct Trace {
    /// The result as MsgPack, or the reason why the evaluation failed.
    pub result: Result<Bytes, String>,
    /// The variables that it read, in order.
    pub reads: Vec<Read>,
    /// FEEL's warnings.
    pub warnings: Vec<String>,
}

/// The evaluation of one decision.
#[derive(Clone, Debug)]
pub struct DecisionTrace {
    /// The cells of its table that did not match: the indices of the rule and of the input.
    pub failed_cells: Vec<(usize, usize)>,
    /// The variables that it read, in order.
    pub reads: Vec<Read>,
    /// FEEL's warnings.
    pub warnings: Vec<String>,
}

/// A variable that an expression read.
#[derive(Clone, Debug)]
pub struct Read {
    /// Its name.
    pub name: String,
    /// Its value as MsgPack, or the beginning of a long one; `None` if there is no such variable.
    pub value: Option<Bytes>,
}

impl Read {
    pub(crate) fn new(state: &State, (name, value): (String, Option<Value>)) -> Self {
        let encode = |value: Value| {
            let mut out = Writer::default();
            value.to_msgpack(&mut out);
            let mut bytes = out.finish();
            state.variables.share(&mut bytes);
            bytes
        };
        Self { name, value: value.map(encode) }
    }
}
