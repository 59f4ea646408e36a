//! The transaction of one input, in which command processors and element behaviours run.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;

use crate::api::request::RequestId;
use crate::api::{EngineConfig, Output, Response, StreamId};
use crate::execution::agents;
use crate::jobs::streams::Streams;
use crate::records;
use crate::records::change::{Change, Record};
use crate::records::explanation::Cause;
use crate::state::{Event, EventBatch, PartitionMessage, RemoteCommand, State, Step};
use crate::variables::Caches;
use beegate_feel::{Budget, FeelError, Value};
use beegate_model::{
    CommandKind, EmbeddedError, Key, Millis, PartitionId, RejectionType, ValueType,
};
use beegate_wire::record::{DecisionEvaluationRecord, Document, JobRecord, Record as _};

/// Number of expression evaluation steps that cost as much as one engine step.
const EVALUATION_STEPS_PER_STEP: usize = 256;
/// Number of variable bytes that cost as much as one evaluation step.
const BYTES_PER_EVALUATION_STEP: usize = 4;

/// The processing of one input. Reads state freely, changes it through [`Transaction::emit`] only.
pub struct Transaction<'a> {
    /// Limits and identity.
    pub config: &'a EngineConfig,
    /// The current state, including the events of this transaction.
    pub state: &'a mut State,
    /// The job streams.
    pub streams: &'a mut Streams,
    /// The time, possibly pinned.
    pub now: Millis,
    /// The command, until its processor returns.
    pub cause: Option<Cause>,
    /// The keys from this one on are assigned in this transaction.
    pub first_key: Key,
    /// Decoded and encoded values of variables.
    pub caches: &'a RefCell<Caches>,
    next_counter: u64,
    steps: VecDeque<Step>,
    /// How many postponed steps this transaction may run before its own; `resumed` counts those it
    /// ran.
    resuming: usize,
    resumed: usize,
    /// The remaining step budget.
    left: Cell<usize>,
    events: Vec<Event>,
    records: &'a mut Vec<Record>,
    evaluated: RefCell<Vec<Event>>,
    /// The records that no event stands for.
    explained: RefCell<Vec<Change>>,
    out: &'a mut Vec<Output>,
    available: BTreeSet<String>,
    /// How many random numbers were drawn.
    draws: Cell<u64>,
}

impl<'a> Transaction<'a> {
    /// Starts a transaction.
    pub fn new(
        config: &'a EngineConfig,
        state: &'a mut State,
        streams: &'a mut Streams,
        caches: &'a RefCell<Caches>,
        records: &'a mut Vec<Record>,
        out: &'a mut Vec<Output>,
        now: Millis,
    ) -> Self {
        let next_counter = state.keys.next_counter();
        let now = state.pinned_clock.unwrap_or(now);
        Self {
            first_key: state.keys.key(next_counter),
            config,
            state,
            streams,
            now,
            cause: None,
            caches,
            next_counter,
            steps: VecDeque::new(),
            resuming: 0,
            resumed: 0,
            left: Cell::new(config.max_steps),
            events: Vec::new(),
            records,
            evaluated: RefCell::default(),
            explained: RefCell::default(),
            out,
            available: BTreeSet::new(),
            draws: Cell::new(0),
        }
    }

    /// Pseudo-random bits for expressions. They differ per call, transaction and partition, and are
    /// reproducible in a simulation.
    pub fn random(&self) -> u64 {
        let draw = self.draws.get() + 1;
        self.draws.set(draw);
        // Only the position separates transactions of the same millisecond that use no key.
        let parts = [self.now.0 as u64, self.state.keys.next_counter(), self.state.position, draw];
        // SplitMix64: each part affects all bits of the result.
        parts.into_iter().fold(u64::from(self.config.partition.0), |seed, part| {
            let mut bits = seed.wrapping_add(part).wrapping_add(0x9e37_79b9_7f4a_7c15);
            bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            bits ^ (bits >> 31)
        })
    }

    /// A key never used before. It counts as used once an event with it is emitted.
    pub fn new_key(&mut self) -> Key {
        let key = self.state.keys.key(self.next_counter);
        self.next_counter += 1;
        key
    }

