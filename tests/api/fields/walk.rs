//! Sends every operation of both APIs with every field set, and follows each field.

use std::collections::BTreeSet;

use harness::{eventually, soon};
use prost::Message as _;
use prost_reflect::DynamicMessage;
use serde_json::{Value, json};
use tonic::Code;

use super::cluster::Cluster;
use super::records::arrived;
use super::responses::check;
use super::table::{CONTENT, ROUNDS, Table, leaves, remove, scalar};
use crate::grpc::Raw;
use crate::http::Request;

/// Fields that the gateway consumes itself. `request_timeouts_end_the_wait` shows their effect.
const CONSUMED: [&str; 1] = [".requestTimeout"];

/// What happened to a request.
enum Outcome {
    /// The gateway served it. The fields of its path are listed.
    Served(Vec<(String, Value)>),
    /// It reached the cluster's REST API unchanged.
    Forwarded,
    /// The brokers are too old for the command.
    Unsupported,
    /// It was refused as invalid, with this message.
    Invalid(String),
}

/// What happened to the operations and fields of an API.
#[derive(Debug, Default)]
pub struct Report {
    pub served: usize,
    pub forwarded: usize,
    /// How many distinct field values were found in commands.
    pub arrived: usize,
    /// The names that refusals gave.
    pub refused: BTreeSet<String>,
    /// `operation: field = value` for each field that neither arrived nor was refused.
    pub dropped: Vec<String>,
}

pub async fn rest(cluster: &Cluster) -> Report {
    let table = Table::rest();
    walk(cluster, &table, async |name, body| send_rest(cluster, &table, name, body).await).await
}

pub async fn grpc(cluster: &Cluster) -> Report {
    let table = Table::grpc();
    let service = crate::grpc::service();
    let mut client = tonic::client::Grpc::new(cluster.fixture.channel().await);
    let send = async |name: &str, body: &Value| {
        let method = service.methods().find(|method| method.name() == name).expect("an rpc");
        let message = DynamicMessage::deserialize(method.input(), body).unwrap().encode_to_vec();
        let path = format!("/gateway_protocol.Gateway/{name}").parse().unwrap();
        client.ready().await.unwrap();
        // The stream's poll must find no endless backlog.
        cluster.received.lock().unwrap().idle = name == "StreamActivatedJobs";
        let responses = async {
            let request = tonic::Request::new(message.into());
            let mut stream = client.server_streaming(request, path, Raw).await?.into_inner();
            if name == "StreamActivatedJobs" {
                let has_stream = || cluster.received.lock().unwrap().has_stream;
                eventually("the stream is registered", has_stream).await;
                // An equal stream of the next round would share this registration.
                drop(stream);
                eventually("the stream is removed", || !has_stream()).await;
            } else {
                while stream.message().await?.is_some() {}
            }
            Ok::<_, tonic::Status>(())
        };
        match soon(responses).await {
            Ok(()) => Outcome::Served(Vec::new()),
            Err(status) if status.code() == Code::Unimplemented => Outcome::Unsupported,
            Err(status) if status.code() == Code::InvalidArgument => {
                Outcome::Invalid(status.message().to_owned())
            }
            Err(status) => panic!("{name}: {status}"),
        }
    };
    walk(cluster, &table, send).await
}

