//! `beegate events`: streams an embedded broker's events.

use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::process::ExitCode;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::TryStreamExt as _;
use http::Method;
use serde_json::Value;

use super::event_stream;
use super::instance_choice::{Among, TENANT_HELP, find};
use crate::client::{AdminClient, AdminOptions, TenantOption};
use crate::error::CallError;
use crate::output::{escaped, printable};
use beegate_config::{DevCluster, Loader};
use beegate_model::{Millis, PartitionId, UtcTime, ValueType};
use beegate_operations::if_served;
use beegate_rest_model::Object;

/// The value types that every partition records for a deployment.
const DEFINITIONS: [&str; 6] =
    ["PROCESS", "DECISION", "DECISION_REQUIREMENTS", "FORM", "RESOURCE", "RESOURCE_DELETION"];

/// Arguments of `beegate events`.
#[derive(Args, Clone, Debug, Default)]
#[command(mut_arg("tenant", |tenant| tenant.help(TENANT_HELP).requires("business_id")))]
pub struct EventsArguments {
    /// Only events of this process id. Each filter can be repeated.
    #[arg(long, value_name = "ID")]
    process: Vec<String>,

    /// Only events of this process instance.
    #[arg(long, value_name = "KEY")]
    instance: Vec<i64>,

    /// Like --instance, for the instance with this business id.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    business_id: Vec<String>,

    #[command(flatten)]
    tenant: TenantOption,

    /// Only this value type: job, incident, variable, user-task, process-instance and so on.
    #[arg(long, value_name = "TYPE", value_parser = value_type)]
    about: Vec<String>,

    #[command(flatten)]
    pub(crate) admin: AdminOptions,

    /// The gateway's REST address, where --business-id is looked up [default:
    /// $CAMUNDA_REST_ADDRESS, the configuration].
    #[arg(long, value_name = "URL", requires = "business_id", help_heading = "Connection")]
    rest_address: Option<String>,
}

/// The name that records have for a value type.
fn value_type(given: &str) -> Result<String, &'static str> {
    // An exported batch is shown as its job.
    let name = given.to_uppercase().replace('-', "_").replace("JOB_BATCH", "JOB");
    let is_known = (0..=u8::MAX).any(|number| ValueType::from_wire(number).name() == name);
    is_known.then_some(name).ok_or("is not a value type such as job, incident or user-task")
}

