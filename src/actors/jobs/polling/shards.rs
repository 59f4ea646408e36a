//! The job activation actors, one on each data thread.
//!
//! All polls of a job type meet in one actor, because they share answers and take turns.

use std::sync::Arc;

use super::actor::{ActivationParts, JobActivation, KIND, Reconfigured};
use super::gauges::{Gauges, Totals};
use crate::jobs::give_back::GiveBack;
use crate::runtime::cell::Observe;
use crate::runtime::mailbox::Mailbox;
use crate::runtime::policy::JOB_ACTIVATION;
use crate::runtime::spawner::{by_name, of_thread};
use crate::runtime::supervise;
use crate::shared::{Shared, ViewChanged};
use crate::submitter::Submitter;
use beegate_metrics::polls::WaitingPolls;

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobActivation>]>,
}

impl Shards {
    /// Starts them; they follow the cluster view and the configuration by themselves.
    #[must_use]
    pub fn start(shared: &Shared, submitter: &Submitter, give_back: &GiveBack) -> Self {
        let late = give_back.clone();
        shared.on_late_jobs(Box::new(move |partition, reply| late.reply(partition, &reply)));
        shared.measure(give_back.metrics());
        let waiting = Arc::new(WaitingPolls::default());
        shared.measure(waiting.clone());
        let gauges = (0..shared.spawner().data_threads()).map(|_| Arc::default()).collect();
        let totals = Arc::new(Totals { gauges, give_back: give_back.clone() });
        let start = |(thread, gauges): (usize, Arc<Gauges>)| {
            let shown: Arc<dyn Observe> = if thread == 0 { totals.clone() } else { Arc::new(()) };
            let cell = shared.register(KIND, &of_thread(thread), shown);
            let (place, supervision) =
                (shared.spawner().nth(thread), shared.supervision(JOB_ACTIVATION));
            let (shared, submitter) = (shared.clone(), submitter.clone());
            let (give_back, waiting) = (give_back.apart(), waiting.clone());
            supervise::start(place, cell, supervision, move |mailbox| {
                let parts = ActivationParts {
                    thread,
                    mailbox,
                    shared,
                    submitter,
                    give_back,
                    gauges,
                    waiting,
                };
                JobActivation::new(Arc::new(parts))
            })
        };
        let actors = totals.gauges.iter().cloned().enumerate().map(start).collect();
        let shards = Self { actors };
        let followers = shards.clone();
        shared.on_view(move |_| followers.all().for_each(|one| one.send(ViewChanged)));
        let followers = shards.clone();
        shared.on_config(move |_| followers.all().for_each(|one| one.send(Reconfigured)));
        shards
    }

    /// The actor that has the polls of this job type.
    #[must_use]
    pub fn of(&self, job_type: &str) -> &Mailbox<JobActivation> {
        by_name(&self.actors, job_type)
    }

    /// Each of them.
    pub fn all(&self) -> impl Iterator<Item = &Mailbox<JobActivation>> {
        self.actors.iter()
    }
}
