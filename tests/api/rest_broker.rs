//! The REST frontend in front of the embedded broker, over its real protocol.

use std::net::SocketAddr;
use std::time::Instant;

use beegate::config::{Config, ReadsApi};
use beegate_broker::BrokerHandle;
use beegate_model::ClusterView;
use harness::TEST_TIMEOUT;
use harness::broker::FakeBroker;
use harness::models::{end, flows, process_with, start, task};
use harness::views::one_broker;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::fixture::Fixture;
use crate::http::{FORM, Request, Response, form, key_of, post};
use crate::setup::{config, start_broker};

/// The view of a broker of 8.6.0 at the address of the embedded one.
fn view_of(broker: &BrokerHandle) -> ClusterView {
    one_broker(3, &broker.command_address().to_string())
}

/// Starts the embedded broker, and forwards searches to it.
fn broker_with_searches(config: &mut Config) -> (BrokerHandle, ReadsApi) {
    let broker = start_broker(config);
    config.multi_tenancy.open = config.multi_tenancy.enabled && !config.compatibility.exact;
    let api = ReadsApi::choose(config, Some(broker.reads().expect("searches")));
    (broker, api)
}

/// Deploys `quick`, which ends at once, and `waits`, which has a job.
async fn deploy(to: SocketAddr, tenant: &str) -> Response {
    let quick = [start("s"), end("e"), flows("s>e")].concat();
    let quick = format!(r#"<bpmn:process id="quick" isExecutable="true">{quick}</bpmn:process>"#);
    let waits = [start("start"), task("task", "work"), end("end"), flows("start>task>end")];
    let model = process_with("waits", &waits.concat(), &quick);
    let parts = form(&[("tenantId", "", tenant), ("resources", "p.bpmn", &model)]);
    Request::new("POST", "/v2/deployments").body(FORM, parts).send(to).await
}

#[tokio::test]
async fn instances_are_created_awaited_changed_and_cancelled() {
    let config = config();
    let broker = start_broker(&config);
    let fixture = Fixture::detached(config, view_of(&broker));
    let to = fixture.rest;
    let deployed = deploy(to, "<default>").await;
    assert_eq!(deployed.status, 200, "{deployed:?}");
    let deployments = deployed.json()["deployments"].clone();
    assert_eq!(deployments[0]["processDefinition"]["processDefinitionId"], "quick");
    assert_eq!(deployments[1]["processDefinition"]["resourceName"], "p.bpmn");

    // Deployments reach the other partitions after the response.
    let deadline = Instant::now() + TEST_TIMEOUT;
    for _ in 0..3 {
        let body = r#"{"processDefinitionId":"quick","awaitCompletion":true,
            "variables":{"a":[1,2.5,null,"ü😀"],"b":{"c":true}},"fetchVariables":["a"]}"#;
        let created = loop {
            let created = post(to, "/v2/process-instances", body).await;
            if created.status == 200 || Instant::now() > deadline {
                break created;
            }
        };
        assert_eq!(created.status, 200, "{created:?}");
        let expected = serde_json::json!({ "a": [1, 2.5, null, "ü😀"] });
        assert_eq!(created.json()["variables"], expected);
    }

    let created = post(to, "/v2/process-instances", r#"{"processDefinitionId":"waits"}"#).await;
    let created = created.json();
    assert_eq!(created["variables"], serde_json::json!({}));
    let key = key_of(&created["processInstanceKey"]);
    let vendor = "application/vnd.camunda.api.keys.string+json";
    let strings = Request::new("POST", "/v2/process-instances");
    let created = strings.body(vendor, r#"{"processDefinitionId":"waits"}"#).send(to).await;
    assert_eq!(created.header("content-type"), Some(vendor), "{created:?}");
    let text = created.json()["processInstanceKey"].as_str().map(str::to_owned);
    assert!(text.is_some_and(|text| text.parse::<i64>().is_ok()), "{created:?}");
    let mut set = Request::new("PUT", &format!("/v2/element-instances/{key}/variables"))
        .json(r#"{"variables":{"x":1}}"#);
    assert_eq!(set.send(to).await.status, 204);
    set.path = "/v2/element-instances/2251799814685247/variables".to_owned();
    assert_eq!(set.send(to).await.json()["title"], "NOT_FOUND");
    let cancel = format!("/v2/process-instances/{key}/cancellation");
    assert_eq!(Request::new("POST", &cancel).send(to).await.status, 204);
    let again = Request::new("POST", &cancel).send(to).await;
    assert_eq!(again.status, 404, "{again:?}");
    let detail = format!(
        "Command 'CANCEL' rejected with code 'NOT_FOUND': Expected to cancel a process \
         instance with key '{key}', but no such process was found"
    );
    assert_eq!(again.json()["detail"], detail.as_str());
}

#[tokio::test]
async fn a_command_too_large_for_the_broker_is_refused_by_name() {
    let config = config();
    let broker = start_broker(&config);
    let head = r#"{"processDefinitionId":"quick","variables":{"x":""#;
    let tail = r#""}}"#;
    // Fits the gateway's limit, but not the broker's once the rest of the command is added.
    let capacity = config.rest.max_body_size - head.len() - tail.len();
    let body = &[head, &"x".repeat(capacity), tail].concat();
    let mut exactly = config.clone();
    exactly.compatibility.exact = true;
    for (config, status, title) in
        [(config, 413, "MESSAGE_TOO_LARGE"), (exactly, 500, "MALFORMED_REQUEST")]
    {
        let fixture = Fixture::detached(config, view_of(&broker));
        let refused = post(fixture.rest, "/v2/process-instances", body).await;
        assert_eq!((refused.status, &refused.json()["title"]), (status, &title.into()));
        let detail = refused.json()["detail"].to_string();
        assert!(detail.contains("above configured maxMessageSize"), "{detail}");
        assert_eq!(detail.contains("MALFORMED_REQUEST"), status == 500, "{detail}");
    }
}

#[tokio::test]
async fn a_search_reflects_the_commands_before_it() {
    let mut config = config();
    let (broker, api) = broker_with_searches(&mut config);
    let fixture = Fixture::reading(config, api, view_of(&broker));
    let to = fixture.rest;
    let deployed = deploy(to, "<default>").await.json();
    let definition = &deployed["deployments"][1]["processDefinition"]["processDefinitionKey"];
    let definition = key_of(definition);
    let xml = Request::new("GET", &format!("/v2/process-definitions/{definition}/xml"));
    let xml = xml.send(to).await;
    assert_eq!((xml.status, xml.header("content-type")), (200, Some("text/xml")), "{xml:?}");
    let body = format!(r#"{{"processDefinitionKey":{definition}}}"#);
    let created = post(to, "/v2/process-instances", &body).await.json();
    let key = key_of(&created["processInstanceKey"]).to_string();
    let found = post(to, "/v2/process-instances/search", r#"{"page":{"limit":1}}"#).await.json();
    assert_eq!(found["items"][0]["processInstanceKey"], key.as_str(), "{found}");
    assert_eq!(found["page"]["totalItems"], 1, "{found}");
    let path = format!("/v2/process-instances/{key}/cancellation");
    assert_eq!(Request::new("POST", &path).send(to).await.status, 204);
    let ended = Request::new("GET", &format!("/v2/process-instances/{key}")).send(to).await;
    assert_eq!(ended.json()["state"], "TERMINATED", "{ended:?}");
}

#[tokio::test]
async fn without_authentication_every_caller_may_use_all_tenants() {
    let mut config = config();
    config.multi_tenancy.enabled = true;
    let (broker, api) = broker_with_searches(&mut config);
    let fixture = Fixture::reading(config, api, view_of(&broker));
    let to = fixture.rest;
    let deployed = deploy(to, "a").await.json();
    let definition = &deployed["deployments"][1]["processDefinition"];
    assert_eq!(definition["tenantId"], "a", "{deployed}");
    let definition = key_of(&definition["processDefinitionKey"]);
    let create = |tenant: &str| {
        let body = format!(r#"{{"processDefinitionKey":{definition},"tenantId":"{tenant}"}}"#);
        async move { post(to, "/v2/process-instances", &body).await }
    };
    assert_eq!(create("b").await.status, 404);
    let key = key_of(&create("a").await.json()["processInstanceKey"]);
    let found = post(to, "/v2/process-instances/search", r#"{"filter":{"tenantId":"a"}}"#);
    assert_eq!(found.await.json()["items"][0]["processInstanceKey"], key.to_string());
    let path = format!("/v2/process-instances/{key}/cancellation");
    assert_eq!(Request::new("POST", &path).send(to).await.status, 204);
    let unnamed = post(to, "/v2/messages/publication", r#"{"name":"m","correlationKey":"k"}"#);
    assert!(unnamed.await.body.contains("no tenant identifier was provided"));
}

#[tokio::test]
async fn cluster_variables_keep_their_metadata_and_expressions_see_those_of_their_tenant() {
    let mut config = config();
    config.multi_tenancy.enabled = true;
    let (broker, api) = broker_with_searches(&mut config);
    let mut view = view_of(&broker);
    view.brokers[0].version = "8.10.0".to_owned();
    let fixture = Fixture::reading(config, api, view);
    let to = fixture.rest;
    let path = "/v2/cluster-variables/tenants/a";
    let created = post(to, path, r#"{"name":"n","value":[1],"metadata":{"by":"me"}}"#).await;
    assert_eq!(created.json()["value"], "[1]", "{created:?}");
    let found = Request::new("GET", &format!("{path}/n")).send(to).await.json();
    assert_eq!((&found["kind"], &found["metadata"]["by"]), (&"JSON".into(), &"me".into()));
    let secret = post(to, path, r#"{"name":"s","value":"x","kind":"SECRET_REFERENCE"}"#).await;
    assert_eq!(secret.status, 200, "{secret:?}");
    let found = Request::new("GET", &format!("{path}/s")).send(to).await.json();
    assert_eq!(found["kind"], "SECRET_REFERENCE");
    let path = "/v2/cluster-variables/tenants/%3Cdefault%3E";
    assert_eq!(post(to, path, r#"{"name":"n","value":2}"#).await.status, 200);
    for (tenant, expected) in [(r#""a""#, "[1]"), (r#""b""#, "null"), ("null", "null")] {
        let body = format!(r#"{{"expression":"=camunda.vars.env.n","tenantId":{tenant}}}"#);
        let evaluated = post(to, "/v2/expression/evaluation", &body).await;
        assert_eq!(evaluated.status, 200, "{evaluated:?}");
        assert_eq!(evaluated.json()["result"].to_string(), expected);
    }
}

#[tokio::test]
async fn messages_are_published_once_and_correlated() {
    let config = config();
    let broker = start_broker(&config);
    let fixture = Fixture::detached(config, view_of(&broker));
    let to = fixture.rest;
    let body = r#"{"name":"m","correlationKey":"k","messageId":"1","timeToLive":60000}"#;
    let first = post(to, "/v2/messages/publication", body).await;
    assert_eq!(first.status, 200, "{first:?}");
    assert!(key_of(&first.json()["messageKey"]) > 1 << 51);
    assert_eq!(first.json()["tenantId"], "<default>");
    let second = post(to, "/v2/messages/publication", body).await;
    assert_eq!((second.status, &second.json()["title"]), (409, &"ALREADY_EXISTS".into()));
}

/// The JVM gateway sets the clock of only one partition.
#[tokio::test]
async fn clocks_are_set_on_every_partition() {
    for exact in [false, true] {
        let mut config = config();
        config.compatibility.exact = exact;
        let broker = start_broker(&config);
        let fixture = Fixture::detached(config, view_of(&broker));
        let to = fixture.rest;
        let pin = Request::new("PUT", "/v2/clock").json(r#"{"timestamp":5000000000000}"#);
        assert_eq!(pin.send(to).await.status, 204);
        assert_eq!(Request::new("POST", "/v2/clock/reset").send(to).await.status, 204);
        let text = fixture.metrics();
        let reached = (1..=3).filter(|partition| {
            let label = format!("partition=\"{partition}\"");
            text.lines().any(|line| {
                line.starts_with("zeebe_gateway_total_requests_total{") && line.contains(&label)
            })
        });
        // In exact mode the two commands go to two partitions, by round robin.
        assert_eq!(reached.count(), if exact { 2 } else { 3 }, "{text}");
    }
}

/// A client that closes its connection cancels its request: nothing waits for the timeout.
#[tokio::test]
async fn a_client_disconnect_cancels_its_request() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let mut config = config();
    config.cluster.request_timeout = 3 * TEST_TIMEOUT;
    let fixture = Fixture::detached(config, one_broker(1, &broker.address.to_string()));
    let series = r#"http_server_requests_active{method="POST",uri="/v2/process-instances"}"#;
    let mut client = TcpStream::connect(fixture.rest).await.expect("connects");
    let request =
        Request::new("POST", "/v2/process-instances").json(r#"{"processDefinitionId":"a"}"#);
    client.write_all(&request.bytes()).await.expect("writes");
    let _held = harness::soon(arrived.recv()).await.expect("the command arrives");
    assert_eq!(fixture.metric(series), Some(1));
    drop(client);
    harness::eventually("the request ends", || fixture.metric(series) == Some(0)).await;
}
