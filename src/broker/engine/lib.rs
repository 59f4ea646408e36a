//! The process engine of one partition: a pure state machine.
//!
//! An input and the time go in; answers, messages to other partitions and job notifications come
//! out. Inside, a command is checked against the state and produces events, and only events
//! change state, so replaying the events of a run gives the same state: what a durable journal
//! needs. No IO, no clock, no randomness, no order taken from a hash table.
//!
//! ```text
//! Input ─▶ command/ (validate) ─▶ Event ─▶ state/ (apply)
//!              │                    ▲
//!              └─▶ element/ (BPMN) ─┘ ─▶ Output
//! ```
//!
//! `LIFECYCLE.md` beside this file tells how elements come and go.

mod api;
mod cluster_variables;
mod cluster_wide;
mod command;
mod condition;
mod correlation;
mod decision;
mod deletion;
mod element;
mod event;
mod export;
mod incident;
mod jobs;
mod journal;
mod overload;
mod remote;
mod remote_command;
mod request;
mod scope;
mod signal;
mod start_event;
mod state;
mod step;
mod streams;
mod suspension;
#[cfg(test)]
mod tests;
mod timers;
mod transaction;

pub use api::{
    CommandInput, EngineConfig, EngineStats, IncidentView, Input, JobStream, Output, RequestId,
    Response, StreamId, Tenants, UserTaskView,
};
pub use cluster_variables::ClusterVariables;
pub use cluster_wide::{ClusterWide, TaskListener};
pub use event::{Event, Moment};
pub use export::{Awaited, Change, JobStep, Place, Record};
pub use journal::{CodecError, Restoration, write as write_history};
pub use remote::{PartitionMessage, RemoteCommand, partition_of_correlation_key};
pub use state::{
    Definition, Entries, Incident, Job, JobState, ListenerEvent, MessageWait, Name, Resource,
    ResourceKind, Subscription, UserTask,
};

use beegate_model::Millis;
use state::State;
use streams::Streams;
use transaction::Transaction;

/// The engine of one partition.
#[derive(Debug)]
pub struct Engine {
    config: EngineConfig,
    state: State,
    streams: Streams,
    history: Vec<Moment>,
    records: Vec<Record>,
}

impl Engine {
    /// An engine without any history.
    #[must_use]
    pub fn new(config: EngineConfig) -> Self {
        let state = State::new(config.partition);
        Self {
            config,
            state,
            streams: Streams::default(),
            history: Vec::new(),
            records: Vec::new(),
        }
    }

    /// Processes one input at time `now` and appends what has to be done to `out`.
    ///
    /// Deliver [`Output::ToPartition`] before sending the replies after it: then a client that
    /// deploys and goes on at another partition finds its process there.
    pub fn handle(&mut self, now: Millis, input: Input, out: &mut Vec<Output>) {
        if let Input::ClusterWide(all) = input {
            self.config.cluster_wide = all;
            return;
        }
        let Self { config, state, streams, history, records } = self;
        let mut tx = Transaction::new(config, state, streams, records, out, now);
        match input {
            Input::Command(command) => command::execute(&mut tx, command),
            Input::FromPartition { from, message } => remote::receive(&mut tx, from, message),
            Input::PushFailed { key } => jobs::push_failed(&mut tx, key),
            Input::StreamsChanged { streams } => tx.streams.replace(streams),
            Input::ClusterWide(_) => {}
            Input::Tick => {
                timers::fire(&mut tx);
                tx.resume();
            }
        }
        while let Some(step) = tx.next_step() {
            element::run(&mut tx, step);
        }
        let moment = tx.finish();
        if !moment.events.is_empty() {
            history.push(moment);
        }
    }

    /// Hands out no key below this counter: a new engine so never repeats a key of an earlier one that
    /// it knows nothing of.
    pub fn begin_keys(&mut self, counter: u64) {
        if counter > self.state.keys.next_counter() {
            let event = Event::KeyUsed { key: self.state.keys.key(counter - 1) };
            if self.config.keep_history {
                self.history.push(Moment { at: Millis(0), events: vec![event.clone()] });
            }
            self.state.apply(event);
        }
    }

