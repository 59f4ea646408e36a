//! Records in the JSON format of Zeebe's exporters, for compatibility with their consumers.

use serde_json::{Value, json};

use super::deployed::{self, Content};
use crate::version::VERSION;
use beegate_engine::{
    Change, Detail, ElementRef, Incident, Job, JobStep, Name, Owner, Record, StartStep,
    Subscription, TaskStep, TriggerStep, derived_key,
};
use beegate_model::{Key, Millis, PartitionId};
use beegate_wire::msgpack::json::msgpack_to_json;
use beegate_wire::record::{DecisionEvaluationRecord, Document, EvaluatedDecision};

/// Converts a record, without positions. Some changes produce no record, and variables produce
/// several.
pub fn records(partition: PartitionId, record: &Record) -> Vec<Value> {
    let envelope = |(value_type, intent, key, value): Content| {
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
            "brokerVersion": VERSION,
            "authorizations": {},
            "operationReference": record.operation_reference.unwrap_or(-1),
            "value": value,
        })
    };
    content(record.at, &record.change).into_iter().map(envelope).collect()
}

fn content(at: Millis, change: &Change) -> Vec<Content> {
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
                "processInstanceKey": element_ref.key.0,
                "businessId": element_ref.names.as_ref().map_or("", |names| &names.business_id),
                "processDefinitionKey": element_ref.definition.key.0,
                "bpmnProcessId": element_ref.definition.process_id(),
                "tenantId": &*element_ref.definition.tenant,
            });
            ("PROCESS_INSTANCE_BUSINESS_ID", "ASSIGNED", element_ref.key, value)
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
        Change::VariablesSet { scope, entries, are_new, .. } => {
            let set = |((name, value), is_new): (&(Name, bytes::Bytes), &bool)| {
                let intent = if *is_new { "CREATED" } else { "UPDATED" };
                variable(scope, intent, name, &json_string(value))
            };
            return entries.iter().zip(are_new).map(set).collect();
        }
        Change::VariablesMigrated { scope, names } => {
            return names.iter().map(|name| variable(scope, "MIGRATED", name, "null")).collect();
        }
        Change::Job { job, step, owner, variables } => {
            return Vec::from_iter(job_record(job, *step, owner, variables.as_ref()));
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
        Change::Subscription { subscription, state, message } => {
            subscription_record(subscription, state, *message)
        }
        Change::DecisionEvaluated { key, record } => decision(*key, record),
        Change::ProcessDeleted(_)
        | Change::ResourceDeleted(_)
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

fn variable(scope: &ElementRef, intent: &'static str, name: &Name, value: &str) -> Content {
    let value = json!({
        "name": &*name.0,
        "value": value,
        "scopeKey": scope.key.0,
        "processInstanceKey": scope.process_instance.0,
        "rootProcessInstanceKey": scope.root.0,
        "processDefinitionKey": scope.definition.key.0,
        "bpmnProcessId": scope.definition.process_id(),
        "tenantId": &*scope.definition.tenant,
    });
    ("VARIABLE", intent, derived_key(scope.key, &name.0), value)
}

/// Converts a value to a JSON string.
fn json_string(bytes: &bytes::Bytes) -> String {
    msgpack_to_json(bytes).unwrap_or_else(|_| "null".to_owned())
}

fn object(bytes: &bytes::Bytes) -> Value {
    serde_json::from_str(&json_string(bytes)).unwrap_or_else(|_| json!({}))
}

fn optional_object(variables: Option<&Document>) -> Value {
    variables.map_or_else(|| json!({}), |variables| object(variables.as_msgpack()))
}

fn with_path(mut value: Value, element_ref: &ElementRef) -> Value {
    let path = element_ref.path.clone().unwrap_or_default();
    value["elementInstancePath"] = json!(path.element_instances);
    value["processDefinitionPath"] = json!(path.definitions);
    value["callingElementPath"] = json!(path.calling_elements);
    value
}

fn detail_records(detail: &Detail) -> Vec<Content> {
    vec![match detail {
        Detail::Collection { scope, name, parts } => {
            variable(scope, "UPDATED", name, &json_string(&parts.concat().into()))
        }
        Detail::Signal { key, tenant, name, variables } => {
            let variables = object(variables.as_msgpack());
            let value = json!({"signalName": name, "variables": variables, "tenantId": tenant});
            ("SIGNAL", "BROADCASTED", *key, value)
        }
        Detail::SignalWait { intent, wait, definition, owner } => {
            let value = json!({
                "signalName": wait.name,
                "bpmnProcessId": definition.process_id(),
                "processDefinitionKey": definition.key.0,
                "catchEventId": definition.process.element(wait.event).id,
                "catchEventInstanceKey": owner.as_ref().map_or(-1, |owner| owner.key.0),
                "processInstanceKey": owner.as_ref().map_or(-1, |owner| owner.process_instance.0),
                "rootProcessInstanceKey": owner.as_ref().map_or(-1, |owner| owner.root.0),
                "tenantId": wait.tenant,
            });
            ("SIGNAL_SUBSCRIPTION", *intent, wait.key, value)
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
                "bpmnProcessId": owner.definition.process_id(),
                "processDefinitionKey": owner.definition.key.0,
                "processInstanceKey": owner.process_instance.0,
                "rootProcessInstanceKey": owner.root.0,
                "businessId": owner.names.as_ref().map_or("", |names| &names.business_id),
                "elementInstanceKey": owner.key.0,
                "elementId": owner.definition.process.element(wait.event).id,
                "messageName": wait.id.name,
                "correlationKey": wait.correlation_key,
                "interrupting": wait.interrupting,
                "messageKey": delivery.as_ref().map_or(-1, |delivery| delivery.message.0),
                "variables": optional_object(delivery.as_ref().map(|delivery| &delivery.variables)),
                "tenantId": owner.definition.tenant,
            });
            let key = derived_key(owner.key, &format!("message {}", wait.id.name));
            let record = |&intent| ("PROCESS_MESSAGE_SUBSCRIPTION", intent, key, value.clone());
            return intents.iter().map(record).collect();
        }
    }]
}

