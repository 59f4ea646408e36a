//! The trace context that travels from a creation or message to each job in a process variable.
//!
//! The variable is an object with `traceparent` and optionally `tracestate`, which is the carrier
//! that OpenTelemetry propagators read.

use bytes::Bytes;

use beegate_model::{Command, CommandKind, event};
use beegate_request_log::{TraceContext, trace_context};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::{Document, from_properties, property_bytes, with_properties};

const TRACEPARENT: &str = "traceparent";
const VARIABLES: &str = "variables";

/// Moves a reader at the start of a map to the value of `name`. Returns whether there is one.
fn seek(reader: &mut Reader<'_>, name: &str) -> Result<bool, DecodeError> {
    for _ in 0..reader.map()? {
        if reader.str_bytes()? == name.as_bytes() {
            return Ok(true);
        }
        reader.skip()?;
    }
    Ok(false)
}

/// Adds the current call's context to the variables of a creation or message.
pub(crate) fn store(variable: &str, command: &mut Command) {
    use CommandKind as Kind;
    let starts_work = matches!(
        command.kind,
        Kind::CreateProcessInstance
            | Kind::CreateProcessInstanceWithResult
            | Kind::PublishMessage
            | Kind::CorrelateMessage
    );
    let Some(context) = starts_work.then(trace_context).flatten() else { return };
    match with_context(&command.value, variable, context) {
        Ok(record) => command.value = record,
        Err(error) => event!(Warn, "trace_context_not_stored", cause = quoted(error)),
    }
}

/// A variable of this name that the client has set is kept.
fn with_context(record: &Bytes, name: &str, context: TraceContext) -> Result<Bytes, DecodeError> {
    let mut reader = Reader::new(record);
    let variables = if seek(&mut reader, VARIABLES)? { reader.bin()? } else { Bytes::new() };
    let variables = Document::from_msgpack(variables)?;
    if seek(&mut Reader::new(variables.as_msgpack()), name)? {
        return Ok(record.clone());
    }
    let mut carrier = vec![(TRACEPARENT, property_bytes(&context.traceparent))];
    carrier.extend(context.tracestate.map(|state| ("tracestate", property_bytes(&state))));
    let variables = with_properties(variables.as_msgpack(), &[(name, from_properties(&carrier))])?;
    with_properties(record, &[(VARIABLES, property_bytes(&Document::from_msgpack(variables)?))])
}

/// The `traceparent` in a job's variables. A process may also set the variable to a plain string.
pub(super) fn traceparent<'a>(variable: &str, variables: &'a Document) -> Option<&'a str> {
    let mut reader = Reader::new(variables.as_msgpack());
    let found = seek(&mut reader, variable).ok()?
        && (reader.kind().ok()? == Kind::Str || seek(&mut reader, TRACEPARENT).ok()?);
    found.then(|| reader.str().ok())?
}

/// Adds the variable to those that a worker fetches. An empty list fetches all.
pub(crate) fn fetch(variable: Option<&str>, names: &mut Vec<String>) {
    if let Some(variable) = variable
        && !names.is_empty()
        && !names.iter().any(|name| name == variable)
    {
        names.push(variable.to_owned());
    }
}