    /// Applies an event immediately, and collects it for the log and the records.
    pub fn emit(&mut self, event: Event) {
        if !self.state.agents.is_empty() {
            for change in agents::implied(self.state, &event) {
                self.emit(Event::AgentChanged { change: Box::new(change) });
            }
        }
        if self.config.keep_history {
            self.events.push(event.clone());
        }
        if self.config.keep_records {
            records::apply(self.config, self.state, self.now, event, self.records);
        } else {
            self.state.apply(event);
        }
    }

    /// Records a decision evaluation. It does not change the state.
    pub fn evaluated(&self, key: Key, record: &DecisionEvaluationRecord) {
        if self.config.keep_records {
            self.evaluated
                .borrow_mut()
                .push(Event::DecisionEvaluated { key, record: record.to_bytes() });
        }
    }

    /// The variables for an event that has them only for exporters.
    pub fn exported(&self, variables: &Document) -> Document {
        if self.config.keep_details { variables.clone() } else { Document::empty() }
    }

    /// Adds a record that no event stands for.
    pub fn explain(&self, change: impl FnOnce(&State) -> Option<Change>) {
        if self.config.keep_records {
            self.explained.borrow_mut().extend(change(self.state));
        }
    }

    /// Emits an event that sets variables, and names the element instance `by` and the current
    /// command as their origin.
    pub fn emit_variables(&mut self, by: Key, event: Event) {
        // For exporters, the record is moved before the activation of its process instance.
        let last = self.records.last().map(|record| &record.change);
        let first = self.records.len() - usize::from(matches!(last, Some(Change::ElementBegan(_))));
        self.emit(event);
        for record in &mut self.records[first..] {
            if let Change::VariablesSet { origin, .. } = &mut record.change {
                origin.element = setter(self.state, by, self.cause.as_ref());
                origin.cause.clone_from(&self.cause);
            }
        }
    }

    /// Queues a step for this transaction or a later one.
    pub fn push(&mut self, step: Step) {
        self.steps.push_back(step);
    }

    /// The next step, unless the budget is used up.
    pub fn next_step(&mut self) -> Option<Step> {
        if !self.take_step() {
            return None;
        }
        if self.resumed == self.resuming {
            return self.steps.pop_front();
        }
        self.resumed += 1;
        self.state.postponed.get(self.resumed - 1).cloned()
    }

    /// Charges one step to the budget. Returns false if it is used up.
    pub fn take_step(&self) -> bool {
        self.left.replace(self.left.get().saturating_sub(1)) > 0
    }

    /// Whether less than half of the step budget is left.
    pub fn has_spent_half_its_budget(&self) -> bool {
        self.left.get() < self.config.max_steps / 2
    }

    /// The budget for the evaluation of one expression or decision.
    pub fn budget(&self) -> Budget {
        Budget::new(self.config.max_expression_steps)
    }

    /// Charges an expression evaluation to the step budget.
    pub fn spend(&self, evaluation_steps: usize) {
        let taken = evaluation_steps / EVALUATION_STEPS_PER_STEP;
        self.left.set(self.left.get().saturating_sub(taken));
    }

    /// Charges the decoding or copying of variables to the step budget.
    pub fn spend_bytes(&self, bytes: usize) {
        self.spend(bytes / BYTES_PER_EVALUATION_STEP);
    }

    /// Decodes a stored variable and charges for that, unless it is cached.
    pub fn decode(&self, bytes: &Bytes) -> Result<Value, FeelError> {
        if let Some(value) = self.caches.borrow_mut().decoded.get(bytes) {
            return Ok(value);
        }
        self.spend_bytes(bytes.len());
        self.caches.borrow_mut().decoded.decode(bytes, self.free_memory())
    }

    /// What the state leaves of the memory for variables.
    fn free_memory(&self) -> usize {
        self.config.max_variable_bytes.saturating_sub(self.state.variable_bytes())
    }

    /// Schedules the first `count` of the postponed steps.
    pub fn resume(&mut self, count: usize) {
        self.resuming = self.resuming.max(count);
    }

    /// The number of queued steps.
    pub fn queued(&self) -> usize {
        self.steps.len() + self.state.postponed.len() - self.resumed
    }

