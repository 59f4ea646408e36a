//! Decides the `ASSERT_…` instructions from the searches, with the meanings of the Java library.

use std::fmt::Display;

use serde_json::{Number, json};

use super::broker::Broker;
use super::failure::{Failure, expect, listed, shown};
use super::instruction::{
    Assertion, DecisionExpectation, ElementSelector, ExpectedElements, ExpectedInstance,
    ExpectedSubscription, MessageSelector, ProcessSelector, TaskExpectation, Variables,
};
use super::select;
use crate::error::CallError;
use beegate_broker::similar;
use beegate_model::UtcTime;
use beegate_operations::{Rest as _, waits};
use beegate_rest_model::explanation::ExpressionResult;
use beegate_rest_model::items::{
    Correlation, Element, Incident, State, Subscription, VariableChange,
};
use beegate_rest_model::{Json, Key, Object, object};

type Verdict = Result<(), Failure>;

/// Checks an assertion against the current state.
pub(super) async fn check(broker: &Broker, assertion: &Assertion) -> Verdict {
    match assertion {
        Assertion::Decision(expected) => decision(broker, expected).await,
        Assertion::Element { process_instance_selector, element_selector, state, amount } => {
            let all = select::elements(broker, process_instance_selector).await?;
            let state = state.state();
            let amount = amount.unwrap_or(1);
            let count =
                element_selector.among(&all).filter(|element| element.state == state).count();
            let times = if amount == 1 { "once".to_owned() } else { format!("{amount} times") };
            let expected = format!("{element_selector} is {state} {times}");
            expect(count == amount, expected, element_selector.status(&all))
        }
        Assertion::Elements { process_instance_selector, element_selectors, state } => {
            let all = select::elements(broker, process_instance_selector).await?;
            elements(&all, element_selectors, *state)
        }
        Assertion::Instance { process_instance_selector, state, has_active_incidents } => {
            instance(broker, process_instance_selector, *state, *has_active_incidents).await
        }
        Assertion::Subscription { process_instance_selector, message_selector, state } => {
            subscription(broker, process_instance_selector, message_selector, *state).await
        }
        Assertion::UserTask(expected) => user_task(broker, expected).await,
        Assertion::Variable {
            process_instance_selector: process,
            element_selector: element,
            variable_name: name,
            satisfies_expression: expression,
        } => {
            let scope = select::scope(broker, process, element.as_ref(), None).await?;
            let actual = broker.client.variables(scope).await?;
            let value = variable(&actual, name, format!("a variable `{name}`"))?;
            let Some(expression) = expression else { return Ok(()) };
            with_origin(broker, scope, name, satisfies(broker, name, value, expression).await).await
        }
        Assertion::Variables {
            process_instance_selector: process,
            element_selector: element,
            variable_names,
            variables,
        } => {
            let scope = select::scope(broker, process, element.as_ref(), None).await?;
            let actual = broker.client.variables(scope).await?;
            for name in variable_names {
                variable(&actual, name, format!("a variable `{name}`"))?;
            }
            for (name, expected) in &variables.0 {
                let value = variable(&actual, name, format!("{name} = {}", shown(expected)))?;
                with_origin(broker, scope, name, same_value(name, expected, value)).await?;
            }
            Ok(())
        }
    }
}

async fn instance(
    broker: &Broker,
    selector: &ProcessSelector,
    state: Option<ExpectedInstance>,
    has_incidents: Option<bool>,
) -> Verdict {
    let instance = select::instance(broker, selector).await?;
    let id = &instance.process_definition_id;
    if let Some(state) = state.and_then(ExpectedInstance::state) {
        let actual = format!("it is {}", instance.state);
        expect(instance.state == state, format!("`{id}` is {state}"), actual)?;
    }
    let Some(has_incidents) = has_incidents else { return Ok(()) };
    let filter = json!({"processInstanceKey": instance.process_instance_key, "state": "ACTIVE"});
    let incidents: Vec<Incident> = broker.client.all(filter).await?;
    let expected = format!("`{id}` has {} incident", if has_incidents { "an" } else { "no" });
    let places = incidents.iter().map(|incident| format!("one at `{}`", incident.element_id));
    let actual = format!("it has {}", listed(places, "none"));
    expect(incidents.is_empty() != has_incidents, expected, actual)
}

