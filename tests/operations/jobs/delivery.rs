//! Which streams get a backlog, and limits on jobs in progress.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use beegate_api::grpc::proto as pb;
use harness::eventually;
use harness::process::{Process, stream};
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;

use super::support::{DEPLOYED, QUIET, Worker, admin, change, create, registered, until};

/// A streaming worker that reads its jobs and leaves their completion to the test.
pub struct Holder {
    keys: Arc<Mutex<Vec<i64>>>,
    _task: AbortOnDropHandle<()>,
}

impl Holder {
    pub async fn start(gateway: &Process, name: &str) -> Self {
        let request = stream("mail", name);
        let opened = gateway.client().await.stream_activated_jobs(request).await;
        let mut jobs = opened.expect("opens").into_inner();
        let keys = Arc::<Mutex<Vec<i64>>>::default();
        let received = Arc::clone(&keys);
        let task = tokio::spawn(async move {
            while let Ok(Some(job)) = jobs.message().await {
                received.lock().unwrap().push(job.key);
            }
        });
        Self { keys, _task: AbortOnDropHandle::new(task) }
    }

    pub fn keys(&self) -> Vec<i64> {
        self.keys.lock().unwrap().clone()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_gets_each_job_from_before_it_once() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 300).await;
    let worker = Worker::streaming(&gateway, stream("mail", "w")).await;
    create(&gateway, "mail", 20).await;
    worker.receives(320 + DEPLOYED).await;
    registered(&gateway).await;
    let keys: BTreeSet<i64> = worker.jobs().iter().map(|job| job.key).collect();
    assert_eq!((keys.len(), worker.count()), (320 + DEPLOYED, 320 + DEPLOYED));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_behind_long_jobs_is_shown_and_a_rule_lets_them_reach_its_limit() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 120).await;
    let holder = Holder::start(&gateway, "holder").await;
    let line = gateway.logged("event=job_stream_backlog_blocked").await;
    assert!(line.contains(r#"type="mail" worker="holder" limit=limits.polled_jobs"#), "{line}");
    eventually("the jobs arrive", || holder.keys().len() >= 32).await;
    assert_eq!(holder.keys().len(), 32);
    until(&gateway, "/actors/job-streams", |body| {
        body["observed"]["registrations"][0]["backlog_blocked_by"] == "limits.polled_jobs"
    })
    .await;
    change(&gateway, "PUT", "mail/limit", json!({ "concurrent": 80 })).await;
    eventually("the limit is reached", || holder.keys().len() == 80).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnecting_a_worker_frees_its_slots() {
    let gateway = Process::embedded("").await;
    change(&gateway, "PUT", "mail/limit", json!({ "concurrent": 1 })).await;
    gateway.deploy("mail").await;
    let hung = Holder::start(&gateway, "hung").await;
    eventually("the slot is taken", || hung.keys().len() == 1).await;
    let healthy = Worker::streaming(&gateway, stream("mail", "healthy")).await;
    let (status, body) = admin(&gateway, "DELETE /workers/hung", json!({})).await;
    assert_eq!(status, 202, "{body}");
    gateway.logged(r#"event=worker_disconnected worker="hung""#).await;
    healthy.receives(DEPLOYED - 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_on_jobs_in_progress_admits_one_job_for_each_result() {
    let gateway = Process::embedded("").await;
    change(&gateway, "PUT", "mail/limit", json!({ "concurrent": 3 })).await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 10).await;
    let holder = Holder::start(&gateway, "w").await;
    for done in 0..3 {
        eventually("the slots are taken", || holder.keys().len() >= 3 + done).await;
        tokio::time::sleep(QUIET).await;
        assert_eq!(holder.keys().len(), 3 + done);
        let request = pb::CompleteJobRequest { job_key: holder.keys()[done], ..Default::default() };
        gateway.client().await.complete_job(request).await.expect("completes");
    }
}
