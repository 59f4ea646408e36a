//! The densest bodies of each route.

use std::collections::HashSet;
use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::fixture::task_process;
use crate::http::{FORM, Request, Response, deploy, exchange, form, get, post};
use crate::{BYTES, ITEMS, KEY, POLL_BYTES, POLL_REFUSAL, Peaks, dense_variables};

const REFUSAL: &str = "The request has more than 50000 list items and members";
/// Stands for the dense part of a body.
const HOLE: &str = "$";
/// Fewer items than the limit, by enough for the other members of a body.
const MOST: usize = ITEMS - 20;

struct Client<'a> {
    to: SocketAddr,
    peaks: &'a mut Peaks,
    /// The names of the strings that were sent. Others of the same name are treated alike.
    strings: HashSet<String>,
}

impl Client<'_> {
    async fn send(&mut self, what: &str, request: Request) -> Response {
        let what = format!("{} {} {what}", request.method, request.path);
        let bytes = request.bytes();
        self.peaks.measure(&what, exchange(self.to, &bytes)).await
    }

    /// Sends `outer` with `dense` in its hole. Returns whether that has too many items.
    async fn is_refused(&mut self, route: &Request, outer: &Value, dense: &str) -> bool {
        let body = outer.to_string().replace(&format!("\"{HOLE}\""), dense);
        let what = format!("{outer} with {} bytes of {dense:.12}", dense.len());
        let response = self.send(&what, route.clone().json(&body)).await;
        let is_refused = response.body.contains(REFUSAL);
        let is_large_poll = route.path == "/v2/jobs/activation" && body.len() > POLL_BYTES;
        assert_eq!(response.body.contains(POLL_REFUSAL), is_large_poll && !is_refused, "{what}");
        is_refused
    }
}

fn list(item: &str, count: usize) -> String {
    format!("[{}]", vec![item; count].join(","))
}

fn members(count: usize) -> String {
    format!("{{{}}}", Vec::from_iter((0..count).map(|name| format!("\"{name}\":\"\""))).join(","))
}

/// The largest tree: each of its members needs a map of its own.
fn tree() -> String {
    list(&format!("{}0{}", "{\"a\":".repeat(49), "}".repeat(49)), MOST / 50)
}

fn resolved<'a>(document: &'a Value, schema: &'a Value) -> &'a Value {
    match schema["$ref"].as_str() {
        Some(path) => resolved(document, document.pointer(&path[1..]).expect("a schema")),
        None if schema["allOf"].is_array() => resolved(document, &schema["allOf"][0]),
        None => schema,
    }
}

/// A value that has only what the schema requires.
fn smallest(document: &Value, schema: &Value) -> Value {
    let schema = resolved(document, schema);
    match schema["type"].as_str() {
        _ if schema["enum"].is_array() => schema["enum"][0].clone(),
        Some("string") => json!("1"),
        Some("array") => json!([smallest(document, &schema["items"])]),
        Some("object") => {
            let required = schema["required"].as_array().into_iter().flatten();
            let member = |name| (name, smallest(document, &schema["properties"][name]));
            Value::from_iter(required.filter_map(Value::as_str).map(member))
        }
        _ => json!(1),
    }
}

/// Bodies with a hole in place of one field, each with the name and the schema of that field.
fn holes<'a>(document: &'a Value, schema: &'a Value) -> Vec<(Value, &'a str, &'a Value)> {
    let schema = resolved(document, schema);
    let mut found = Vec::new();
    if schema["type"] == "array" {
        found = holes(document, &schema["items"]);
        found.iter_mut().for_each(|(body, ..)| *body = json!([body]));
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let own = (json!(HOLE), name.as_str(), resolved(document, field));
        for (inner, innermost, of) in holes(document, field).into_iter().chain([own]) {
            let mut body = smallest(document, schema);
            body[name] = inner;
            found.push((body, innermost, of));
        }
    }
    found
}

/// The key of a connector's job.
pub async fn waiting_job(to: SocketAddr) -> String {
    deploy(to, &task_process("p", "io.camunda:http-json:1")).await;
    post(to, "/v2/process-instances", json!({"processDefinitionId": "p"})).await;
    let jobs = post(to, "/v2/jobs/search", "{}").await.json();
    jobs["items"][0]["jobKey"].as_str().expect("a job").to_owned()
}

pub async fn send_all(to: SocketAddr, job: &str, peaks: &mut Peaks) {
    let client = &mut Client { to, peaks, strings: HashSet::new() };
    let document = &get(to, "/v2/openapi.json").await.json();
    let too_many = list("0", ITEMS);
    let mut schemas = HashSet::new();
    for (method, path) in beegate_api::http::routes() {
        let operation = &document["paths"][path][method.to_lowercase()];
        let content = &operation["requestBody"]["content"];
        let key = KEY.to_string();
        let segments = path.split('/').map(|it| if it.starts_with('{') { &key } else { it });
        let route = &Request::new(method, &Vec::from_iter(segments).join("/"));
        if matches!(method, "GET" | "DELETE") || (operation.is_object() && content.is_null()) {
            continue;
        } else if content["multipart/form-data"].is_object() {
            multipart(client, route).await;
            continue;
        }
        let is_refused = client.is_refused(route, &json!({"a": HOLE}), &too_many).await;
        // A request for a link has no list, and is read with the documents.
        assert!(is_refused || path.ends_with("/links"), "{method} {path}");
        let schema = &content["application/json"]["schema"];
        // Searches differ only in the broker.
        if operation.is_object() && !path.ends_with("/search") && schemas.insert(schema.to_string())
        {
            fields(client, route, document, schema).await;
        }
    }
    let search = &Request::new("POST", "/v2/process-instances/search");
    assert!(!client.is_refused(search, &json!({"filter": {"$or": HOLE}}), &tree()).await);
    commands(client).await;
    page(client, job).await;
    mcp(client).await;
}