fn elements(all: &[Element], selectors: &[ElementSelector], state: ExpectedElements) -> Verdict {
    let names = listed(selectors, "nothing");
    let verb = if selectors.len() > 1 { "are" } else { "is" };
    let is =
        |selector: &ElementSelector, state| selector.among(all).any(|item| item.state == state);
    let each = |wanted: &str, holds: &dyn Fn(&ElementSelector) -> bool| {
        let wrong = selectors.iter().filter(|selector| !holds(selector));
        let wrong: Vec<String> = wrong.map(|selector| selector.status(all)).collect();
        expect(wrong.is_empty(), format!("{names} {verb} {wanted}"), wrong.join("; "))
    };
    let is_selected =
        |element: &Element| selectors.iter().any(|selector| selector.matches(element));
    let in_state = |state| all.iter().filter(move |element| element.state == state);
    let id = |element: &Element| format!("`{}`", element.element_id);
    match state {
        ExpectedElements::Active => each("active", &|selector| is(selector, State::Active)),
        ExpectedElements::Completed => {
            each("completed", &|selector| is(selector, State::Completed))
        }
        ExpectedElements::Terminated => {
            each("terminated", &|selector| is(selector, State::Terminated))
        }
        ExpectedElements::NotActive => each("not active", &|selector| !is(selector, State::Active)),
        ExpectedElements::NotActivated => {
            each("not reached", &|selector| selector.among(all).next().is_none())
        }
        ExpectedElements::ActiveExactly => {
            each("active", &|selector| is(selector, State::Active))?;
            let actual = format!("active: {}", listed(in_state(State::Active).map(id), "nothing"));
            let expected = format!("only {names} {verb} active");
            expect(in_state(State::Active).all(is_selected), expected, actual)
        }
        ExpectedElements::CompletedInOrder => {
            let completed: Vec<&Element> =
                in_state(State::Completed).filter(|element| is_selected(element)).collect();
            let is_in_order = |run: &[&Element]| {
                selectors.iter().zip(run).all(|(selector, element)| selector.matches(element))
            };
            let holds = selectors.is_empty() || completed.windows(selectors.len()).any(is_in_order);
            let actual =
                format!("completed: {}", listed(completed.into_iter().map(id), "none of them"));
            expect(holds, format!("completed in this order: {names}"), actual)
        }
    }
}

async fn subscription(
    broker: &Broker,
    process: &ProcessSelector,
    selector: &MessageSelector,
    state: ExpectedSubscription,
) -> Verdict {
    let MessageSelector { message_name, correlation_key } = selector;
    let instance = select::instance(broker, process).await?;
    let key = instance.process_instance_key;
    let filter = json!({
        "processInstanceKey": key, "messageName": message_name, "correlationKey": correlation_key,
    });
    let with_key = correlation_key.as_ref().map(|key| format!(" with key `{key}`"));
    let message = format!("message `{message_name}`{}", with_key.unwrap_or_default());
    let id = &process.process_definition_id;
    if matches!(state, ExpectedSubscription::Correlated) {
        let has_received = !broker.client.all::<Correlation>(filter).await?.is_empty();
        return expect(has_received, format!("`{id}` has received {message}"), "it has not");
    }
    let subscriptions = broker.client.all::<Subscription>(filter).await?;
    let model = broker.client.process(instance.process_definition_key, id).await?;
    let is_waiting = subscriptions.iter().any(|one| waits::is_open(one, model.as_ref()));
    if matches!(state, ExpectedSubscription::Waiting) {
        expect(is_waiting, format!("`{id}` waits for {message}"), "it does not")
    } else {
        expect(!is_waiting, format!("`{id}` does not wait for {message}"), "it does")
    }
}

async fn user_task(broker: &Broker, expected: &TaskExpectation) -> Verdict {
    let task = select::user_task(broker, &expected.user_task_selector, false).await?;
    let id = task.element_id.as_str();
    property(id, "state", expected.state.map(|state| state.state()), Some(task.state))?;
    property(id, "assignee", expected.assignee.as_ref(), task.assignee.as_ref())?;
    property(id, "priority", expected.priority, task.priority)?;
    property(id, "element id", expected.element_id.as_deref(), Some(id))?;
    property(id, "name", expected.name.as_deref(), task.name.as_deref().map(str::trim))?;
    let date = |text: Option<String>| UtcTime::parse(&text?);
    property(id, "due date", expected.due_date, date(task.due_date))?;
    property(id, "follow-up date", expected.follow_up_date, date(task.follow_up_date))?;
    let candidates = task.candidate_groups.unwrap_or_default();
    let groups = &expected.candidate_groups;
    expect(
        groups.iter().all(|group| candidates.contains(group)),
        format!("user task `{id}` has the candidate groups {}", groups.join(", ")),
        format!("it has {}", listed(&candidates, "none")),
    )
}

/// Compares a property of a user task, if the case expects a value.
fn property<T: PartialEq + Display>(
    task: &str,
    name: &str,
    expected: Option<T>,
    actual: Option<T>,
) -> Verdict {
    let Some(expected) = expected else { return Ok(()) };
    let text =
        actual.as_ref().map_or("it has none".to_owned(), |actual| format!("it is `{actual}`"));
    let wanted = format!("the {name} of user task `{task}` is `{expected}`");
    expect(actual == Some(expected), wanted, text)
}

