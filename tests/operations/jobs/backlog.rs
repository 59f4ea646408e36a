//! The number of open jobs, from the embedded broker and from a mock of a cluster's job search.

use std::sync::{Arc, Mutex};

use harness::mock::{self, Request, Response};
use harness::process::{Process, complete, creation, take};
use serde_json::{Value, json};

use super::support::{DEPLOYED, change, create, post, until};
use crate::dev_process::{Dev, model, service};
use crate::requests::{request, response};

const FAST: &str = "[workers.backlog]\ninterval = \"50ms\"";

async fn monitored(gateway: &Process, path: &str) -> (u16, Value) {
    response(request(&gateway.monitoring, &format!("GET /job-types/{path}"), Value::Null)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn open_jobs_are_counted_without_a_worker_and_fall_to_zero() {
    let gateway = Process::embedded(FAST).await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 60).await;
    let body = until(&gateway, "/job-types/mail", |body| {
        body["open"].as_u64() >= Some(60 + DEPLOYED as u64)
    })
    .await;
    assert_eq!((&body["state"], &body["in_progress"]), (&json!("no_worker"), &json!(0)), "{body}");
    assert!(body["oldest_age_ms"].is_u64() && body["capped"] == false, "{body}");

    let mut client = gateway.client().await;
    let keys = take(&mut client, "mail", 1_000).await;
    let body = until(&gateway, "/job-types/mail", |body| body["open"] == keys.len()).await;
    assert_eq!((&body["state"], &body["in_progress"]), (&json!("running"), &json!(keys.len())));
    assert_eq!(
        gateway.metric("beegate_job_type_open_jobs{type=\"mail\"}").await,
        keys.len() as u64
    );

    // One job gets an incident, and one waits for its retry.
    for (key, retries) in keys.iter().zip([0, 1]) {
        assert_eq!(
            post(&gateway, &format!("jobs/{key}/failure"), json!({ "retries": retries })).await.0,
            204
        );
    }
    for key in &keys[2..] {
        complete(&mut client, *key).await.unwrap();
    }
    let body = until(&gateway, "/job-types/mail", |body| body["open"] == 1).await;
    assert!(body["state"] == "busy" || body["state"] == "no_worker", "{body}");
    complete(&mut client, keys[1]).await.unwrap();
    let body =
        until(&gateway, "/workers", |body| body["job_types"][0]["backlog"]["open"] == 0).await;
    assert!(body["job_types"][0]["finished_ms_ago"].is_u64(), "{body}");
    until(&gateway, "/job-types/mail", |body| body["state"] == "ok").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_monitoring_port_serves_the_count_and_no_rules() {
    let gateway = Process::embedded(FAST).await;
    gateway.deploy("mail").await;
    change(&gateway, "POST", "mail/pause", json!({ "reason": "private" })).await;
    let (status, body) = monitored(&gateway, "mail").await;
    assert!(status == 200 && body["open"].as_u64() >= Some(DEPLOYED as u64), "{body}");
    assert!(!body.to_string().contains("private"), "{body}");
    assert_eq!(monitored(&gateway, "a%2Fb").await.1["open"], 0);
    assert_eq!(monitored(&gateway, "mail?physical_tenant=eu").await.0, 400);
    for (path, status) in [("mail/resume", 404), ("mail", 405)] {
        let change = request(&gateway.monitoring, &format!("POST /job-types/{path}"), json!({}));
        assert_eq!(response(change).await.0, status);
    }
    assert_eq!(gateway.admin_json("/job-types/mail").await["state"], "paused");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_misspelled_type_gets_a_suggestion() {
    let gateway = Process::embedded(FAST).await;
    gateway.deploy("charge-card").await;
    until(&gateway, "/job-types/charge-card", |body| body["warning"].is_null()).await;
    for (path, warning) in [
        ("charge-card/pause", None),
        ("chrage-card/pause", Some("'chrage-card' is known; did you mean 'charge-card'?")),
        ("ship/pause", Some("no worker or job of the type 'ship' is known")),
        ("shop/resume", Some("did you mean 'ship'?")),
        ("ship/resume", None),
    ] {
        let body = change(&gateway, "POST", path, json!({})).await;
        let ends =
            body["warning"].as_str().map(|text| text.ends_with(warning.unwrap_or("nothing")));
        assert_eq!(ends, warning.map(|_| true), "{path}: {body}");
    }
}

/// A mock of a cluster's job search and of its identity provider.
#[derive(Default)]
struct JobSearch {
    /// The type and the year of creation of each open job, in the order of their keys.
    jobs: Vec<(String, i32)>,
    /// The type of each ended job, whose key is its index. Without them, their search fails.
    ended: Option<Vec<String>>,
    authorization: &'static str,
    tokens: usize,
    searches: usize,
}

impl JobSearch {
    /// Elasticsearch stops counting at 10,000.
    const CAP: usize = 10_000;

    fn respond(&mut self, request: &Request) -> (u16, Value) {
        let Request { method, url, headers, body } = request;
        let head = format!("{method} {} {headers:?}", url.path());
        if head.starts_with("POST /token ") {
            assert_eq!(body, b"grant_type=client_credentials&client_id=gate&client_secret=a%26b");
            self.tokens += 1;
            return (
                200,
                json!({ "access_token": format!("t{}", self.tokens), "expires_in": 3_600 }),
            );
        }
        if !head.starts_with("POST /v2/jobs/search ") || !head.contains(self.authorization) {
            return (401, json!({}));
        }
        self.searches += 1;
        let query: Value = serde_json::from_slice(body).unwrap();
        let filter = &query["filter"];
        let limit = query["page"]["limit"].as_u64().unwrap();
        assert!(
            filter["isSuspended"].is_null()
                && filter["isBlocked"].is_null()
                && query["sort"][0]["field"] == "jobKey",
            "{query}"
        );
        if filter["endTime"].is_null() {
            return self.history(filter, limit as usize);
        }
        let time = |year| format!("{year}-01-01T00:00:00.000Z");
        let excluded = filter["type"]["$notIn"].as_array().cloned().unwrap_or_default();
        let matching = self.jobs.iter().filter(|(job_type, year)| {
            filter["retries"]["$gt"] == 0
                && filter["type"].as_str().is_none_or(|wanted| wanted == job_type)
                && !excluded.iter().any(|name| name == job_type)
                && filter["creationTime"]["$lt"]
                    .as_str()
                    .is_none_or(|before| *time(*year) < *before)
        });
        let total = matching.clone().count();
        let item = |(job_type, year): &(String, i32)| json!({ "type": job_type, "creationTime": time(*year) });
        let items: Vec<_> = matching.take(limit as usize).map(item).collect();
        let page =
            json!({ "totalItems": total.min(Self::CAP), "hasMoreTotalItems": total > Self::CAP });
        (200, json!({ "items": items, "page": page }))
    }

    fn history(&self, filter: &Value, limit: usize) -> (u16, Value) {
        let Some(ended) = &self.ended else { return (503, json!({})) };
        let (field, condition) = filter.as_object().unwrap().iter().next().unwrap();
        let job = |(key, name): (usize, _)| json!({ "jobKey": key.to_string(), "type": name });
        let mut items = Vec::from_iter(ended.iter().enumerate().map(job));
        items.retain(|job| condition["$in"].as_array().unwrap().contains(&job[field]));
        let page = json!({ "totalItems": items.len() });
        items.truncate(limit);
        (200, json!({ "items": items, "page": page }))
    }

    /// Starts the mock, and a gateway whose first address of `rest.reads_from` does not work.
    async fn start(self, settings: &[&str]) -> (Arc<Mutex<Self>>, Process) {
        let cluster = Arc::new(Mutex::new(self));
        let served = Arc::clone(&cluster);
        let url = mock::serve(move |request| {
            let (status, body) = served.lock().unwrap().respond(request);
            Response::new(status).set_body_json(body)
        });
        let backlog = |setting: &&str| format!("workers.backlog.{}", setting.replace("URL", &url));
        let mut settings: Vec<_> = settings.iter().map(backlog).collect();
        settings.push(format!("rest.reads_from={url}/broken,{url}"));
        settings.push("authentication.mode=none".to_owned());
        (cluster, Process::start(&settings.iter().map(String::as_str).collect::<Vec<_>>()).await)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clusters_count_says_when_it_is_capped_or_stale() {
    // The oldest job is in the last partition.
    let mut jobs = vec![("mail".to_owned(), 2020); JobSearch::CAP];
    jobs.extend([("mail".to_owned(), 2000), ("rare".to_owned(), 2020)]);
    let cluster = JobSearch { jobs, authorization: "Basic dTpw", ..JobSearch::default() };
    let (cluster, gateway) = cluster.start(&["interval=50ms", "user=u", "password=p"]).await;
    let body = until(&gateway, "/job-types/mail", |body| body["open"] == JobSearch::CAP).await;
    let since_2000 = beegate_runtime::clock::wall().0 - 946_684_800_000;
    let oldest = body["oldest_age_ms"].as_i64().unwrap();
    assert!(body["capped"] == true && (oldest - since_2000).abs() < 3_600_000, "{body}");
    let age = gateway.metric(r#"beegate_job_type_oldest_job_age_seconds{type="mail"}"#).await;
    assert!(age.abs_diff(oldest.unsigned_abs() / 1_000) < 3_600, "{age}");
    assert_eq!(gateway.admin_json("/workers").await["job_types"][1]["backlog"]["open"], 1);

    cluster.lock().unwrap().authorization = "another password";
    let body = until(&gateway, "/job-types/rare", |body| body["stale"] == true).await;
    assert_eq!((&body["open"], &body["state"]), (&json!(1), &json!("unknown")));
    assert!(
        body["error"].as_str().unwrap().contains("status 401; check the credentials"),
        "{body}"
    );
    let line = gateway.logged("status 401; check the credentials").await;
    assert!(line.contains("WARN") && line.contains("event=backlog_not_counted cause="), "{line}");
    assert_eq!(monitored(&gateway, "rare").await.0, 503);
    let metrics = gateway.get(&gateway.monitoring, "/metrics").await;
    assert!(metrics.contains("\nbeegate_backlog_current 0") && !metrics.contains("open_jobs{"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_is_reused_until_the_cluster_rejects_it() {
    let jobs = vec![("mail".to_owned(), 2020)];
    let cluster = JobSearch { jobs, ..JobSearch::default() };
    let settings = ["interval=50ms", "client_id=gate", "client_secret=a&b", "token_url=URL/token"];
    let (cluster, gateway) = cluster.start(&settings).await;
    // The broken address has rejected the first token.
    cluster.lock().unwrap().authorization = "Bearer t2";
    until(&gateway, "/job-types/mail", |_| cluster.lock().unwrap().searches >= 6).await;
    assert_eq!(cluster.lock().unwrap().tokens, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_and_series_are_bounded_and_need_credentials() {
    let jobs: Vec<_> = (0..250).map(|number| (format!("t{number:03}"), 2020)).collect();
    let many = || JobSearch { jobs: jobs.clone(), ..JobSearch::default() };
    let (cluster, gateway) = many().start(&[]).await;
    let body = gateway.admin_json("/job-types/t000").await;
    assert!(
        body["open"].is_null() && body["error"].as_str().unwrap().contains("anonymous"),
        "{body}"
    );
    assert_eq!((monitored(&gateway, "t000").await.0, cluster.lock().unwrap().searches), (503, 0));

    let (cluster, gateway) = many().start(&["anonymous=true", "interval=1h"]).await;
    until(&gateway, "/job-types/t000", |body| body["open"] == 1).await;
    let searches = cluster.lock().unwrap().searches;
    until(&gateway, "/job-types/t249", |body| body["open"] == 1).await;
    assert_eq!(cluster.lock().unwrap().searches, searches + 2, "the survey had left it out");
    // Beyond 200 names, requests share the survey of all types.
    for number in 0..200 {
        monitored(&gateway, &format!("invented-{number}")).await;
    }
    let mut retry = harness::Retry::default();
    while !monitored(&gateway, "t248").await.1.to_string().contains("more than 200") {
        retry.pause("the requested names are not bounded").await;
    }
    let metrics = gateway.get(&gateway.monitoring, "/metrics").await;
    assert_eq!(metrics.matches("\nbeegate_job_type_open_jobs{").count(), 200);
}

/// Waits until an autoscaler reads this count.
async fn reaches(gateway: &Process, job_type: &str, open: usize) {
    let mut retry = harness::Retry::default();
    while monitored(gateway, job_type).await.1["open"] != open {
        retry.pause(&format!("{job_type} does not have {open} open jobs")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_autoscaler_costs_two_searches_per_interval() {
    let jobs = (0..2_400).map(|number| (format!("t{}", number / 60), 2020)).collect();
    let cluster = JobSearch { jobs, ..JobSearch::default() };
    let (cluster, gateway) = cluster.start(&["anonymous=true", "interval=1h"]).await;
    for (job_type, open, searches) in [("t39", 60, 2), ("t39", 60, 2), ("other", 0, 4)] {
        reaches(&gateway, job_type, open).await;
        assert_eq!(cluster.lock().unwrap().searches, searches, "{job_type}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_without_retries_count_until_they_fail_or_are_suspended() {
    let gateway = Process::embedded(FAST).await;
    let client = gateway.client().await;
    let task = r#"<zeebe:taskDefinition type="once" retries="=retries"/>"#;
    gateway.deploy_model("once", model("once", "serviceTask", task)).await;
    let start = async |retries: u8| {
        let mut retry = harness::Retry::default();
        loop {
            let request = creation("once", json!({ "retries": retries }).to_string());
            match client.clone().create_process_instance(request).await {
                Ok(created) => return created.into_inner().process_instance_key,
                // The deployment may not have reached every partition.
                Err(status) => retry.pause(status.message()).await,
            }
        }
    };
    start(0).await;
    reaches(&gateway, "once", 1).await;
    let job = take(&mut client.clone(), "once", 1).await[0];
    let without = start(0).await;
    let with = start(3).await;
    for (path, open) in [
        (format!("jobs/{job}/failure"), 2),
        (format!("process-instances/{with}/suspension"), 1),
        (format!("process-instances/{without}/suspension"), 0),
        (format!("process-instances/{without}/resumption"), 1),
    ] {
        assert_eq!(post(&gateway, &path, json!({})).await.0, 204);
        reaches(&gateway, "once", open).await;
        until(&gateway, "/job-types/once", |body| body["open"] == open).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn zeros_need_a_visible_job_and_are_confirmed_together() {
    let cluster = JobSearch { jobs: vec![("mail".to_owned(), 2020)], ..JobSearch::default() };
    let (cluster, gateway) = cluster.start(&["anonymous=true", "interval=1ms"]).await;
    let types = Vec::from_iter((0..12).map(|number| format!("idle{number}")));
    let mut client = gateway.client().await;
    for name in &types {
        gateway.deploy(name).await;
        let job = take(&mut client, name, 1).await[0];
        complete(&mut client, job).await.unwrap();
    }
    let having = |body: &Value, open: usize| {
        let listed = body["job_types"].as_array().unwrap();
        listed.iter().filter(|one| one["backlog"]["open"] == open).count()
    };
    // A failed search of the history leaves the other counts.
    until(&gateway, "/workers", |body| having(body, 1) == 1 && having(body, 0) == 0).await;

    // Each type fills a page, so that one count cannot find them all.
    let history = types.iter().flat_map(|name| vec![name.clone(); 200]).collect();
    cluster.lock().unwrap().ended = Some(history);
    until(&gateway, "/workers", |body| having(body, 0) == 12).await;

    // The caller loses the permission for two types.
    cluster.lock().unwrap().ended.as_mut().unwrap().truncate(10 * 200);
    until(&gateway, "/workers", |body| having(body, 0) == 10).await;
    until(&gateway, "/workers", |body| body.to_string().contains("may not read")).await;
    assert_eq!(monitored(&gateway, "idle11").await.0, 503);
    reaches(&gateway, "idle0", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_is_too_large_to_activate_is_not_counted() {
    let (dev, _folder) = Dev::with(&[("a.bpmn", service("a"))]);
    let key = dev.instance("a", "{}");
    for name in ["x", "y", "z"] {
        let body = json!({ "variables": { name: "v".repeat(1_500_000) } });
        let line = format!("PUT /v2/element-instances/{key}/variables");
        assert_eq!(response(dev.request("rest", &line, body)).await.0, 204);
    }
    let poll =
        json!({ "type": "a", "timeout": 1000, "maxJobsToActivate": 1, "requestTimeout": -1 });
    response(dev.request("rest", "POST /v2/jobs/activation", poll)).await;
    assert_eq!(dev.first("incidents", "errorType"), "MESSAGE_SIZE_EXCEEDED");
    let mut retry = harness::Retry::default();
    while response(dev.request("monitoring", "GET /job-types/a", Value::Null)).await.1["open"] != 0
    {
        retry.pause("the job is still counted").await;
    }
}
