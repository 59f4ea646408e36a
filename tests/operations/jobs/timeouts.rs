//! A job that times out again and again, and a pause that a worker bypasses.

use beegate_api::grpc::proto as pb;
use beegate_request_log::iso_time;
use beegate_runtime::clock::wall;
use harness::mock::{self, Response};
use harness::process::{Broker, Process, address, beegate, complete, poll, run, stream};
use harness::{Retry, soon};
use serde_json::{Value, json};

use super::fleet::{SECRET, fleet};
use super::support::{change, create, post, registered, until};
use crate::requests::{request, success};

const TIMEOUT: i64 = 2_000;

fn command(gateway: &Process, arguments: &str) -> (i32, String) {
    let admin = ["--admin-address", address(&gateway.admin)];
    let (code, out, errors) = run(beegate().args(arguments.split(' ')).args(admin));
    (code, out + &errors)
}

/// One poll of a worker that never finishes its job.
async fn try_to_take(gateway: &Process, worker: &str) -> Option<pb::ActivatedJob> {
    let request = pb::ActivateJobsRequest { timeout: TIMEOUT, ..poll("pay", worker) };
    let mut response = gateway.client().await.activate_jobs(request).await.unwrap().into_inner();
    response.message().await.unwrap()?.jobs.pop()
}

async fn take(gateway: &Process, worker: &str) -> pb::ActivatedJob {
    let mut retry = Retry::default();
    loop {
        if let Some(job) = try_to_take(gateway, worker).await {
            return job;
        }
        retry.pause("the job is delivered").await;
    }
}

/// Leaves exactly one job of the type `pay`.
async fn one_job(gateway: &Process) {
    gateway.deploy("pay").await;
    let mut client = gateway.client().await;
    for key in harness::process::take(&mut client, "pay", 1_000).await {
        complete(&mut client, key).await.unwrap();
    }
    create(gateway, "pay", 1).await;
}

