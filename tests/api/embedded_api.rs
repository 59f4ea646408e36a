//! What the REST port has only with the embedded broker: MCP, the description of its searches, and
//! its own errors. `cargo xtask interop --newest` checks the same with the official clients.

use std::assert_matches;

use beegate::config::{AuthenticationMode, Config, Keys, RejectUnknownFields};
use beegate_api::grpc::proto as pb;
use serde_json::{Value, json};
use tonic::Code;

use crate::fixture::{Fixture, process, process_with, task_process};
use crate::http::{Request, Response, deploy, get, post, upload};
use crate::setup::{DEMO, demo_user};

/// A gateway that writes keys as strings, and whose embedded broker serves the searches.
pub async fn embedded(change: impl FnOnce(&mut Config)) -> Fixture {
    Fixture::with_searches(|config| {
        config.rest.keys = Keys::String;
        change(config);
    })
    .await
}

fn rpc(method: &str, params: Value) -> Request {
    let message = json!({"jsonrpc": "2.0", "id": 7, "method": method, "params": params});
    Request::new("POST", "/mcp/cluster").json(&message.to_string())
}

fn tool(name: &str, arguments: Value) -> Request {
    rpc("tools/call", json!({"name": name, "arguments": arguments}))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mcp_tools_call_the_rest_api() {
    let fixture = embedded(|config| config.rest.keys = Keys::Number).await;
    let to = fixture.rest;
    deploy(to, &task_process("p", "t")).await;
    let call = async |name, arguments| tool(name, arguments).send(to).await.json()["result"].take();
    let creation = json!({"processDefinitionId": "p", "variables": {"long": "x".repeat(9000)}});
    let created = call("createProcessInstance", creation).await;
    let key = created["structuredContent"]["processInstanceKey"].as_str().expect("a string");
    let search = json!({
        "filter": {"state": "ACTIVE", "startDate": {"from": "2020-01-01T00:00:00Z"}, "endDate": null},
        "sort": [{"field": "START_DATE"}],
    });
    let found = call("searchProcessInstances", search).await;
    assert_eq!(found["structuredContent"]["items"][0]["processInstanceKey"], key, "{found}");
    let earlier = json!({"filter": {"startDate": {"to": "2020-01-01T00:00:00Z"}}});
    assert_eq!(
        call("searchProcessInstances", earlier).await["structuredContent"]["items"],
        json!([])
    );
    let whole = call("searchVariables", json!({"truncateValues": false})).await;
    assert_eq!(whole["structuredContent"]["items"][0]["isTruncated"], false);
    let number: i64 = key.parse().expect("a key");
    let one = call("getProcessInstance", json!({"processInstanceKey": number})).await;
    let text: Value = one["content"][0]["text"].as_str().expect("text").parse().expect("JSON");
    assert_eq!((&text["state"], &text), (&json!("ACTIVE"), &one["structuredContent"]));
    for (arguments, status) in [
        (json!({"processInstanceKey": "1"}), 404),
        (json!({"processInstanceKey": "../users"}), 400),
        (json!({"processInstanceKey": key, "other": 1}), 400),
        (json!({}), 400),
    ] {
        let failed = call("getProcessInstance", arguments).await;
        assert_eq!(failed["isError"], true, "{failed}");
        assert_eq!(failed["structuredContent"]["status"], status, "{failed}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mcp_follows_its_transport_and_json_rpc() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    for (requested, agreed) in
        [("2025-06-18", "2025-06-18"), ("1999-01-01", "2025-11-25"), ("2026-07-28", "2025-11-25")]
    {
        let response = rpc("initialize", json!({"protocolVersion": requested})).send(to).await;
        assert_eq!(response.json()["result"]["protocolVersion"], agreed, "{response:?}");
    }
    let initialized = json!({"jsonrpc": "2.0", "method": "notifications/initialized"});
    assert_eq!(post(to, "/mcp/cluster", initialized).await.status, 202);
    assert_eq!(get(to, "/mcp/cluster").await.status, 405);
    assert_eq!(Request::new("POST", "/mcp/cluster").body("a/b", "{}").send(to).await.status, 415);
    assert_eq!(rpc("ping", json!({"a": vec![0; 50_000]})).send(to).await.status, 400);
    let tools = rpc("tools/list", json!({})).send(to).await.json()["result"]["tools"].take();
    for unsupported in ["$ref", "$or", "anyOf"] {
        assert!(!tools.to_string().contains(&format!(r#""{unsupported}":"#)), "{unsupported}");
    }
    for (name, argument, kind) in [
        ("getProcessInstance", "processInstanceKey", Some("string")),
        ("searchVariables", "truncateValues", Some("boolean")),
        ("searchVariables", "filter/properties/name", Some("string")),
        ("assignUserTask", "assignmentOptions/properties/assignee", None),
    ] {
        let tool = tools.as_array().unwrap().iter().find(|it| it["name"] == name).expect(name);
        let found = tool.pointer(&format!("/inputSchema/properties/{argument}/type"));
        assert_eq!(found.and_then(Value::as_str), kind, "{argument}");
    }
    for (request, status, code) in [
        (rpc("resources/list", json!({})), 200, -32601),
        (tool("other", json!({})), 200, -32602),
        (tool("getTopology", json!([])), 200, -32602),
        (Request::new("POST", "/mcp/cluster").json("{"), 400, -32700),
        (Request::new("POST", "/mcp/cluster").json("[]"), 400, -32600),
        (rpc("ping", json!({})).header("MCP-Protocol-Version", "1999-01-01"), 400, -32022),
    ] {
        let response = request.send(to).await;
        assert_eq!((response.status, &response.json()["error"]["code"]), (status, &json!(code)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mcp_without_a_handshake_requires_headers_that_match_the_body() {
    const VERSION: (&str, &str) = ("MCP-Protocol-Version", "2026-07-28");
    const CALL: (&str, &str) = ("Mcp-Method", "tools/call");
    const NAME: (&str, &str) = ("Mcp-Name", "getClusterStatus");
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    let send = async |method: &str, headers: &[(&str, &str)]| {
        let request = rpc(
            method,
            json!({"name": NAME.1, "_meta": {
                "io.modelcontextprotocol/protocolVersion": VERSION.1,
                "io.modelcontextprotocol/clientCapabilities": {},
            }}),
        );
        headers.iter().fold(request, |it, (name, value)| it.header(name, value)).send(to).await
    };
    let error = |response: Response| (response.status, response.json()["error"]["code"].take());
    for name in [NAME.1, "=?base64?Z2V0Q2x1c3RlclN0YXR1cw==?="] {
        let called = send(CALL.1, &[VERSION, CALL, (NAME.0, name)]).await.json();
        assert_eq!(called["result"]["content"][0]["text"], "HEALTHY", "{called}");
        assert_eq!(called["result"]["resultType"], "complete");
    }
    for headers in [
        &[CALL, NAME][..],
        &[VERSION, NAME],
        &[VERSION, CALL],
        &[(VERSION.0, "2025-11-25"), CALL, NAME],
        &[VERSION, (CALL.0, "tools/list"), NAME],
        &[VERSION, CALL, (NAME.0, "getTopology")],
        &[VERSION, CALL, NAME, (NAME.0, "getTopology")],
    ] {
        assert_eq!(error(send(CALL.1, headers).await), (400, json!(-32020)), "{headers:?}");
    }
    let without_meta =
        rpc("tools/list", json!({})).header(VERSION.0, VERSION.1).header(CALL.0, "tools/list");
    assert_eq!(error(without_meta.send(to).await), (400, json!(-32602)));
    assert_eq!(error(send("ping", &[VERSION, (CALL.0, "ping")]).await), (404, json!(-32601)));

    let found = send("server/discover", &[VERSION, (CALL.0, "server/discover")]).await.json();
    let supported = &found["result"]["supportedVersions"];
    assert_eq!(supported[0], VERSION.1, "{found}");
    let refused = send(CALL.1, &[(VERSION.0, "2099-01-01")]).await.json();
    assert_eq!(
        refused["error"]["data"],
        json!({"supported": supported, "requested": "2099-01-01"})
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mcp_has_the_authentication_tenants_and_origin_checks_of_the_rest_api() {
    let guarded = |config: &mut Config| {
        config.authentication.mode = AuthenticationMode::Basic;
        config.multi_tenancy.enabled = true;
        config.authentication.users = vec![demo_user(&["a"])];
    };
    let fixture = embedded(guarded).await;
    let to = fixture.rest;
    let list = || rpc("tools/list", json!({}));
    assert_eq!(list().send(to).await.status, 401);
    let listed = list().header("Authorization", DEMO).send(to).await.json();
    assert_eq!(listed["result"]["tools"].as_array().map(Vec::len), Some(17), "{listed}");
    let foreign = list().header("Authorization", DEMO).header("Origin", "https://other.test");
    assert_eq!(foreign.send(to).await.status, 403);
    let creation = json!({"processDefinitionId": "p", "tenantId": "b"});
    let direct = Request::new("POST", "/v2/process-instances").json(&creation.to_string());
    let direct = direct.header("Authorization", DEMO).send(to).await.json();
    let call = tool("createProcessInstance", creation).header("Authorization", DEMO);
    assert_matches!(direct["status"].as_u64(), Some(401 | 403), "{direct}");
    assert_eq!(call.send(to).await.json()["result"]["structuredContent"], direct);
}

/// Each `$ref` in a part of the document.
fn references(value: &Value) -> Vec<&str> {
    match value {
        Value::Object(fields) => {
            fields.values().flat_map(references).chain(value["$ref"].as_str()).collect()
        }
        Value::Array(items) => items.iter().flat_map(references).collect(),
        _ => Vec::new(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_openapi_document_describes_searches_that_work() {
    // It also has the filters that no release of Camunda has.
    let fixture =
        embedded(|config| config.rest.reject_unknown_fields = RejectUnknownFields::False).await;
    let to = fixture.rest;
    deploy(to, &task_process("p", "t")).await;
    let document = get(to, "/v2/openapi.json").await.json();
    let resolve = |reference: &str| document.pointer(&reference[1..]).expect("it resolves");
    references(&document).into_iter().for_each(|it| assert!(resolve(it).is_object()));
    let paths = document["paths"].as_object().expect("paths");
    let ids = paths.values().flat_map(|path| path.as_object().expect("methods").values());
    let ids: Vec<_> = ids.map(|operation| operation["operationId"].as_str()).collect();
    assert_eq!(ids.iter().collect::<std::collections::BTreeSet<_>>().len(), ids.len());

    let searches =
        paths.iter().filter(|(path, _)| path.ends_with("/search") && !path.contains('{'));
    let mut checked = 0;
    for (path, methods) in searches {
        let request = &methods["post"]["requestBody"]["content"]["application/json"]["schema"];
        let Some(filter) = request["properties"]["filter"]["$ref"].as_str() else {
            continue;
        };
        for (name, schema) in resolve(filter)["properties"].as_object().expect("properties") {
            let value = match schema["type"].as_str() {
                Some("array") => json!([]),
                _ if name == "isLatestVersion" => json!(true),
                _ => json!({}),
            };
            let response = post(to, path, json!({"filter": {name: value}})).await;
            assert_eq!(response.status, 200, "{path} {name}: {response:?}");
            checked += 1;
        }
    }
    assert!(checked > 200, "only {checked} filter properties");
    let found = post(to, "/v2/process-definitions/search", json!({})).await.json();
    let fields = found["items"][0].as_object().expect("an item").keys();
    let described = &document["components"]["schemas"]["ProcessDefinitionsItem"]["required"];
    assert_eq!(&Value::from_iter(fields.cloned()), described);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_are_complete_problem_documents() {
    let fixture = embedded(|_| {}).await;
    for (method, path, status) in [
        ("GET", "/v2/user-tasks/1", 404),
        ("GET", "/v2/user-tasks/x", 400),
        ("GET", "/v2/backups/runtime", 501),
        ("POST", "/v2/agent-instances", 400),
        ("POST", "/v2/secrets/resolve", 400),
        ("GET", "/cluster/v2/topology", 501),
    ] {
        let problem = Request::new(method, path).send(fixture.rest).await.json();
        assert_eq!((&problem["status"], &problem["instance"]), (&json!(status), &json!(path)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_version_tag_starts_the_newest_version_that_has_it() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    for (tag, start) in [("one", "a"), ("one", "b"), ("two", "c")] {
        let inner = format!(
            r#"<extensionElements><zeebe:versionTag value="{tag}"/></extensionElements>
        <startEvent id="{start}"/>"#
        );
        deploy(to, &process("p", &inner)).await;
    }
    let start = async |tag, version| {
        let body = json!({
            "processDefinitionId": "p",
            "processDefinitionVersionTag": tag,
            "processDefinitionVersion": version,
        });
        post(to, "/v2/process-instances", body).await
    };
    assert_eq!(start("one", -1).await.json()["processDefinitionVersion"], 2);
    for (tag, version, status) in [("three", -1, 404), ("one", 1, 400), (" ", -1, 400)] {
        assert_eq!(start(tag, version).await.status, status, "{tag} {version}");
    }

    let mut client = fixture.client().await;
    for (tag, version, expected) in [
        ("one", -1, Ok(2)),
        // The Java client leaves the version unset.
        ("one", 0, Ok(2)),
        ("three", 0, Err(Code::NotFound)),
        ("one", 1, Err(Code::InvalidArgument)),
        ("", -1, Err(Code::InvalidArgument)),
        (" ", 0, Err(Code::InvalidArgument)),
    ] {
        let version_tag = Some(tag.to_owned());
        let request = pb::CreateProcessInstanceRequest {
            version,
            version_tag,
            ..crate::fixture::creation("p", "{}")
        };
        let created = client.create_process_instance(request.clone()).await;
        let started = created.map(|it| it.get_ref().version).map_err(|it| it.code());
        assert_eq!(started, expected, "{tag} {version}");
        let request = Some(request);
        let awaited = pb::CreateProcessInstanceWithResultRequest { request, ..Default::default() };
        let ended = client.create_process_instance_with_result(awaited).await;
        let ended = ended.map(|it| it.get_ref().version).map_err(|it| it.code());
        assert_eq!(ended, expected, "{tag} {version}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lease_token_also_has_the_name_of_the_pre_releases() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    deploy(to, &task_process("p", "t")).await;
    for with_lease in [false, true] {
        post(to, "/v2/process-instances", json!({"processDefinitionId": "p"})).await;
        let poll = json!({"type": "t", "timeout": 600_000, "maxJobsToActivate": 1, "withLease": with_lease});
        let job = post(to, "/v2/jobs/activation", poll).await.json()["jobs"][0].take();
        assert_eq!(job.get("leaseToken"), Some(&job["jobLeaseToken"]), "{job}");
        assert_eq!(job["leaseToken"].is_string(), with_lease);
        let path = format!("/v2/jobs/{}/completion", job["jobKey"].as_str().expect("a key"));
        assert_eq!(post(to, &path, json!({"leaseToken": job["leaseToken"]})).await.status, 204);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_accept_constants_in_any_case() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    let grant = json!({
        "ownerId": "app", "ownerType": "client", "resourceType": "Resource", "resourceId": "*",
        "permissionTypes": ["create"],
    });
    assert_eq!(post(to, "/v2/authorizations", grant).await.status, 201);
    let found = post(to, "/v2/authorizations/search", json!({"filter": {"resourceIds": ["*"]}}));
    assert_eq!(found.await.json()["items"][0]["permissionTypes"], json!(["CREATE"]));
    let listener = json!({"id": "l", "type": "t", "eventTypes": ["CREATING"]});
    let created = post(to, "/v2/global-task-listeners", listener).await.json();
    assert_eq!(created["eventTypes"], json!(["creating"]), "{created}");
    let poll = json!({
        "type": "t", "timeout": 1, "maxJobsToActivate": 1, "requestTimeout": -1,
        "tenantFilter": "provided",
    });
    assert_eq!(post(to, "/v2/jobs/activation", poll).await.status, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_variables_are_found_by_their_metadata() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    for (name, metadata) in
        [("a", json!({"rank": 1})), ("b", json!({"rank": "x"})), ("c", json!({}))]
    {
        let variable = json!({"name": name, "value": 1, "kind": "json", "metadata": metadata});
        assert_eq!(post(to, "/v2/cluster-variables/global", variable).await.status, 200);
    }
    for (filter, names) in [
        (json!({"$gte": 0.5}), "a"),
        (json!({"$in": [1, "x"]}), "ab"),
        (json!({"$like": "x*"}), "b"),
        (json!({"$neq": 1}), "bc"),
        (json!({"$exists": false}), "c"),
    ] {
        let search = json!({"filter": {"metadata": {"rank": filter}}, "sort": [{"field": "name"}]});
        let found = post(to, "/v2/cluster-variables/search", search).await.json();
        let found = found["items"].as_array().expect("items").iter();
        assert_eq!(
            found.filter_map(|it| it["name"].as_str()).collect::<String>(),
            names,
            "{filter}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sdks_get_no_member_that_their_release_has_dropped() {
    let fixture = embedded(|_| {}).await;
    let to = fixture.rest;
    let waiting = r#"<startEvent id="s"><messageEventDefinition messageRef="m"/></startEvent>"#;
    deploy(to, &process_with("w", waiting, r#"<message id="m" name="m"/>"#)).await;
    deploy(to, &task_process("p", "t")).await;
    let script =
        upload("/v2/deployments", "resources", "a.rpa", r#"{"id":"a"}"#).send(to).await.json();
    let script = script["deployments"][0]["resource"]["resourceKey"].as_str().expect("a key");
    for (agent, expected) in [
        (
            "curl/8.5.0",
            "key leaseToken jobLeaseToken isTruncated extensionProperties documentType deploymentKey",
        ),
        ("camunda-client-java/8.9.0", "jobLeaseToken extensionProperties"),
        ("camunda-orchestration-sdk-rust/10.0.0", "jobLeaseToken"),
        ("OpenAPI-Generator/1.0.0/go", ""),
    ] {
        let send =
            async |request: Request| request.header("User-Agent", agent).send(to).await.json();
        let ask = async |path: &str, body: Value| {
            send(Request::new("POST", path).json(&body.to_string())).await
        };
        ask("/v2/process-instances", json!({"processDefinitionId": "p", "variables": {"a": 1}}))
            .await;
        let poll = json!({"type": "t", "timeout": 600_000, "maxJobsToActivate": 1});
        let job = ask("/v2/jobs/activation", poll).await["jobs"][0].take();
        let variables = ask("/v2/variables/search", json!({})).await;
        let key = variables["items"][0]["variableKey"].as_str().expect("a variable");
        let variable = send(Request::new("GET", &format!("/v2/variables/{key}"))).await;
        let subscription =
            ask("/v2/message-subscriptions/search", json!({})).await["items"][0].take();
        let document = send(upload("/v2/documents", "file", "a", "x")).await;
        let resource = send(Request::new("GET", &format!("/v2/resources/{script}"))).await;
        for current in [
            &job["jobKey"],
            &variable["value"],
            &subscription["messageName"],
            &document["documentId"],
            &resource["resourceId"],
        ] {
            assert!(current.is_string(), "{agent}");
        }
        let members = [
            (&job, "key"),
            (&job, "leaseToken"),
            (&job, "jobLeaseToken"),
            (&variable, "isTruncated"),
            (&subscription, "extensionProperties"),
            (&document, "documentType"),
            (&resource, "deploymentKey"),
        ];
        let present = members.iter().filter_map(|(object, name)| object.get(name).map(|_| *name));
        assert_eq!(present.collect::<Vec<_>>().join(" "), expected, "{agent}");
    }
}
