//! What makes a passing case worth less than it seems, or nothing.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::json;

use super::broker::{Broker, SHORT_PAGE};
use super::failure::{Failure, listed};
use super::instruction::{
    Action, Assertion, DecisionSelector, ElementSelector, ExpectedElements, ExpectedSubscription,
    Instruction, ProcessSelector, TaskExpectation,
};
use super::project::ModelFile;
use super::{assertions, cases, select};
use crate::error::CallError;
use crate::features::did_you_mean;
use beegate_model::Behaviour;
use beegate_operations::Rest as _;
use beegate_rest_model::explanation::{Decision, Flow, Warning};
use beegate_rest_model::items::{Element, Evaluation, Incident, Instance, Item, Job};
use beegate_rest_model::{Json, Key};

/// The evaluation of a gateway's conditions.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Choice {
    element_instance_key: Key,
    flows: Vec<Flow>,
}

impl Item for Choice {
    const PATH: &str = "gateway-evaluations/search";
    const ORDER: &str = "elementInstanceKey";
}

/// Why an assertion that has passed proves nothing, which fails its case.
pub(super) async fn why_vain(
    broker: &Broker,
    assertion: &Assertion,
    models: &[&ModelFile],
) -> Result<Option<String>, CallError> {
    if is_empty(assertion) {
        return Ok(Some("the assertion has nothing to check".to_owned()));
    }
    if let Assertion::Variable { variable_name, satisfies_expression: Some(feel), .. } = assertion {
        return unknown_variable(broker, variable_name, feel).await;
    }
    if let Some(reason) = unknown_name(assertion, models) {
        return Ok(Some(format!("the assertion cannot fail: {reason}")));
    }
    match assertion {
        Assertion::Decision(expected) => {
            wrong_evaluation(broker, &expected.decision_selector).await
        }
        _ => Ok(None),
    }
}

/// Why the evaluation that a selector finds, which is the first, cannot be what a case means.
async fn wrong_evaluation(
    broker: &Broker,
    selector: &DecisionSelector,
) -> Result<Option<String>, CallError> {
    let filter = json!({
        "decisionDefinitionId": selector.decision_definition_id,
        "decisionDefinitionName": selector.decision_definition_name,
    });
    let Some(first) = broker.client.first::<Evaluation>(filter.clone()).await? else {
        return Ok(None);
    };
    let decision = broker.evaluation(&first).await?;
    if let Some(failure) = &decision.evaluation_failure {
        return Ok(Some(format!("the decision has failed: {failure}")));
    }
    // A process may well evaluate it again, but a step does that only to check the result.
    let is_of_later_step = |other: &Evaluation| {
        other.decision_evaluation_key != first.decision_evaluation_key
            && other.process_instance_key.filter(Key::is_set).is_none()
    };
    let all: Vec<Evaluation> = broker.client.all(filter).await?;
    for other in &all {
        if is_of_later_step(other) && !agree(&decision, &broker.evaluation(other).await?) {
            return Ok(Some(format!(
                "the assertion sees only the first evaluation of `{}`; give each \
                 EVALUATE_DECISION a case of its own",
                decision.decision_definition_id
            )));
        }
    }
    Ok(None)
}

/// Whether every assertion about one evaluation also holds for the other.
fn agree(one: &Decision, other: &Decision) -> bool {
    let rules = |it: &Decision| Vec::from_iter(it.matched_rules.iter().map(|rule| rule.rule_index));
    one.result == other.result
        && one.evaluation_failure == other.evaluation_failure
        && rules(one) == rules(other)
}

/// Why a step of a case that has ended had no effect.
pub(super) async fn of_step(
    broker: &Broker,
    step: &Instruction,
    models: &[&ModelFile],
) -> Result<Option<String>, CallError> {
    let mut suggestion = String::new();
    let (name, is_used) = match step {
        Instruction::Act(
            Action::MockJobWorkerCompleteJob { job_type, .. }
            | Action::MockJobWorkerThrowBpmnError { job_type, .. },
        ) => {
            let names = models.iter().flat_map(|file| &file.outline.names);
            let types = Vec::from_iter(names.filter(|it| it.0 == "jobType").map(|it| it.1.clone()));
            if !types.contains(job_type) {
                suggestion = did_you_mean(job_type, &types);
            }
            (job_type, broker.client.first::<Job>(json!({"type": job_type})).await?.is_some())
        }
        Instruction::Act(Action::MockChildProcess { process_definition_id: id, .. }) => {
            let filter = json!({"processDefinitionId": id, "elementId": "child-end"});
            (id, broker.client.first::<Element>(filter).await?.is_some())
        }
        Instruction::Act(Action::MockDmnDecision { decision_definition_id: id, .. }) => {
            let filter = json!({"decisionDefinitionName": format!("{id}-decision-name")});
            (id, broker.client.first::<Evaluation>(filter).await?.is_some())
        }
        _ => return Ok(None),
    };
    Ok((!is_used).then(|| format!("the mock of `{name}` is never used{suggestion}")))
}

