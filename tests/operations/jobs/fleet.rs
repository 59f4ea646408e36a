//! Workers and rules in a fleet of three processes.

use std::sync::Arc;
use std::time::Instant;

use harness::process::{Broker, Process, address, complete, poll, stream};
use harness::{eventually, soon};
use serde_json::{Value, json};

use super::support::{DEPLOYED, QUIET, Worker, admin, change, connected, create, post, until};

pub const SECRET: &str = "the secret of this fleet";

pub async fn member(broker: &Arc<Broker>, name: &str, secret: &str) -> Process {
    let (secret, previous) = secret.split_once(" replaces ").unwrap_or((secret, ""));
    let previous = format!("fleet.previous_secret={previous}");
    let name = format!("fleet.member_id={name}");
    let sealed = format!("fleet.secret={secret}");
    let mut settings = vec!["fleet.cluster_id=workers", "drain.delay=0s", &name, &previous];
    settings.extend((!secret.is_empty()).then_some(sealed.as_str()));
    Process::with_broker(Arc::clone(broker), &settings).await
}

pub async fn sees(gateway: &Process, members: usize) {
    until(gateway, "/fleet", |it| it["members"].as_array().map(Vec::len) == Some(members)).await;
}

pub async fn fleet(broker: &Arc<Broker>, size: usize, secret: &str) -> Vec<Process> {
    let mut gateways = Vec::new();
    for number in 0..size {
        gateways.push(member(broker, &format!("g{number}"), secret).await);
    }
    for gateway in &gateways {
        sees(gateway, size).await;
    }
    gateways
}

fn states(body: &Value, field: &str) -> Vec<bool> {
    body["gateways"].as_array().unwrap().iter().map(|one| one[field] == true).collect()
}

