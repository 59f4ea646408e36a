//! Which streams get a backlog, and limits on jobs in progress.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use beegate::api::grpc::proto as pb;
use harness::eventually;
use harness::process::Process;
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;

use crate::support::{DEPLOYED, QUIET, Worker, change, create, registered, stream};

/// A streaming worker that reads its jobs and leaves their completion to the test.
struct Holder {
    keys: Arc<Mutex<Vec<i64>>>,
    _task: AbortOnDropHandle<()>,
}

impl Holder {
    async fn start(gateway: &Process, name: &str) -> Self {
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

    fn keys(&self) -> Vec<i64> {
        self.keys.lock().unwrap().clone()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_gets_each_job_from_before_it_once_and_then_pushes_again() {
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
async fn a_worker_that_completes_nothing_gets_little_beside_a_healthy_one() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    let healthy = Worker::streaming(&gateway, stream("mail", "healthy")).await;
    healthy.receives(DEPLOYED).await;
    let stuck = Holder::start(&gateway, "stuck").await;
    create(&gateway, "mail", 600).await;
    let total = || healthy.count() + stuck.keys().len();
    eventually("all jobs have a worker", || total() == 600 + DEPLOYED).await;
    assert!(stuck.keys().len() <= 100, "{}", stuck.keys().len());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_worker_gets_a_backlog_although_it_completes_nothing() {
    let gateway = Process::embedded("").await;
    gateway.deploy("mail").await;
    create(&gateway, "mail", 30 - DEPLOYED).await;
    let holder = Holder::start(&gateway, "holder").await;
    eventually("it has all jobs", || holder.keys().len() == 30).await;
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
