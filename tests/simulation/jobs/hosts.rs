//! The gateways' hosts, which carry the calls of the workers and of the operator.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use beegate_actors::Gateway;
use beegate_actors::gateway::{JobDeliveries, RuleRequest, SessionHandle, SessionInfo};
use beegate_broker as broker;
use beegate_error::ErrorClass;
use beegate_model::{ActivateJobs, Frontend, Key, Millis, StreamJobs};
use beegate_runtime::clock;
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::ledger::{Delivery, Ledger};
use super::worker::Worker;
use super::{EPOCH, GATEWAYS, JobId, TIMEOUT, WORK};
use crate::commands;
use crate::hosts::{config, gateway_name, start_gateway};

/// How often a host looks for something to do.
const LOOK: Duration = Duration::from_millis(30);

/// A worker's result that no gateway has confirmed yet.
#[derive(Debug)]
pub struct JobResult {
    pub job: JobId,
    /// The remaining retries if the job failed.
    pub failure: Option<i32>,
    pub gateway: usize,
    pub is_sent: bool,
}

/// State shared between the hosts and the world.
#[derive(Default)]
pub struct State {
    pub ledger: RefCell<Ledger>,
    pub workers: RefCell<Vec<Worker>>,
    pub results: RefCell<BTreeMap<u64, JobResult>>,
    pub broker: RefCell<Option<broker::BrokerHandle>>,
    /// The tag of the running broker's deployment.
    pub tag: Cell<u64>,
    pub gateways: RefCell<[Option<Gateway>; GATEWAYS]>,
    /// How many instances are still to be created.
    pub to_create: Cell<usize>,
    /// A change that the operator is about to make, with the gateway to use.
    pub rule_request: RefCell<Option<(usize, RuleRequest)>>,
}

fn now() -> i64 {
    EPOCH + Millis::from(turmoil::sim_elapsed().expect("in the simulation")).0
}

pub async fn broker(state: Rc<State>) -> turmoil::Result {
    let config = config();
    state.broker.replace(Some(broker::start_here(&config.broker, &config.cluster).await?));
    std::future::pending().await
}

/// Runs a gateway whose clock is ahead by `skew`.
pub async fn gateway(state: Rc<State>, number: usize, skew: Millis) -> turmoil::Result {
    clock::skew(skew);
    let mut config = config();
    config.fleet.member_id = gateway_name(number);
    config.fleet.cluster_id = "fleet".to_owned();
    config.fleet.secret = "sixteen-characters-or-more".to_owned();
    let (gateway, _shutdown) = start_gateway(config, number).await?;
    gateway.fleet().serve(26500, None);
    state.gateways.borrow_mut()[number] = Some(gateway.clone());
    let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let host = Host { session: gateway.open_session(info)?, state, number };
    for worker in 0..host.state.workers.borrow().len() {
        spawn_local(host.clone().serve(worker));
    }
    loop {
        sleep(LOOK).await;
        host.send_results();
        if host.state.to_create.get() > 0 {
            host.state.to_create.update(|count| count - 1);
            spawn_local(host.clone().create());
        }
        if let Some((_, request)) = host.state.rule_request.borrow_mut().take_if(|r| r.0 == number)
        {
            let workers = gateway.workers().clone();
            spawn_local(async move { workers.change(request).await.expect("a valid change") });
        }
    }
}

#[derive(Clone)]
struct Host {
    state: Rc<State>,
    session: SessionHandle,
    number: usize,
}

impl Host {
    /// Creates an instance. If that fails, there is one job less.
    async fn create(self) {
        let created = self.session.execute(commands::create(WORK, 0)).await;
        if created.is_err_and(|error| error.class() == ErrorClass::NotFound) {
            drop(self.session.execute(commands::deploy(WORK, self.state.tag.get())).await);
        }
    }

    fn send_results(&self) {
        for (id, result) in self.state.results.borrow_mut().iter_mut() {
            if result.gateway == self.number && !std::mem::replace(&mut result.is_sent, true) {
                spawn_local(self.clone().send_result(*id, result.job, result.failure));
            }
        }
    }

    /// Sends a result. A completion that may not have arrived is sent again.
    async fn send_result(self, id: u64, job: JobId, failure: Option<i32>) {
        let key = Key(job.1);
        let command =
            failure.map_or(commands::complete(key), |retries| commands::fail(key, retries));
        let response = self.session.execute(command).await;
        match (&response, failure) {
            (Ok(_), Some(_)) => self.state.ledger.borrow_mut().failure_confirmed(job, now()),
            (Ok(_), None) => self.state.ledger.borrow_mut().completion_confirmed(job),
            (Err(_), _) => {}
        }
        let is_in_doubt = response.is_err_and(|error| error.class() != ErrorClass::NotFound);
        if is_in_doubt && failure.is_none() {
            sleep(Duration::from_millis(500)).await;
            self.state.results.borrow_mut().entry(id).and_modify(|result| result.is_sent = false);
        } else {
            self.state.results.borrow_mut().remove(&id);
        }
    }

    fn worker<T>(&self, index: usize, read: impl FnOnce(&Worker) -> T) -> T {
        read(&self.state.workers.borrow()[index])
    }

    /// Opens the worker's streams or polls whenever it uses this gateway.
    async fn serve(self, index: usize) {
        // Two workers share each name, and so may share a stream.
        let name = format!("worker-{}", index / 2);
        loop {
            sleep(LOOK).await;
            if !self.worker(index, |worker| worker.gateway == self.number && worker.calls()) {
                continue;
            }
            let worker = name.clone();
            let call = if self.worker(index, |worker| worker.streams) {
                self.session.stream_jobs(StreamJobs { worker, ..commands::stream(WORK, TIMEOUT) })
            } else {
                let poll = commands::poll(WORK, TIMEOUT, 10_000);
                self.session.activate_jobs(ActivateJobs { worker, ..poll })
            };
            self.read(index, call).await;
        }
    }

    /// Passes jobs to the worker until the call ends or its connection breaks.
    async fn read(&self, index: usize, mut call: JobDeliveries) {
        let connection = self.worker(index, |worker| worker.connection);
        while self.worker(index, |worker| worker.connection == connection) {
            if !self.worker(index, Worker::reads) {
                sleep(LOOK).await;
                continue;
            }
            let Ok(next) = timeout(LOOK, call.next()).await else { continue };
            let Some(Ok(delivery)) = next else { return };
            let worker = &mut self.state.workers.borrow_mut()[index];
            if worker.connection != connection {
                return;
            }
            for job in &delivery.jobs {
                let delivery = Delivery {
                    job: (commands::tag(&job.record), job.key.0),
                    worker: index,
                    gateway: self.number,
                    is_streamed: worker.streams,
                    // Of small jobs, only the polled ones count against `limits.response_bytes`.
                    is_pushed: delivery.charge.is_none(),
                    is_paced: delivery.charge.is_some() && !worker.may_exceed_its_limit(),
                    retries: job.record.retries,
                    deadline: job.record.deadline,
                    at: now(),
                };
                self.state.ledger.borrow_mut().delivered(delivery);
                worker.receive(delivery);
            }
            delivery.delivered();
        }
    }
}
