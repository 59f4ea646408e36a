//! Input and output mappings.

use super::context::{Context, Failure};
use super::expression;
use crate::scope;
use crate::state::{Entries, IncidentKind, Name, Part};
use crate::transaction::Transaction;
use beegate_bpmn::Mapping;
use beegate_feel::{Context as FeelContext, Expression, Value};
use beegate_model::Key;
use beegate_wire::msgpack::Reader;

/// Sets the inputs as local variables of the element.
pub fn apply_inputs(tx: &mut Transaction<'_>, context: &Context) -> Result<(), Failure> {
    let definition = context.definition.clone();
    let inputs = &definition.process.element(context.index).io_mapping.inputs;
    if inputs.is_empty() {
        return Ok(());
    }
    let entries = evaluate(tx, context.key, inputs, |_, _| None)?;
    scope::set_local(tx, context.key, entries);
    Ok(())
}

/// Propagates the outputs to the element's scope. An inner instance of a multi-instance activity
/// holds its output element as a local variable.
pub fn apply_outputs(tx: &mut Transaction<'_>, context: &Context) -> Result<(), Failure> {
    let definition = context.definition.clone();
    let outputs = &definition.process.element(context.index).io_mapping.outputs;
    let target = match context.part {
        Part::Iteration(_) => Some(context.key),
        Part::Whole | Part::Body | Part::Flow(_) => context.scope,
    };
    let Some(target) = target.filter(|_| !outputs.is_empty()) else { return Ok(()) };
    // A nested target updates part of the existing variable.
    let existing = |tx: &Transaction<'_>, name: &str| {
        let bytes = scope::lookup(tx.state, context.key, &Name(name.into()))?;
        Value::from_msgpack(&mut Reader::new(&bytes)).ok()
    };
    let entries = evaluate(tx, context.key, outputs, existing)?;
    scope::propagate_from(tx, context.key, target, entries);
    Ok(())
}

/// Stores the element's result variables: locally if it has output mappings, otherwise by
/// propagation.
pub fn store_results(tx: &mut Transaction<'_>, context: &Context, variables: Entries) {
    let element = context.element();
    if !element.io_mapping.outputs.is_empty() {
        return scope::set_local(tx, context.key, variables);
    }
    if context.triggered && !element.catches_errors() {
        // The event's variables were set locally when the event was activated.
        let carried = tx.state.variables.local(context.key);
        let carried: Entries = carried.map(|(n, v)| (n.clone(), v.clone())).collect();
        if let Some(target) = context.scope {
            scope::propagate_from(tx, context.key, target, carried);
        }
    }
    scope::propagate(tx, context.key, variables);
}

/// The source of a variable or of one of its parts.
enum Target<'a> {
    Whole(&'a Expression),
    Parts(Targets<'a>),
}

/// Targets by name, in the order of their first mapping.
type Targets<'a> = Vec<(&'a str, Target<'a>)>;

/// Adds a mapping. It replaces an earlier one with the same target.
fn add<'a>(targets: &mut Targets<'a>, path: &'a [String], source: &'a Expression) {
    let Some((name, rest)) = path.split_first() else { return };
    let index = match targets.iter().position(|(known, _)| known == name) {
        Some(index) => index,
        None => {
            targets.push((name, Target::Parts(Vec::new())));
            targets.len() - 1
        }
    };
    let (_, target) = &mut targets[index];
    if rest.is_empty() {
        *target = Target::Whole(source);
        return;
    }
    if matches!(target, Target::Whole(_)) {
        *target = Target::Parts(Vec::new());
    }
    if let Target::Parts(parts) = target {
        add(parts, rest, source);
    }
}

/// Evaluates mappings in order; each sees the variables that earlier ones produced. Mappings into
/// parts of one variable produce a single variable, and see its previous value.
fn evaluate(
    tx: &Transaction<'_>,
    scope: Key,
    mappings: &[Mapping],
    existing: impl Fn(&Transaction<'_>, &str) -> Option<Value>,
) -> Result<Entries, Failure> {
    let mut targets = Targets::new();
    for mapping in mappings {
        add(&mut targets, &mapping.target, &mapping.source);
    }
    let mut produced: Vec<(String, Value)> = Vec::new();
    for (name, target) in &targets {
        let before = match target {
            Target::Whole(_) => None,
            Target::Parts(_) => existing(tx, name),
        };
        let value = value_of(tx, scope, target, before, &mut produced)?;
        produced.push(((*name).to_owned(), value));
    }
    let entry =
        |(name, value): (String, Value)| (Name(name.into_boxed_str()), expression::bytes(&value));
    Ok(produced.into_iter().map(entry).collect())
}

/// The value of one target. Parts are merged into the context `before`; if that is another type,
/// the result is null.
fn value_of(
    tx: &Transaction<'_>,
    scope: Key,
    target: &Target<'_>,
    before: Option<Value>,
    produced: &mut Vec<(String, Value)>,
) -> Result<Value, Failure> {
    let parts = match target {
        Target::Whole(source) => {
            return expression::value_after(tx, scope, produced, source)
                .map_err(|failure| Failure { kind: IncidentKind::IoMapping, ..failure });
        }
        Target::Parts(parts) => parts,
    };
    let mut entries = match before {
        None | Some(Value::Null) => FeelContext::new(),
        Some(Value::Context(entries)) => (*entries).clone(),
        Some(_) => return Ok(Value::Null),
    };
    let outside = produced.len();
    for (name, part) in parts {
        let value = value_of(tx, scope, part, entries.get(*name).cloned(), produced)?;
        entries.insert((*name).to_owned(), value.clone());
        produced.push(((*name).to_owned(), value));
    }
    produced.truncate(outside);
    Ok(Value::context(entries))
}