fn element(element_ref: &ElementRef, intent: &'static str) -> Content {
    let element = element_ref.definition.process.element(element_ref.element);
    let (parent_element, parent) = element_ref.caller.unwrap_or((Key(-1), Key(-1)));
    let value = json!({
        "bpmnProcessId": element_ref.definition.process_id(),
        "version": element_ref.definition.version,
        "processDefinitionKey": element_ref.definition.key.0,
        "processInstanceKey": element_ref.process_instance.0,
        "elementId": element_ref.element_id(),
        "flowScopeKey": element_ref.scope.map_or(-1, |scope| scope.0),
        "bpmnElementType": element_ref.element_type(),
        "bpmnEventType": element.bpmn_event_type(),
        "parentProcessInstanceKey": parent.0,
        "parentElementInstanceKey": parent_element.0,
        "tenantId": &*element_ref.definition.tenant,
        "rootProcessInstanceKey": element_ref.root.0,
        "businessId": element_ref.names.as_ref().map_or("", |names| &names.business_id),
        "tags": element_ref.names.as_ref().map_or(&[][..], |names| &names.tags),
    });
    ("PROCESS_INSTANCE", intent, element_ref.key, with_path(value, element_ref))
}

fn job_record(
    job: &Job,
    step: JobStep,
    owner: &Owner,
    variables: Option<&Document>,
) -> Option<Content> {
    let it = job.to_record(Document::empty());
    let intent = match step {
        JobStep::Created => "CREATED",
        JobStep::Activated => "ACTIVATED",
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
    let mut value = json!({
        "type": it.job_type,
        "customHeaders": object(&it.custom_headers.0),
        "variables": optional_object(variables),
        "worker": it.worker,
        "retries": it.retries,
        "retryBackoff": it.retry_backoff,
        "recurringTime": it.recurring_time,
        "deadline": it.deadline,
        "timeout": -1,
        "errorMessage": it.error_message,
        "errorCode": it.error_code,
        "elementId": it.element_id,
        "elementInstanceKey": it.element_instance_key,
        "bpmnProcessId": it.bpmn_process_id,
        "processDefinitionVersion": it.process_definition_version,
        "processDefinitionKey": it.process_definition_key,
        "processInstanceKey": it.process_instance_key,
        "jobKind": &*it.job_kind,
        "jobListenerEventType": &*it.job_listener_event_type,
        "changedAttributes": [],
        "priority": it.priority,
        "tags": owner.tags,
        "businessId": owner.business_id,
        "rootProcessInstanceKey": owner.root.0,
        "tenantId": it.tenant_id,
    });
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
        "type": it.job_type,
        "worker": it.worker,
        "timeout": -1,
        "maxJobsToActivate": 1,
        "jobKeys": [job.key.0],
        "jobs": [value],
        "truncated": false,
        "tenantIds": [it.tenant_id],
    });
    Some(("JOB_BATCH", intent, derived_key(job.key, &it.deadline.to_string()), batch))
}