/// Prints events until standard output is closed.
pub(crate) async fn run(
    (arguments, loader): (&EventsArguments, &Loader),
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let arguments = &with_keys(arguments.clone(), loader).await?;
    let mut events = match event_stream::of_broker(client).await? {
        Some(events) => events,
        None => event_stream::of_cluster(control(client).await?, &arguments.admin, loader).await?,
    };
    while let Some(line) = events.try_next().await? {
        let output = render(arguments, client.json, line.trim_ascii()).map_err(invalid)?;
        if output.is_some_and(|output| writeln!(io::stdout(), "{output}").is_err()) {
            // The reader has closed the pipe.
            break;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Adds the instances that the business ids name.
async fn with_keys(
    mut arguments: EventsArguments,
    loader: &Loader,
) -> Result<EventsArguments, CallError> {
    for id in &arguments.business_id {
        let client = arguments.admin.rest_client(arguments.rest_address.as_deref(), loader)?;
        arguments.instance.push(find(id, Among::All, &arguments.tenant, &client).await?.0);
    }
    Ok(arguments)
}

/// The control address of the `dev` that has started a gateway without events of its own.
async fn control(client: &AdminClient) -> Result<SocketAddr, CallError> {
    let gateway = if_served(client.request::<Object>(Method::GET, "/gateway", None).await)?;
    let cluster = gateway.and_then(|gateway| gateway.member::<DevCluster>("dev_cluster"));
    cluster.map(|cluster| cluster.control).ok_or_else(|| {
        CallError::Failed(format!(
            "{} has no events: it is not an admin port (9601 by default), or has no embedded \
             broker that retains records",
            client.address()
        ))
    })
}

pub(super) fn invalid(error: impl std::fmt::Display) -> CallError {
    CallError::Failed(format!("an invalid event: {error}"))
}

/// Reads a line of the stream. A field whose variables nest too deeply for a [`Value`] is null.
pub(super) fn parse(line: &[u8]) -> serde_json::Result<Value> {
    if let Ok(record) = serde_json::from_slice(line) {
        return Ok(record);
    }
    let readable = |object: Object| -> Value {
        let members = object.0.into_iter();
        members.map(|(name, json)| (name, json.read::<Value>().unwrap_or_default())).collect()
    };
    let members: Object = serde_json::from_slice(line)?;
    let fields = members.member("value").unwrap_or_default();
    let mut record = readable(members);
    record["value"] = readable(fields);
    Ok(record)
}

/// The output for a line of the stream, if any.
fn render(
    arguments: &EventsArguments,
    json: bool,
    line: &[u8],
) -> serde_json::Result<Option<String>> {
    let record = parse(line)?;
    Ok(if is_distributed_copy(&record) || !matches_filters(arguments, &record) {
        None
    } else if json {
        Some(escaped(&String::from_utf8_lossy(line)))
    } else {
        describe(&record, !arguments.about.is_empty()).map(|words| printable(&words))
    })
}

/// Describes a record in the exporters' format if it is a new incident.
pub fn describe_incident(record: &str) -> Option<String> {
    // Most records are not, and need no parsing.
    if !record.contains("\"INCIDENT\"") {
        return None;
    }
    let record: Value = serde_json::from_str(record).ok()?;
    let is_new = record["valueType"] == "INCIDENT" && record["intent"] == "CREATED";
    describe(&record, false).filter(|_| is_new).map(|words| printable(&words))
}

/// Whether another partition repeats what the deployment partition has recorded.
fn is_distributed_copy(record: &Value) -> bool {
    let partition = record["partitionId"].as_u64();
    DEFINITIONS.contains(&string(record, "valueType"))
        && partition.is_some_and(|id| id != u64::from(PartitionId::DEPLOYMENT.0))
}

pub(super) fn string<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

/// The value type, key and value of what a record is about. An exported batch has one job.
pub(super) fn subject(record: &Value) -> (&str, &Value, &Value) {
    let value = &record["value"];
    match string(record, "valueType") {
        "JOB_BATCH" => ("JOB", &value["jobKeys"][0], &value["jobs"][0]),
        kind => (kind, &record["key"], value),
    }
}

fn matches_filters(arguments: &EventsArguments, record: &Value) -> bool {
    if record.get("lost").is_some() {
        return true;
    }
    let (kind, _, value) = subject(record);
    let is = |wanted: &[String], given: &str| {
        wanted.is_empty() || wanted.iter().any(|wanted| wanted == given)
    };
    let instance = value["processInstanceKey"].as_i64();
    is(&arguments.about, kind)
        && is(&arguments.process, string(value, "bpmnProcessId"))
        && (arguments.instance.is_empty()
            || instance.is_some_and(|key| arguments.instance.contains(&key)))
}

/// A readable description of the record, if it is of interest. A type without words of its own is
/// only if it `is_requested`.
pub(super) fn describe(record: &Value, is_requested: bool) -> Option<String> {
    if let Some(count) = record.get("lost") {
        return Some(format!("(too slow: {count} events are missing here)"));
    }
    let (kind, key, value) = subject(record);
    let intent = string(record, "intent");
    let what = describe_event(kind, intent, key, value, is_requested)?.replace('\n', " ");
    let UtcTime(at) = UtcTime::from_millis(Millis(record["timestamp"].as_i64()?))?;
    let at = at.strftime("%H:%M:%S%.3f");
    Some(match value["processInstanceKey"].as_i64() {
        Some(instance) if instance > 0 => {
            let process = match string(value, "bpmnProcessId") {
                "" => String::new(),
                process => format!(" {process}"),
            };
            format!("{at} {instance}{process}: {what}")
        }
        _ => format!("{at} {what}"),
    })
}

fn describe_event(
    kind: &str,
    intent: &str,
    key: &Value,
    value: &Value,
    is_requested: bool,
) -> Option<String> {
    let of = |name: &str| string(value, name);
    let element = of("elementId");
    let definition = |kind: &str, id: &str| {
        let step =
            [("CREATED", ""), ("DELETED", " is deleted")].into_iter().find(|it| it.0 == intent);
        Some(format!("{kind} {}, version {}{}", of(id), value["version"], step?.1))
    };
    Some(match (kind, intent) {
        ("PROCESS", _) => definition("process", "bpmnProcessId")?,
        ("DECISION", _) => definition("decision", "decisionId")?,
        ("FORM", _) => definition("form", "formId")?,
        ("PROCESS_INSTANCE", intent) => {
            let is_instance = of("bpmnElementType") == "PROCESS";
            let element = if is_instance { "the instance" } else { element };
            let step = match intent {
                "ELEMENT_ACTIVATED" => "begins",
                "ELEMENT_COMPLETED" => "is completed",
                "ELEMENT_TERMINATED" => "is terminated",
                "SUSPENDED" => "is suspended",
                "RESUMED" => "is resumed",
                "ELEMENT_MIGRATED" => "is migrated",
                _ => return None,
            };
            format!("{element} {step}")
        }
        ("VARIABLE" | "INCIDENT", "MIGRATED") => return None,
        ("VARIABLE", _) => format!("{} = {}", of("name"), of("value")),
        ("JOB", intent) => {
            let step = match intent {
                "CREATED" => "waits for a worker".to_owned(),
                "ACTIVATED" | "UPDATED" => format!("is taken by '{}'", of("worker")),
                "TIMED_OUT" | "YIELDED" | "RECURRED_AFTER_BACKOFF" => {
                    "can be taken again".to_owned()
                }
                "RETRIES_UPDATED" => format!("has {} retries", value["retries"]),
                "FAILED" => {
                    format!("has failed, {} retries left: {}", value["retries"], of("errorMessage"))
                }
                "ERROR_THROWN" => {
                    format!("throws the error '{}' {}", of("errorCode"), of("errorMessage"))
                }
                "COMPLETED" => "is completed".to_owned(),
                "CANCELED" => "is canceled".to_owned(),
                _ => return None,
            };
            format!("job {key} ({}) of {element} {}", of("type"), step.trim_end())
        }
        ("USER_TASK", intent) => {
            let step = match (intent, of("assignee")) {
                ("CREATED" | "ASSIGNED", "") => "waits for an assignee".to_owned(),
                ("CREATED" | "ASSIGNED", who) => format!("waits for {who}"),
                ("COMPLETED", _) => "is completed".to_owned(),
                ("CANCELED", _) => "is canceled".to_owned(),
                _ => return None,
            };
            format!("user task {key} at {element} {step}")
        }
        ("INCIDENT", "RESOLVED") => format!("incident {key} at {element} is resolved"),
        ("INCIDENT", _) => format!("incident {key} at {element}: {}", of("errorMessage")),
        ("MESSAGE_SUBSCRIPTION", intent) => {
            let message = format!("message '{}' for '{}'", of("messageName"), of("correlationKey"));
            match intent {
                "CREATED" => format!("waits for {message}"),
                "CORRELATED" => format!("gets {message}"),
                _ => return None,
            }
        }
        ("DECISION_EVALUATION", "FAILED") => {
            format!("decision {} fails: {}", of("decisionId"), of("evaluationFailureMessage"))
        }
        ("DECISION_EVALUATION", _) => {
            format!("decision {} gives {}", of("decisionId"), of("decisionOutput"))
        }
        _ if is_requested => format!("{kind} {key}: {intent}").to_lowercase().replace('_', " "),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn words(kind: &str, intent: &str, value: Value) -> Option<String> {
        let record = json!({
            "key": 7, "timestamp": 1_000, "valueType": kind, "intent": intent, "value": value,
        });
        render(&EventsArguments::default(), false, record.to_string().as_bytes()).expect("a record")
    }

    #[test]
    fn a_record_with_deep_variables_is_read_without_them() {
        let deep = "[".repeat(10_000) + &"]".repeat(10_000);
        let line = format!(r#"{{"key":7,"value":{{"name":"m","variables":{{"a":{deep}}}}}}}"#);
        let expected = json!({"key": 7, "value": {"name": "m", "variables": null}});
        assert_eq!(parse(line.as_bytes()).expect("a record"), expected);
        assert!(parse(&line.as_bytes()[..100]).is_err());
    }

    #[test]
    fn records_are_described_in_words() {
        let of = |more: Value| {
            let mut value = json!({
                "processInstanceKey": 5, "bpmnProcessId": "order", "elementId": "charge",
            });
            value.as_object_mut().expect("one").extend(more.as_object().expect("one").clone());
            value
        };
        let job = |more| words("JOB", "FAILED", of(more)).expect("described");
        insta::assert_snapshot!(
            job(json!({"type": "card", "retries": 2, "errorMessage": "no\u{1b}[2J card"})),
            @"00:00:01.000 5 order: job 7 (card) of charge has failed, 2 retries left: no?[2J card"
        );
        let instance = of(json!({"bpmnElementType": "PROCESS"}));
        insta::assert_snapshot!(
            words("PROCESS_INSTANCE", "ELEMENT_COMPLETED", instance.clone()).expect("described"),
            @"00:00:01.000 5 order: the instance is completed"
        );
        assert_eq!(words("PROCESS_INSTANCE", "ELEMENT_COMPLETING", instance), None);
        insta::assert_snapshot!(
            words("PROCESS", "CREATED", json!({"bpmnProcessId": "order", "version": 2})).expect("described"),
            @"00:00:01.000 process order, version 2"
        );
    }

    #[test]
    fn filters_select_records() {
        let record =
            br#"{"valueType":"USER_TASK","value":{"processInstanceKey":5,"bpmnProcessId":"p"}}"#;
        let wanted = |change: fn(&mut EventsArguments)| {
            let mut arguments = EventsArguments::default();
            change(&mut arguments);
            render(&arguments, true, record).expect("a record").is_some()
        };
        assert!(wanted(|it| it.about =
            vec![value_type("JOB").expect("known"), value_type("user-Task").expect("known")]));
        assert!(value_type("jobs").is_err());
        assert!(!wanted(|it| it.about = vec![value_type("JOB").expect("known")]));
        assert!(!wanted(|it| it.process = vec!["q".to_owned()]));
        assert!(wanted(|it| it.instance = vec![5]) && !wanted(|it| it.instance = vec![6]));
    }
}
