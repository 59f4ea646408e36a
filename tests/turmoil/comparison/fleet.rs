//! Real gateways in front of the embedded broker.

use std::time::Duration;

use beegate::actors::gateway::JobDelivery;
use beegate::error::GatewayError;
use beegate::model::{ActivateJobs, Key, Millis, StreamJobs};
use beegate::wire::record::{ProcessInstanceCreationRecord, Record as _};
use tokio::sync::mpsc;

use super::cluster::{Call, Cluster, Job, Update};
use crate::commands;
use crate::hosts::WORK;
use crate::stage::{self, Member};

const WORKER: &str = "default";

pub struct Fleet([Member; 3]);

impl Fleet {
    pub async fn start() -> Self {
        Self(stage::gateways(["fleet", "fleet", "another"]).await)
    }
}

fn receive(delivery: JobDelivery) -> Vec<Job> {
    let jobs = delivery.jobs.iter().map(|job| Job {
        key: job.key,
        number: commands::number(&job.record) as usize,
        retries: job.record.retries,
    });
    let jobs = jobs.collect();
    delivery.delivered();
    jobs
}

impl Cluster for Fleet {
    async fn create(&self, number: usize) -> Key {
        let reply = self.0[0].session.execute(commands::create(WORK, number as u64)).await.unwrap();
        Key(ProcessInstanceCreationRecord::from_bytes(&reply.value).unwrap().process_instance_key)
    }

    async fn cancel(&self, instance: Key) {
        self.0[0].session.execute(commands::cancel(instance)).await.unwrap();
    }

    async fn poll(&self, call: Call, max_jobs: usize, wait: Option<Duration>) -> Vec<Job> {
        let wait = wait.map_or(-1, |wait| Millis::from(wait).0);
        let mut poll = self.0[call.gateway].session.activate_jobs(ActivateJobs {
            worker: WORKER.to_owned(),
            max_jobs: max_jobs.try_into().unwrap(),
            ..commands::poll(WORK, Millis::from(call.job_timeout).0, wait)
        });
        let mut jobs = Vec::new();
        while let Some(delivery) = poll.next().await {
            jobs.extend(receive(delivery.unwrap()));
        }
        jobs
    }

    async fn stream(&self, call: Call, connection: mpsc::Sender<Job>) {
        let mut stream = self.0[call.gateway].session.stream_jobs(StreamJobs {
            worker: WORKER.to_owned(),
            ..commands::stream(WORK, Millis::from(call.job_timeout).0)
        });
        loop {
            for job in receive(stream.next().await.expect("the stream stays open").unwrap()) {
                connection.send(job).await.unwrap();
            }
        }
    }

    async fn update(&self, gateway: usize, job: Job, update: Update) {
        let command = match update {
            Update::Complete => commands::complete(job.key),
            Update::Fail => commands::fail(job.key, job.retries - 1),
            Update::Extend(timeout) => commands::extend(job.key, Millis::from(timeout).0),
        };
        // The broker rejects the results of a job that ran twice, which the workload counts.
        let response = self.0[gateway].session.execute(command).await;
        assert!(matches!(response, Ok(_) | Err(GatewayError::Rejected { .. })), "{response:?}");
    }
}
