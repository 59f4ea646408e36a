//! Records in the JSON format of Zeebe's exporters, for compatibility with their consumers.

use serde_json::{Value, json};

use super::deployed::{self, Content};
use super::values::{in_instance, in_process, json_string, of_record, variables_text, with_owner};
use beegate_bpmn::Element;
use beegate_engine::{
    Change, ConditionWait, Delivery, Detail, ElementRef, Incident, Job, JobStep, Name, Owner,
    Record, StartStep, Subscription, TaskStep, TriggerStep, VariableSource, derived_key,
};
use beegate_model::{Key, Millis, PartitionId, Release, ValueType};
use beegate_wire::record::{DecisionEvaluationRecord, Document, Record as _};

/// Converts a record, without positions. Some changes produce no record, and variables produce
/// several. Only [`line`](super::values::line) gives them their final form.
pub fn records(partition: PartitionId, record: &Record) -> Vec<Value> {
    let operation = record.operation_reference.as_deref();
    let (client, batch) = operation.map_or((None, None), |named| (named.client, named.batch));
    let envelope = |(value_type, intent, key, value): Content<'_>| {
        json!({
            "sourceRecordPosition": -1,
            "key": key.0,
            "timestamp": record.at.0,
            "partitionId": partition.0,
            "recordType": "EVENT",
            "recordVersion": 1,
            "valueType": value_type,
            "intent": intent,
            "rejectionType": "NULL_VAL",
            "rejectionReason": "",
            "brokerVersion": Release::SUPPORTED_VERSION,
            "authorizations": {},
            "operationReference": client.unwrap_or(-1),
            "batchOperationReference": batch.map_or(-1, |key| key.0),
            "value": value,
        })
    };
    content(record.at, &record.change).into_iter().map(envelope).collect()
}

fn content(at: Millis, change: &Change) -> Vec<Content<'_>> {
    vec![match change {
        Change::ProcessDeployed(it) => deployed::process(it),
        Change::Deployed(it) => deployed::deployment(it),
        Change::ResourceDeployed(it) => return deployed::resource(it),
        Change::ElementBegan(element_ref) => element(element_ref, "ELEMENT_ACTIVATING"),
        Change::ElementStepped { element_ref, intent } => element(element_ref, intent),
        Change::ElementEnded { element_ref, completed: true } => {
            element(element_ref, "ELEMENT_COMPLETED")
        }
        Change::ElementEnded { element_ref, completed: false } => {
            element(element_ref, "ELEMENT_TERMINATED")
        }
        Change::ElementMigrated(element_ref) => element(element_ref, "ELEMENT_MIGRATED"),
        Change::BusinessIdAssigned(element_ref) => {
            let value = json!({
                "businessId": element_ref.names.as_ref().map_or("", |names| &names.business_id),
            });
            (
                "PROCESS_INSTANCE_BUSINESS_ID",
                "ASSIGNED",
                element_ref.key,
                in_instance(value, element_ref),
            )
        }
        Change::Suspended { element_ref, resumed } => {
            element(element_ref, if *resumed { "RESUMED" } else { "SUSPENDED" })
        }
        Change::FlowTaken { scope, flow, key } => {
            let (value_type, intent, _, mut value) = element(scope, "SEQUENCE_FLOW_TAKEN");
            value["elementId"] = (&*scope.definition.process.flow(*flow).id).into();
            value["bpmnElementType"] = "SEQUENCE_FLOW".into();
            value["bpmnEventType"] = "UNSPECIFIED".into();
            value["flowScopeKey"] = scope.key.0.into();
            (value_type, intent, *key, value)
        }
        Change::VariablesSet { origin, .. } if origin.is_exported => return Vec::new(),
        Change::VariablesSet { scope, entries, are_new, origin } => {
            let set = |((name, value), is_new): (&(Name, bytes::Bytes), &bool)| {
                let intent = if *is_new { "CREATED" } else { "UPDATED" };
                variable(scope, intent, name, &json_string(value), origin.source)
            };
            return entries.iter().zip(are_new).map(set).collect();
        }
        Change::VariablesMigrated { scope, names } => {
            return names
                .iter()
                .map(|name| variable(scope, "MIGRATED", name, "null", VariableSource::Unknown))
                .collect();
        }
        Change::Job { job, step, owner, variables } => {
            return Vec::from_iter(job_record(at, job, *step, owner, variables.as_ref()));
        }
        Change::Detail(detail) => return detail_records(detail),
        Change::Trigger(step) => trigger(at, step),
        Change::UserTask(step) => user_task(step),
        Change::Incident { incident, element_ref, resolved } => {
            incident_record(incident, element_ref, if *resolved { "RESOLVED" } else { "CREATED" })
        }
        Change::IncidentMigrated { incident, element_ref } => {
            incident_record(incident, element_ref, "MIGRATED")
        }
        Change::Subscription { subscription, state, message: None } => {
            subscription_record(subscription, state, None)
        }
        Change::DecisionEvaluated { key, record } => decision(*key, record),
        Change::ProcessDeleted(_)
        | Change::ResourceDeleted(_)
        | Change::Subscription { message: Some(_), .. }
        | Change::Agent(_)
        | Change::GatewayEvaluated { .. }
        | Change::NullEvaluated { .. }
        | Change::DecisionTraced { .. }
        | Change::MessageRejected(_)
        | Change::ItemCollected { .. }
        | Change::MessageAwaited { .. }
        | Change::Awaited { .. } => {
            return Vec::new();
        }
    }]
}