/// Some fields override others, so a value must arrive in one round, not in all. A field that is
/// refused by name is removed, and the rest is sent again.
async fn walk(
    cluster: &Cluster,
    table: &Table,
    mut send: impl AsyncFnMut(&str, &Value) -> Outcome,
) -> Report {
    let mut report = Report::default();
    for (name, operation) in table.operations() {
        let mut sent = BTreeSet::new();
        let mut found = BTreeSet::new();
        let mut served = false;
        let mut forwarded = false;
        let mut bodies = Vec::new();
        for round in 0..ROUNDS {
            // The only bodies without a schema are those that the API documents as unused.
            let kind = operation["request"].as_str().filter(|kind| *kind != "object");
            let mut body = kind.map_or(Value::Null, |kind| table.sample(kind, "", round));
            let mut refused = false;
            loop {
                if bodies.contains(&body) {
                    break;
                }
                bodies.push(body.clone());
                match send(name, &body).await {
                    Outcome::Served(mut fields) => {
                        served = true;
                        fields.extend(kind.map(|_| leaves(&body, "")).unwrap_or_default());
                        let commands = cluster.take_commands();
                        for (path, value) in fields.iter().filter(|f| !CONSUMED.contains(&&*f.0)) {
                            let field = format!("{name}: {path} = {value}");
                            if commands.iter().any(|command| arrived(command, path, value)) {
                                found.insert(field.clone());
                            }
                            sent.insert(field);
                        }
                    }
                    Outcome::Forwarded => forwarded = true,
                    Outcome::Unsupported => {}
                    Outcome::Invalid(message) => match message.split("field '").nth(1) {
                        Some(rest) => {
                            let field = rest.split('\'').next().expect("a name");
                            let before = body.clone();
                            remove(&mut body, "", field);
                            assert_ne!(body, before, "{name} has no field {field}");
                            report.refused.insert(field.to_owned());
                            refused = true;
                            continue;
                        }
                        None => assert!(refused, "{name} refuses {body}: {message}"),
                    },
                }
                break;
            }
        }
        report.served += usize::from(served);
        report.forwarded += usize::from(forwarded);
        report.arrived += found.len();
        report.dropped.extend(sent.difference(&found).cloned());
    }
    report
}

async fn send_rest(cluster: &Cluster, table: &Table, name: &str, body: &Value) -> Outcome {
    let operation = &table.operations()[name];
    let (method, template) = name.split_once(' ').expect("a method and a path");
    let (mut target, path_fields) = fill(template);
    let query = operation["query"].as_array().into_iter().flatten();
    for (index, parameter) in query.enumerate() {
        target +=
            &format!("{}{}=x", if index == 0 { '?' } else { '&' }, parameter.as_str().unwrap());
    }
    let request = with_body(Request::new(method, &target), body);
    let response = request.send(cluster.fixture.rest).await;
    let forwarded = std::mem::take(&mut cluster.received.lock().unwrap().forwarded);
    if let Some((.., received)) = forwarded.iter().find(|it| it.0 == method && it.1 == target) {
        assert_eq!(received[..], request.body.unwrap_or_default(), "{name}");
        return Outcome::Forwarded;
    }
    crate::openapi::check(method, &target, response.status, &response.body).await;
    match response.status {
        400 => return Outcome::Invalid(response.json()["detail"].to_string()),
        501 => return Outcome::Unsupported,
        status => assert_eq!(status, operation["status"], "{name}: {}", response.body),
    }
    assert!(operation["query"].is_null(), "{name} ignores its query");
    check(method, &target, response.status, &response.body);
    Outcome::Served(path_fields)
}

/// A path with samples for its variables, and those as fields.
pub fn fill(template: &str) -> (String, Vec<(String, Value)>) {
    let has_members =
        ["/v2/groups", "/v2/roles", "/v2/tenants"].iter().any(|it| template.starts_with(it));
    let mut path = String::new();
    let mut fields = Vec::new();
    for segment in template.split('/').skip(1) {
        let Some(name) = segment.strip_circumfix('{', '}') else {
            path += &format!("/{segment}");
            continue;
        };
        let value = scalar(if name.ends_with("Key") { "key" } else { "string" }, name, 0);
        path += &format!("/{}", value.as_str().expect("a string"));
        let name = if has_members && !fields.is_empty() { "entityId" } else { name };
        fields.push((format!(".{name}"), value));
    }
    (path, fields)
}

/// A body with a file is multipart; any other is JSON.
pub fn with_body(request: Request, body: &Value) -> Request {
    let Value::Object(fields) = body else { return request };
    let file =
        |value: &Value| value.get(0).unwrap_or(value).get("content") == Some(&json!(CONTENT));
    if !fields.values().any(file) {
        return request.json(&body.to_string());
    }
    let parts = fields.iter().map(|(name, value)| {
        let (more, content) = match value {
            _ if file(value) => ("; filename=\"sample.bpmn\"", CONTENT.to_owned()),
            Value::String(string) => ("", string.clone()),
            json => ("\r\nContent-Type: application/json", json.to_string()),
        };
        format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{content}\r\n")
    });
    let body = Some((parts.collect::<String>() + "--b--\r\n").into_bytes());
    Request { body, ..request.header("Content-Type", "multipart/form-data; boundary=b") }
}
