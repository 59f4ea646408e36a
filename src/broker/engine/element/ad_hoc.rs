//! Ad-hoc sub-processes. Each activated element gets a scope of its own, in which its outgoing
//! flows are taken. When such a scope completes, the completion condition is evaluated or, if a
//! worker drives the sub-process, a new job is created.

use super::context::{Context, Failure};
use super::lifecycle::{self, activated};
use super::{expression, job_task, subscriptions};
use crate::scope;
use crate::state::{
    ElementInstance, Entries, Entry, Event, IncidentKind, Job, Name, Part, Phase, Step, entries,
};
use crate::transaction::Transaction;
use beegate_bpmn::{AdHoc, ElementIndex, ElementKind};
use beegate_feel::Value;
use beegate_model::Key;
use beegate_wire::record::ActivateElement;

/// The variable that lists the activatable elements for workers.
const ELEMENTS: &str = "adHocSubProcessElements";

/// Enters the sub-process and activates the elements of its active elements collection.
pub fn begin(tx: &mut Transaction<'_>, context: &Context, model: &AdHoc) -> Result<(), Failure> {
    let known = vec![(Name(ELEMENTS.into()), expression::bytes(&model.elements))];
    scope::set_local(tx, context.key, known);
    let elements = elements(tx, context, model)?;
    let job = new_job(tx, context, model)?;
    subscriptions::subscribe(tx, context)?;
    activated(tx, context);
    let output = model.output.as_ref().map(|output| Name(output.collection.as_str().into()));
    let ends_when_empty = model.completion_condition.is_none() && model.worker.is_none();
    tx.emit(Event::AdHocBegun { key: context.key, output, ends_when_empty });
    let elements = elements.into_iter().map(|element| (element, Entries::new()));
    activate(tx, context.key, elements.collect());
    if let Some(job) = job {
        replace_job(tx, context.key, job);
    }
    Ok(())
}

/// Activates elements, each with its local variables.
fn activate(tx: &mut Transaction<'_>, sub_process: Key, elements: Vec<(ElementIndex, Entries)>) {
    for (element, variables) in elements {
        let index = tx.state.loops.get(sub_process).map_or(0, |found| found.begun);
        let Some(container) = tx.state.elements.get(sub_process) else { return };
        let new = ElementInstance::inside(container, container.element);
        let entry = Entry::Elements(vec![element]);
        let instance = Box::new(ElementInstance { part: Part::Flow(index), entry, ..new });
        lifecycle::begin(tx, instance, Vec::new(), variables);
    }
}

fn elements(
    tx: &Transaction<'_>,
    context: &Context,
    model: &AdHoc,
) -> Result<Vec<ElementIndex>, Failure> {
    let Some(collection) = &model.active_elements else { return Ok(Vec::new()) };
    let ids = expression::read(tx, context.key, collection, "'ARRAY'", |value| match value {
        Value::List(items) => {
            let ids = items.iter().map(|item| item.as_str().map(str::to_owned));
            ids.collect::<Option<Vec<String>>>()
        }
        _ => None,
    })?;
    let find = |id: String| {
        inside(context, &id).ok_or_else(|| {
            let message = format!(
                "Expected to activate elements of ad-hoc sub-process '{}', but it contains no \
                 element with id '{id}'",
                context.element().id
            );
            Failure::new(IncidentKind::ExtractValue, message)
        })
    };
    ids.into_iter().map(find).collect()
}

/// The element of the sub-process with this id.
fn inside(context: &Context, id: &str) -> Option<ElementIndex> {
    let process = &context.definition.process;
    process.find(id).filter(|found| process.element(*found).flow_scope == Some(context.index))
}

/// The job in which the worker decides what happens next; `None` if no worker drives the
/// sub-process.
fn new_job(tx: &Transaction<'_>, context: &Context, model: &AdHoc) -> Result<Option<Job>, Failure> {
    let Some(worker) = &model.worker else { return Ok(None) };
    let job = job_task::new_job(tx, context, worker)?;
    Ok(Some(Job { for_ad_hoc: true, ..job }))
}

