//! The REST frontend in front of the embedded broker, over its real protocol.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use beegate::api::http;
use beegate::broker;
use beegate::config::Config;
use beegate::model::ClusterView;
use harness::TEST_TIMEOUT;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use crate::http::{Request, Response};
use crate::rest::{config, gateway};

pub use harness::views::one_broker as view;

fn serve<F: Future<Output = ()>>(
    config: &Config,
    view: ClusterView,
    test: impl FnOnce(SocketAddr, beegate::actors::Gateway) -> F,
) {
    actix_rt::System::new().block_on(async {
        let (gateway, shutdown) = gateway(config, view);
        let listening = http::serve(config, gateway.clone()).expect("listens");
        let (address, handle) = (listening.addresses[0], listening.server.handle());
        actix_rt::spawn(listening.server);
        test(address, gateway.clone()).await;
        handle.stop(false).await;
        shutdown.stop(Duration::ZERO).await;
    });
}

async fn post(to: SocketAddr, path: &str, body: &str) -> Response {
    Request::new("POST", path).json(body).send(to).await
}

const PROCESS: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <process id="quick" isExecutable="true">
    <startEvent id="start"/>
    <sequenceFlow id="f" sourceRef="start" targetRef="end"/>
    <endEvent id="end"/>
  </process>
  <process id="waits" isExecutable="true">
    <startEvent id="start2"/>
    <sequenceFlow id="f1" sourceRef="start2" targetRef="task"/>
    <serviceTask id="task"><extensionElements>
      <zeebe:taskDefinition type="work"/></extensionElements></serviceTask>
    <sequenceFlow id="f2" sourceRef="task" targetRef="end2"/>
    <endEvent id="end2"/>
  </process>
</definitions>"#;

async fn deploy(to: SocketAddr) -> Response {
    deploy_for(to, "<default>").await
}

async fn deploy_for(to: SocketAddr, tenant: &str) -> Response {
    let body = format!(
        "--b\r\nContent-Disposition: form-data; name=\"tenantId\"\r\n\r\n{tenant}\r\n\
         --b\r\nContent-Disposition: form-data; name=\"resources\"; filename=\"p.bpmn\"\r\n\
         Content-Type: application/octet-stream\r\n\r\n{PROCESS}\r\n--b--\r\n"
    );
    let mut request = Request::new("POST", "/v2/deployments")
        .header("Content-Type", "multipart/form-data; boundary=b");
    request.body = Some(body.into_bytes());
    request.send(to).await
}

#[test]
fn instances_are_created_awaited_changed_and_cancelled() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    let view = view(config.broker.partitions, &broker.command_address().to_string());
    serve(&config, view, |to, _| async move {
        let deployed = deploy(to).await;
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
        let key = created["processInstanceKey"].as_i64().expect("a key");
        let mut strings = Request::new("POST", "/v2/process-instances");
        strings.body = Some(br#"{"processDefinitionId":"waits"}"#.to_vec());
        let vendor = "application/vnd.camunda.api.keys.string+json";
        let created = strings.header("Content-Type", vendor).send(to).await;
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
    });
    broker.stop();
}

#[test]
fn a_command_too_large_for_the_broker_is_refused_by_name() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    let view = view(config.broker.partitions, &broker.command_address().to_string());
    let (head, tail) = (r#"{"processDefinitionId":"quick","variables":{"x":""#, r#""}}"#);
    // Fits the gateway's limit, but not the broker's once the rest of the command is added.
    let capacity = config.rest.max_body_size - head.len() - tail.len();
    let body = &[head, &"x".repeat(capacity), tail].concat();
    let mut exactly = config.clone();
    exactly.compatibility.exact = true;
    for (config, status, title) in
        [(config, 413, "MESSAGE_TOO_LARGE"), (exactly, 500, "MALFORMED_REQUEST")]
    {
        serve(&config, view.clone(), |to, _| async move {
            let refused = post(to, "/v2/process-instances", body).await;
            assert_eq!((refused.status, &refused.json()["title"]), (status, &title.into()));
            let detail = refused.json()["detail"].to_string();
            assert!(detail.contains("above configured maxMessageSize"), "{detail}");
            assert_eq!(detail.contains("MALFORMED_REQUEST"), status == 500, "{detail}");
        });
    }
    broker.stop();
}

