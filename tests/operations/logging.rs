//! The process log of the binary: `RUST_LOG`, runtime levels, JSON and the rate limit.

use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::web;
use serde_json::{Value, json};
use tonic::transport::Channel;

use crate::process::{Process, Running, logged_url, on_loopback};
use crate::requests::{request, response, success};

fn gateway(environment: &[(&str, &str)]) -> Running {
    Running::start(on_loopback().envs(environment.iter().copied()))
}

#[tokio::test]
async fn rust_log_filters_by_module_and_regex_and_levels_change_at_runtime() {
    let filter = r"beegate::bootstrap=info/^event=(started|log_level_set logger=.beegate\.a)";
    let gateway = gateway(&[("RUST_LOG", filter), ("ZEEBE_LOG_LEVEL", "debug")]);
    let started = gateway.err.find("");
    assert!(started.contains(" INFO  beegate::bootstrap") && started.contains("] event=started "));
    let build = env!("VERSION_TEXT").replace(" (", "+").replace(')', "");
    assert!(started.contains(&format!(" version={build} cluster=")), "{started}");
    let loggers = format!("{}/actuator/loggers", logged_url(&started, "admin"));
    // The first change is logged below its module's level, the third does not match the regex.
    for name in ["beegate.api.grpc", "beegate.admin", "beegate::request_log", "beegate.api.http"] {
        let change =
            request(&loggers, &format!("POST /{name}"), json!({"configuredLevel": "INFO"}));
        assert_eq!(response(change).await.0, 204);
    }
    assert!(gateway.err.find("").contains("logger=\"beegate.admin\""));
    assert!(gateway.err.find("").contains("logger=\"beegate.api.http\""));
    let listed = &success(web::client().get(loggers)).await["loggers"];
    let info = json!({ "configuredLevel": "INFO", "effectiveLevel": "INFO" });
    assert_eq!(listed["beegate::request_log"], info);
    assert_eq!(listed["beegate::net"], json!({ "effectiveLevel": "ERROR" }));
}

#[tokio::test]
async fn grpc_calls_on_the_rest_port_are_logged_at_most_once_a_second() {
    const CALLS: u64 = 20;
    let gateway = Process::embedded("").await;
    let channel = Channel::from_shared(gateway.rest.clone()).unwrap().connect_lazy();
    let mut client = GatewayClient::new(channel);
    // Other refused requests are not such calls, so the first line suppresses nothing.
    assert_eq!(web::get(format!("{}/nothing", gateway.rest)).await.unwrap().status(), 404);
    let began = Instant::now();
    let refused = client.topology(pb::TopologyRequest {}).await.unwrap_err();
    assert!(refused.message().contains("404"), "{refused}");
    let first = gateway.logged("event=grpc_on_rest_port peer=127.0.0.1:").await;
    let (_, port) = gateway.grpc.rsplit_once(':').unwrap();
    assert!(
        first.contains(" WARN ") && first.contains(&format!(" grpc_port={port} suppressed=0")),
        "{first}"
    );

    for _ in 0..CALLS - 1 {
        client.topology(pb::TopologyRequest {}).await.unwrap_err();
    }
    // The last call is logged, with the count of those that were not.
    tokio::time::sleep(Duration::from_millis(1_100)).await;
    client.topology(pb::TopologyRequest {}).await.unwrap_err();
    let mut accounted = 0;
    let mut lines = 0;
    while accounted < CALLS {
        let line = gateway.logged("event=grpc_on_rest_port").await;
        accounted += 1 + line.rsplit_once("suppressed=").unwrap().1.parse::<u64>().unwrap();
        lines += 1;
    }
    assert_eq!(accounted, CALLS);
    assert!(lines <= began.elapsed().as_secs(), "{lines} lines in {:?}", began.elapsed());
}

#[tokio::test]
async fn json_lines_account_for_every_suppressed_warning() {
    const REQUESTS: u64 = 30;
    let gateway = gateway(&[
        ("RUST_LOG", "info/("),
        ("ZEEBE_LOG_APPENDER", "Stackdriver"),
        ("BEEGATE_LOG_ERRORS_PER_SECOND", "1"),
        ("BEEGATE_ADMIN_TOKEN", "0123456789abcdef"),
    ]);
    let parse = |line: String| serde_json::from_str::<Value>(&line).expect("a line of JSON");
    assert_eq!(parse(gateway.err.find(""))["event"], "rust_log_ignored");
    let started = parse(gateway.err.find("event=started "));
    assert!(started["took_ms"].is_u64(), "{started}");
    let url = format!("http://{}/gateway", started["admin"].as_str().expect("an address"));
    let client = web::client();
    for _ in 0..REQUESTS {
        let response = client.get(&url).bearer_auth("wrong").send().await.expect("responds");
        assert_eq!(response.status(), 401);
    }
    let mut written = 0;
    let mut suppressed = 0;
    while written + suppressed < REQUESTS {
        let line = parse(gateway.err.find(""));
        let message = line["message"].as_str().expect("a message");
        if line["event"] == "admin_token_refused" {
            assert_eq!(line["severity"], "WARNING");
            assert!(message.starts_with("event=admin_token_refused peer=127.0.0.1:"), "{line}");
            written += 1;
            suppressed += line["suppressed"].as_u64().unwrap_or(0);
        } else if message.contains("event=log_lines_suppressed ") && message.contains("access.rs") {
            assert_eq!(line["event"], "log_lines_suppressed");
            let count = message.split(' ').find_map(|part| part.strip_prefix("count="));
            assert_eq!(count, Some(&*line["count"].to_string()));
            suppressed += line["count"].as_u64().expect("a number");
        }
    }
    assert!(written + suppressed == REQUESTS && suppressed > 0, "{written} + {suppressed}");
}

#[tokio::test]
async fn the_fields_of_a_changed_rule_are_json_members() {
    let gateway = gateway(&[("ZEEBE_LOG_APPENDER", "Stackdriver")]);
    let admin = logged_url(&gateway.err.find("event=started "), "admin");
    assert_eq!(response(request(&admin, "POST /job-types/a%20b/pause", json!({}))).await.0, 200);
    let line = gateway.err.find(r#"event=job_rule_started rule=pause job_type=\"a b\""#);
    let line: Value = serde_json::from_str(&line).expect("a line of JSON");
    assert_eq!([&line["rule"], &line["job_type"]], ["pause", "a b"]);
}