    /// Forgets all but which keys were given and who streams jobs.
    pub fn purge(&mut self) {
        let before = std::mem::replace(&mut self.state, State::new(self.config.partition));
        self.state.keys = before.keys;
        self.state.position = before.position;
        self.history.clear();
        self.records.clear();
    }

    /// When [`Input::Tick`] is due next, by the caller's clock; `None` while nothing waits for time
    /// to pass. What is due at once is due at the beginning of time.
    #[must_use]
    pub fn next_due(&self) -> Option<Millis> {
        const AT_ONCE: Millis = Millis(i64::MIN);
        if !self.state.postponed.is_empty() {
            return Some(AT_ONCE);
        }
        let next = self.state.schedule.next()?;
        match self.state.pinned_clock {
            // The caller's clock says nothing about a time that stands still.
            Some(pinned) => (next <= pinned).then_some(AT_ONCE),
            None => Some(next),
        }
    }

    /// Counts of what the engine holds.
    #[must_use]
    pub fn observe(&self) -> EngineStats {
        let state = &self.state;
        let (jobs_activatable, jobs_activated, jobs_failed) = state.jobs.counts();
        EngineStats {
            process_definitions: state.definitions.len(),
            process_instances: state.elements.process_instances(),
            element_instances: state.elements.len(),
            jobs_activatable,
            jobs_activated,
            jobs_failed,
            user_tasks: state.user_tasks.len(),
            open_user_tasks: self.open_user_tasks(),
            messages: state.messages.len(),
            message_subscriptions: state.messages.subscription_count(),
            timers: state.timers.len(),
            incidents: state.incidents.len(),
            open_incidents: self.open_incidents(),
            variables: state.variables.len(),
            held_requests: state.requests.len()
                + state.messages.held_requests()
                + state.deletions.len(),
            unacknowledged: state.channels.unacknowledged_count(),
            queued_steps: state.postponed.len(),
        }
    }

    fn open_incidents(&self) -> Vec<IncidentView> {
        let view = |incident: &Incident| {
            let instance = self.state.elements.get(incident.element_instance)?;
            let element = instance.definition.process.element(instance.element);
            Some(IncidentView {
                key: incident.key,
                error_type: incident.kind.name(),
                error_message: incident.message.clone(),
                process_instance_key: instance.process_instance,
                element_id: element.id.clone(),
                job_key: incident.job,
                variable_scope_key: incident.variable_scope,
            })
        };
        self.state.incidents.iter().take(IncidentView::SHOWN).filter_map(view).collect()
    }

    fn open_user_tasks(&self) -> Vec<UserTaskView> {
        let view = |task: &state::UserTask| UserTaskView {
            key: task.key,
            process_instance_key: task.process_instance,
            element_id: task.element_id.to_string(),
            assignee: task.assignee.clone(),
        };
        self.state.user_tasks.iter().take(UserTaskView::SHOWN).map(view).collect()
    }

    /// What happened since the last call, in order; empty unless [`EngineConfig::keep_history`].
    pub fn take_history(&mut self) -> Vec<Moment> {
        std::mem::take(&mut self.history)
    }

    /// What happened since the last call, for searches and exporters; empty unless
    /// [`EngineConfig::keep_records`].
    pub fn take_records(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.records)
    }

    /// Has [`Engine::take_records`] tell all that is there now.
    pub fn record_all(&mut self, now: Millis) {
        export::all(&self.state, now, &mut self.records);
    }

    /// Does again what an earlier run did.
    pub fn replay(&mut self, moment: Moment) {
        for event in moment.events {
            if self.config.keep_records {
                export::apply(&mut self.state, moment.at, event, &mut self.records);
            } else {
                self.state.apply(event);
            }
        }
    }
}