fn user_task(step: &TaskStep) -> Content {
    let it = &step.record;
    let value = json!({
        "userTaskKey": it.user_task_key,
        "assignee": it.assignee,
        "candidateGroupsList": it.candidate_groups_list,
        "candidateUsersList": it.candidate_users_list,
        "dueDate": it.due_date,
        "followUpDate": it.follow_up_date,
        "formKey": it.form_key,
        "externalFormReference": it.external_form_reference,
        "changedAttributes": it.changed_attributes,
        "action": it.action,
        "tags": step.owner.tags,
        "businessId": step.owner.business_id,
        "rootProcessInstanceKey": step.owner.root.0,
        "customHeaders": object(&it.custom_headers.0),
        "creationTimestamp": it.creation_timestamp,
        "elementId": it.element_id,
        "elementInstanceKey": it.element_instance_key,
        "bpmnProcessId": it.bpmn_process_id,
        "processDefinitionVersion": it.process_definition_version,
        "processDefinitionKey": it.process_definition_key,
        "processInstanceKey": it.process_instance_key,
        "priority": it.priority,
        "variables": object(it.variables.as_msgpack()),
        "tenantId": it.tenant_id,
    });
    ("USER_TASK", step.intent, step.task.key, value)
}

fn trigger(at: Millis, step: &TriggerStep) -> Content {
    match step {
        TriggerStep::Timer { intent, timer, definition, process_instance } => {
            // The count includes this firing; -1 means unlimited.
            let repetitions =
                timer.repetition.map_or(1, |it| it.left.map_or(-1, |left| i64::from(left) + 1));
            let value = json!({
                "processDefinitionKey": definition.key.0,
                "processInstanceKey": process_instance.map_or(-1, |key| key.0),
                "elementInstanceKey": process_instance.map_or(-1, |_| timer.owner.0),
                "bpmnProcessId": definition.process_id(),
                "targetElementId": definition.process.element(timer.event).id,
                "dueDate": timer.due.0,
                "repetitions": repetitions,
                "tenantId": &*definition.tenant,
            });
            ("TIMER", intent, timer.key, value)
        }
        TriggerStep::Message { intent, message } => {
            let deadline = message.expires.unwrap_or(at).0;
            let value = json!({
                "name": &*message.address.name,
                "correlationKey": &*message.address.correlation_key,
                "messageId": message.message_id,
                "timeToLive": deadline.saturating_sub(at.0).max(0),
                "deadline": deadline,
                "variables": object(message.variables.as_msgpack()),
                "tenantId": &*message.address.tenant,
            });
            ("MESSAGE", intent, message.key, value)
        }
        TriggerStep::StartSubscription(step) => start_subscription(step),
        TriggerStep::Start { message, definition, process_instance, event } => {
            let (definition, name) = (definition.clone(), message.address.name.clone());
            let step = StartStep { intent: "CORRELATED", definition, event: *event, name };
            let (value_type, intent, key, mut value) = start_subscription(&step);
            value["processInstanceKey"] = process_instance.0.into();
            value["correlationKey"] = (&*message.address.correlation_key).into();
            value["messageKey"] = message.key.0.into();
            value["variables"] = object(message.variables.as_msgpack());
            (value_type, intent, key, value)
        }
    }
}

