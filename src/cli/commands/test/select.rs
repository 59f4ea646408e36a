//! Finds what a selector refers to. Of several matches the oldest counts, as in the Java library.

use std::fmt;

use serde_json::{Value, json};

use super::broker::Broker;
use super::failure::{Failure, listed};
use super::instruction::{ElementSelector, JobSelector, ProcessSelector, TaskSelector};
use beegate_operations::Rest as _;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Element, Instance, Item, Job, State, UserTask};

/// The states in which a job with retries can be completed.
pub(super) const OPEN: [&str; 4] = ["CREATED", "FAILED", "RETRIES_UPDATED", "TIMED_OUT"];

/// The oldest item that has the selector's fields and passes the filter. `what` names its kind.
pub(super) async fn first<T: Item>(
    broker: &Broker,
    what: &str,
    selector: &[(&str, &Option<String>)],
    mut filter: Value,
) -> Result<T, Failure> {
    let mut conditions = Vec::new();
    for (field, value) in selector {
        filter[field] = json!(value);
        conditions.extend(value.as_ref().map(|value| format!("{field} `{value}`")));
    }
    let item = broker.client.first(filter).await?;
    let expected = || format!("{what} with {}", conditions.join(" and "));
    item.ok_or_else(|| Failure::mismatch(expected(), "there is none"))
}

pub(super) async fn instance(
    broker: &Broker,
    selector: &ProcessSelector,
) -> Result<Instance, Failure> {
    let id = &selector.process_definition_id;
    let instance = broker.client.first(json!({"processDefinitionId": id})).await?;
    instance.ok_or_else(|| Failure::mismatch(format!("an instance of `{id}`"), "there is none"))
}

/// The element instances of a process instance, oldest first.
pub(super) async fn elements(
    broker: &Broker,
    selector: &ProcessSelector,
) -> Result<Vec<Element>, Failure> {
    let key = instance(broker, selector).await?.process_instance_key;
    Ok(broker.client.all(json!({"processInstanceKey": key})).await?)
}

/// The key of the process instance, or of one of its elements, optionally in a certain state.
pub(super) async fn scope(
    broker: &Broker,
    process: &ProcessSelector,
    element: Option<&ElementSelector>,
    state: Option<State>,
) -> Result<Key, Failure> {
    let Some(selector) = element else {
        return Ok(instance(broker, process).await?.process_instance_key);
    };
    let elements = elements(broker, process).await?;
    let mut matches = selector.among(&elements);
    match matches.find(|element| state.is_none_or(|state| element.state == state)) {
        Some(element) => Ok(element.element_instance_key),
        None => {
            let state = state.map_or("reached".to_owned(), |state| state.to_string());
            Err(Failure::mismatch(format!("{selector} is {state}"), selector.status(&elements)))
        }
    }
}

/// The filter for jobs that can be completed.
pub(super) fn open_jobs() -> Value {
    json!({"state": {"$in": OPEN}, "retries": {"$gte": 1}})
}

/// An open job, optionally of one kind.
pub(super) async fn job(
    broker: &Broker,
    selector: &JobSelector,
    kind: Option<&str>,
) -> Result<Job, Failure> {
    let mut filter = open_jobs();
    filter["kind"] = json!(kind);
    let what = kind.map_or("an open job".to_owned(), |kind| format!("an open {kind} job"));
    let fields = [
        ("type", &selector.job_type),
        ("elementId", &selector.element_id),
        ("processDefinitionId", &selector.process_definition_id),
    ];
    first(broker, &what, &fields, filter).await
}

/// A user task. `is_open` restricts it to those that can be completed.
pub(super) async fn user_task(
    broker: &Broker,
    selector: &TaskSelector,
    is_open: bool,
) -> Result<UserTask, Failure> {
    let what = if is_open { "an open user task" } else { "a user task" };
    let fields = [
        ("elementId", &selector.element_id),
        ("name", &selector.task_name),
        ("processDefinitionId", &selector.process_definition_id),
    ];
    first(broker, what, &fields, json!({"state": is_open.then_some("CREATED")})).await
}

impl ElementSelector {
    pub(super) fn matches(&self, element: &Element) -> bool {
        match &self.element_id {
            Some(id) => *id == element.element_id,
            None => self.element_name.is_some() && self.element_name == element.element_name,
        }
    }

    pub(super) fn among<'a>(&self, all: &'a [Element]) -> impl Iterator<Item = &'a Element> {
        all.iter().filter(|element| self.matches(element))
    }

    /// Says in which states the element's instances are.
    pub(super) fn status(&self, all: &[Element]) -> String {
        let count = |state| self.among(all).filter(|element| element.state == state).count();
        let states = [State::Active, State::Completed, State::Terminated];
        let states = states.into_iter().filter_map(|state| match count(state) {
            0 => None,
            1 => Some(state.to_string()),
            times => Some(format!("{state} {times} times")),
        });
        format!("{self} is {}", listed(states, "not reached"))
    }
}

impl fmt::Display for ElementSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.element_id.as_ref().or(self.element_name.as_ref());
        write!(f, "`{}`", name.map_or("", String::as_str))
    }
}