async fn fields(client: &mut Client<'_>, route: &Request, document: &Value, schema: &Value) {
    let mut schema = resolved(document, schema).clone();
    // Filters are those of searches, and contain themselves.
    schema["properties"].as_object_mut().map(|fields| fields.remove("filter"));
    for (outer, name, field) in holes(document, &schema) {
        let dense = match field["type"].as_str() {
            kind if matches!(name, "variables" | "value") && kind != Some("string") => {
                dense_variables()
            }
            Some("array") if resolved(document, &field["items"])["type"] == "object" => {
                list("{}", MOST)
            }
            Some("array") => list("1", MOST),
            Some("object") => members(MOST),
            // A response escapes these, which makes them three times as long.
            Some("string") if client.strings.insert(name.to_owned()) => {
                format!("\"{}\"", "😀".repeat(BYTES / 4))
            }
            _ => continue,
        };
        assert!(!client.is_refused(route, &outer, &dense).await, "{} {outer}", route.path);
    }
}

/// Valid commands, which are translated completely.
async fn commands(client: &mut Client<'_>) {
    let creation = &Request::new("POST", "/v2/process-instances");
    let outer = json!({"processDefinitionId": "none", "variables": HOLE});
    assert!(!client.is_refused(creation, &outer, &dense_variables()).await);
    assert!(!client.is_refused(creation, &outer, &members(BYTES / 12)).await);
    let modification = &Request::new("POST", &format!("/v2/process-instances/{KEY}/modification"));
    let outer = json!({"moveInstructions": HOLE});
    assert!(client.is_refused(modification, &outer, &list("{}", BYTES / 3)).await);
    let one = r#"{"sourceElementInstruction": {"sourceElementId": "a"}, "targetElementId": "b",
        "variableInstructions": [{"variables": $}]}"#;
    let moves = list(&one.replace(HOLE, &dense_variables()), 1);
    assert!(!client.is_refused(modification, &outer, &moves).await);
}

async fn page(client: &mut Client<'_>, job: &str) {
    let markdown = Request::new("POST", "/page/markdown");
    let table = |columns: usize, rows: usize| {
        "|a".repeat(columns) + "\n" + &"|:-:".repeat(columns) + "\n" + &"a\n".repeat(rows) + "\n"
    };
    let texts = [table(200, 1_300).repeat(30), table(200, 490), "*a*".repeat(43_000)];
    for text in texts.into_iter().chain([">".repeat(128 << 10), "- ".repeat(64 << 10)]) {
        let request = markdown.clone().json(&json!({"markdown": text}).to_string());
        assert_eq!(client.send(&format!("{text:.6}"), request).await.status, 200);
    }
    let answer = &Request::new("POST", &format!("/page/jobs/{job}/answer"));
    for kind in ["variables", "error", "response"] {
        let outer = json!({kind: HOLE});
        assert!(client.is_refused(answer, &outer, &members(BYTES / 12)).await);
        assert!(!client.is_refused(answer, &outer, &dense_variables()).await);
    }
    assert!(!client.is_refused(answer, &json!({"response": HOLE}), &members(MOST)).await);
}

async fn mcp(client: &mut Client<'_>) {
    let route = &Request::new("POST", "/mcp/cluster");
    let call =
        |params| json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
    let search = json!({"name": "searchProcessInstances", "arguments": {"filter": {"$or": HOLE}}});
    let hidden = json!({"_meta": {"variables": HOLE}});
    for outer in [json!({"id": HOLE}), call(json!({"name": HOLE})), call(hidden), call(search)] {
        assert!(client.is_refused(route, &outer, &list("{\"a\":0}", BYTES / 8)).await, "{outer}");
        assert!(!client.is_refused(route, &outer, &tree()).await, "{outer}");
    }
    let arguments = json!({"processDefinitionId": "none", "variables": HOLE});
    let creation = call(json!({"name": "createProcessInstance", "arguments": arguments}));
    assert!(!client.is_refused(route, &creation, &dense_variables()).await);
}

async fn multipart(client: &mut Client<'_>, route: &Request) {
    let with_header = |header: &str| {
        let part = "--b\r\nContent-Disposition: form-data; name=files; filename=a\r\n";
        format!("{part}X-Document-Metadata: {header}\r\n\r\n\r\n")
    };
    let bodies = match route.path.as_str() {
        "/v2/deployments" => {
            let names = Vec::from_iter((0..BYTES / 80).map(|number| number.to_string()));
            let files = Vec::from_iter(names.iter().map(|name| ("resources", name.as_str(), "")));
            let tenant = "\u{1}".repeat(BYTES);
            vec![form(&files), form(&[("resources", "a.bpmn", ""), ("tenantId", "", &tenant)])]
        }
        "/v2/documents" => vec![form(&[("file", "a", &"a".repeat(BYTES))])],
        "/v2/documents/batch" => {
            let part = with_header(&members(3_000));
            Vec::from([32, 256].map(|files| part.repeat(files) + "--b--\r\n"))
        }
        other => panic!("{other} has no densest form here"),
    };
    for body in bodies {
        let size = body.len();
        let response = client.send(&format!("{size} bytes"), route.clone().body(FORM, body)).await;
        let has_too_many_headers = response.body.contains("The headers of a batch may have");
        assert_eq!(has_too_many_headers, size > 2 * BYTES - (1 << 20), "{}", response.status);
    }
}