async fn open_incident(gateway: &Process) -> Option<Value> {
    let (_, body) = post(gateway, "incidents/search", json!({"filter": {"state": "ACTIVE"}})).await;
    body["items"].get(0).cloned()
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_names_a_hanging_job_and_a_limit_turns_it_into_an_incident() {
    let gateway = Process::embedded("").await;
    one_job(&gateway).await;
    let job = take(&gateway, "alpha").await;
    take(&gateway, "bravo").await;
    take(&gateway, "alpha").await;
    let (key, instance) = (job.key, job.process_instance_key);
    let named =
        format!("Job {key} of instance {instance} has timed out 3 times, at 'bravo', 'alpha'.");
    until(&gateway, "/problems", |body| body.to_string().contains(&named)).await;

    let (code, output) = command(&gateway, "job-types limit pay --timeouts 3");
    assert!(code == 0 && output.contains("limited to 3 timeouts"), "{output}");
    let mut retry = Retry::default();
    let incident = loop {
        assert_eq!(try_to_take(&gateway, "charlie").await, None);
        if let Some(incident) = open_incident(&gateway).await {
            break incident;
        }
        retry.pause("there is an incident").await;
    };
    let message = incident["errorMessage"].as_str().unwrap();
    for text in ["timed out 3 times", "Workers: 'bravo', 'alpha'.", "'pay timeouts=3'"] {
        assert!(message.contains(text), "{message}");
    }
    until(&gateway, "/problems", |body| !body.to_string().contains("has timed out")).await;

    let (key, rest) = (incident["incidentKey"].as_str().unwrap(), address(&gateway.rest));
    assert_eq!(run(beegate().args(["resolve", key, "--rest-address", rest])).0, 0);
    take(&gateway, "delta").await;
    take(&gateway, "echo").await;
    assert_eq!(command(&gateway, "job-types unlimit pay --timeouts").0, 0);
    assert_eq!(gateway.admin_json("/job-types").await, json!({ "rules": [] }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fleet_shares_the_limit_and_applies_it_to_pushed_jobs() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let [streaming, other] = &gateways[..] else { panic!("two gateways") };
    one_job(other).await;
    change(other, "PUT", "pay/limit", json!({"timeouts": 2})).await;
    let request = pb::StreamActivatedJobsRequest { timeout: TIMEOUT, ..stream("pay", "w") };
    let jobs = streaming.client().await.stream_activated_jobs(request).await;
    let mut jobs = jobs.expect("opens").into_inner();
    registered(streaming).await;
    for _ in 0..2 {
        soon(jobs.message()).await.expect("streams").expect("a job");
    }
    let logged = streaming.logged("event=job_timeout_limit_reached").await;
    assert!(logged.contains("job_type=\"pay\" timeouts=2"), "{logged}");
    streaming.metric_reaches(r#"beegate_jobs_returned_total{reason="timeouts"}"#, 1).await;
    let workers = streaming.admin_json("/workers?scope=local").await;
    assert_eq!(workers["job_types"][0]["jobs"]["activated"], 2, "{workers}");
}

/// Waits until the gateway has a count of timeouts for this many jobs.
async fn counts(gateway: &Process, jobs: usize) {
    until(gateway, "/workers?scope=local", |body| {
        body["job_types"][0]["timed_out"].as_array().map_or(0, Vec::len) == jobs
    })
    .await;
}

/// Takes the job with a timeout that cannot run out.
async fn hold(gateway: &Process) -> String {
    let poll = json!({"type": "pay", "timeout": 600_000, "maxJobsToActivate": 1,
        "requestTimeout": 60_000});
    let (_, body) = post(gateway, "jobs/activation", poll).await;
    body["jobs"][0]["jobKey"].to_string().replace('"', "")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_count_ends_when_the_job_runs_at_another_gateway() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let [counting, other] = &gateways[..] else { panic!("two gateways") };
    one_job(other).await;
    // The failure changes nothing that the job's next offer would show.
    for (result, body) in [("failure", json!({"retries": 3})), ("completion", json!({}))] {
        take(counting, "alpha").await;
        let key = hold(other).await;
        counts(counting, 1).await;
        assert_eq!(post(other, &format!("jobs/{key}/{result}"), body).await.0, 204);
        counts(counting, 0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_fails_with_a_backoff_outside_the_fleet_is_delivered_again() {
    let gateway = Process::start(&[]).await;
    let outside = Process::with_broker(gateway.broker(), &[]).await;
    one_job(&gateway).await;
    outside.deploy("other").await;
    change(&gateway, "PUT", "pay/limit", json!({"timeouts": 1})).await;
    // Each backoff outlasts the lock, and only the first failure changes the error.
    let failure = json!({"retries": 3, "errorMessage": "not ready", "retryBackOff": TIMEOUT});
    for _ in 0..2 {
        let key = take(&gateway, "alpha").await.key;
        assert_eq!(post(&outside, &format!("jobs/{key}/failure"), failure.clone()).await.0, 204);
    }
    take(&gateway, "alpha").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_ends_the_counts() {
    let gateway = Process::embedded("").await;
    one_job(&gateway).await;
    take(&gateway, "alpha").await;
    counts(&gateway, 1).await;
    success(request(&gateway.monitoring, "POST /actuator/cluster/purge", Value::Null)).await;
    counts(&gateway, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_job_that_was_created_during_a_pause_and_had_a_worker_shows_a_bypass() {
    let before = iso_time(wall());
    let now = || iso_time(wall());
    let url = mock::serve(move |request| {
        let query: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let job = |worker, time| json!({"type": "pay", "worker": worker, "creationTime": time});
        let mut items = Vec::new();
        if query["filter"]["type"] == "pay" && query["filter"]["endTime"].is_null() {
            items = vec![job("old", now()), job("", now()), job("moved", before.clone())];
        }
        Response::new(200)
            .set_body_json(json!({"page": {"totalItems": items.len()}, "items": items}))
    });
    let reads = format!("rest.reads_from={url}");
    let backlog = ["workers.backlog.anonymous=true", "workers.backlog.interval=50ms"];
    let settings = [&[reads.as_str(), "authentication.mode=none"], &backlog[..]].concat();
    let gateway = Process::start(&settings).await;
    let bypass = |body: &Value| {
        let mut problems = body["problems"].as_array().unwrap().iter();
        problems.find(|problem| problem["kind"] == "pause_bypassed").cloned()
    };
    change(&gateway, "POST", "pay/pause", json!({"duration": "1h"})).await;
    let body = until(&gateway, "/problems", |body| bypass(body).is_some()).await;
    let problem = bypass(&body).unwrap();
    assert_eq!([&problem["severity"], &problem["subject"]], ["warning", "pay"]);
    assert!(problem["evidence"].as_str().unwrap().ends_with("have run at 'old'."), "{problem}");
    change(&gateway, "POST", "pay/resume", json!({})).await;
    until(&gateway, "/problems", |body| bypass(body).is_none()).await;
}