fn start_subscription(step: &StartStep) -> Content {
    let StartStep { intent, definition, event, name } = step;
    let event = &definition.process.element(*event).id;
    let value = json!({
        "processDefinitionKey": definition.key.0,
        "bpmnProcessId": definition.process_id(),
        "startEventId": event,
        "processInstanceKey": -1,
        "messageName": &**name,
        "correlationKey": "",
        "messageKey": -1,
        "variables": {},
        "tenantId": &*definition.tenant,
    });
    ("MESSAGE_START_EVENT_SUBSCRIPTION", intent, derived_key(definition.key, event), value)
}

fn incident_record(incident: &Incident, element_ref: &ElementRef, intent: &'static str) -> Content {
    let value = json!({
        "errorType": incident.kind.name(),
        "errorMessage": incident.message,
        "bpmnProcessId": element_ref.definition.process_id(),
        "processDefinitionKey": element_ref.definition.key.0,
        "processInstanceKey": element_ref.process_instance.0,
        "rootProcessInstanceKey": element_ref.root.0,
        "elementId": element_ref.element_id(),
        "elementInstanceKey": element_ref.key.0,
        "jobKey": incident.job.map_or(-1, |job| job.0),
        "variableScopeKey": incident.variable_scope.0,
        "tenantId": &*element_ref.definition.tenant,
    });
    ("INCIDENT", intent, incident.key, with_path(value, element_ref))
}

fn subscription_record(it: &Subscription, state: &'static str, message: Option<Key>) -> Content {
    let value = json!({
        "processInstanceKey": it.process_instance.0,
        "elementInstanceKey": it.id.element_instance.0,
        "bpmnProcessId": &*it.process_id,
        "messageName": &*it.address.name,
        "correlationKey": &*it.address.correlation_key,
        "messageKey": message.map_or(-1, |message| message.0),
        "interrupting": it.interrupting,
        "variables": {},
        "tenantId": &*it.address.tenant,
    });
    ("MESSAGE_SUBSCRIPTION", state, it.key, value)
}

fn decision(key: Key, it: &DecisionEvaluationRecord) -> Content {
    let failed = !it.failed_decision_id.is_empty();
    let value = json!({
        "decisionKey": it.decision_key,
        "decisionId": it.decision_id,
        "decisionName": it.decision_name,
        "decisionVersion": it.decision_version,
        "decisionRequirementsId": it.decision_requirements_id,
        "decisionRequirementsKey": it.decision_requirements_key,
        "decisionOutput": json_string(&it.decision_output.0),
        "variables": {},
        "bpmnProcessId": it.bpmn_process_id,
        "processDefinitionKey": it.process_definition_key,
        "processInstanceKey": it.process_instance_key,
        "elementId": it.element_id,
        "elementInstanceKey": it.element_instance_key,
        "evaluatedDecisions": it.evaluated_decisions.iter().map(evaluated).collect::<Vec<_>>(),
        "evaluationFailureMessage": it.evaluation_failure_message,
        "failedDecisionId": it.failed_decision_id,
        "tenantId": it.tenant_id,
    });
    ("DECISION_EVALUATION", if failed { "FAILED" } else { "EVALUATED" }, key, value)
}

fn evaluated(it: &EvaluatedDecision) -> Value {
    let inputs = it.evaluated_inputs.iter().map(|input| {
        json!({
            "inputId": input.input_id,
            "inputName": input.input_name,
            "inputValue": json_string(&input.input_value.0),
        })
    });
    let rules = it.matched_rules.iter().map(|rule| {
        let outputs = rule.evaluated_outputs.iter().map(|output| {
            json!({
                "outputId": output.output_id,
                "outputName": output.output_name,
                "outputValue": json_string(&output.output_value.0),
            })
        });
        json!({
            "ruleId": rule.rule_id,
            "ruleIndex": rule.rule_index,
            "evaluatedOutputs": outputs.collect::<Vec<_>>(),
        })
    });
    json!({
        "decisionId": it.decision_id,
        "decisionName": it.decision_name,
        "decisionKey": it.decision_key,
        "decisionVersion": it.decision_version,
        "decisionType": it.decision_type,
        "decisionOutput": json_string(&it.decision_output.0),
        "evaluatedInputs": inputs.collect::<Vec<_>>(),
        "matchedRules": rules.collect::<Vec<_>>(),
        "tenantId": it.tenant_id,
    })
}
