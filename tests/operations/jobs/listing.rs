//! `/workers` and the metrics of workers, on one gateway.

use beegate_api::grpc::proto as pb;
use harness::process::{Process, complete, poll, stream};
use serde_json::json;

use super::support::{Worker, connected, create, post, registered, until};

#[tokio::test(flavor = "multi_thread")]
async fn workers_are_listed_with_their_clients_and_jobs_and_stay_after_they_leave() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 1).await;
    until(&gateway, "/workers", |body| body["job_types"][0]["without_worker"] == true).await;
    assert_eq!(gateway.metric("beegate_job_type_without_worker{type=\"mail\"}").await, 1);

    let name = "<b>\"rest\"\n";
    let request =
        json!({ "type": "mail", "worker": name, "timeout": 5_000, "maxJobsToActivate": 4 });
    let (_, body) = post(&gateway, "jobs/activation", request).await;
    let key =
        |index: usize| body["jobs"][index]["jobKey"].to_string().replace('"', "").parse().unwrap();
    let mut client = gateway.client().await;
    complete(&mut client, key(0)).await.unwrap();
    assert_eq!(
        post(&gateway, &format!("jobs/{}/failure", key(1)), json!({ "retries": 0 })).await.0,
        204
    );
    let extension =
        pb::UpdateJobTimeoutRequest { job_key: key(2), timeout: 600_000, ..Default::default() };
    client.update_job_timeout(extension).await.unwrap();

    let body = until(&gateway, "/workers", |it| it["job_types"][0]["jobs"]["timed_out"] == 1).await;
    let worker = &body["job_types"][0]["workers"][0];
    let expected = json!({
        "activated": 4, "completed": 1, "failed": 1, "errors_thrown": 0, "timed_out": 1,
        "returned": 0, "in_progress": 1, "uncertain": 0,
    });
    assert_eq!((&worker["name"], &worker["jobs"]), (&json!(name), &expected));
    let client = &worker["clients"][0];
    let seen = ["mode", "protocol", "address", "library"].map(|field| client[field].as_str());
    assert_eq!(seen, ["polling", "rest", "127.0.0.1", "test/1"].map(Some));
    assert_eq!((&worker["connected"], &client["open_calls"]), (&json!(false), &json!(0)));
    let labels = r#"type="mail",worker="<b>\"rest\"\n""#;
    assert_eq!(gateway.metric(&format!("beegate_worker_jobs_in_progress{{{labels}}}")).await, 1);
    for (event, count) in
        [("activated", 4), ("completed", 1), ("failed", 1), ("error_thrown", 0), ("timed_out", 1)]
    {
        let series = format!(r#"beegate_worker_jobs_total{{{labels},event="{event}"}}"#);
        assert_eq!(gateway.metric(&series).await, count, "{event}");
    }

    let streaming = Worker::streaming(&gateway, stream("mail", "pushed")).await;
    registered(&gateway).await;
    create(&gateway, "mail", 2).await;
    let completed = |it: &serde_json::Value| it["workers"][1]["jobs"]["completed"].as_u64();
    let body = until(&gateway, "/workers", |it| completed(&it["job_types"][0]) >= Some(2)).await;
    let job_type = &body["job_types"][0];
    let worker = &body["job_types"][0]["workers"][1];
    assert_eq!((&job_type["without_worker"], &worker["connected"]), (&json!(false), &json!(true)));
    assert_eq!(worker["clients"][0]["mode"], "streaming");
    assert!(worker["clients"][0]["library"].as_str().unwrap().starts_with("tonic/"), "{worker}");
    gateway.metrics().show(r#"beegate_job_type_without_worker{type="mail"} 0"#).await;
    drop(streaming);
    connected(&gateway, "mail", 0).await;
    assert_eq!(
        gateway.admin_json("/workers").await["job_types"][0]["workers"][1]["name"],
        "pushed"
    );

    gateway.rewrite("[workers]\nretention = \"1s\"");
    gateway.signal("HUP");
    // The type stays listed, because it has open jobs.
    until(&gateway, "/workers", |body| {
        let job_type = &body["job_types"][0];
        job_type["workers"] == json!([]) && job_type["asked_ms_ago"].is_null()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn names_are_bounded_in_the_list_and_in_the_metrics() {
    let gateway = Process::embedded("").await;
    let _real = Worker::streaming(&gateway, stream("real", "real")).await;
    connected(&gateway, "real", 1).await;
    let mut client = gateway.client().await;
    for number in 0..1_100 {
        // If it asks for no jobs, a poll does not reach the broker.
        let request = poll(&format!("type-{number}"), "w");
        let request =
            pb::ActivateJobsRequest { max_jobs_to_activate: 0, request_timeout: -1, ..request };
        client.activate_jobs(request).await.unwrap().into_inner().message().await.unwrap();
    }
    let body = gateway.admin_json("/workers").await;
    assert_eq!(
        (body["job_types"].as_array().unwrap().len(), &body["truncated"]),
        (1_000, &json!(true))
    );
    assert_eq!(body["job_types"][0]["job_type"], "real");
    let metrics = gateway.get(&gateway.monitoring, "/metrics").await;
    let series = metrics.lines().filter(|line| line.starts_with("beegate_worker_jobs_in_progress"));
    assert!((100..=201).contains(&series.count()), "{metrics}");
}

#[tokio::test(flavor = "multi_thread")]
async fn of_many_types_those_without_a_worker_keep_their_series() {
    let gateway = Process::embedded("").await;
    for number in 0..210 {
        let poll = json!({"type": format!("a-{number}"), "timeout": 1_000, "maxJobsToActivate": 1,
            "requestTimeout": -1});
        assert_eq!(post(&gateway, "jobs/activation", poll).await.0, 200);
    }
    gateway.deploy("unserved").await;
    gateway.metrics().show(r#"beegate_job_type_without_worker{type="unserved"} 1"#).await;
    let metrics = gateway.get(&gateway.monitoring, "/metrics").await;
    assert_eq!(metrics.matches("beegate_job_type_without_worker{").count(), 200);
}
