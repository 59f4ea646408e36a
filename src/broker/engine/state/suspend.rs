//! The state changes of suspending and resuming a process instance.

use super::jobs::{Job, JobState};
use super::partition::State;
use super::step::Step;
use super::suspensions::Suspension;
use super::timers::Timer;
use beegate_model::{Key, Millis};

impl State {
    /// Suspends a process instance.
    pub fn suspend(&mut self, process_instance: Key, it: Suspension) {
        for timer in it.timers.iter().filter_map(|key| self.timers.get(*key)) {
            self.schedule.remove(timer.due, timer.deadline());
        }
        self.suspensions.insert(process_instance, it);
        let jobs: Vec<Key> = self.activatable_jobs(process_instance).map(|job| job.key).collect();
        self.jobs.withhold(process_instance, &jobs);
    }

    fn activatable_jobs(&self, process_instance: Key) -> impl Iterator<Item = &Job> {
        let instances = self.elements.of_process_instance(process_instance).into_iter();
        let jobs = instances.filter_map(|key| self.jobs.get(self.elements.get(key)?.job?));
        jobs.filter(|job| job.state == JobState::Activatable)
    }

    /// Defers a due timer of a suspended process instance.
    pub fn hold_timer(&mut self, process_instance: Key, key: Key) {
        if let Some(timer) = self.timers.get(key) {
            self.schedule.remove(timer.due, timer.deadline());
        }
        self.suspensions.hold_timer(process_instance, key);
    }

    /// Resumes a process instance. Its deferred steps run after all postponed ones, and its
    /// deferred timers are due now.
    pub fn resume(&mut self, process_instance: Key, now: Millis) {
        let Some(it) = self.suspensions.remove(process_instance) else {
            return;
        };

        for key in it.timers {
            if let Some(timer) = self.timers.get(key).cloned() {
                let due = timer.due.min(now);
                self.timers.insert(Timer { due, ..timer }, &mut self.schedule);
            }
        }
        let mut free = self.jobs.release(process_instance);
        // Stored logs count one step for every activatable job, withheld or not.
        free.extend(self.activatable_jobs(process_instance).map(|job| job.key));
        self.postponed.extend(it.steps);
        self.postponed.extend(free.into_iter().map(|key| Step::Offer { key }));
    }
}