fn variable(
    scope: &ElementRef,
    intent: &'static str,
    name: &Name,
    value: &str,
    source: VariableSource,
) -> Content<'static> {
    let value = json!({
        "name": &*name.0,
        "value": value,
        "source": {"type": source},
        "scopeKey": scope.key.0,
        "elementInstanceKey": scope.key.0,
    });
    ("VARIABLE", intent, derived_key(scope.key, &name.0), in_instance(value, scope))
}

fn optional_variables(variables: Option<&Document>) -> Value {
    variables.map_or_else(|| json!({}), |variables| variables_text(variables.as_msgpack()))
}

fn with_path(mut value: Value, element_ref: &ElementRef) -> Value {
    let path = element_ref.path.clone().unwrap_or_default();
    value["elementInstancePath"] = json!(path.element_instances);
    value["processDefinitionPath"] = json!(path.definitions);
    value["callingElementPath"] = json!(path.calling_elements);
    value
}

fn detail_records(detail: &Detail) -> Vec<Content<'_>> {
    vec![match detail {
        Detail::Command { value_type, intent, key, value, scope } => {
            (value_type.name(), &**intent, *key, command(*value_type, value, scope.as_ref()))
        }
        Detail::Canceling(instance) => element(instance, "CANCELING"),
        Detail::ProcessDeletion { definition, begins, ends } => {
            return deployed::process_deletion(definition, *begins, *ends);
        }
        Detail::ResourceDeletion(resource) => return deployed::resource_deletion(resource),
        Detail::ConditionWait { intent, wait, owner } => condition_record(wait, owner, intent),
        Detail::Correlation { intent, subscription, delivery } => {
            subscription_record(subscription, intent, Some(delivery))
        }
        Detail::Collection { scope, name, parts } => variable(
            scope,
            "UPDATED",
            name,
            &json_string(&parts.concat().into()),
            VariableSource::Unknown,
        ),
        Detail::Signal { key, tenant, name, variables } => {
            let variables = variables_text(variables.as_msgpack());
            let value = json!({"signalName": name, "variables": variables, "tenantId": tenant});
            ("SIGNAL", "BROADCASTED", *key, value)
        }
        Detail::SignalWait { intent, wait, definition, owner } => {
            let value = json!({
                "signalName": wait.name,
                "catchEventId": definition.process.element(wait.event).id,
                "bpmnElementType": definition.process.element(wait.event).bpmn_element_type(),
                "catchEventInstanceKey": owner.as_ref().map_or(-1, |owner| owner.key.0),
                "processInstanceKey": owner.as_ref().map_or(-1, |owner| owner.process_instance.0),
                "rootProcessInstanceKey": owner.as_ref().map_or(-1, |owner| owner.root.0),
            });
            ("SIGNAL_SUBSCRIPTION", *intent, wait.key, in_process(value, definition))
        }
        Detail::Escalation { key, thrower, code, catch_event } => {
            let value = json!({
                "processInstanceKey": thrower.process_instance.0,
                "escalationCode": code,
                "throwElementId": thrower.element_id(),
                "catchElementId": catch_event.as_deref().unwrap_or_default(),
                "tenantId": thrower.definition.tenant,
            });
            let intent = if catch_event.is_some() { "ESCALATED" } else { "NOT_ESCALATED" };
            ("ESCALATION", intent, *key, value)
        }
        Detail::MessageWait { intents, wait, owner, delivery } => {
            let value = json!({
                "businessId": owner.names.as_ref().map_or("", |names| &names.business_id),
                "elementInstanceKey": owner.key.0,
                "elementId": owner.definition.process.element(wait.event).id,
                "elementType": owner.definition.process.element(wait.event).bpmn_element_type(),
                "messageName": wait.id.name,
                "correlationKey": wait.correlation_key,
                "interrupting": wait.interrupting,
                "messageKey": delivery.as_ref().map_or(-1, |delivery| delivery.message.0),
                "variables": optional_variables(delivery.as_ref().map(|delivery| &delivery.variables)),
            });
            let value = in_instance(value, owner);
            let key = derived_key(owner.key, &format!("message {}", wait.id.name));
            let record = |&intent| ("PROCESS_MESSAGE_SUBSCRIPTION", intent, key, value.clone());
            return intents.iter().map(record).collect();
        }
    }]
}

