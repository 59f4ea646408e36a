//! Pauses and limits on one gateway.

use beegate_api::grpc::proto as pb;
use harness::process::{Process, creation, on_loopback, poll, run, stream, take};
use harness::{Retry, eventually, web};
use serde_json::{Value, json};

use super::support::{
    DEPLOYED, QUIET, Worker, admin, change, connected, create, post, registered, until,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_holds_back_polls_and_streams_without_errors_or_lost_retries() {
    let gateway = Process::embedded("").await;
    let polling = Worker::polling(&gateway, poll("mail", "polling")).await;
    let streaming = Worker::streaming(&gateway, stream("mail", "streaming")).await;
    registered(&gateway).await;
    change(&gateway, "POST", "mail/pause", json!({})).await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 100).await;
    let other = Worker::polling(&gateway, poll("other", "w")).await;
    gateway.deploy("other").await;
    other.receives(DEPLOYED).await;
    for wait in [-1, QUIET.as_millis() as i64] {
        let request = json!({ "type": "mail", "timeout": 1_000, "maxJobsToActivate": 9, "requestTimeout": wait });
        let response = post(&gateway, "jobs/activation", request).await;
        assert_eq!(response, (200, json!({ "jobs": [] })));
    }
    assert_eq!((polling.count(), streaming.count()), (0, 0));
    assert_eq!(gateway.metric("beegate_job_type_paused{type=\"mail\"}").await, 1);

    drop(polling);
    connected(&gateway, "mail", 1).await;
    change(&gateway, "POST", "mail/resume", json!({})).await;
    assert_eq!(gateway.metrics().value("beegate_job_type_paused{type=\"mail\"}").await, None);
    streaming.receives(100 + DEPLOYED).await;
    assert!(streaming.jobs().iter().all(|job| job.retries == 3 && job.worker == "streaming"));
    registered(&gateway).await;
    create(&gateway, "mail", 3).await;
    until(&gateway, "/actors/job-streams", |it| it["observed"]["accepted"].as_u64() > Some(0))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_limit_counts_the_jobs_that_are_running() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 20).await;
    assert_eq!(take(&mut gateway.client().await, "mail", 3).await.len(), 3);
    change(&gateway, "PUT", "mail/limit", json!({ "concurrent": 4 })).await;
    let request = json!({ "type": "mail", "timeout": 600_000, "maxJobsToActivate": 9 });
    let (_, body) = post(&gateway, "jobs/activation", request).await;
    assert_eq!(body["jobs"].as_array().map(Vec::len), Some(1), "{body}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rules_from_commands_survive_a_crash_of_the_only_gateway() {
    let folder = tempfile::tempdir().unwrap();
    let data = format!("broker.data={}", folder.path().display());
    let port = harness::ports::next();
    let grpc = format!("grpc.port={port}");
    let mut gateway = Process::start(&[&data, &grpc]).await;
    change(&gateway, "POST", "a/pause", json!({ "reason": "outage" })).await;
    change(&gateway, "PUT", "b/limit", json!({ "concurrent": 4, "jobs_per_second": 2.5 })).await;
    change(&gateway, "POST", "c/protect", json!({ "grace": "1h" })).await;
    change(&gateway, "POST", "d/pause", json!({})).await;
    change(&gateway, "POST", "d/resume", json!({})).await;
    let before = gateway.admin_json("/job-types").await;
    assert_eq!(before["rules"].as_array().map(Vec::len), Some(4));
    assert_eq!(before["rules"][0]["stored"], true);
    gateway.signal("KILL");
    gateway.ended().await;

    let mut gateway = Process::with_broker(gateway.broker(), &[&data, &grpc]).await;
    assert_eq!(gateway.admin_json("/job-types").await, before);
    let file = folder.path().join(format!("job-rules-zeebe-cluster-{port}.json"));
    std::fs::create_dir(file.with_extension("partial")).unwrap();
    let unsaved = change(&gateway, "POST", "e/pause", json!({})).await;
    assert_eq!(unsaved["rules"][0].get("stored"), None);
    let line = gateway.logged("event=job_rules_not_saved").await;
    assert!(line.contains(&format!("path={}", file.display())), "{line}");
    let resumed = change(&gateway, "POST", "a/resume", json!({})).await;
    let warning = resumed["warning"].as_str().unwrap();
    assert!(warning.starts_with("the change could not be saved"), "{warning}");
    assert!(warning.contains(file.to_str().unwrap()), "{warning}");
    let is_reported = |problems: &Value| problems.to_string().contains("job_rules_not_saved");
    until(&gateway, "/problems", is_reported).await;
    std::fs::remove_dir(file.with_extension("partial")).unwrap();
    until(&gateway, "/job-types", |it| it["rules"][0]["stored"] == true).await;
    assert!(std::fs::read_to_string(&file).unwrap().contains(r#""job_type":"e""#));
    gateway.signal("KILL");
    gateway.ended().await;

    std::fs::write(&file, r#"{"version": 2, "rules": {}}"#).unwrap();
    let (code, _, errors) =
        run(on_loopback().env("STATE_DIRECTORY", folder.path()).args(["--set", &grpc]));
    assert_eq!(code, 1, "{errors}");
    assert!(
        errors.contains("it has version 2, and this release reads 1. Delete the file"),
        "{errors}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_expires_and_a_stream_that_opens_later_gets_the_backlog() {
    let folder = tempfile::tempdir().unwrap();
    let audit = folder.path().join("audit.log");
    let config = format!(
        "[audit_log]\nenabled = true\nformat = \"json\"\nfile = {audit:?}\n[workers]\nlimits = [\"x rate=7\"]"
    );
    let gateway = Process::embedded(&config).await;
    change(&gateway, "POST", "mail/pause", json!({ "duration": "2s", "reason": "SMTP is\ndown" }))
        .await;
    gateway.deploy("mail").await;
    gateway.logged("event=job_rule_expired rule=pause job_type=mail expires_at=").await;
    Worker::streaming(&gateway, stream("mail", "late")).await.receives(DEPLOYED).await;

    let lines = || -> Vec<Value> {
        let text = std::fs::read_to_string(&audit).unwrap();
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    };
    let find = |method: &str, job_type: &str| {
        lines().into_iter().find(|line| line["method"] == method && line["job_type"] == job_type)
    };
    eventually("the expiry is in the audit log", || find("job_rule_expired", "mail").is_some())
        .await;
    assert_eq!(find("POST /job-types/{type}/pause", "mail").unwrap()["status"], "200");
    let started = find("job_rule_started", "mail").unwrap();
    assert_eq!(
        (&started["reason"], &started["set_by"]),
        (&json!("SMTP is\ndown"), &json!("127.0.0.1"))
    );
    assert_eq!(find("job_rule_started", "x").unwrap()["source"], "configuration");

    assert_eq!(admin(&gateway, "DELETE /workers/late", json!({})).await.0, 202);
    let is_disconnect = |line: &Value| line["worker"] == "late" && line["status"] == "202";
    eventually("the disconnect is in the audit log", || lines().iter().any(is_disconnect)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenants_pause_leaves_the_other_tenants_of_a_worker_alone() {
    let gateway = Process::embedded("[multi_tenancy]\nenabled = true").await;
    let tenant_ids = vec!["a".to_owned(), "b".to_owned()];
    let request = pb::StreamActivatedJobsRequest {
        tenant_ids: tenant_ids.clone(),
        ..stream("one-task-job", "w")
    };
    let worker = Worker::streaming(&gateway, request).await;
    registered(&gateway).await;
    connected(&gateway, "one-task-job", 1).await;
    let unknown = change(&gateway, "POST", "one-task-job/pause?tenant=all", json!({})).await;
    let warning = "the rule covers only the tenant 'all', of which no worker or job is known";
    assert_eq!(unknown["warning"], warning);
    change(&gateway, "POST", "one-task-job/resume?tenant=all", json!({})).await;
    let known = change(&gateway, "POST", "one-task-job/pause?tenant=a", json!({})).await;
    assert_eq!(known["warning"], Value::Null);
    let mut client = gateway.client().await;
    for tenant_id in tenant_ids {
        let content = include_bytes!("../../interop/resources/one_task.bpmn").as_slice().into();
        let resources = vec![pb::Resource { name: "one.bpmn".to_owned(), content }];
        let deployment = pb::DeployResourceRequest { resources, tenant_id: tenant_id.clone() };
        client.deploy_resource(deployment).await.unwrap();
        let request =
            pb::CreateProcessInstanceRequest { tenant_id, ..creation("one-task", String::new()) };
        for _ in 0..4 {
            let mut retry = Retry::default();
            while client.create_process_instance(request.clone()).await.is_err() {
                retry.pause("the partition has no deployment").await;
            }
        }
    }
    worker.receives(4).await;
    tokio::time::sleep(QUIET).await;
    let tenants = || worker.jobs().into_iter().map(|job| job.tenant_id).collect::<String>();
    assert_eq!(tenants(), "bbbb");
    change(&gateway, "POST", "one-task-job/resume", json!({ "tenant": "a" })).await;
    worker.receives(8).await;
    assert_eq!(tenants(), "bbbbaaaa");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configured_pause_ends_with_a_reload_and_not_on_the_admin_port() {
    let gateway = Process::embedded("[workers]\npaused = [\"mail\"]").await;
    let worker = Worker::polling(&gateway, poll("mail", "w")).await;
    gateway.deploy("mail").await;
    let (status, body) = admin(&gateway, "POST /job-types/mail/resume", json!({})).await;
    assert!(status == 409 && body["detail"].as_str().unwrap().contains("workers.paused"), "{body}");
    tokio::time::sleep(QUIET).await;
    assert_eq!(worker.count(), 0);
    gateway.rewrite("");
    gateway.signal("HUP");
    worker.receives(DEPLOYED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_and_foreign_requests_change_nothing() {
    let gateway = Process::embedded("").await;
    let long = format!("{}/pause", "x".repeat(257));
    for (method, path, options, status, detail) in [
        ("PUT", "t/limit", json!({}), 400, "jobs_per_second is missing"),
        ("PUT", "t/limit", json!({ "jobs_per_second": 0 }), 400, "pause the job type"),
        ("PUT", "t/limit?jobs_per_second=NaN", json!({}), 400, "between 0.001 and"),
        ("PUT", "t/limit?concurrent=0", json!({}), 400, "between 1 and 1000000 jobs in progress"),
        ("PUT", "t/limit", json!({ "concurrent": 1.5 }), 400, "must be a whole number"),
        ("PUT", "t/limit", json!({ "concurrent": 99_999_999_999_u64 }), 400, "between 1 and"),
        ("POST", "t/protect?after=-1", json!({}), 400, "between 1 and 100 failed jobs"),
        ("POST", "t/pause?tenant=all", json!({}), 400, "no job has the tenant `all`"),
        ("POST", "t/resume?tenant=all", json!({}), 400, "no job has the tenant `all`"),
        ("PUT", "t/limit?concurrent=1&only=concurrent", json!({}), 400, "for removing a limit"),
        ("DELETE", "t/limit?concurrent=1", json!({}), 400, "only for setting a limit"),
        ("POST", "t/pause", json!({ "tennant": "a" }), 400, "unknown field `tennant`"),
        ("POST", "t/pause", json!({ "duration": "10" }), 400, "with a unit"),
        ("POST", "t/pause", json!({ "jobs_per_second": 1 }), 400, "only for setting a limit"),
        ("POST", "t/pause?tenant=a", json!({ "reason": "r" }), 400, "either in the query or"),
        ("POST", "t/pause?tenant=*", json!({}), 400, "omit the tenant to cover all"),
        ("POST", "t/pause?physical_tenant=eu", json!({}), 400, "physical tenant 'eu' is unknown"),
        ("POST", "t/resume?physical_tenant=eu", json!({}), 200, "applied"),
        ("POST", &long, json!({}), 400, "1 to 256 bytes"),
        ("GET", "t/pause", json!({}), 405, ""),
        ("POST", "t/stop", json!({}), 404, ""),
    ] {
        let (got, body) = admin(&gateway, &format!("{method} /job-types/{path}"), options).await;
        assert!(got == status && body.to_string().contains(detail), "{path}: {got} {body}");
    }
    let foreign = web::client().post(format!("{}/job-types/t/pause", gateway.admin));
    assert_eq!(
        foreign.header("origin", "https://evil.example").send().await.unwrap().status(),
        403
    );
    assert_eq!(gateway.admin_json("/job-types").await, json!({ "rules": [] }));
    let default = json!({ "physical_tenant": "default" });
    let body = change(&gateway, "POST", "io.camunda:a%2Fb%20%C3%A4/pause", default).await;
    assert_eq!(body["rules"][0]["job_type"], "io.camunda:a/b ä");

    for (duration, expected) in [("3600", 400), (" 86400000", 400), ("3600s", 200), ("PT1H", 200)] {
        let (status, body) =
            admin(&gateway, "POST /job-types/t/pause", json!({ "duration": duration })).await;
        assert_eq!(status, expected, "{duration}: {body}");
    }

    let guarded = Process::start(&["admin.token=0123456789abcdef"]).await;
    assert_eq!(admin(&guarded, "POST /job-types/t/pause", json!({})).await.0, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_long_polling_a_limited_stream_gets_new_jobs_and_announcements_arrive() {
    // The probe would find the jobs, too.
    let gateway =
        Process::embedded("[long_polling]\nenabled = false\nprobe_timeout = \"1h\"").await;
    gateway.deploy("unserved").await;
    until(&gateway, "/workers?job_type=unserved", |body| {
        body["job_types"][0]["without_worker"] == true
    })
    .await;
    change(&gateway, "PUT", "mail/limit", json!({ "jobs_per_second": 100 })).await;
    let worker = Worker::streaming(&gateway, stream("mail", "w")).await;
    connected(&gateway, "mail", 1).await;
    gateway.deploy("mail").await;
    worker.receives(DEPLOYED).await;
    create(&gateway, "mail", 20).await;
    worker.receives(DEPLOYED + 20).await;
}