/// What a case that has ended overlooks.
pub(super) async fn of_case(
    broker: &Broker,
    steps: &[Instruction],
) -> Result<Vec<String>, CallError> {
    let asserts = |is_wanted: &dyn Fn(&Assertion) -> bool| {
        steps.iter().any(|step| matches!(step, Instruction::Assert(found) if is_wanted(found)))
    };
    let mut warnings = Vec::new();
    if !asserts(&|_| true) {
        warnings.push("the case has no assertion".to_owned());
    }
    for incident in broker.client.all(json!({"state": "ACTIVE"})).await? {
        let Incident { process_definition_id: id, element_id, error_message, .. } = incident;
        let is_expected = asserts(&|assertion| {
            matches!(assertion, Assertion::Instance {
                process_instance_selector: selector, has_active_incidents: Some(true), ..
            } if selector.process_definition_id == id)
        });
        if !is_expected {
            warnings.push(format!("an incident is left open at `{element_id}`: {error_message}"));
        }
    }
    if asserts(&|assertion| matches!(assertion, Assertion::Decision(_))) {
        for summary in broker.client.all(json!({"state": "FAILED"})).await? {
            let failure = broker.evaluation(&summary).await?.evaluation_failure;
            warnings.extend(failure.map(|failure| format!("a decision has failed: {failure}")));
        }
    }
    warnings.dedup();
    Ok(warnings)
}

/// Names the asserted processes and decisions that ran again, which no selector can reach.
pub(super) async fn of_repetitions(
    broker: &Broker,
    steps: &[Json],
) -> Result<Vec<String>, CallError> {
    let mut warnings = Vec::new();
    for (field, name) in cases::names_in("ASSERT_", steps) {
        let (count, what) = if field == "processDefinitionId" {
            let all: Vec<Instance> = broker.client.all(json!({field: name})).await?;
            let callers = all.iter().map(|it| it.parent_process_instance_key.filter(Key::is_set));
            (callers.filter(Option::is_none).count(), "instances")
        } else if field.starts_with("decisionDefinition") {
            let all: Vec<Evaluation> = broker.client.all(json!({field: name})).await?;
            let keys = BTreeSet::from_iter(all.iter().map(|it| it.decision_evaluation_key));
            (keys.len(), "evaluations")
        } else {
            continue;
        };
        if count > 1 {
            warnings.push(format!("assertions see only the first of {count} {what} of `{name}`"));
        }
    }
    Ok(warnings)
}

/// Names the gateways that would have acted differently with their conditions in the other order.
pub(super) async fn of_gateways(broker: &Broker) -> Result<BTreeSet<String>, CallError> {
    let is = |flow: &Flow, result| flow.result.as_deref() == Some(result);
    let mut warnings = BTreeSet::new();
    let check = async |Choice { element_instance_key: key, mut flows }| {
        flows.retain(|flow| flow.condition.is_some() && !is(flow, "false"));
        if flows.len() > 1 && !Behaviour::BooleanConditions.applies(broker.release().await?) {
            flows.retain(|flow| is(flow, "true") || flow.failure.is_some());
        }
        if !matches!(&flows[..], [first, .., last] if is(first, "true") || is(last, "true")) {
            return Ok(());
        }
        let filter = json!({"elementInstanceKey": key, "type": "EXCLUSIVE_GATEWAY"});
        let Some(gateway) = broker.client.first::<Element>(filter).await? else { return Ok(()) };
        let results = flows.iter().map(|flow| {
            format!("`{}` is {}", flow.flow_id, flow.result.as_deref().unwrap_or("an error"))
        });
        warnings.insert(format!(
            "the order of the conditions decided the path at `{}` in `{}`: {}; Camunda's manual and \
             its engine disagree on that order",
            gateway.element_id,
            gateway.process_definition_id,
            listed(results, "")
        ));
        Ok(())
    };
    broker.for_each(SHORT_PAGE, check).await?;
    Ok(warnings)
}

/// Names a member that the expression of an assertion has just read, and that the value has nowhere.
/// Some items of a list may lack a member.
pub(super) async fn unknown_member(
    broker: &Broker,
    assertion: &Assertion,
) -> Result<Option<String>, Failure> {
    const MISSING: [&str; 3] = ["No context entry", "No property", "No variable"];
    const TESTS_OF_ABSENCE: [&str; 3] = ["null", "is defined", "get or else"];
    let Assertion::Variable {
        process_instance_selector: process,
        element_selector: element,
        variable_name: name,
        satisfies_expression: Some(feel),
    } = assertion
    else {
        return Ok(None);
    };
    let scope = select::scope(broker, process, element.as_ref(), None).await?;
    let value = broker.client.variables(scope).await?.0.shift_remove(name).unwrap_or_default();
    let warnings = assertions::evaluate(broker, name, &value, feel).await?.warnings;
    let json = value.to_string();
    for text in warnings.into_iter().map(text) {
        if text.starts_with("No function found") {
            return Ok(Some(format!("{text}, so the call yields null")));
        }
        // In a filter, the members of an item are variables.
        let is_missing = MISSING.iter().any(|start| text.starts_with(start));
        let member = text.split('\'').nth(1).unwrap_or_default();
        if is_missing
            && !json.contains(&format!("{}:", Json::of(member)))
            && !TESTS_OF_ABSENCE.iter().any(|test| feel.contains(test))
        {
            return Ok(Some(format!("the expression reads a missing member: {text}")));
        }
    }
    Ok(None)
}

