//! The job activation actors, one per data thread.
//!
//! All polls of a job type go to the same actor, because they share activations and take turns.

use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;

use super::actor::{Activate, ActivationParts, JobActivation, KIND, Poller, Reconfigured};
use super::gauges::{Gauges, Totals};
use crate::jobs::job_return::JobReturner;
use crate::jobs::queue::{DeliveryQueue, JobCaller};
use crate::runtime::cell::AnyObserve;
use crate::runtime::mailbox::Mailbox;
use crate::runtime::policy::JOB_ACTIVATION;
use crate::runtime::spawner::{by_name, of_thread};
use crate::runtime::supervise;
use crate::shared::{Shared, ViewChanged};
use crate::submitter::Submitter;
use beegate_jobs::long_poll::FAN_OUT;
use beegate_metrics::polls::WaitingPolls;
use beegate_model::ActivateJobs;

/// The mailboxes of the job activation actors. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobActivation>]>,
    gauges: Arc<[Arc<Gauges>]>,
}

impl Shards {
    /// Starts the actors and subscribes them to the cluster view and the configuration.
    pub fn start(shared: &Shared, submitter: &Submitter, returner: &JobReturner) -> Self {
        let late = returner.clone();
        shared.on_late_jobs(Box::new(move |partition, reply, sent| {
            late.reply(partition, &reply, sent)
        }));
        shared.measure(returner.metrics());
        let waiting = Arc::new(WaitingPolls::default());
        shared.measure(waiting.clone());
        let gauges = (0..shared.spawner().data_threads()).map(|_| Arc::default()).collect();
        let totals = Arc::new(Totals { gauges, returner: returner.clone() });
        let reserved = Arc::default();
        let start = |(thread, gauges): (usize, Arc<Gauges>)| {
            let reserved = Arc::clone(&reserved);
            let observed_state: Arc<dyn AnyObserve> =
                if thread == 0 { totals.clone() } else { Arc::new(()) };
            let cell = shared.register(KIND, &of_thread(thread), observed_state);
            let executor = shared.spawner().nth(thread);
            let supervision = shared.supervision(JOB_ACTIVATION);
            let shared = shared.clone();
            let submitter = submitter.clone();
            let returner = returner.unshared();
            let waiting = waiting.clone();
            supervise::start(executor, cell, supervision, move |mailbox| {
                let parts = ActivationParts {
                    thread,
                    mailbox,
                    shared,
                    submitter,
                    returner,
                    gauges,
                    waiting,
                    reserved,
                };
                JobActivation::new(Arc::new(parts))
            })
        };
        let actors = totals.gauges.iter().cloned().enumerate().map(start).collect();
        let shards = Self { actors, gauges: totals.gauges.iter().cloned().collect() };
        let followers = shards.clone();
        shared.on_view(move |_| followers.all().for_each(|one| one.send(ViewChanged)));
        let followers = shards.clone();
        shared.on_config(move |_| followers.all().for_each(|one| one.send(Reconfigured)));
        let followers = shards.clone();
        shared.job_rules().subscribe(shared.physical_tenant(), move |changed| {
            followers.all().for_each(|one| one.send(changed.clone()));
        });
        shards
    }

    /// Starts a poll for a client.
    pub(crate) fn activate(&self, poll: ActivateJobs, poller: Poller, queue: DeliveryQueue) {
        let actor = self.of(&poll.job_type);
        let caller = JobCaller::new(queue, FAN_OUT, KIND);
        actor.send(Activate { poll, poller, caller });
    }

    /// The actor that owns this job type.
    pub fn of(&self, job_type: &str) -> &Mailbox<JobActivation> {
        by_name(&self.actors, job_type)
    }

    /// Whether an actor has yet to deliver or return the jobs of an activation.
    pub(crate) fn is_activating(&self) -> bool {
        self.gauges.iter().any(|gauges| gauges.in_flight.load(Acquire) > 0)
    }

    /// All actors.
    pub fn all(&self) -> impl Iterator<Item = &Mailbox<JobActivation>> {
        self.actors.iter()
    }
}
