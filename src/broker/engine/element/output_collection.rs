//! The output collections of multi-instance activities and ad-hoc sub-processes.
//!
//! A loop holds the collection with which it began. One that a migration has added or renamed is an
//! ordinary local variable. As in Camunda, results raise incidents until a client has set it.

use bytes::Bytes;

use super::context::{Context, Failure};
use super::{expression, mapping};
use crate::execution::transaction::Transaction;
use crate::state::{Loop, Name, Part, State, list};
use crate::variables::scope;
use beegate_bpmn::{ElementKind, LoopOutput};
use beegate_feel::Value;
use beegate_model::Key;
use beegate_wire::msgpack::{Kind, Reader};

fn name(output: &LoopOutput) -> Name {
    Name(output.collection.as_str().into())
}

/// The loop of an activity, if it holds the collection of this name.
fn holder<'a>(state: &'a State, activity: Key, name: &Name) -> Option<&'a Loop> {
    state.loops.get(activity).filter(|found| found.output_name() == Some(name))
}

/// Declares a missing collection as null, so that setting it in an inner instance reaches it.
pub fn declare(tx: &mut Transaction<'_>, activity: Key, output: &LoopOutput) {
    let name = name(output);
    if !tx.state.has_local(activity, &name) {
        scope::set_local(tx, activity, vec![(name, expression::bytes(&Value::Null))]);
    }
}

/// The number of items in a collection.
///
/// # Errors
/// The MsgPack type of its value, if that is not a list.
pub fn size(state: &State, activity: Key, output: &LoopOutput) -> Result<usize, &'static str> {
    let name = name(output);
    let held = holder(state, activity, &name).map(Loop::output_len);
    let Some(value) = state.variables.value(activity, &name) else { return held.ok_or("NIL") };
    if let Ok(size) = Reader::new(&value).array() {
        return Ok(held.unwrap_or(size));
    }
    Err(match Reader::new(&value).kind() {
        Ok(Kind::Nil) => "NIL",
        Ok(Kind::Bool) => "BOOLEAN",
        Ok(Kind::Int) => "INTEGER",
        Ok(Kind::Float) => "FLOAT",
        Ok(Kind::Str) => "STRING",
        Ok(Kind::Map) => "MAP",
        _ => "BINARY",
    })
}

/// Sets an item of a collection that has a [`size`], or appends it if `index` is past the end.
///
/// # Errors
/// The collection would be too large for a variable.
pub fn collect(
    tx: &mut Transaction<'_>,
    activity: Key,
    output: &LoopOutput,
    index: usize,
    value: Bytes,
) -> Result<(), Failure> {
    let name = name(output);
    if let Some(found) = holder(tx.state, activity, &name) {
        mapping::check_bytes(tx, &name, found.output_bytes() + value.len())?;
        scope::collect_output(tx, activity, index, value);
        return Ok(());
    }
    let Some(collection) = tx.state.variables.value(activity, &name) else { return Ok(()) };
    tx.spend_bytes(collection.len());
    let mut input = Reader::new(&collection);
    let items = input.array().and_then(|size| (0..size).map(|_| input.raw()).collect());
    let mut items: Vec<Bytes> = items.expect("a list that the engine has stored");
    match items.get_mut(index) {
        Some(item) => *item = value,
        None => items.push(value),
    }
    let entries = vec![(name, list(&items))];
    mapping::check_size(tx, &entries)?;
    scope::set_local(tx, activity, entries);
    Ok(())
}

/// Propagates the collection of a completing element, if it has one, to the enclosing scope.
pub fn propagate(tx: &mut Transaction<'_>, context: &Context) {
    let element = context.element();
    let output = match (context.part, &element.multi_instance, &element.kind) {
        (Part::Body, Some(model), _) => &model.output,
        (_, _, ElementKind::AdHocSubProcess(model)) => &model.output,
        _ => return,
    };
    let Some(name) = output.as_ref().map(name) else { return };
    if let Some(target) = context.scope
        && let Some(value) = scope::own(tx.state, context.key, &name)
    {
        scope::propagate_from(tx, context.key, target, vec![(name, value)]);
    }
}