fn text((Warning::Object { message } | Warning::Text(message)): Warning) -> String {
    message
}

/// Whether it has no more than a selector.
fn is_empty(assertion: &Assertion) -> bool {
    match assertion {
        Assertion::Decision(expected) => {
            let rules = expected.matched_rules.len() + expected.not_matched_rules.len();
            expected.output.is_none() && rules == 0 && !expected.no_matched_rules
        }
        Assertion::Elements { element_selectors, state, .. } => {
            element_selectors.is_empty() && !matches!(state, ExpectedElements::ActiveExactly)
        }
        Assertion::Instance { state: None, has_active_incidents: None, .. } => true,
        Assertion::UserTask(task @ TaskExpectation { state: None, priority: None, .. }) => {
            [&task.assignee, &task.element_id, &task.name] == [&None; 3]
                && task.due_date.or(task.follow_up_date).is_none()
                && task.candidate_groups.is_empty()
        }
        Assertion::Variable { variable_name, satisfies_expression, .. } => {
            !satisfies_expression.as_ref().is_some_and(|feel| feel.contains(variable_name))
        }
        Assertion::Variables { variable_names, variables, .. } => {
            variable_names.is_empty() && variables.0.is_empty()
        }
        _ => false,
    }
}

/// Names an unknown variable or function in an expression, which is therefore always null.
async fn unknown_variable(
    broker: &Broker,
    name: &str,
    feel: &str,
) -> Result<Option<String>, CallError> {
    let warnings = match assertions::evaluate(broker, name, &Json::of(&()), feel).await {
        // The expression refuses null as the variable's value.
        Err(CallError::Status { .. }) => return Ok(None),
        evaluated => evaluated?.warnings,
    };
    let texts = Vec::from_iter(warnings.into_iter().map(text));
    if let Some(text) = texts.iter().find(|text| text.starts_with("No function found")) {
        return Ok(Some(format!("{text}, so the call yields null")));
    }
    let unknown = texts.iter().find(|text| text.starts_with("No variable found"));
    Ok(unknown.map(|text| format!("the expression sees only `{name}`: {text}")))
}

/// Names what a negative assertion refers to, if that does not exist.
fn unknown_name(assertion: &Assertion, models: &[&ModelFile]) -> Option<String> {
    let mut outlines = models.iter().map(|file| &file.outline);
    match assertion {
        Assertion::Element {
            process_instance_selector, element_selector, amount: Some(0), ..
        } => unknown_element(process_instance_selector, element_selector, models),
        Assertion::Elements {
            process_instance_selector: process,
            element_selectors,
            state: ExpectedElements::NotActive | ExpectedElements::NotActivated,
        } => element_selectors.iter().find_map(|element| unknown_element(process, element, models)),
        Assertion::Subscription {
            process_instance_selector,
            message_selector,
            state: ExpectedSubscription::NotWaiting,
        } => {
            let id = ("process", process_instance_selector.process_definition_id.clone());
            let names = outlines.find(|outline| outline.ids.contains(&id))?.names.iter();
            let messages = names.filter(|name| name.0 == "messageName").map(|name| name.1.clone());
            missing(&id.1, "message", &message_selector.message_name, &Vec::from_iter(messages))
        }
        Assertion::Decision(expected) => {
            let selector = &expected.decision_selector;
            let mut tables = outlines.flat_map(|outline| &outline.decisions);
            let table = tables.find(|table| match &selector.decision_definition_id {
                Some(id) => table.id == *id,
                None => table.name == selector.decision_definition_name,
            })?;
            let id = &table.id;
            let rule = expected.not_matched_rules.iter().max()?;
            (rule.get() > table.rules.len()).then(|| format!("`{id}` has no rule {rule}"))
        }
        _ => None,
    }
}

fn unknown_element(
    process: &ProcessSelector,
    selector: &ElementSelector,
    models: &[&ModelFile],
) -> Option<String> {
    let id = &process.process_definition_id;
    let process =
        models.iter().flat_map(|file| &file.outline.processes).find(|own| own.id == *id)?;
    let nodes = process.elements.iter().filter(|element| element.ends.is_none());
    let (name, known): (_, Vec<_>) = match &selector.element_id {
        Some(id) => (id.clone(), nodes.map(|node| node.id.clone()).collect()),
        None => (
            selector.element_name.clone()?,
            nodes.map(|node| node.name.as_ref().unwrap_or(&node.id).clone()).collect(),
        ),
    };
    missing(id, "element", &name, &known)
}

fn missing(process: &str, kind: &str, name: &str, known: &[String]) -> Option<String> {
    let exists = known.iter().any(|known| known == name || known.starts_with('='));
    let reason = || format!("`{process}` has no {kind} `{name}`{}", did_you_mean(name, known));
    (!exists).then(|| reason().replace('\n', "\\n"))
}
