//! The variables that each step brought, found from the origins of their values.

use std::collections::HashMap;

use serde_json::{Value as Json, json};

use super::history::{Assignment, History, Unfit};
use super::steps::Step;
use beegate_bpmn::Element;
use beegate_rest_model::tree::Node;

/// Gives the steps their variables, and adds a step for each update of variables by a client.
/// Returns the names of the variables that are left out.
pub fn add<'a>(history: &History<'a>, steps: &mut Vec<Step<'a>>) -> Result<Vec<String>, Unfit> {
    let mut omitted = Vec::new();
    let mut updates = Vec::<Step<'a>>::new();
    let mut revisions = HashMap::new();
    for assignment in &history.assignments {
        let lost =
            || format!("the history of the variable '{}' is not stored in full", assignment.name);
        let previous = revisions
            .insert((&assignment.scope, &assignment.name), assignment.revision)
            .unwrap_or(0);
        if assignment.next_key == 0 || assignment.revision != previous + 1 {
            return Err(lost());
        }
        let Some(scope) = history.node(assignment.scope) else { continue };
        let step = if assignment.command.as_deref() == Some("SetVariables")
            && assignment.element.is_none()
        {
            // It precedes whatever gets the next key.
            let moment = (assignment.time, assignment.next_key - 1);
            if updates.last().is_none_or(|last| (last.moment, last.node.key) != (moment, scope.key))
            {
                updates.push(Step::new(moment, scope, update(scope)));
            }
            updates.last_mut()
        } else {
            let earlier = |step: &&mut Step<'_>| {
                step.moment.0 <= assignment.time && step.moment.1 < assignment.next_key
            };
            let mut candidates = steps.iter_mut().rev().filter(earlier);
            candidates.find(|step| brought(history, step, assignment, scope))
        };
        let Some(step) = step else { continue };
        let value = assignment.value.clone().ok_or_else(lost)?;
        // The Java library cannot read a null variable, and FEEL takes a missing one for null.
        if assignment.revision == 1 && value.read::<()>().is_ok() {
            omitted.push(assignment.name.clone());
        } else {
            step.variables.0.insert(assignment.name.clone(), value);
        }
    }
    steps.extend(updates.into_iter().filter(|update| !update.variables.0.is_empty()));
    Ok(omitted)
}

fn update(scope: &Node) -> Json {
    let instance = json!({"processDefinitionId": scope.process_definition_id});
    let mut instruction = json!({"type": "UPDATE_VARIABLES", "processInstanceSelector": instance});
    if scope.r#type != "PROCESS" {
        instruction["elementSelector"] = json!({"elementId": scope.element_id});
        instruction["createLocalVariables"] = true.into();
    }
    instruction
}

/// Whether a value can be part of a step's request, and not something that the engine computed.
fn brought(history: &History<'_>, step: &Step<'_>, assignment: &Assignment, scope: &Node) -> bool {
    if history.element(scope).is_some_and(|element| is_initial(element, assignment)) {
        return false;
    }
    match step.instruction["type"].as_str().unwrap_or_default() {
        "INCREASE_TIME" => false,
        "CREATE_PROCESS_INSTANCE" => assignment.element.is_none() && scope.key == step.node.key,
        // The variables of an error are local to the event that catches it.
        "THROW_BPMN_ERROR_FROM_JOB" => {
            history.element(scope).is_some_and(Element::catches_errors) && assignment.revision == 1
        }
        _ if assignment.element.as_ref() != Some(&step.node.element_id) => false,
        // With output mappings a request sets local variables, and the others are their results.
        _ if history.element(step.node).is_some_and(|task| !task.io_mapping.outputs.is_empty()) => {
            scope.key == step.node.key
        }
        _ => {
            let mut scopes = std::iter::successors(Some(step.node), |node| history.parent(node));
            !is_collected(history, step.node, assignment)
                && scopes.any(|node| node.key == scope.key)
        }
    }
}

/// Whether it is the first value of a variable that an element gets when it starts.
fn is_initial(element: &Element, assignment: &Assignment) -> bool {
    let inputs = element.io_mapping.inputs.iter().filter_map(|input| input.target.first());
    let of_loop = element.multi_instance.iter().flat_map(|repeat| {
        let output = repeat.output.as_ref().and_then(|output| output.variable.as_deref());
        [Some("loopCounter"), repeat.input_element.as_deref(), output]
    });
    assignment.revision == 1
        && inputs.map(String::as_str).chain(of_loop.flatten()).any(|name| name == assignment.name)
}

/// Whether it is the list in which a multi-instance activity collects its outputs.
fn is_collected(history: &History<'_>, node: &Node, assignment: &Assignment) -> bool {
    let repeat = history.element(node).and_then(|element| element.multi_instance.as_ref());
    repeat
        .and_then(|repeat| repeat.output.as_ref())
        .is_some_and(|output| output.collection == assignment.name)
}