#[test]
fn a_search_reflects_the_commands_before_it() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    config.use_embedded_broker(broker.reads().expect("searches"));
    let view = view(config.broker.partitions, &broker.command_address().to_string());
    serve(&config, view, |to, _| async move {
        let deployed = deploy(to).await.json();
        let definition = &deployed["deployments"][1]["processDefinition"]["processDefinitionKey"];
        let definition = definition.as_i64().expect("a key");
        let xml = Request::new("GET", &format!("/v2/process-definitions/{definition}/xml"));
        let xml = xml.send(to).await;
        assert_eq!((xml.status, xml.header("content-type")), (200, Some("text/xml")), "{xml:?}");
        let body = format!(r#"{{"processDefinitionKey":{definition}}}"#);
        let created = post(to, "/v2/process-instances", &body).await.json();
        let key = created["processInstanceKey"].as_i64().expect("a key").to_string();
        let found =
            post(to, "/v2/process-instances/search", r#"{"page":{"limit":1}}"#).await.json();
        assert_eq!(found["items"][0]["processInstanceKey"], key.as_str(), "{found}");
        assert_eq!(found["page"]["totalItems"], 1, "{found}");
        let path = format!("/v2/process-instances/{key}/cancellation");
        assert_eq!(Request::new("POST", &path).send(to).await.status, 204);
        let ended = Request::new("GET", &format!("/v2/process-instances/{key}")).send(to).await;
        assert_eq!(ended.json()["state"], "TERMINATED", "{ended:?}");
    });
    broker.stop();
}

#[test]
fn without_authentication_every_caller_may_use_all_tenants() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    config.multi_tenancy.enabled = true;
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    config.use_embedded_broker(broker.reads().expect("searches"));
    let view = view(config.broker.partitions, &broker.command_address().to_string());
    serve(&config, view, |to, _| async move {
        let deployed = deploy_for(to, "a").await.json();
        let definition = &deployed["deployments"][1]["processDefinition"];
        assert_eq!(definition["tenantId"], "a", "{deployed}");
        let definition = definition["processDefinitionKey"].as_i64().expect("a key");
        let create = |tenant: &str| {
            let body = format!(r#"{{"processDefinitionKey":{definition},"tenantId":"{tenant}"}}"#);
            async move { post(to, "/v2/process-instances", &body).await }
        };
        assert_eq!(create("b").await.status, 404);
        let key = create("a").await.json()["processInstanceKey"].as_i64().expect("a key");
        let found = post(to, "/v2/process-instances/search", r#"{"filter":{"tenantId":"a"}}"#);
        assert_eq!(found.await.json()["items"][0]["processInstanceKey"], key.to_string());
        let path = format!("/v2/process-instances/{key}/cancellation");
        assert_eq!(Request::new("POST", &path).send(to).await.status, 204);
        let unnamed = post(to, "/v2/messages/publication", r#"{"name":"m","correlationKey":"k"}"#);
        assert!(unnamed.await.body.contains("no tenant identifier was provided"));
    });
    broker.stop();
}

#[test]
fn cluster_variables_keep_their_metadata_and_expressions_see_those_of_their_tenant() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    config.multi_tenancy.enabled = true;
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    config.use_embedded_broker(broker.reads().expect("searches"));
    let mut view = view(config.broker.partitions, &broker.command_address().to_string());
    view.brokers[0].version = "8.10.0".to_owned();
    serve(&config, view, |to, _| async move {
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
    });
    broker.stop();
}

#[test]
fn messages_are_published_once_and_correlated() {
    let mut config = config();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
    let view = view(config.broker.partitions, &broker.command_address().to_string());
    serve(&config, view, |to, _| async move {
        let body = r#"{"name":"m","correlationKey":"k","messageId":"1","timeToLive":60000}"#;
        let first = post(to, "/v2/messages/publication", body).await;
        assert_eq!(first.status, 200, "{first:?}");
        assert!(first.json()["messageKey"].as_i64() > Some(1 << 51));
        assert_eq!(first.json()["tenantId"], "<default>");
        let second = post(to, "/v2/messages/publication", body).await;
        assert_eq!((second.status, &second.json()["title"]), (409, &"ALREADY_EXISTS".into()));
    });
    broker.stop();
}

/// The JVM gateway sets the clock of only one partition.
#[test]
fn clocks_are_set_on_every_partition() {
    for exact in [false, true] {
        let mut config = config();
        config.compatibility.exact = exact;
        config.broker.command_port = harness::ports::next();
        config.broker.internal_port = harness::ports::next();
        let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
        let view = view(config.broker.partitions, &broker.command_address().to_string());
        serve(&config, view, |to, gateway| async move {
            let pin = Request::new("PUT", "/v2/clock").json(r#"{"timestamp":5000000000000}"#);
            assert_eq!(pin.send(to).await.status, 204);
            assert_eq!(Request::new("POST", "/v2/clock/reset").send(to).await.status, 204);
            let mut out = beegate::metrics::Exposition::default();
            gateway.metrics().expose(&mut out);
            let text = out.finish();
            let reached = (1..=3).filter(|partition| {
                let label = format!("partition=\"{partition}\"");
                text.lines().any(|line| {
                    line.starts_with("zeebe_gateway_total_requests_total{") && line.contains(&label)
                })
            });
            // In exact mode the two commands go to two partitions, by round robin.
            assert_eq!(reached.count(), if exact { 2 } else { 3 }, "{text}");
        });
        broker.stop();
    }
}

/// A client that closes its connection cancels its request: nothing waits for the timeout.
#[test]
fn a_client_disconnect_cancels_its_request() {
    let config = config();
    actix_rt::System::new().block_on(async {
        // A broker that accepts connections and never replies.
        let silent = TcpListener::bind(harness::ports::address()).await.expect("listens");
        let view = view(1, &silent.local_addr().expect("an address").to_string());
        let (gateway, shutdown) = gateway(&config, view);
        let listening = http::serve(&config, gateway.clone()).expect("listens");
        let (to, handle) = (listening.addresses[0], listening.server.handle());
        actix_rt::spawn(listening.server);
        let active = |wanted: i64| {
            let gateway = gateway.clone();
            async move {
                let path = r#"{method="POST",uri="/v2/process-instances"}"#;
                let line = format!("http_server_requests_active{path} {wanted}");
                let deadline = Instant::now() + Duration::from_secs(5);
                loop {
                    let mut out = beegate::metrics::Exposition::default();
                    gateway.metrics().expose(&mut out);
                    if out.finish().lines().any(|l| l == line) {
                        return true;
                    }
                    if Instant::now() > deadline {
                        return false;
                    }
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            }
        };
        let mut client = TcpStream::connect(to).await.expect("connects");
        let request =
            Request::new("POST", "/v2/process-instances").json(r#"{"processDefinitionId":"a"}"#);
        client.write_all(&request.bytes()).await.expect("writes");
        assert!(active(1).await, "the request did not arrive");
        drop(client);
        assert!(active(0).await, "the request still waits for a client that is gone");
        handle.stop(false).await;
        shutdown.stop(Duration::ZERO).await;
    });
}
