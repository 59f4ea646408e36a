//! `beegate events`: streams an embedded broker's events.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use http::{Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use serde_json::Value;

use super::cli::EventsArguments;
use super::client::block_on;
use super::credentials::bearer;
use super::error::{CallError, root_cause};
use super::output::printable;

const PATH: &str = "/broker/events";
/// Timeout for the response headers.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The server sends an empty line at least every ten seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Prints events until standard output is closed.
#[must_use]
pub fn run(arguments: &EventsArguments) -> ExitCode {
    match block_on(follow(arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => error.report(),
    }
}

async fn follow(arguments: &EventsArguments) -> Result<(), CallError> {
    let address = &arguments.address;
    let lost = |cause: String| CallError::Unreachable { address: address.clone(), cause };
    let mut body = open(arguments).await?;
    let mut buffer = Vec::new();
    loop {
        let frame = tokio::time::timeout(IDLE_TIMEOUT, body.frame()).await;
        let frame = frame.map_err(|_| lost(format!("nothing received for {IDLE_TIMEOUT:?}")))?;
        let Some(frame) = frame else {
            return Err(CallError::Failed(format!("{address} closed the event stream")));
        };
        let frame = frame.map_err(|error| lost(root_cause(&error)))?;
        buffer.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
        while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = buffer.drain(..=end).collect();
            let output = render(arguments, line.trim_ascii()).map_err(|error| {
                CallError::Failed(format!("{address} sent an invalid event: {error}"))
            })?;
            let mut out = io::stdout().lock();
            if let Some(output) = output
                && writeln!(out, "{output}").and_then(|()| out.flush()).is_err()
            {
                // The reader has closed the pipe.
                return Ok(());
            }
        }
    }
}

/// Opens the event stream.
async fn open(arguments: &EventsArguments) -> Result<Incoming, CallError> {
    let address = &arguments.address;
    let mut request = Request::get(format!("http://{address}{PATH}"));
    if let Some(file) = &arguments.token_file {
        request = request.header(header::AUTHORIZATION, bearer(file)?);
    }
    let request = request.body(Full::default());
    let request = request.map_err(|_| CallError::Address(address.clone()))?;
    let unreachable = |cause: String| CallError::Unreachable { address: address.clone(), cause };
    let client = beegate_tls::HttpClient::new(super::http::tls_config(None)?, RESPONSE_TIMEOUT);
    let response = tokio::time::timeout(RESPONSE_TIMEOUT, client.request(request)).await;
    let response =
        response.map_err(|_| unreachable(format!("no response within {RESPONSE_TIMEOUT:?}")))?;
    let response = response.map_err(|error| unreachable(root_cause(&error)))?;
    match response.status() {
        StatusCode::OK => Ok(response.into_body()),
        StatusCode::NOT_FOUND => Err(CallError::Failed(format!(
            "{address} has no events: it is not an admin port (9601 by default), or has no embedded \
             broker that retains records"
        ))),
        status => Err(CallError::Failed(format!("{address} returned {status}"))),
    }
}

/// The output for a line of the stream, if any.
fn render(arguments: &EventsArguments, line: &[u8]) -> serde_json::Result<Option<String>> {
    if line.is_empty() {
        return Ok(None);
    }
    let record: Value = serde_json::from_slice(line)?;
    Ok(if !matches_filters(arguments, &record) {
        None
    } else if arguments.json {
        Some(record.to_string())
    } else {
        describe(&record).map(|words| printable(&words))
    })
}

fn string<'a>(value: &'a Value, name: &str) -> &'a str {
    value[name].as_str().unwrap_or_default()
}

fn matches_filters(arguments: &EventsArguments, record: &Value) -> bool {
    if record.get("lost").is_some() {
        return true;
    }
    let value = &record["value"];
    let kind = string(record, "valueType").to_lowercase().replace('_', "-");
    let is = |wanted: &[String], given: &str| {
        wanted.is_empty() || wanted.iter().any(|wanted| wanted == given)
    };
    let instance = value["processInstanceKey"].as_i64();
    is(&arguments.about, &kind)
        && is(&arguments.process, string(value, "bpmnProcessId"))
        && (arguments.instance.is_empty()
            || instance.is_some_and(|key| arguments.instance.contains(&key)))
}

/// A readable description of the record, if it is of interest.
fn describe(record: &Value) -> Option<String> {
    if let Some(count) = record.get("lost") {
        return Some(format!("(too slow: {count} events are missing here)"));
    }
    let value = &record["value"];
    let what = describe_event(
        string(record, "valueType"),
        string(record, "intent"),
        &record["key"],
        value,
    )?;
    let at = jiff::Timestamp::from_millisecond(record["timestamp"].as_i64()?).ok()?;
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

fn describe_event(kind: &str, intent: &str, key: &Value, value: &Value) -> Option<String> {
    let of = |name: &str| string(value, name);
    let element = of("elementId");
    Some(match (kind, intent) {
        ("PROCESS", _) => format!("process {}, version {}", of("bpmnProcessId"), value["version"]),
        ("DECISION", _) => format!("decision {}, version {}", of("decisionId"), value["version"]),
        ("FORM", _) => format!("form {}, version {}", of("formId"), value["version"]),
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
        ("VARIABLE", _) => format!("{} = {}", of("name"), of("value")),
        ("JOB", intent) => {
            let step = match intent {
                "CREATED" => "waits for a worker".to_owned(),
                "UPDATED" => format!("is taken by '{}'", of("worker")),
                "TIMED_OUT" => "can be taken again".to_owned(),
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
        render(&EventsArguments::default(), record.to_string().as_bytes()).expect("a record")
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
            let mut arguments = EventsArguments { json: true, ..EventsArguments::default() };
            change(&mut arguments);
            render(&arguments, record).expect("a record").is_some()
        };
        assert!(wanted(|it| it.about = vec!["job".to_owned(), "user-task".to_owned()]));
        assert!(!wanted(|it| it.about = vec!["job".to_owned()]));
        assert!(!wanted(|it| it.process = vec!["q".to_owned()]));
        assert!(wanted(|it| it.instance = vec![5]) && !wanted(|it| it.instance = vec![6]));
    }
}