fn condition_record(
    wait: &ConditionWait,
    owner: &ElementRef,
    intent: &'static str,
) -> Content<'static> {
    let process = &owner.definition.process;
    let event = process.element(wait.event);
    let value = json!({
        "elementInstanceKey": owner.key.0,
        "scopeKey": wait.scope.0,
        "catchEventId": event.id,
        "elementType": event.bpmn_element_type(),
        "condition": wait.condition(process).map(|model| format!("={}", model.expression.text())),
        "interrupting": wait.interrupts(process),
    });
    let key = derived_key(owner.key, &format!("condition {}", event.id));
    ("CONDITIONAL_SUBSCRIPTION", intent, key, in_instance(value, owner))
}

fn element(element_ref: &ElementRef, intent: &'static str) -> Content<'static> {
    let element = element_ref.definition.process.element(element_ref.element);
    let event_type =
        if element_ref.compensates { "COMPENSATION" } else { element.bpmn_event_type() };
    let (parent_element, parent) = element_ref.caller.unwrap_or((Key(-1), Key(-1)));
    let value = json!({
        "version": element_ref.definition.version,
        "elementId": element_ref.element_id(),
        "flowScopeKey": element_ref.scope.map_or(-1, |scope| scope.0),
        "bpmnElementType": element_ref.element_type(),
        "bpmnEventType": event_type,
        "parentProcessInstanceKey": parent.0,
        "parentElementInstanceKey": parent_element.0,
        "businessId": element_ref.names.as_ref().map_or("", |names| &names.business_id),
        "tags": element_ref.names.as_ref().map_or(&[][..], |names| &names.tags),
    });
    let value = with_path(in_instance(value, element_ref), element_ref);
    ("PROCESS_INSTANCE", intent, element_ref.key, value)
}

fn job_record(
    at: Millis,
    job: &Job,
    step: JobStep,
    owner: &Owner,
    variables: Option<&Document>,
) -> Option<Content<'static>> {
    let it = job.to_record(Document::empty());
    let intent = match step {
        JobStep::Created => "CREATED",
        JobStep::Activated => "ACTIVATED",
        JobStep::TimedOut if job.deadline > Some(at) => "YIELDED",
        JobStep::TimedOut => "TIMED_OUT",
        JobStep::Recurred => "RECURRED_AFTER_BACKOFF",
        JobStep::RetriesUpdated => "RETRIES_UPDATED",
        JobStep::TimeoutUpdated => "TIMEOUT_UPDATED",
        JobStep::PriorityUpdated => "PRIORITY_UPDATED",
        JobStep::Migrated => "MIGRATED",
        JobStep::Caught => return None,
        JobStep::Failed => "FAILED",
        JobStep::ErrorThrown => "ERROR_THROWN",
        JobStep::Completed => "COMPLETED",
        JobStep::Canceled => "CANCELED",
    };
    let process = &job.definition.process;
    let element = process.find(&job.element_id).map(|index| process.element(index));
    let mut value = with_owner(of_record(&it.to_bytes()), owner);
    value["variables"] = optional_variables(variables);
    value["priority"] = job.priority.into();
    value["jobLeaseToken"] = json!(job.lease);
    value["elementType"] = element.map_or("UNSPECIFIED", Element::bpmn_element_type).into();
    if !job.secrets.is_empty() {
        value["secretReferences"] = Value::from_iter(job.secrets.iter().map(|used| {
            json!({"storeId": "default", "secretReference": used.name, "path": used.pointer()})
        }));
    }
    if step != JobStep::Activated {
        return Some(("JOB", intent, job.key, value));
    }
    // Zeebe has no record of a job's activation but that of its batch.
    let batch = json!({
        "type": it.job_type.as_str(),
        "worker": it.worker.as_str(),
        "timeout": it.deadline.saturating_sub(at.0),
        "withLease": !job.lease.is_empty(),
        "maxJobsToActivate": 1,
        "jobKeys": [job.key.0],
        "jobs": [value],
        "truncated": false,
        "tenantIds": [it.tenant_id.as_str()],
    });
    Some(("JOB_BATCH", intent, derived_key(job.key, &it.deadline.to_string()), batch))
}