    /// Responds to a request.
    pub fn reply(&mut self, request: RequestId, response: Response) {
        let response = within_limit(response, self.config.max_response_bytes);
        self.out.push(Output::Reply { request, response });
    }

    /// Sends a command to a partition reliably. A command to this partition runs in a later step.
    pub fn send(&mut self, to: PartitionId, command: RemoteCommand) {
        if to == self.config.partition {
            return self.push(Step::Execute(Box::new(command)));
        }
        let sequence = self.state.channels.next_sequence(to);
        let resend_at = self.now + Millis(self.config.resend_after_ms);
        let stored = Box::new(command.clone());
        self.emit(Event::CommandSent { to, command: stored, resend_at });
        self.send_unreliable(to, PartitionMessage::Command { sequence, command });
    }

    /// Sends a command to all other partitions.
    pub fn distribute(&mut self, command: &RemoteCommand) {
        for partition in (1..=self.config.partitions).map(PartitionId) {
            if partition != self.config.partition {
                self.send(partition, command.clone());
            }
        }
    }

    /// Sends a message to another partition, without retries.
    pub fn send_unreliable(&mut self, to: PartitionId, message: PartitionMessage) {
        self.out.push(Output::ToPartition { to, message });
    }

    /// Notes that jobs of a type became activatable.
    pub fn jobs_available(&mut self, job_type: &str) {
        if !self.available.contains(job_type) {
            self.available.insert(job_type.to_owned());
        }
    }

    /// Pushes a job to a stream.
    pub fn push_job(&mut self, stream: StreamId, key: Key, job: JobRecord) {
        self.out.push(Output::PushJob { stream, key, job: Box::new(job) });
    }

    /// Ends the transaction and returns its events.
    pub fn finish(mut self) -> EventBatch {
        if self.resumed > 0 {
            self.emit(Event::StepsResumed { count: self.resumed });
        }
        let steps: Vec<Step> = self.steps.drain(..).collect();
        if !steps.is_empty() {
            self.emit(Event::StepsPostponed { steps });
        }
        self.evaluated.take().into_iter().for_each(|event| self.emit(event));
        // First, because its references would keep decoded values alive.
        self.caches.borrow_mut().encoded.trim(&self.state.variables);
        self.caches.borrow_mut().decoded.trim(self.free_memory());
        let Self { available, out, now, events, records, explained, state, .. } = self;
        let record = |change| Record {
            position: state.position,
            at: now,
            operation_reference: None,
            change,
        };
        records.extend(explained.into_inner().into_iter().map(record));
        out.extend(available.into_iter().map(|job_type| Output::JobsAvailable { job_type }));
        EventBatch { at: now, operation_reference: None, events }
    }
}

/// Replaces a response that is too large with a rejection. The gateway would close the connection,
/// on which others wait too. It knows by the start of the reason that the command was executed.
fn within_limit(response: Response, limit: usize) -> Response {
    match response {
        Response::Event { key, value_type, intent, value } if value.len() > limit => {
            let size = format!("it has {} bytes, and the limit is {limit}", value.len());
            let start = EmbeddedError::ResultCancelled.marker();
            let reason = if value_type == ValueType::ProcessInstanceResult {
                format!(
                    "{start} of process instance '{key}', but {size}. The instance has completed. \
                     Select fewer variables with 'fetchVariables'"
                )
            } else {
                format!("{start} of the executed command, but {size}")
            };
            let rejection = RejectionType::InvalidState;
            let value = Document::empty().as_msgpack().clone();
            Response::Rejection { rejection, reason, value, key, value_type, intent }
        }
        other => other,
    }
}

/// The id of the element that sets variables. For a called process it is the call activity. A
/// caller who sets variables directly does so without any element.
fn setter(state: &State, by: Key, cause: Option<&Cause>) -> Option<String> {
    let direct = [CommandKind::SetVariables, CommandKind::ModifyProcessInstance];
    if cause.is_some_and(|cause| direct.contains(&cause.command)) {
        return None;
    }
    let mut instance = state.elements.get(by)?;
    if instance.scope.is_none() {
        instance = state.elements.get(instance.caller?)?;
    }
    Some(instance.definition.process.element(instance.element).id.clone())
}