async fn decision(broker: &Broker, expected: &DecisionExpectation) -> Verdict {
    let fields = [
        ("decisionDefinitionId", &expected.decision_selector.decision_definition_id),
        ("decisionDefinitionName", &expected.decision_selector.decision_definition_name),
    ];
    let summary = select::first(broker, "an evaluated decision", &fields, json!({})).await?;
    let evaluation = broker.evaluation(&summary).await?;
    let id = &evaluation.decision_definition_id;
    if let Some(output) = &expected.output {
        let result = evaluation.result.as_deref().map(Json::from_text).unwrap_or_default();
        same_value(id, output, &result)?;
    }
    let matched: Vec<usize> = evaluation.matched_rules.iter().map(|rule| rule.rule_index).collect();
    let actual = format!("matching rules: {}", listed(&matched, "none"));
    for rule in &expected.matched_rules {
        expect(matched.contains(&rule.get()), format!("rule {rule} of `{id}` matches"), &actual)?;
    }
    for rule in &expected.not_matched_rules {
        let wanted = format!("rule {rule} of `{id}` does not match");
        expect(!matched.contains(&rule.get()), wanted, &actual)?;
    }
    let holds = !expected.no_matched_rules || matched.is_empty();
    expect(holds, format!("no rule of `{id}` matches"), actual)
}

/// Adds who set a variable to a mismatch of its value.
async fn with_origin(broker: &Broker, scope: Key, name: &str, mut verdict: Verdict) -> Verdict {
    if let Err(Failure::Mismatch { actual, .. }) = &mut verdict {
        let changes = broker.client.all(json!({"scopeKey": scope, "name": name})).await?;
        let last = changes.into_iter().max_by_key(|change: &VariableChange| change.revision);
        let origin = last.and_then(|change| change.set_by_element_id.or(change.set_by_command));
        actual.extend(origin.map(|origin| format!(", set by `{origin}`")));
    }
    verdict
}

fn variable<'a>(all: &'a Variables, name: &str, expected: String) -> Result<&'a Json, Failure> {
    all.0.get(name).ok_or_else(|| {
        let names = || all.0.keys().map(String::as_str);
        let actual = match similar(name, names()) {
            Some(other) => format!("there is no variable `{name}`; did you mean `{other}`?"),
            None => {
                format!("there is no variable `{name}`; the scope has {}", listed(names(), "none"))
            }
        };
        Failure::mismatch(expected, actual)
    })
}

/// Compares two values, and names the innermost part that differs.
fn same_value(path: &str, expected: &Json, actual: &Json) -> Verdict {
    if let (Ok(Object(expected)), Ok(Object(actual))) = (expected.read(), actual.read())
        && expected.len() == actual.len()
        && expected.keys().all(|name| actual.contains_key(name))
    {
        let mut fields = expected.iter().map(|(name, value)| (name, value, &actual[name]));
        return fields.try_for_each(|(name, a, b)| same_value(&format!("{path}.{name}"), a, b));
    }
    if let [Ok(expected), Ok(actual)] = [expected, actual].map(Json::read::<Vec<Json>>)
        && expected.len() == actual.len()
    {
        // FEEL counts from 1.
        let mut items = (1..).zip(expected.iter().zip(&actual));
        return items.try_for_each(|(index, (a, b))| same_value(&format!("{path}[{index}]"), a, b));
    }
    let show = |value| format!("{path} = {}", shown(value));
    expect(canonical(expected) == canonical(actual), show(expected), show(actual))
}

/// One spelling for numbers that a broker stores alike. `10.0` is `10`.
fn canonical(value: &Json) -> String {
    let text = value.to_string();
    let is_decimal = value.read().is_ok_and(|number: Number| number.is_f64());
    // Adding zero removes the sign of -0.0.
    text.parse().ok().filter(|_| is_decimal).map_or(text, |exact: f64| (exact + 0.0).to_string())
}

/// Evaluates an expression that sees only this variable.
pub(super) async fn evaluate(
    broker: &Broker,
    name: &str,
    value: &Json,
    expression: &str,
) -> Result<ExpressionResult, CallError> {
    let feel = format!("={}", expression.trim_start().trim_start_matches('='));
    let request = object! {"expression": feel, "variables": object! {name: value}};
    broker.client.post("expression/evaluation", request).await
}

async fn satisfies(broker: &Broker, name: &str, value: &Json, expression: &str) -> Verdict {
    let result = evaluate(broker, name, value, expression).await?.result;
    let actual = format!("it is {} for {name} = {}", shown(&result), shown(value));
    expect(result.read().unwrap_or(false), format!("{expression} is true"), actual)
}
