//! Multi-instance activities.
//!
//! The activity's body contains an inner instance for each item of the input collection. Boundary
//! events belong to the body; mappings and listeners belong to the inner instances.

use bytes::Bytes;

use super::context::{Context, Failure};
use super::{compensation, expression, lifecycle, output_collection, subscriptions};
use crate::execution::overload;
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Entries, Event, IncidentKind, Name, Part, Phase, Step};
use beegate_bpmn::{LoopOutput, MultiInstance};
use beegate_feel::Value;
use beegate_model::Key;
use beegate_wire::msgpack::Writer;

/// Prepares the body: evaluates the input collection and subscribes to the boundary events.
pub fn prepare(
    tx: &mut Transaction<'_>,
    context: &Context,
    model: &MultiInstance,
) -> Result<(), Failure> {
    let collection = expression::evaluate(tx, context.key, &model.input_collection)?;
    collection.list()?;
    let mut items = expression::charged_bytes(tx, &collection.value);
    tx.state.variables.share(&mut items);
    let items = tx.state.loops.shared_input(&items).cloned().unwrap_or(items);
    subscriptions::subscribe(tx, context)?;
    let key = context.key;
    tx.emit(Event::ElementActivated { key });
    let output = model.output.as_ref().map(|output| name(&output.collection));
    tx.emit(Event::LoopBegun { key, items, output });
    tx.push(Step::Iterate { key });
    Ok(())
}

fn name(text: &str) -> Name {
    Name(text.into())
}

/// Activates the next inner instance of a sequential activity, or all those of a parallel one.
pub fn iterate(tx: &mut Transaction<'_>, body: Key) {
    while activate_next(tx, body) {
        if !tx.take_step() {
            return tx.push(Step::Iterate { key: body });
        }
    }
}

/// Activates an inner instance. Returns whether another may follow at once.
fn activate_next(tx: &mut Transaction<'_>, body: Key) -> bool {
    let container = tx.state.elements.get(body).filter(|body| body.phase == Phase::Active);
    let (Some(container), Some(progress)) = (container, tx.state.loops.get(body)) else {
        return false;
    };
    let index = progress.begun;
    let Some(item) = progress.item(index).filter(|_| !progress.cut) else {
        lifecycle::check_scope(tx, body);
        return false;
    };
    let process_instance = container.process_instance;
    if let Some(reason) =
        overload::reason(tx, process_instance).or_else(|| overload::too_many_variables(tx))
    {
        let message = format!("{reason}; the collection continues after this incident is resolved");
        overload::hold(tx, body, process_instance, message);
        return false;
    }
    let definition = container.definition.clone();
    let element = container.element;
    let new = ElementInstance::inside(container, element);
    let Some(model) = &definition.process.element(element).multi_instance else { return false };
    let instance = Box::new(ElementInstance { part: Part::Iteration(index), ..new });
    lifecycle::begin(tx, instance, Vec::new(), variables(model, index, item));
    !model.sequential
}

/// Whether a scope will activate no more inner instances. Always true for ordinary scopes.
pub fn is_over(tx: &Transaction<'_>, scope: Key) -> bool {
    tx.state.loops.get(scope).is_none_or(|found| found.is_over())
        || tx.state.elements.get(scope).is_some_and(|scope| scope.interrupted)
}

/// The initial variables of an inner instance.
fn variables(model: &MultiInstance, index: usize, item: Bytes) -> Entries {
    let mut entries = Entries::new();
    // Declared locally, so that the result is not propagated.
    if let Some(variable) = model.output.as_ref().and_then(|output| output.variable.as_ref())
        && model.input_element.as_ref() != Some(variable)
        && variable != "loopCounter"
    {
        entries.push((name(variable), expression::bytes(&Value::Null)));
    }
    if let Some(variable) = &model.input_element {
        entries.push((name(variable), item));
    }
    let mut counter = Writer::default();
    counter.uint(index as u64 + 1);
    entries.push((name("loopCounter"), counter.finish()));
    entries
}

/// Completes an inner instance: collects its output and decides how the body continues.
pub fn completed(
    tx: &mut Transaction<'_>,
    context: &Context,
    body: Key,
    index: usize,
) -> Result<(), Failure> {
    let definition = context.definition.clone();
    let Some(model) = &definition.process.element(context.index).multi_instance else {
        return Ok(());
    };
    if let Some(output) = &model.output {
        let value = expression::evaluate(tx, context.key, &output.element)?.value;
        output_collection::declare(tx, body, output);
        check_collection(tx, body, output, index)?;
        let value = expression::charged_bytes(tx, &value);
        if let Some(reason) = overload::refuses_output(tx, value.len()) {
            overload::hold(tx, context.key, context.process_instance, reason);
            return Ok(());
        }
        output_collection::collect(tx, body, output, index, value)?;
    }
    let enough = is_completion_condition_met(tx, context, body, model)?;
    compensation::register_inner(tx, context);
    tx.emit(Event::ElementCompleted { key: context.key });
    if enough {
        tx.emit(Event::LoopCut { key: body });
        for child in tx.state.elements.children(body) {
            tx.push(Step::Terminate { key: child });
        }
    } else if model.sequential {
        tx.push(Step::Iterate { key: body });
    }
    lifecycle::check_scope(tx, body);
    Ok(())
}

/// Fails if the output collection has no item at `index`.
fn check_collection(
    tx: &Transaction<'_>,
    body: Key,
    output: &LoopOutput,
    index: usize,
) -> Result<(), Failure> {
    let problem = match output_collection::size(tx.state, body, output) {
        Err(found) => format!("because the type of the output collection is: {found}"),
        Ok(size) if index >= size => {
            format!("at position {} because the size of the collection is: {size}", index + 1)
        }
        Ok(_) => return Ok(()),
    };
    let message = format!(
        "Unable to update an item in output collection '{}' {problem}. Something else sets a \
         variable of this name, or a migration has added it. Set it in the element instance \
         '{body}', to a list as long as the input collection.",
        output.collection
    );
    Err(Failure::new(IncidentKind::ExtractValue, message))
}

/// Whether the completion condition is true, counting the completing instance.
fn is_completion_condition_met(
    tx: &Transaction<'_>,
    context: &Context,
    body: Key,
    model: &MultiInstance,
) -> Result<bool, Failure> {
    let Some(condition) = &model.completion_condition else { return Ok(false) };
    let (begun, completed) =
        tx.state.loops.get(body).map_or((0, 0), |found| (found.begun, found.completed + 1));
    let running = tx.state.elements.get(body).map_or(0, |body| body.children);
    let active = running.saturating_sub(1);
    let number = |name: &str, count: usize| {
        (name.to_owned(), Value::from(i64::try_from(count).ok().map(beegate_feel::Number::from)))
    };
    let counts = [
        number("numberOfInstances", begun),
        number("numberOfActiveInstances", active),
        number("numberOfCompletedInstances", completed),
        number("numberOfTerminatedInstances", begun.saturating_sub(active + completed)),
    ];
    expression::evaluate_after(tx, context.key, &counts, condition)?.boolean()
}