fn user_task(step: &TaskStep) -> Content<'static> {
    let value = with_owner(of_record(&step.record.to_bytes()), &step.owner);
    ("USER_TASK", step.intent, step.task.key, value)
}

fn trigger(at: Millis, step: &TriggerStep) -> Content<'static> {
    match step {
        TriggerStep::Timer { intent, timer, definition, process_instance, root } => {
            // The count includes this firing; -1 means unlimited.
            let repetitions =
                timer.repetition.map_or(1, |it| it.left.map_or(-1, |left| i64::from(left) + 1));
            let value = json!({
                "processInstanceKey": process_instance.map_or(-1, |key| key.0),
                "elementInstanceKey": process_instance.map_or(-1, |_| timer.owner.0),
                "targetElementId": definition.process.element(timer.event).id,
                "elementType": definition.process.element(timer.event).bpmn_element_type(),
                "rootProcessInstanceKey": root.map_or(-1, |key| key.0),
                "dueDate": timer.due.0,
                "repetitions": repetitions,
            });
            ("TIMER", intent, timer.key, in_process(value, definition))
        }
        // Camunda keeps the body only of a message that expires as it is published.
        TriggerStep::Message { intent: "EXPIRED", message } if message.expires.is_some() => {
            let value = json!({
                "name": "",
                "correlationKey": "",
                "messageId": "",
                "businessId": "",
                "timeToLive": -1,
                "deadline": -1,
                "variables": {},
                "tenantId": &*message.address.tenant,
            });
            ("MESSAGE", "EXPIRED", message.key, value)
        }
        TriggerStep::Message { intent, message } => {
            let deadline = message.expires.unwrap_or(at).0;
            let value = json!({
                "name": &*message.address.name,
                "correlationKey": &*message.address.correlation_key,
                "messageId": message.message_id,
                "businessId": message.business_id,
                "timeToLive": deadline.saturating_sub(at.0).max(0),
                "deadline": deadline,
                "variables": variables_text(message.variables.as_msgpack()),
                "tenantId": &*message.address.tenant,
            });
            ("MESSAGE", intent, message.key, value)
        }
        TriggerStep::StartSubscription(step) => start_subscription(step),
        TriggerStep::Start { message, definition, process_instance, event } => {
            let definition = definition.clone();
            let name = message.address.name.clone();
            let step = StartStep { intent: "CORRELATED", definition, event: *event, name };
            let (value_type, intent, key, mut value) = start_subscription(&step);
            value["processInstanceKey"] = process_instance.0.into();
            value["correlationKey"] = (&*message.address.correlation_key).into();
            value["businessId"] = json!(message.business_id);
            value["messageKey"] = message.key.0.into();
            value["variables"] = variables_text(message.variables.as_msgpack());
            (value_type, intent, key, value)
        }
    }
}

