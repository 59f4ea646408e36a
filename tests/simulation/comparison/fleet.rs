//! Real gateways in front of the embedded broker.

use std::assert_matches;
use std::cell::RefCell;
use std::time::Duration;

use beegate_actors::gateway::{CallScope, JobDelivery, SessionHandle};
use beegate_error::GatewayError;
use beegate_model::{ActivateJobs, Key, Millis, StreamJobs};
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::cluster::{Call, Cluster, DOWNTIME, Job, Update};
use crate::commands;
use crate::hosts::{BROKER, WORK};
use crate::stage::{self, Member};

const WORKER: &str = "default";

pub struct Fleet([RefCell<Option<Member>>; 3]);

impl Fleet {
    pub async fn start() -> Self {
        Self(stage::gateways(["fleet", "fleet", "another"]).await.map(|one| Some(one).into()))
    }

    /// Waits until the gateway is ready.
    async fn session(&self, gateway: usize) -> SessionHandle {
        loop {
            if let Some(member) = &*self.0[gateway].borrow()
                && member.gateway.view().partitions.iter().any(|one| one.leader.is_some())
            {
                return member.session.clone();
            }
            sleep(Duration::from_millis(100)).await;
        }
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
        let reply =
            self.session(0).await.execute(commands::create(WORK, number as u64)).await.unwrap();
        Key(ProcessInstanceCreationRecord::from_bytes(&reply.value).unwrap().process_instance_key)
    }

    async fn cancel(&self, instance: Key) {
        self.session(0).await.execute(commands::cancel(instance)).await.unwrap();
    }

    async fn poll(&self, call: Call, max_jobs: usize, wait: Option<Duration>) -> Vec<Job> {
        let wait = wait.map_or(-1, |wait| Millis::from(wait).0);
        let mut poll = self.session(call.gateway).await.activate_jobs(ActivateJobs {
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
        let session = self.session(call.gateway).await;
        let expires = call.token_lifetime.map(|time| beegate_runtime::clock::wall() + time.into());
        let request = StreamJobs {
            worker: WORKER.to_owned(),
            ..commands::stream(WORK, Millis::from(call.job_timeout).0)
        };
        let session = session.for_call(CallScope { expires, ..CallScope::default() });
        let mut stream = session.stream_jobs_for(request, call.is_official);
        while let Some(delivery) = stream.next().await {
            for job in receive(delivery.unwrap()) {
                connection.send(job).await.unwrap();
            }
        }
    }

    async fn restart(&self) {
        self.0[0].take().expect("it runs").shutdown.stop(DOWNTIME).await;
        sleep(DOWNTIME).await;
        let member = stage::start("fleet", stage::FIRST_PORT).await.expect("it starts");
        self.0[0].replace(Some(member));
    }

    async fn pause_broker(&self, time: Duration) {
        turmoil::hold(stage::HOST, BROKER);
        sleep(time).await;
        turmoil::release(stage::HOST, BROKER);
    }

    async fn update(&self, gateway: usize, job: Job, update: Update) {
        let command = match update {
            Update::Complete => commands::complete(job.key),
            Update::Fail => commands::fail(job.key, job.retries - 1),
            Update::Extend(timeout) => commands::extend(job.key, Millis::from(timeout).0),
        };
        // The broker rejects the results of a job that ran twice, which the workload counts.
        let response = self.session(gateway).await.execute(command).await;
        assert_matches!(response, Ok(_) | Err(GatewayError::Rejected { .. }));
    }
}
