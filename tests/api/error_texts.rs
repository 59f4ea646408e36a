//! A common error names its cause and a next step, and the manual lists its text.

use std::time::Duration;

use beegate::config::Config;
use beegate_api::grpc::proto as pb;
use beegate_error::{GatewayError, Limit};
use serde_json::json;

use crate::fixture::{Fixture, complete, creation, refused, task_process};
use crate::http::{FORM, Request, Response, form, post, upload};
use crate::setup::{access_rules, config};

fn gateway(exact: bool) -> Fixture {
    let mut config = config();
    config.compatibility.exact = exact;
    config.cluster.request_timeout = Duration::from_millis(50);
    Fixture::without_brokers(config)
}

fn detail(response: &Response) -> String {
    let error = response.json();
    error["detail"].as_str().or(error["message"].as_str()).unwrap_or_default().to_owned()
}

/// A path, a body, and the start of what follows Camunda's text.
#[rustfmt::skip]
const UNREADABLE: [(&str, &str, &str); 14] = [
    ("process-instances", "\n {\"version\": 1,\n}", "invalid JSON: trailing comma at line 3 column 1"),
    ("process-instances", r#"{"variables": {"a": s3cret}}"#, "invalid JSON: expected value at line 1 column 21"),
    ("process-instances", r#"{"variables": {"a": 1}"#, "invalid JSON: EOF while parsing an object"),
    ("process-instances", "[]", "the body must be a JSON object"),
    ("process-instances", r#"{"variables": "{\"a\": \"s3cret\"}"}"#, "'variables' must be a JSON object, not a string. Only gRPC"),
    ("process-instances", r#"{"new": {}, "awaitCompletion": "", "processDefinitionVersion": "3000000000"}"#, "'processDefinitionVersion' must be an integer of at most 32 bits"),
    ("process-instances", r#"{"processDefinitionKey": "order"}"#, "'processDefinitionKey' must be a key"),
    ("process-instances", r#"{"awaitCompletion": "yes"}"#, "'awaitCompletion' must be true or false"),
    ("process-instances", r#"{"fetchVariables": "a"}"#, "'fetchVariables' must be a list"),
    ("process-instances", r#"{"startInstructions": [{}, {"elementId": []}]}"#, "'startInstructions[1].elementId' must be a string"),
    ("jobs/activation", r#"{"timeout": "30s"}"#, "'timeout' must be an integer of at most 64 bits. How long the jobs stay locked, in milliseconds."),
    ("jobs/1/completion", r#"{"variables": []}"#, "'variables' must be a JSON object"),
    ("documents/a/links", r#"{"timeToLive": "PT1H"}"#, "'timeToLive' must be an integer"),
    ("groups", r#"{"groupId": {}}"#, "'groupId' must be a string"),
];

#[tokio::test]
async fn an_unreadable_body_names_the_position_or_the_field_but_no_value() {
    let fixture = gateway(false);
    let exact = gateway(true);
    for (path, body, explanation) in UNREADABLE {
        let path = format!("/v2/{path}");
        let response = post(fixture.rest, &path, body).await;
        let expected = format!("Failed to read request: {explanation}");
        assert!(detail(&response).starts_with(&expected), "{body}: {response:?}");
        assert!(response.status == 400 && !response.body.contains("s3cret"), "{response:?}");
        // 8.6 has no groups.
        if path != "/v2/groups" {
            assert_eq!(detail(&post(exact.rest, &path, body).await), "Failed to read request");
        }
    }
}

#[tokio::test]
async fn every_route_with_a_json_body_explains_a_syntax_error() {
    let fixture = gateway(false);
    let mut explained = 0;
    for (method, path) in beegate_api::http::routes() {
        let path = path.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
        let path = Vec::from_iter(path).join("/");
        let response = Request::new(method, &path).json("{,").send(fixture.rest).await;
        if response.body.contains("Failed to read request") {
            assert!(detail(&response).contains("line 1 column 2"), "{path}: {response:?}");
            explained += 1;
        }
    }
    assert!(explained > 40, "{explained}");
}

#[tokio::test]
async fn a_wrong_media_type_names_the_right_one() {
    let fixture = gateway(false);
    let exact = gateway(true);
    let as_form = "application/x-www-form-urlencoded";
    for (path, given, advice) in [
        ("/v2/deployments", as_form, "multipart/form-data. With curl, write -F resources=@FILE"),
        ("/v2/deployments", "application/json", "-F resources=@FILE"),
        ("/v2/documents", "application/pdf", "multipart/form-data. With curl, write -F file=@FILE"),
        (
            "/v2/process-instances",
            as_form,
            "form. For JSON, send the header 'Content-Type: application/json'",
        ),
        ("/v2/process-instances", "text/plain", "Content-Type: application/json"),
    ] {
        let request = Request::new("POST", path).body(given, "text");
        let response = request.send(fixture.rest).await;
        assert!(response.status == 415 && detail(&response).contains(advice), "{response:?}");
        assert!(!request.send(exact.rest).await.body.contains("This route takes"));
    }
}

#[tokio::test]
async fn a_get_of_a_collection_names_only_a_search_that_exists() {
    let fixture = Fixture::with_searches(|_| ()).await;
    let mut named = Vec::new();
    for (_, route) in beegate_api::http::routes() {
        let search = route.split('/').map(|part| if part.starts_with('{') { "1" } else { part });
        let search = Vec::from_iter(search).join("/");
        let Some(collection) = search.strip_suffix("/search") else { continue };
        let response = Request::new("GET", collection).send(fixture.rest).await;
        if response.body.contains("To list these") {
            assert!(response.body.contains(&format!("To list these, use POST {search}.")));
            let found = post(fixture.rest, &search, json!({})).await;
            // The search of a member fails if its group does not exist.
            assert!(found.status == 200 || route.contains('{'), "{search}: {found:?}");
            named.push(route);
        }
    }
    for collection in
        ["process-instances", "process-definitions", "incidents", "jobs", "user-tasks"]
    {
        assert!(named.contains(&&*format!("/v2/{collection}/search")), "{collection}: {named:?}");
    }
    assert!(!named.contains(&"/v2/flownode-instances/search"));
}

#[tokio::test]
async fn the_hint_to_a_search_changes_no_status_and_spares_strict_clients() {
    let fixture = Fixture::with_searches(|_| ()).await;
    let exact = Fixture::with_searches(|config| config.compatibility.exact = true).await;
    let without_searches = gateway(false);
    for (path, status, text) in [
        ("/v2/process-instances", 405, "Method 'GET' is not supported."),
        ("/v2/incidents", 404, "No endpoint GET /v2/incidents."),
    ] {
        let get = || Request::new("GET", path);
        let response = get().send(fixture.rest).await;
        assert!(response.status == status && detail(&response).starts_with(text), "{response:?}");
        assert!(response.body.contains("To list these"), "{response:?}");
        for response in [
            get().send(exact.rest).await,
            get().send(without_searches.rest).await,
            get().header("User-Agent", "zeebe-client-java/8.6.0").send(fixture.rest).await,
            Request::new("DELETE", path).send(fixture.rest).await,
        ] {
            assert!(
                response.status == status && !response.body.contains("To list"),
                "{response:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_path_that_is_almost_right_gets_the_right_one() {
    let fixture = Fixture::with_searches(|_| ()).await;
    let exact = Fixture::with_searches(|config| config.compatibility.exact = true).await;
    for (method, path, meant) in [
        ("GET", "/topology", "/v2/topology"),
        ("GET", "/v2/topology/", "/v2/topology"),
        ("POST", "/v2/process-instance", "/v2/process-instances"),
    ] {
        let request = || Request::new(method, path);
        let response = request().send(fixture.rest).await;
        let expected = format!("No endpoint {method} {path}. Did you mean {meant}?");
        assert_eq!((response.status, detail(&response)), (404, expected));
        for response in [
            request().send(exact.rest).await,
            request().header("User-Agent", "zeebe-client-java/8.6.0").send(fixture.rest).await,
            Request::new("PUT", path).send(fixture.rest).await,
        ] {
            assert!(response.status == 404 && !response.body.contains("mean"), "{response:?}");
        }
    }
}

#[tokio::test]
async fn the_actors_and_the_metrics_are_directed_to_their_ports() {
    const ADMIN: &str = "The admin port has this path, by default on port 9601.";
    const MONITORING: &str = "The monitoring port has this path, by default on port 9600.";
    for exact in [false, true] {
        let fixture = Fixture::start(|config| config.compatibility.exact = exact).await;
        for (port, path, hint) in [
            (fixture.rest, "/actors", ADMIN),
            (fixture.open_monitoring(), "/actors", ADMIN),
            (fixture.rest, "/metrics", MONITORING),
        ] {
            let response = Request::new("GET", path).send(port).await;
            let found = (response.status, detail(&response).ends_with(hint));
            assert_eq!(found, (404, !exact), "{response:?}");
        }
    }
}

#[tokio::test]
async fn a_part_without_a_file_mentions_the_at_sign() {
    let fixture = gateway(false);
    let exact = gateway(true);
    let text = form(&[("resources", "", "order.bpmn")]);
    let deployment = Request::new("POST", "/v2/deployments");
    let deployment = deployment.body(FORM, text);
    let document = upload("/v2/documents", "document", "a.txt", "text");
    for (request, part) in [(deployment, "resources"), (document, "file")] {
        let recorded = format!("Required part '{part}' is not present.");
        let explained = detail(&request.send(fixture.rest).await);
        let advice = format!("{recorded} It must be a file: with curl, write -F {part}=@FILE.");
        assert!(explained.starts_with(&advice), "{explained}");
        assert_eq!(detail(&request.send(exact.rest).await), recorded);
    }
}

#[tokio::test]
async fn a_gateway_without_brokers_says_so() {
    for exact in [false, true] {
        let fixture = gateway(exact);
        let response =
            post(fixture.rest, "/v2/signals/broadcast", json!({"signalName": "s"})).await;
        let ending = detail(&response);
        let (_, ending) = ending.split_once("one of the brokers").expect("Camunda's text");
        assert_eq!(ending.starts_with(": this gateway knows no broker. "), !exact, "{ending}");
        assert_eq!(ending.is_empty(), exact);
        let signal = pb::BroadcastSignalRequest { signal_name: "s".into(), ..Default::default() };
        let (_, message) = refused(fixture.client().await.broadcast_signal(signal).await);
        assert_eq!(message.contains("this gateway knows no broker"), !exact, "{message}");

        // A newcomer's first call is a deployment, whose error blames partition 1.
        let model = task_process("p", "t");
        let request = upload("/v2/deployments", "resources", "p.bpmn", &model);
        let over_rest = detail(&request.send(fixture.rest).await);
        let resource = pb::Resource { name: "p.bpmn".into(), content: model.into() };
        let request = pb::DeployResourceRequest { resources: vec![resource], ..Default::default() };
        let (_, over_grpc) = refused(fixture.client().await.deploy_resource(request).await);
        for text in [over_rest, over_grpc] {
            assert_eq!(text.contains(": this gateway knows no broker. "), !exact, "{text}");
        }
    }
}

/// Starts a gateway whose process `p` waits for a worker.
async fn waiting(change: impl FnOnce(&mut Config)) -> Fixture {
    let fixture = Fixture::start(change).await;
    fixture.deploy(&task_process("p", "t")).await.expect("deploys");
    fixture
}

async fn await_briefly(fixture: &Fixture) -> (tonic::Code, String) {
    let request = pb::CreateProcessInstanceWithResultRequest {
        request: Some(creation("p", "{}")),
        request_timeout: 50,
        ..Default::default()
    };
    refused(fixture.client().await.create_process_instance_with_result(request).await)
}

#[tokio::test]
async fn an_awaited_result_that_times_out_names_the_request_timeout() {
    let advice = ". The instance may have started, and is not cancelled. To wait longer for its \
                  result, pass a longer requestTimeout";
    let fixture = waiting(|_| ()).await;
    assert!(await_briefly(&fixture).await.1.ends_with(advice));
    let order = json!({"processDefinitionId": "p", "awaitCompletion": true, "requestTimeout": 50});
    let response = post(fixture.rest, "/v2/process-instances", order).await;
    assert!(response.status == 504 && detail(&response).ends_with(advice), "{response:?}");
    let exact = waiting(|config| config.compatibility.exact = true).await;
    assert!(!await_briefly(&exact).await.1.contains("requestTimeout"));
}

/// The errors that an application meets, each with its status as the manual writes it.
async fn common_errors() -> Vec<(String, String)> {
    let fixture = waiting(|it| it.rest.max_body_size = 500).await;
    let alone = gateway(false);
    let strict = Fixture::start(|it| {
        it.access = access_rules(&[r#"effect = "deny", operations = ["start"], names = ["q"]"#]);
        it.limits.name_length = 4;
    })
    .await;
    let mut client = fixture.client().await;
    let large = creation("p", &"x".repeat(4 << 20));
    let raised = Fixture::start(|it| it.grpc.max_message_size *= 2).await;
    let large_for_brokers = creation("p", &json!({"a": "x".repeat(4 << 20)}).to_string());
    let grpc = [
        await_briefly(&fixture).await,
        refused(complete(&mut client, (1 << 51) + 999).await),
        refused(client.create_process_instance(creation("other", "{}")).await),
        refused(client.create_process_instance(large).await),
        refused(raised.client().await.create_process_instance(large_for_brokers).await),
        refused(alone.client().await.create_process_instance(creation("p", "{}")).await),
    ];
    let mut errors = Vec::from(grpc.map(|(code, message)| (format!("{code:?}"), message)));
    let message =
        json!({"name": "m", "correlationKey": "k", "messageId": "1", "timeToLive": 90_000});
    assert_eq!(post(fixture.rest, "/v2/messages/publication", &message).await.status, 200);
    for (fixture, path, body) in [
        (&fixture, "messages/publication", message),
        (&fixture, "messages/correlation", json!({"name": "m", "correlationKey": "k"})),
        (&fixture, "process-instances", json!({"processDefinitionId": "p", "tenantId": "a"})),
        (&fixture, "process-instances", json!([])),
        (&fixture, "process-instances", json!("x".repeat(500))),
        (&fixture, "deployments", json!({})),
        (&fixture, "process-instances/search", json!({})),
        (&alone, "signals/broadcast", json!({"signalName": "s"})),
        (&strict, "process-instances", json!({"processDefinitionId": "q"})),
        (&strict, "messages/publication", json!({"name": "m", "correlationKey": "abcde"})),
    ] {
        let response = post(fixture.rest, &format!("/v2/{path}"), body).await;
        errors.push((response.status.to_string(), response.body));
    }
    let detail = String::new();
    let retry_after = Duration::ZERO;
    for error in [
        GatewayError::Interrupted,
        GatewayError::IdempotencyKeyReused,
        GatewayError::KeyUnavailable { cause: detail.clone() },
        GatewayError::OutcomeUnknown { cause: detail.clone() },
        GatewayError::AllPartitionsFailed { attempts: Vec::new() },
        GatewayError::Overloaded { limit: Limit::InFlight, detail: detail.clone() },
        GatewayError::QuotaExceeded { quota: "quotas.client.rate", detail, retry_after },
    ] {
        errors.push((format!("{:?}", error.grpc_code()), error.grpc_message()));
    }
    errors
}

#[tokio::test]
async fn the_manual_quotes_each_common_error_under_its_status() {
    let page = include_str!("../../docs/guides/troubleshoot.md");
    let (_, table) = page.split_once("| status | the text contains |").expect("the table");
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let mut errors = common_errors().await;
    for row in rows {
        let cells: Vec<&str> = row.split(" | ").collect();
        let Some(text) = cells[1].strip_circumfix('"', '"') else {
            continue;
        };
        let statuses = cells[0].replace('_', "").to_lowercase();
        let found = errors.iter().position(|(status, message)| {
            statuses.contains(&status.to_lowercase()) && message.contains(text)
        });
        errors.remove(found.unwrap_or_else(|| panic!("{row} is none of {errors:#?}")));
    }
    assert_eq!(errors, [], "these are not in the manual");
}