fn start_subscription(step: &StartStep) -> Content<'static> {
    let StartStep { intent, definition, event, name } = step;
    let event = &definition.process.element(*event).id;
    let value = json!({
        "startEventId": event,
        "processInstanceKey": -1,
        "messageName": &**name,
        "correlationKey": "",
        "messageKey": -1,
        "businessId": "",
        "variables": {},
    });
    let key = derived_key(definition.key, event);
    ("MESSAGE_START_EVENT_SUBSCRIPTION", intent, key, in_process(value, definition))
}

fn incident_record(
    incident: &Incident,
    element_ref: &ElementRef,
    intent: &'static str,
) -> Content<'static> {
    let value = json!({
        "errorType": incident.kind.name(),
        "errorMessage": incident.message,
        "elementId": element_ref.element_id(),
        "elementInstanceKey": element_ref.key.0,
        "jobKey": incident.job.map_or(-1, |job| job.0),
        "variableScopeKey": incident.variable_scope.0,
    });
    ("INCIDENT", intent, incident.key, with_path(in_instance(value, element_ref), element_ref))
}

fn subscription_record(
    it: &Subscription,
    state: &'static str,
    delivery: Option<&Delivery>,
) -> Content<'static> {
    let value = json!({
        "processInstanceKey": it.process_instance.0,
        "elementInstanceKey": it.id.element_instance.0,
        "bpmnProcessId": &*it.process_id,
        "messageName": &*it.address.name,
        "correlationKey": &*it.address.correlation_key,
        "messageKey": delivery.map_or(-1, |delivery| delivery.message.0),
        "interrupting": it.interrupting,
        "businessId": it.business_id.as_deref().unwrap_or_default(),
        "variables": optional_variables(delivery.map(|delivery| &delivery.variables)),
        "tenantId": &*it.address.tenant,
    });
    ("MESSAGE_SUBSCRIPTION", state, it.key, value)
}

fn decision(key: Key, evaluation: &DecisionEvaluationRecord) -> Content<'static> {
    let mut value = of_record(&evaluation.to_bytes());
    let decisions = value["evaluatedDecisions"].as_array_mut().into_iter().flatten();
    for (decision, number) in decisions.zip(1..) {
        decision["decisionEvaluationInstanceKey"] = format!("{key}-{number}").into();
    }
    let intent = if evaluation.failed_decision_id.is_empty() { "EVALUATED" } else { "FAILED" };
    ("DECISION_EVALUATION", intent, key, value)
}

/// The record of a command, with the fields of the element instance that it addresses.
fn command(value_type: ValueType, record: &bytes::Bytes, scope: Option<&ElementRef>) -> Value {
    let mut value = of_record(record);
    let Some(scope) = scope else { return value };
    value["tenantId"] = json!(scope.definition.tenant);
    if value_type == ValueType::ProcessInstanceCreation {
        let labels = scope.names.clone().unwrap_or_default();
        value["version"] = scope.definition.version.into();
        value["tags"] = labels.tags.into();
        value["businessId"] = labels.business_id.into();
    }
    if value.get("processInstanceKey").is_some() { in_instance(value, scope) } else { value }
}
