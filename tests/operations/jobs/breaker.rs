//! An outage behind the worker of a protected job type, and what an operator sees of it.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use beegate_api::grpc::proto as pb;
use harness::process::{Broker, Process, address, beegate, complete, run, stream, take};
use serde_json::json;

use super::fleet::{SECRET, fleet};
use super::support::{DEPLOYED, admin, change, post, registered, until};

/// What a command prints, with single spaces.
fn printed(gateway: &Process, arguments: &str) -> String {
    let admin = ["--admin-address", address(&gateway.admin)];
    let (_, out, errors) = run(beegate().args(arguments.split(' ')).args(admin));
    Vec::from_iter((out + &errors).split_whitespace()).join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_outlast_an_outage_although_their_results_pass_another_gateway() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let [streaming, other] = &gateways[..] else { panic!("two gateways") };
    change(other, "POST", "pay/protect", json!({"after": 1})).await;
    let jobs = streaming.client().await.stream_activated_jobs(stream("pay", "w")).await;
    let mut jobs = jobs.expect("opens").into_inner();
    registered(streaming).await;
    streaming.deploy("pay").await;

    let is_down = AtomicBool::new(true);
    let worker = async {
        let mut client = other.client().await;
        let mut completed = 0;
        while completed < DEPLOYED {
            let job = harness::soon(jobs.message()).await.expect("streams").expect("a job");
            if is_down.load(Relaxed) {
                assert!(job.retries > 1, "this failure would raise an incident");
                let failure = pb::FailJobRequest {
                    job_key: job.key,
                    retries: job.retries - 1,
                    error_message: "connection refused".to_owned(),
                    ..Default::default()
                };
                client.fail_job(failure).await.expect("fails");
            } else {
                complete(&mut client, job.key).await.expect("completes");
                completed += 1;
            }
        }
    };
    let operator = async {
        streaming.logged("event=job_breaker_opened job_type=\"pay\" tenant=<default>").await;
        let open = r#"beegate_job_type_breaker_open_seconds{type="pay",tenant="<default>"}"#;
        assert!(streaming.metric(open).await >= 5);
        assert!(streaming.metric(r#"beegate_jobs_returned_total{reason="breaker"}"#).await >= 3);
        // The other gateway holds no job, but shows the whole fleet.
        until(other, "/workers", |body| body["job_types"][0]["state"] == "held").await;
        let listed = printed(streaming, "workers");
        assert!(listed.contains("pay protected (after=1 rate=50); HELD for "), "{listed}");
        let (_, status) = post(streaming, "job-types/status", json!({"jobTypes": ["pay"]})).await;
        assert_eq!(status["items"][0]["state"], "held");
        until(other, "/problems", |body| {
            let mut problems = body["problems"].as_array().into_iter().flatten();
            problems
                .any(|it| it["kind"] == "breaker_open" && it["job_error"] == "connection refused")
        })
        .await;
        is_down.store(false, Relaxed);
    };
    tokio::join!(worker, operator);
    streaming.logged("event=job_breaker_closed job_type=\"pay\" tenant=<default>").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_failing_job_is_retried_and_shown_during_its_grace_period() {
    let gateway = Process::embedded("[workers]\nprotected = [\"pay grace=1h\"]\n").await;
    gateway.deploy("pay").await;
    let activate = async |most: u32| {
        let poll = json!({"type": "pay", "worker": "w", "timeout": 600_000,
            "maxJobsToActivate": most, "requestTimeout": 60_000});
        post(&gateway, "jobs/activation", poll).await.1["jobs"][0].clone()
    };
    // The other jobs stay locked.
    let key = activate(100).await["jobKey"].clone();
    let job = format!("jobs/{}", key.to_string().trim_matches('"'));
    let failure = json!({"retries": 1, "errorMessage": "refused\n  at Pay.java"});
    assert_eq!(post(&gateway, &format!("{job}/failure"), failure).await.0, 204);
    let again = activate(1).await;
    assert_eq!((&again["jobKey"], &again["retries"]), (&key, &json!(2)), "a free attempt");

    until(&gateway, "/problems", |body| {
        let mut problems = body["problems"].as_array().into_iter().flatten();
        problems.any(|it| it["kind"] == "jobs_retrying" && it["job_error"] == "refused")
    })
    .await;
    let listed = printed(&gateway, "workers");
    assert!(listed.contains("retrying for process task tenant error pay 1 "), "{listed}");
    let labels = r#"{type="pay",tenant="<default>",process="pay",element="task"}"#;
    assert_eq!(gateway.metric(&format!("beegate_job_type_retrying_jobs{labels}")).await, 1);
    assert!(gateway.metric(&format!("beegate_job_type_retrying_seconds{labels}")).await >= 5);
    assert_eq!(post(&gateway, &format!("{job}/completion"), json!({})).await.0, 204);
    until(&gateway, "/workers", |body| body["job_types"][0]["retrying"] == json!([])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_set_and_remove_a_breaker_but_not_a_configured_one() {
    let configured = "[workers]\nprotected = [\"mail rate=8\", \"ship grace=1h\"]\n";
    let gateway = Process::embedded(configured).await;
    for (command, expected) in [
        ("job-types", "mail protected (after=3 rate=8) never configuration"),
        ("job-types unprotect mail", "still protected by workers.protected"),
        ("job-types protect pay --after 0", "after must be between 1 and 100"),
        ("job-types protect pay --after 2 --for 15m", "pay protected (after=2 rate=50) in 15m"),
        ("job-types protect pay", "without a grace period, such as --grace 1h,"),
        ("job-types protect pay --grace 3600", "with a unit such as 1h"),
        ("job-types protect pay --grace 150m", "pay protected (grace=150m after=3 rate=50)"),
        ("job-types", "rate=50) when all gateways stop admin"),
        ("job-types protect pay --grace 1h", r#"list: [workers] protected = ["pay grace=1h"]"#),
        ("job-types protect ship --grace 1m", "the longer grace period of workers.protected"),
        ("job-types protect pay,mail", "a rule has no lists or patterns"),
        ("job-types pause mail --tenant a,b", "no job has the tenant `a,b`"),
        ("job-types unprotect pay,mail", "may now become incidents"),
        ("job-types resume pay", "pay protected"),
        ("job-types unprotect pay", "pay is not protected."),
    ] {
        let text = printed(&gateway, command);
        assert!(text.contains(expected), "{command}: {text}");
    }
    for request in
        ["pause?after=1", "pause?grace=1h", "unprotect?rate=1", "unprotect?only=concurrent"]
    {
        let (status, _) =
            admin(&gateway, &format!("POST /job-types/pay/{request}"), json!({})).await;
        assert_eq!(status, 400, "{request}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_line_that_protect_prints_configures_the_same_rule() {
    let gateway = Process::embedded("[multi_tenancy]\nenabled = true").await;
    let protect = r#"job-types protect a"b\c --grace 90s --after 2 --rate 7 --tenant t --for 1h"#;
    let said = printed(&gateway, protect);
    let (_, line) = said.split_once("[workers] ").expect("a line for the configuration");
    let restarted = Process::embedded(&format!("[workers]\n{line}\n")).await;
    let set = &gateway.admin_json("/job-types").await["rules"][0];
    let configured = &restarted.admin_json("/job-types").await["rules"][0];
    for field in ["job_type", "tenant", "grace_ms", "after", "rate"] {
        assert_eq!(configured[field], set[field], "{field}");
    }
    assert!(configured["expires_at"].is_string(), "{configured}");
}

#[test]
fn the_help_lists_a_rules_options_before_those_of_the_connection() {
    for (action, option) in [("protect", "--grace"), ("pause", "--for"), ("limit", "--concurrent")]
    {
        let (_, help, _) = run(beegate().args(["job-types", action, "-h"]));
        let (own, connection) = help.split_once("Connection:").expect("a heading");
        assert!(own.contains(&format!("  {option} ")) && connection.contains("--tls"), "{help}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_without_a_message_gets_one_while_any_type_has_a_grace_period() {
    let gateway = Process::embedded("").await;
    gateway.deploy("pay").await;
    let poll = json!({"type": "pay", "timeout": 600_000, "maxJobsToActivate": 1, "requestTimeout": 60_000});
    let (_, activated) = post(&gateway, "jobs/activation", poll).await;
    let key = activated["jobs"][0]["jobKey"].to_string().replace('"', "");
    let stored_message = async || {
        let failure = json!({"retries": 2});
        assert_eq!(post(&gateway, &format!("jobs/{key}/failure"), failure).await.0, 204);
        let (_, found) = post(&gateway, "jobs/search", json!({"filter": {"jobKey": key}})).await;
        assert_eq!(found["items"][0]["retries"], 2, "{found}");
        found["items"][0]["errorMessage"].as_str().unwrap_or_default().to_owned()
    };
    change(&gateway, "POST", "mail/protect", json!({"grace": "1h"})).await;
    assert_eq!(stored_message().await, "no message");
    change(&gateway, "POST", "mail/unprotect", json!({})).await;
    assert_eq!(stored_message().await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_passes_only_if_the_breaker_holds_jobs() {
    let gateway = Process::embedded("").await;
    let unrelated = Process::embedded("").await;
    let grpc = address(&gateway.grpc);
    let rest = &gateway.rest;
    let verify = format!("verify --only breaker --wait 60s --address {grpc} --rest-address {rest}");
    let report = printed(&gateway, &verify);
    assert!(report.to_lowercase().contains("pass breaker"), "{report}");
    assert_eq!(gateway.admin_json("/job-types").await, json!({ "rules": [] }));
    // Now the rule is set at a gateway that the jobs do not pass.
    let report = printed(&unrelated, &verify);
    assert!(report.contains("response.retries is 2, expected 3"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_a_full_java_worker_hands_back_has_not_failed() {
    let gateway = Process::embedded("[workers]\nprotected = [\"pay grace=1h after=1\"]\n").await;
    gateway.deploy("pay").await;
    // From `JobWorkerImpl` of Camunda's Java client.
    let message =
        "The worker had no capacity to handle this job, so it was returned to the broker.";
    let mut client = gateway.client().await;
    for key in take(&mut client, "pay", 3).await {
        let failure = json!({"retries": 3, "errorMessage": message});
        assert_eq!(post(&gateway, &format!("jobs/{key}/failure"), failure).await.0, 204);
    }
    let poll = json!({"type": "pay", "worker": "w", "timeout": 600_000,
        "maxJobsToActivate": 100, "requestTimeout": -1});
    let (_, body) = post(&gateway, "jobs/activation", poll).await;
    let jobs = body["jobs"].as_array().expect("jobs");
    assert!(jobs.len() == DEPLOYED && jobs.iter().all(|job| job["retries"] == 3), "{body}");
    let report = gateway.admin_json("/workers").await.to_string();
    assert!(report.contains(r#""failed":0"#) && !report.contains(r#""failed":3"#), "{report}");
    assert!(!report.contains(message), "{report}");
}