/// Waits for three more seconds' worth of jobs. All jobs since `limited` must be within the limit,
/// which holds on a machine of any speed. The simulation checks that the limit is also reached.
async fn assert_rate(workers: &[&Worker], limit: usize, limited: Instant) {
    let total = || workers.iter().map(|worker| worker.count()).sum::<usize>();
    let begin = total();
    eventually("more jobs arrive", || total() >= begin + 3 * limit).await;
    let rate = total() as f64 / limited.elapsed().as_secs_f64();
    assert!(rate <= 1.2 * limit as f64, "{rate} jobs/s with a limit of {limit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_holds_for_three_gateways_wherever_the_workers_are() {
    let gateways = fleet(&Broker::start(), 3, SECRET).await;
    gateways[0].deploy("mail").await;
    create(&gateways[0], "mail", 400).await;
    let limited = Instant::now();
    let body = change(&gateways[0], "PUT", "mail/limit", json!({ "jobs_per_second": 20 })).await;
    assert_eq!(states(&body, "applied"), [true; 3]);
    let limit = r#"beegate_job_type_limit_jobs_per_second{type="mail"}"#;
    assert_eq!(gateways[2].metrics().value(limit).await, Some(20.0));
    let streaming = Worker::streaming(&gateways[2], stream("mail", "s")).await;
    assert_rate(&[&streaming], 20, limited).await;
    let first = Worker::polling(&gateways[0], poll("mail", "p")).await;
    let second = Worker::polling(&gateways[1], poll("mail", "p")).await;
    assert_rate(&[&streaming, &first, &second], 20, limited).await;
    eventually("both polls get jobs", || first.count() > 10 && second.count() > 10).await;
    change(&gateways[1], "DELETE", "mail/limit", json!({})).await;
    assert_eq!(gateways[2].admin_json("/job-types").await, json!({ "rules": [] }));
    assert_eq!(gateways[2].metrics().value(limit).await, None);
    gateways[2].logged("event=job_rule_removed rule=limit job_type=mail ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_survives_a_rolling_restart_and_does_not_reach_or_come_from_outsiders() {
    let broker = Broker::start();
    let mut gateways = fleet(&broker, 3, SECRET).await;
    let outsider = member(&broker, "outsider", "another secret, as long").await;
    until(&gateways[0], "/fleet", |it| it["ignored"]["unauthenticated"] == 1).await;
    let line = gateways[0].logged("event=fleet_stranger id=outsider gossip_id=").await;
    assert!(line.contains(&format!("grpc={} cause=", address(&outsider.grpc))), "{line}");
    change(&outsider, "POST", "foreign/pause", json!({})).await;
    let body = change(&gateways[0], "POST", "mail/pause", json!({})).await;
    assert_eq!(states(&body, "applied"), [true, true, true, false], "{body}");
    gateways[0].deploy("mail").await;
    let mut workers = Vec::new();
    for (number, gateway) in gateways.iter_mut().enumerate() {
        gateway.signal("TERM");
        gateway.ended().await;
        *gateway = member(&broker, &format!("new-{number}"), SECRET).await;
        let rules = gateway.admin_json("/job-types").await;
        assert_eq!(rules["rules"].as_array().map(Vec::len), Some(1), "{rules}");
        workers.push(Worker::streaming(gateway, stream("mail", "w")).await);
    }
    connected(&gateways[0], "mail", 3).await;
    create(&gateways[1], "mail", 5).await;
    tokio::time::sleep(QUIET).await;
    let total = || workers.iter().map(Worker::count).sum::<usize>();
    assert_eq!(total(), 0);
    assert_eq!(outsider.admin_json("/job-types").await["rules"][1], Value::Null);
    change(&gateways[2], "POST", "mail/resume", json!({})).await;
    eventually("the backlog arrives", || total() >= DEPLOYED + 5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_gateway_hands_over_the_job_that_has_the_only_slot() {
    let mut gateways = fleet(&Broker::start(), 2, SECRET).await;
    let staying = gateways.remove(0);
    let mut leaving = gateways.remove(0);
    staying.logged("event=fleet_member_joined id=g1").await;
    change(&staying, "PUT", "mail/limit", json!({ "concurrent": 1 })).await;
    staying.deploy("mail").await;
    let mut client = leaving.client().await;
    let mut jobs = client.stream_activated_jobs(stream("mail", "w")).await.unwrap().into_inner();
    let first = soon(jobs.message()).await.unwrap().expect("a job").key;
    // The slot becomes free although the result passes the other gateway.
    complete(&mut staying.client().await, first).await.unwrap();
    let key = soon(jobs.message()).await.unwrap().expect("another job").key;
    leaving.signal("TERM");
    staying.logged("event=fleet_member id=g1 draining=true").await;
    assert_eq!(leaving.ended().await, Some(0));

    let worker = Worker::polling(&staying, poll("mail", "w")).await;
    tokio::time::sleep(QUIET).await;
    assert_eq!(worker.count(), 0, "the job is still in progress");
    complete(&mut staying.client().await, key).await.unwrap();
    worker.receives(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_secret_the_list_covers_the_fleet_and_rules_stay_local() {
    let gateways = fleet(&Broker::start(), 3, "").await;
    gateways[0].deploy("mail").await;
    let request = beegate_api::grpc::proto::ActivateJobsRequest {
        timeout: 4_000,
        max_jobs_to_activate: 2,
        ..poll("mail", "w")
    };
    let mut responses =
        gateways[0].client().await.activate_jobs(request).await.unwrap().into_inner();
    let key = responses.message().await.unwrap().unwrap().jobs[0].key;
    while responses.message().await.unwrap().is_some() {}
    complete(&mut gateways[1].client().await, key).await.unwrap();
    let jobs = |body: &Value| body["job_types"][0]["jobs"].clone();
    let body = until(&gateways[2], "/workers", |it| jobs(it)["in_progress"] == 0).await;
    let counts = ["activated", "completed", "timed_out"].map(|name| jobs(&body)[name].as_u64());
    assert_eq!(counts, [2, 1, 1].map(Some), "{body}");
    assert_eq!(body["job_types"][0]["workers"][0]["clients"][0]["gateway"], "g0");
    let local = gateways[2].admin_json("/workers?scope=local").await;
    assert!(
        local["job_types"][0]["workers"][0].is_null() && local["gateways"][1].is_null(),
        "{local}"
    );

    let body = change(&gateways[0], "POST", "mail/pause", json!({})).await;
    assert_eq!(states(&body, "applied"), [true, false, false]);
    assert!(body["gateways"][1]["error"].as_str().unwrap().contains("fleet.secret"), "{body}");
    assert_eq!(gateways[1].admin_json("/job-types").await, json!({ "rules": [] }));

    gateways[1].freeze().await;
    let body = gateways[0].admin_json("/workers").await;
    assert_eq!(states(&body, "responded"), [true, false, true], "{body}");
    assert_eq!(body["gateways"][1]["member_id"], "g1");
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_survive_a_change_of_the_secret() {
    let broker = Broker::start();
    let mut gateways = fleet(&broker, 2, SECRET).await;
    let body = change(&gateways[0], "PUT", "mail/limit", json!({ "concurrent": 3 })).await;
    assert_eq!(states(&body, "applied"), [true; 2]);
    let both = format!("another secret, as long replaces {SECRET}");
    for (round, secret) in [&both, "another secret, as long"].into_iter().enumerate() {
        for (number, gateway) in gateways.iter_mut().enumerate() {
            gateway.signal("TERM");
            gateway.ended().await;
            *gateway = member(&broker, &format!("round-{round}-{number}"), secret).await;
            until(gateway, "/job-types", |body| body["rules"][0]["concurrent"] == 3).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_is_disconnected_by_its_name_at_every_gateway() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let other_name = Worker::streaming(&gateways[1], stream("mail", "good")).await;
    let other_type = Worker::streaming(&gateways[1], stream("print", "a/hanging")).await;
    let mut ends = Vec::new();
    for gateway in &gateways {
        let mut client = gateway.client().await;
        ends.push(tokio::spawn(async move {
            let jobs = client.stream_activated_jobs(stream("mail", "a/hanging")).await;
            jobs?.into_inner().message().await
        }));
    }
    connected(&gateways[0], "mail", 3).await;
    connected(&gateways[0], "print", 1).await;
    let disconnect =
        async |name| admin(&gateways[0], &format!("DELETE /workers/{name}"), json!({})).await;
    assert_eq!(admin(&gateways[0], "GET /workers/good", json!({})).await.0, 405);
    let (status, body) = disconnect("a%2Fhangign").await;
    assert!(status == 404 && body.to_string().contains("did you mean 'a/hanging'?"), "{body}");
    let (status, body) = disconnect("a%2Fhanging?job_type=mail").await;
    assert_eq!((status, &body["open_calls"]), (202, &json!(2)), "{body}");
    assert_eq!(states(&body, "applied"), [true; 2]);
    for end in ends {
        assert_eq!(end.await.unwrap().unwrap_err().code(), tonic::Code::Unavailable);
    }
    connected(&gateways[0], "mail", 1).await;
    connected(&gateways[0], "print", 1).await;
    assert_eq!((other_name.count(), other_type.count()), (0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_of_a_job_type_is_unknown_while_a_gateway_does_not_respond() {
    let gateways = fleet(&Broker::start(), 2, SECRET).await;
    let _near = Worker::streaming(&gateways[0], stream("near", "w")).await;
    let _far = Worker::streaming(&gateways[1], stream("far", "w")).await;
    connected(&gateways[0], "near", 1).await;
    connected(&gateways[0], "far", 1).await;
    let states = async || {
        let (_, body) =
            post(&gateways[0], "job-types/status", json!({"jobTypes": ["near", "far", "none"]}))
                .await;
        [0, 1, 2].map(|index| {
            let reason = body["items"][index]["reason"].as_str().expect("a reason");
            Vec::from_iter(reason.split(' ').take(4)).join(" ")
        })
    };
    let served = "A worker is connected";
    assert_eq!(states().await, [served, served, "No worker is asking"]);
    gateways[1].freeze().await;
    // Longer than a report is used.
    tokio::time::sleep(QUIET).await;
    assert_eq!(states().await, [served, "No worker is known", "No worker is known"]);
    let (status, body) = admin(&gateways[0], "DELETE /workers/w?job_type=far", json!({})).await;
    assert_ne!(status, 404, "the frozen gateway may have that worker: {body}");
}