/// Creates the worker's job. It replaces an open one, which is outdated.
pub fn replace_job(tx: &mut Transaction<'_>, sub_process: Key, job: Job) {
    let Some(container) = tx.state.elements.get(sub_process) else { return };
    if container.phase != Phase::Active || container.interrupted {
        return;
    }
    if let Some(key) = container.job {
        tx.emit(Event::JobRemoved { key, element_instance: sub_process });
    }
    job_task::create(tx, job);
}

/// The next job of a worker-driven sub-process in which an event sub-process has completed.
pub fn job_after_event_sub_process(
    tx: &Transaction<'_>,
    ended: &Context,
    scope: Key,
) -> Result<Option<Job>, Failure> {
    if !matches!(ended.element().kind, ElementKind::EventSubProcess) {
        return Ok(None);
    }
    next_job(tx, scope)
}

/// The next job of a sub-process, unless it is about to complete.
fn next_job(tx: &Transaction<'_>, sub_process: Key) -> Result<Option<Job>, Failure> {
    let Some(container) = tx.state.elements.get(sub_process) else { return Ok(None) };
    let context = Context::of(container);
    match &context.element().kind {
        ElementKind::AdHocSubProcess(model)
            if tx.state.loops.get(sub_process).is_some_and(|found| !found.cut) =>
        {
            new_job(tx, &context, model)
        }
        _ => Ok(None),
    }
}

/// Completes the scope of one activated element.
pub fn flow_completed(
    tx: &mut Transaction<'_>,
    context: &Context,
    model: &AdHoc,
    sub_process: Key,
) -> Result<(), Failure> {
    let job = next_job(tx, sub_process)?;
    if let Some(output) = &model.output {
        let value = expression::value_after(tx, context.key, &[], &output.element)?;
        let (key, value) = (sub_process, expression::bytes(&value));
        tx.emit(Event::LoopCollected { key, index: usize::MAX, value });
    }
    let done = match &model.completion_condition {
        Some(condition) => expression::boolean_after(tx, context.key, &[], condition)?,
        None => false,
    };
    tx.emit(Event::ElementCompleted { key: context.key });
    if let Some(job) = job {
        replace_job(tx, sub_process, job);
    }
    let elements = Vec::new();
    execute(tx, sub_process, Plan { elements, done, cancel_rest: done && model.cancel_remaining });
    Ok(())
}

/// Validated instructions for an ad-hoc sub-process.
pub struct Plan {
    elements: Vec<(ElementIndex, Entries)>,
    done: bool,
    cancel_rest: bool,
}

/// Validates instructions for an active ad-hoc sub-process.
///
/// # Errors
/// The reason, as the end of a rejection sentence.
pub fn plan(
    tx: &Transaction<'_>,
    sub_process: Key,
    requested: &[ActivateElement],
    done: bool,
    cancel_rest: bool,
) -> Result<Plan, String> {
    let found = tx.state.elements.get(sub_process).filter(|found| {
        found.phase == Phase::Active
            && !found.interrupted
            && tx.state.loops.get(found.key).is_some()
    });
    let Some(context) = found.map(Context::of) else {
        return Err("it is not active".to_owned());
    };
    if done && !requested.is_empty() {
        return Err("it cannot be done and activate elements at once".to_owned());
    }
    let mut elements = Vec::with_capacity(requested.len());
    for ActivateElement { element_id, variables } in requested {
        let Some(element) = inside(&context, element_id) else {
            return Err(format!("it contains no element with id '{element_id}'"));
        };
        if elements.iter().any(|(known, _)| *known == element) {
            return Err(format!("the element '{element_id}' is named more than once"));
        }
        let variables = entries(variables)
            .map_err(|error| format!("the variables of '{element_id}' cannot be read: {error}"))?;
        elements.push((element, variables));
    }
    Ok(Plan { elements, done, cancel_rest })
}

/// Executes a plan.
pub fn execute(tx: &mut Transaction<'_>, sub_process: Key, plan: Plan) {
    let Plan { elements, done, cancel_rest } = plan;
    if done {
        tx.emit(Event::LoopCut { key: sub_process });
    }
    if cancel_rest {
        for child in tx.state.elements.children(sub_process) {
            tx.push(Step::Terminate { key: child });
        }
    }
    activate(tx, sub_process, elements);
    lifecycle::check_scope(tx, sub_process);
}
