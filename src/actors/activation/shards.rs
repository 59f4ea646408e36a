//! The job activation actors, one on each data thread.
//!
//! All polls of a job type meet in one actor, because they share answers and take turns. For the exception see
//! [`backlogs`](super::backlogs).

use std::sync::Arc;

use super::backlogs::{Backlogs, QueueHash};
use super::gauges::{Gauges, Totals};
use super::{Activate, ActivationParts, GiveBack, JobActivation, KIND, Reconfigured, Way};
use crate::cell::Observe;
use crate::job_caller::JobCaller;
use crate::mailbox::Mailbox;
use crate::shared::{Shared, ViewChanged};
use crate::spawner::{by_name, of_thread};
use crate::submitter::Submitter;
use crate::{JOB_ACTIVATION, supervise};
use beegate_metrics::polls::WaitingPolls;
use beegate_model::ActivateJobs;

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobActivation>]>,
    backlogs: Arc<[Backlogs]>,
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
        let backlogs: Arc<[_]> = totals.gauges.iter().map(|_| Backlogs::default()).collect();
        let start = |(thread, gauges): (usize, Arc<Gauges>)| {
            let shown: Arc<dyn Observe> = if thread == 0 { totals.clone() } else { Arc::new(()) };
            let cell = shared.register(KIND, &of_thread(thread), shown);
            let (place, supervision) =
                (shared.spawner().nth(thread), shared.supervision(JOB_ACTIVATION));
            let (shared, submitter) = (shared.clone(), submitter.clone());
            let (give_back, waiting, backlogs) =
                (give_back.apart(), waiting.clone(), backlogs.clone());
            supervise::start(place, cell, supervision, move |mailbox| {
                let parts = ActivationParts {
                    thread,
                    mailbox,
                    shared,
                    submitter,
                    give_back,
                    gauges,
                    waiting,
                    backlogs,
                };
                JobActivation::new(Arc::new(parts))
            })
        };
        let actors = totals.gauges.iter().cloned().enumerate().map(start).collect();
        let shards = Self { actors, backlogs };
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

    /// Begins a poll of a client on this data thread. Gives the actor in which it would wait.
    pub fn activate(
        &self,
        poll: ActivateJobs,
        thread: usize,
        caller: JobCaller,
    ) -> &Mailbox<JobActivation> {
        let home = self.of(&poll.job_type);
        let has_backlog = |backlogs: &Backlogs| backlogs.contains(QueueHash::of(&poll));
        let own = self.actors.get(thread).filter(|own| !std::ptr::eq(*own, home));
        let (actor, way) = match own {
            Some(own) if self.backlogs.get(thread).is_some_and(has_backlog) => {
                (own, Way::Guest(home.clone()))
            }
            _ => (home, Way::Home),
        };
        actor.send(Activate { poll, thread, caller, way });
        home
    }

    /// Each of them.
    pub fn all(&self) -> impl Iterator<Item = &Mailbox<JobActivation>> {
        self.actors.iter()
    }
}
