//! The attempts of one instance: in a fleet, in `describe`, and in the logs and metrics.

use beegate_api::grpc::proto as pb;
use harness::process::{Broker, Process, address, beegate, run, stream};
use harness::{Retry, models, soon};
use serde_json::{Value, json};

use super::fleet::{SECRET, fleet, member, sees};
use super::support::{admin, change, post, registered, until};
use crate::dev_process::assert_has;
use crate::requests::{request, response};

const LONG: u64 = 600_000;

/// Deploys a process with a job of the type `pay`, and returns the key of its only instance.
async fn start(gateway: &Process) -> String {
    gateway.deploy_model("order", models::one_task("order", "pay")).await;
    let creation = json!({"processDefinitionId": "order", "variables": {"card": "4242-4242"}});
    let mut retry = Retry::default();
    loop {
        match post(gateway, "process-instances", creation.clone()).await {
            (200, created) => return text(&created["processInstanceKey"]),
            (_, error) => retry.pause(&error.to_string()).await,
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Activates the job, and returns its key.
async fn take(gateway: &Process, worker: &str, timeout: u64) -> String {
    let poll = json!({"type": "pay", "worker": worker, "timeout": timeout,
        "maxJobsToActivate": 1, "requestTimeout": 60_000});
    let (_, body) = post(gateway, "jobs/activation", poll).await;
    assert!(body["jobs"][0].is_object(), "{body}");
    text(&body["jobs"][0]["jobKey"])
}

async fn fail(gateway: &Process, job: &str) {
    let failure = json!({"retries": 2, "errorMessage": "card declined"});
    assert_eq!(post(gateway, &format!("jobs/{job}/failure"), failure).await.0, 204);
}

async fn complete(gateway: &Process, job: &str) {
    assert_eq!(post(gateway, &format!("jobs/{job}/completion"), json!({})).await.0, 204);
}

/// Waits until the admin port lists these workers and outcomes, and returns its response.
async fn listed(gateway: &Process, instance: &str, expected: &[&str]) -> Value {
    until(gateway, &format!("/attempts/{instance}"), |body| {
        let items = body["items"].as_array().expect("items").iter();
        items
            .map(|it| text(&it["worker"]) + " " + &text(&it["outcome"]))
            .eq(expected.iter().copied())
    })
    .await
}

/// The output of a command that succeeds, on one line.
fn command(gateway: &Process, line: &str) -> String {
    let addresses = ["--address", address(&gateway.grpc), "--rest-address", &gateway.rest];
    let (code, out, errors) =
        run(beegate().args(line.split(' ')).args(addresses).args(["--timeout", "60s"]));
    assert_eq!(code, 0, "{errors}");
    Vec::from_iter(out.split_whitespace()).join(" ")
}

fn describe(gateway: &Process, instance: &str) -> String {
    command(gateway, &format!("instances describe {instance}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fleet_lists_each_attempt_and_says_what_may_be_missing() {
    let broker = Broker::start();
    let mut gateways = fleet(&broker, 2, SECRET).await;
    let instance = start(&gateways[0]).await;
    let job = take(&gateways[0], "alpha", LONG).await;
    fail(&gateways[1], &job).await;
    take(&gateways[1], "bravo", 1_000).await;
    take(&gateways[0], "charlie", LONG).await;
    let running = ["alpha failed", "bravo timed_out", "charlie running"];
    let body = listed(&gateways[1], &instance, &running).await;
    let [failed, timed_out, running] = [0, 1, 2].map(|index| &body["items"][index]);
    assert_eq!([&failed["jobKey"], &failed["type"]], [job.as_str(), "pay"]);
    assert!(text(&body["completeSince"]) <= text(&failed["startTime"]), "{body}");
    assert!(running["endTime"].is_null() && failed["note"].is_null(), "{body}");
    assert_has(&text(&timed_out["note"]), "may have passed Camunda's gateway");
    assert_eq!(body["missingGateways"], json!([]));
    assert!(["4242-4242", "declined"].iter().all(|it| !body.to_string().contains(it)), "{body}");

    // Without a REST API, nothing can decide who may read the instance.
    let line = format!("GET /v2/process-instances/{instance}/attempts");
    assert_eq!(response(request(&gateways[0].rest, &line, Value::Null)).await.0, 403);
    for path in ["order-1", "1?physical_tenant=none", "1?scope=local"] {
        assert_eq!(admin(&gateways[0], &format!("GET /attempts/{path}"), Value::Null).await.0, 400);
    }

    complete(&gateways[1], &job).await;
    let ended = ["alpha failed", "bravo timed_out", "charlie completed"];
    let body = listed(&gateways[0], &instance, &ended).await;
    assert_eq!(
        [0, 1, 2].map(|index| body["items"][index]["uncertain"] == true),
        [false, false, true]
    );
    assert_has(&text(&body["items"][2]["note"]), "may be from a worker that had timed out");
    gateways[0].metrics().show(r#"beegate_job_working_seconds_count{type="pay"} 1"#).await;
    let rest = ["alpha failed", "charlie completed"];
    gateways[1].freeze().await;
    let frozen = listed(&gateways[0], &instance, &rest).await;
    assert_eq!(frozen["missingGateways"][0]["memberId"], "g1");
    assert!(!frozen.to_string().contains("127.0.0.1"), "{frozen}");

    gateways[1].signal("CONT");
    sees(&gateways[0], 2).await;
    gateways[1].signal("TERM");
    gateways[1].ended().await;
    sees(&gateways[0], 1).await;
    let alone = listed(&gateways[0], &instance, &rest).await;
    assert!(text(&alone["completeSince"]) > text(&running["startTime"]), "{alone}");

    gateways[1] = member(&broker, "g1", SECRET).await;
    sees(&gateways[1], 2).await;
    let restarted = listed(&gateways[1], &instance, &rest).await;
    assert!(text(&restarted["completeSince"]) > text(&running["startTime"]), "{restarted}");
}

#[tokio::test(flavor = "multi_thread")]
async fn describe_the_logs_and_the_metrics_show_the_attempts() {
    let gateway = Process::embedded("[slow_log]\nthreshold = '0s'\nkeep = 1000\n").await;
    let instance = start(&gateway).await;
    let job = take(&gateway, "alpha", LONG).await;
    fail(&gateway, &job).await;
    take(&gateway, "bravo", 500).await;
    listed(&gateway, &instance, &["alpha failed", "bravo timed_out"]).await;
    // A broker accepts a result after the timeout.
    complete(&gateway, &job).await;
    let body = listed(&gateway, &instance, &["alpha failed", "bravo completed"]).await;
    assert!(body["items"][1]["durationMs"].as_i64() >= Some(500), "{body}");
    assert_eq!(body["notice"], Value::Null, "there is no other gateway");

    let line = format!("POST /page/instances/{instance}/nodes");
    let tree = response(request(&gateway.rest, &line, json!({"selected": []}))).await.1;
    let task = &tree["items"][2];
    let date =
        |name| text(&task[name]).parse::<jiff::Timestamp>().expect("a date").as_millisecond();
    let number = |value: &Value| value.as_i64().expect("a number");
    let worked = number(&body["items"][0]["durationMs"]) + number(&body["items"][1]["durationMs"]);
    assert_eq!(task["times"]["workingMs"], worked);
    assert_eq!(task["times"]["waitingMs"], (date("endDate") - date("startDate") - worked).max(0));

    let described = describe(&gateway, &instance);
    for part in ["task waited worked attempts", "alpha: failed, ", "bravo: completed, "] {
        assert_has(&described, part);
    }
    assert!(!described.contains("missing") && !described.contains("at least"), "{described}");

    gateway.metrics().show(r#"beegate_job_working_seconds_count{type="pay"} 2"#).await;
    let slow = gateway.admin_json("/requests/slow").await;
    let entries = slow["recent"].as_array().expect("entries").iter();
    let results = entries.filter(|entry| entry["key"] == job.as_str());
    let names = results.map(|entry| json!([entry["process_instance_key"], entry["job_type"]]));
    assert_eq!(Vec::from_iter(names), vec![json!([instance, "pay"]); 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_ends_its_own_attempt_although_the_job_is_pushed_again_at_once() {
    let gateway = Process::embedded("").await;
    let jobs = gateway.client().await.stream_activated_jobs(stream("pay", "w")).await;
    let mut jobs = jobs.expect("opens").into_inner();
    registered(&gateway).await;
    let instance = start(&gateway).await;
    let mut next = async || soon(jobs.message()).await.expect("streams").expect("a job").key;
    for _ in 0..3 {
        fail(&gateway, &next().await.to_string()).await;
    }
    let job = next().await.to_string();
    listed(&gateway, &instance, &["w failed", "w failed", "w failed", "w running"]).await;
    complete(&gateway, &job).await;
    listed(&gateway, &instance, &["w failed", "w failed", "w failed", "w completed"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn discarded_attempts_make_the_times_bounds() {
    let gateway = Process::embedded("[workers]\nattempts = 1\n").await;
    let instance = start(&gateway).await;
    for worker in ["alpha", "bravo"] {
        fail(&gateway, &take(&gateway, worker, LONG).await).await;
    }
    listed(&gateway, &instance, &["bravo failed"]).await;
    let described = describe(&gateway, &instance);
    for part in ["at most", "at least", "Attempts that began before"] {
        assert_has(&described, part);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_ends_with_its_cancelled_instance() {
    let gateway = Process::embedded("").await;
    let instance = start(&gateway).await;
    assert_has(&describe(&gateway, &instance), "0ms none recorded");
    let job = take(&gateway, "alpha", LONG).await;
    post(&gateway, &format!("process-instances/{instance}/cancellation"), json!({})).await;
    let described = describe(&gateway, &instance);
    for part in ["alpha: no result, ", "(its element ended without a result"] {
        assert_has(&described, part);
    }
    let in_json = describe(&gateway, &format!("{instance} --json"));
    for part in [r#""no_result""#, r#""brokerDeadline": null"#, "its element ended without"] {
        assert_has(&in_json, part);
    }
    assert_eq!(post(&gateway, &format!("jobs/{job}/completion"), json!({})).await.0, 404);
    let body = listed(&gateway, &instance, &["alpha failed"]).await;
    assert_has(&text(&body["items"][0]["note"]), "no longer existed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_another_gateway_may_have_has_worked_for_an_unknown_time() {
    let vendors = Process::embedded("").await;
    let reads = format!("rest.reads_from={}", vendors.rest);
    let gateway = Process::start(&[&reads, "authentication.mode=none"]).await;
    let instance = start(&vendors).await;
    take(&vendors, "alpha", LONG).await;
    let described = describe(&gateway, &instance);
    for part in ["at most", "unknown none recorded", "such as Camunda's"] {
        assert_has(&described, part);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_worker_is_credited_with_the_result_of_a_command_or_of_the_page() {
    let gateway = Process::embedded("").await;
    for action in ["--complete {}", "--fail stuck", "--throw STUCK", "page"] {
        let instance = start(&gateway).await;
        let job = take(&gateway, "stuck", LONG).await;
        if action == "page" {
            let call =
                request(&gateway.rest, &format!("POST /v2/jobs/{job}/completion"), json!({}));
            assert_eq!(response(call.header("x-beegate-tool", "page")).await.0, 204);
        } else {
            command(&gateway, &format!("jobs --key {job} {action}"));
        }
        listed(&gateway, &instance, &["stuck ended_by_operator"]).await;
        assert_has(&describe(&gateway, &instance), "stuck: ended by operator, ");
    }
    let instance = start(&gateway).await;
    command(&gateway, "jobs pay --complete {}");
    listed(&gateway, &instance, &["beegate jobs completed"]).await;
    gateway.metrics().show(r#"beegate_job_working_seconds_count{type="pay"} 1"#).await;

    // No worker has ever had this one.
    let filter = json!({"filter": {"processInstanceKey": start(&gateway).await}});
    complete(&gateway, &text(&post(&gateway, "jobs/search", filter).await.1["items"][0]["jobKey"]))
        .await;
    let body = gateway.admin_json("/workers").await;
    let workers = body["job_types"][0]["workers"].as_array().expect("workers").iter();
    let counts = workers.map(|it| {
        let jobs = &it["jobs"];
        json!([
            it["name"],
            jobs["activated"],
            jobs["completed"],
            jobs["failed"],
            jobs["errors_thrown"]
        ])
    });
    assert_eq!(
        json!(Vec::from_iter(counts)),
        json!([["beegate jobs", 1, 1, 0, 0], ["stuck", 4, 0, 0, 0]])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_result_at_another_gateway_is_doubted_wherever_it_counts() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let instance = start(&gateways[0]).await;
    let job = take(&gateways[0], "slow", 1_000).await;
    take(&gateways[1], "second", LONG).await;
    listed(&gateways[0], &instance, &["slow timed_out", "second running"]).await;
    until(&gateways[0], "/workers", |it| it["job_types"][0]["jobs"]["timed_out"] == 1).await;
    complete(&gateways[0], &job).await;
    let body = listed(&gateways[0], &instance, &["slow timed_out", "second completed"]).await;
    assert_eq!(body["items"][1]["uncertain"], true);
    let timed =
        gateways[1].metrics().value(r#"beegate_job_working_seconds_count{type="pay"}"#).await;
    assert_eq!(timed, None);
    let (_, _, warnings) =
        run(beegate().args(["workers", "--address", address(&gateways[0].admin)]));
    assert_has(&warnings, "1 result of pay may be from another worker");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_result_is_a_timeout_with_its_cause_wherever_it_is_sent() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let instance = start(&gateways[0]).await;
    let mut client = gateways[1].client().await;
    for _ in 0..2 {
        let job_key = take(&gateways[0], "reporter", 3_000).await.parse().expect("a key");
        let variables = json!({"report": "x".repeat(3_000_000)}).to_string();
        let completion = pb::CompleteJobRequest { job_key, variables, ..Default::default() };
        client.complete_job(completion).await.expect_err("too large");
    }
    let body =
        until(&gateways[1], "/problems", |it| it.to_string().contains("timed out 2 times")).await;
    assert_has(&body.to_string(), "as too large.");
    listed(&gateways[1], &instance, &["reporter timed_out"; 2]).await;

    change(&gateways[0], "PUT", "pay/limit", json!({"timeouts": 2})).await;
    let poll =
        json!({"type": "pay", "timeout": LONG, "maxJobsToActivate": 1, "requestTimeout": 1_000});
    assert_eq!(post(&gateways[0], "jobs/activation", poll).await.1["jobs"], json!([]));
    gateways[0].logged("event=job_timeout_limit_reached").await;
}
