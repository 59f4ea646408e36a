//! Records for search and exporters.
//!
//! Events hold only what the state needs. A record adds the entities that an event refers to. It is
//! built before the event is applied, which may remove them.

use std::sync::Arc;

use super::explanation::{FlowChoice, Origin};
use super::state::{
    ConditionWait, Definition, ElementInstance, Entity, Entries, Event, Incident, Job, JobState,
    Labels, Message, MessageWait, Part, Phase, Repetition, Resource, SignalWait, State,
    Subscription, Timer,
};
use super::task_records::TaskStep;
use super::trigger_records::TriggerStep;
use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex, Trigger};
use beegate_model::{Key, Millis};
use beegate_wire::record::{DecisionEvaluationRecord, Record as _};

/// A change with its position and time.
#[derive(Clone, Debug)]
pub struct Record {
    /// Increases with every event of a partition, also across restarts. Several records may share
    /// one.
    pub position: u64,
    /// The engine's time.
    pub at: Millis,
    /// The change.
    pub change: Change,
}

/// The identifying data of an element instance.
#[derive(Clone, Debug)]
pub struct ElementRef {
    /// Its key.
    pub key: Key,
    /// Its element.
    pub element: ElementIndex,
    /// The process.
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// The containing sub-process or process.
    pub scope: Option<Key>,
    /// For a called process: the call activity and its process instance.
    pub caller: Option<(Key, Key)>,
    /// Whether it is the body of a multi-instance activity.
    pub is_body: bool,
    /// Whether it is the inner instance of an ad-hoc sub-process, in which one activation runs.
    pub is_inner_instance: bool,
    /// For a process instance: its tags and business id.
    pub names: Option<Box<Labels>>,
}

impl ElementRef {
    /// Its element.
    #[must_use]
    pub fn element(&self) -> &Element {
        self.definition.process.element(self.element)
    }

    /// Its `elementId` in records.
    #[must_use]
    pub fn element_id(&self) -> String {
        let suffix = if self.is_inner_instance { "#innerInstance" } else { "" };
        [&self.element().id, suffix].concat()
    }

    /// Its `bpmnElementType` in records.
    #[must_use]
    pub fn element_type(&self) -> &'static str {
        match (self.is_body, self.is_inner_instance) {
            (true, _) => "MULTI_INSTANCE_BODY",
            (_, true) => "AD_HOC_SUB_PROCESS_INNER_INSTANCE",
            _ => self.element().bpmn_element_type(),
        }
    }
}

/// What an intermediate catch event waits for, other than a message.
#[derive(Clone, Debug)]
pub enum Awaited {
    /// A timer.
    Timer {
        /// The due date.
        due: Millis,
        /// The remaining repetitions; -1 if unlimited.
        repetitions: i64,
    },
    /// A signal with this name.
    Signal(Arc<str>),
    /// A condition.
    Condition {
        /// The condition's expression.
        expression: String,
        /// The variable events that trigger a check: `create` or `update`. Empty means both.
        events: Vec<&'static str>,
    },
}

/// The content of a record.
#[derive(Clone, Debug)]
pub enum Change {
    /// A process was deployed.
    ProcessDeployed(Arc<Definition>),
    /// A process was deleted.
    ProcessDeleted(Key),
    /// A DMN resource or a form was deployed.
    ResourceDeployed(Arc<Resource>),
    /// A DMN resource or a form was deleted.
    ResourceDeleted(Key),
    /// An element instance is activating.
    ElementBegan(ElementRef),
    /// An element instance is activated, completing or terminating.
    ElementStepped {
        /// The element instance.
        element_ref: ElementRef,
        /// The name of the intent.
        intent: &'static str,
    },
    /// An element instance completed or was terminated.
    ElementEnded {
        /// The element instance.
        element_ref: ElementRef,
        /// Whether it completed.
        completed: bool,
    },
    /// An element instance was migrated.
    ElementMigrated(ElementRef),
    /// A running process instance was assigned a business id.
    BusinessIdAssigned(ElementRef),
    /// A process instance was suspended or resumed.
    Suspended {
        /// The process instance.
        element_ref: ElementRef,
        /// Whether it was resumed.
        resumed: bool,
    },
    /// A sequence flow was taken.
    FlowTaken {
        /// The scope of the flow.
        scope: ElementRef,
        /// The flow.
        flow: FlowIndex,
    },
    /// Variables were set.
    VariablesSet {
        /// Their scope.
        scope: ElementRef,
        /// Names and values.
        entries: Entries,
        /// For each entry, whether it is new in the scope.
        are_new: Vec<bool>,
        /// Where they come from.
        origin: Box<Origin>,
    },
    /// An exclusive or inclusive gateway evaluated its conditions.
    GatewayEvaluated {
        /// The gateway's instance.
        element_ref: ElementRef,
        /// Its outgoing flows.
        choices: Vec<FlowChoice>,
    },
    /// A message that had to be correlated at once was rejected, because nothing waited for it.
    MessageRejected(Box<Message>),
    /// A job changed.
    Job {
        /// The job.
        job: Box<Job>,
        /// The kind of change.
        step: JobStep,
        /// The tags of its process instance.
        tags: Vec<String>,
    },
    /// A user task changed.
    UserTask(Box<TaskStep>),
    /// A timer or a message changed.
    Trigger(Box<TriggerStep>),
    /// An incident was raised or resolved.
    Incident {
        /// The incident.
        incident: Box<Incident>,
        /// The blocked element instance.
        element_ref: ElementRef,
        /// Whether it was resolved.
        resolved: bool,
    },
    /// A catch event waits for a timer, a signal or a condition.
    Awaited {
        /// The catch event's instance.
        element_ref: ElementRef,
        /// Its trigger.
        what: Awaited,
    },
    /// An element instance waits for a message.
    MessageAwaited {
        /// The element instance.
        element_ref: ElementRef,
        /// The wait.
        wait: MessageWait,
    },
    /// A message subscription changed.
    Subscription {
        /// The subscription.
        subscription: Box<Subscription>,
        /// The name of its state.
        state: &'static str,
        /// The correlated message.
        message: Option<Key>,
    },
    /// Decisions were evaluated.
    DecisionEvaluated {
        /// The evaluation's key.
        key: Key,
        /// The evaluation, with all required decisions.
        record: Box<DecisionEvaluationRecord>,
    },
}

/// The kinds of change to a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum JobStep {
    Created,
    Activated,
    /// The job timed out or was returned, or its incident was resolved.
    Activatable,
    Updated,
    Failed,
    ErrorThrown,
    Completed,
    Canceled,
}

impl State {
    fn element_ref(&self, instance: &ElementInstance) -> ElementRef {
        let caller = instance.caller.map(|key| {
            let owner = self.elements.get(key).map_or(Key::NONE, |caller| caller.process_instance);
            (key, owner)
        });
        ElementRef {
            key: instance.key,
            element: instance.element,
            definition: instance.definition.clone(),
            process_instance: instance.process_instance,
            scope: instance.scope,
            caller,
            is_body: instance.part == Part::Body,
            is_inner_instance: matches!(instance.part, Part::Flow(_)),
            names: instance.names.clone(),
        }
    }

    /// The origin of variables that are set now, as far as the state knows it.
    fn origin(&self) -> Box<Origin> {
        let next_key = Some(self.keys.key(self.keys.next_counter()));
        Box::new(Origin { next_key, ..Origin::default() })
    }

    pub(crate) fn element_ref_of(&self, key: Key) -> Option<ElementRef> {
        Some(self.element_ref(self.elements.get(key)?))
    }

    fn job(&self, key: Key, step: JobStep, change: impl FnOnce(&mut Job)) -> Option<Change> {
        let mut job = Box::new(self.jobs.get(key)?.clone());
        change(&mut job);
        Some(self.job_step(job, step))
    }

    fn job_step(&self, job: Box<Job>, step: JobStep) -> Change {
        let tags = self.labels(job.process_instance).map(|it| it.tags.clone()).unwrap_or_default();
        Change::Job { job, step, tags }
    }

    /// Whether an element instance is being terminated.
    pub(crate) fn is_ending(&self, element_instance: Key) -> bool {
        let instance = self.elements.get(element_instance);
        instance.is_none_or(|instance| instance.phase == Phase::Terminating)
    }
}

/// Applies an event and appends its records.
pub fn apply(state: &mut State, at: Millis, event: Event, records: &mut Vec<Record>) {
    let position = state.position + 1;
    let mut push = |change| records.push(Record { position, at, change });
    let migrated = match &event {
        Event::InstanceMigrated { process_instance, .. } => Some(*process_instance),
        Event::JobsActivated { keys, worker, deadline, .. } => {
            let taken = |key: &Key| {
                state.job(*key, JobStep::Activated, |job| {
                    (job.worker, job.deadline) = (worker.clone(), Some(*deadline));
                })
            };
            keys.iter().filter_map(taken).for_each(&mut push);
            None
        }
        other => {
            let trigger = TriggerStep::of(state, other).map(|step| Change::Trigger(Box::new(step)));
            change(state, other).into_iter().chain(trigger).for_each(&mut push);
            None
        }
    };
    let collection = changed_collection(state, &event);
    state.apply(event);
    collection
        .and_then(|(key, is_new)| collection_set(state, key, is_new))
        .into_iter()
        .for_each(&mut push);
    if let Some(process_instance) = migrated {
        let instances = state.elements.of_process_instance(process_instance).into_iter();
        instances
            .filter_map(|key| state.element_ref_of(key))
            .map(Change::ElementMigrated)
            .for_each(push);
    }
}

/// The longest output collection that is recorded after each item. Each record holds the whole
/// list, so a longer one is recorded only when it is created and when its activity ends.
const MAX_TRACKED_ITEMS: usize = 1_000;

/// The activity whose output collection must be recorded after an event, and whether it is new.
fn changed_collection(state: &State, event: &Event) -> Option<(Key, bool)> {
    let is_long =
        |key: &Key| state.loops.get(*key).is_some_and(|it| it.output_len() > MAX_TRACKED_ITEMS);
    match event {
        Event::LoopBegun { key, .. } | Event::AdHocBegun { key, .. } => Some((*key, true)),
        Event::LoopCollected { key, .. } if !is_long(key) => Some((*key, false)),
        Event::ElementCompleting { key } | Event::ElementTerminating { key, .. }
            if is_long(key) =>
        {
            Some((*key, false))
        }
        _ => None,
    }
}

/// An output collection as a local variable of its activity.
fn collection_set(state: &State, key: Key, is_new: bool) -> Option<Change> {
    let (name, value) = state.loops.get(key)?.output()?;
    let entries = vec![(name.clone(), value)];
    let scope = state.element_ref_of(key)?;
    Some(Change::VariablesSet { scope, entries, are_new: vec![is_new], origin: state.origin() })
}

fn change(state: &State, event: &Event) -> Option<Change> {
    Some(match event {
        Event::DefinitionAdded { definition } => Change::ProcessDeployed(definition.clone()),
        Event::DecisionEvaluated { key, record } => {
            let record = Box::new(DecisionEvaluationRecord::from_bytes(record).ok()?);
            Change::DecisionEvaluated { key: *key, record }
        }
        Event::DefinitionDeleted { key } => Change::ProcessDeleted(*key),
        Event::ResourceAdded { resource } => Change::ResourceDeployed(resource.clone()),
        Event::ResourceDeleted { key } => Change::ResourceDeleted(*key),
        Event::ElementActivating { instance, .. } => {
            Change::ElementBegan(state.element_ref(instance))
        }
        Event::ElementActivated { key } => stepped(state, *key, "ELEMENT_ACTIVATED")?,
        Event::ElementCompleting { key } => stepped(state, *key, "ELEMENT_COMPLETING")?,
        Event::ElementTerminating { key, .. } => stepped(state, *key, "ELEMENT_TERMINATING")?,
        Event::BusinessIdAssigned { process_instance, business_id } => {
            let mut element_ref = state.element_ref_of(*process_instance)?;
            element_ref.names.get_or_insert_default().business_id.clone_from(business_id);
            Change::BusinessIdAssigned(element_ref)
        }
        Event::InstanceSuspended { process_instance } => Change::Suspended {
            element_ref: state.element_ref_of(*process_instance)?,
            resumed: false,
        },
        Event::InstanceResumed { process_instance, .. } => Change::Suspended {
            element_ref: state.element_ref_of(*process_instance)?,
            resumed: true,
        },
        Event::ElementCompleted { key } => {
            Change::ElementEnded { element_ref: state.element_ref_of(*key)?, completed: true }
        }
        Event::ElementTerminated { key } => {
            Change::ElementEnded { element_ref: state.element_ref_of(*key)?, completed: false }
        }
        Event::FlowTaken { scope, flow } => {
            Change::FlowTaken { scope: state.element_ref_of(*scope)?, flow: *flow }
        }
        Event::VariablesSet { scope, entries } => {
            let is_new = |(name, _): &_| !state.has_local(*scope, name);
            Change::VariablesSet {
                scope: state.element_ref_of(*scope)?,
                entries: entries.clone(),
                are_new: entries.iter().map(is_new).collect(),
                origin: state.origin(),
            }
        }
        Event::UserTaskCreated { .. }
        | Event::UserTaskChanged { .. }
        | Event::UserTaskChangeDenied { .. }
        | Event::UserTaskRemoved { .. } => Change::UserTask(Box::new(TaskStep::of(state, event)?)),
        Event::IncidentCreated { incident } => Change::Incident {
            element_ref: state.element_ref_of(incident.element_instance)?,
            incident: incident.clone(),
            resolved: false,
        },
        Event::IncidentRemoved { key } => {
            let incident = Box::new(state.incidents.get(*key)?.clone());
            let element_ref = state.element_ref_of(incident.element_instance)?;
            Change::Incident { incident, element_ref, resolved: true }
        }
        other => return subscription_change(state, other),
    })
}

fn subscription_change(state: &State, event: &Event) -> Option<Change> {
    Some(match event {
        Event::MessageAwaited { wait } => Change::MessageAwaited {
            element_ref: state.element_ref_of(wait.id.element_instance)?,
            wait: wait.clone(),
        },
        Event::TimerCreated { timer } => awaits_time(state, timer)?,
        Event::SignalAwaited { wait } => awaits_signal(state, wait)?,
        Event::ConditionAwaited { wait } => awaits_condition(state, wait)?,
        Event::SubscriptionOpened { subscription } => Change::Subscription {
            subscription: subscription.clone(),
            state: "CREATED",
            message: None,
        },
        Event::SubscriptionClosed { id } => Change::Subscription {
            subscription: Box::new(state.messages.subscription(id)?.clone()),
            state: "DELETED",
            message: None,
        },
        Event::CorrelationEnded { id, message } => Change::Subscription {
            subscription: Box::new(state.messages.subscription(id)?.clone()),
            state: "CORRELATED",
            message: Some(*message),
        },
        other => return job_change(state, other),
    })
}

fn stepped(state: &State, key: Key, intent: &'static str) -> Option<Change> {
    Some(Change::ElementStepped { element_ref: state.element_ref_of(key)?, intent })
}

/// The owner, if it is the catch event itself and not an activity with a boundary event.
fn catch_event(state: &State, owner: Key, event: ElementIndex) -> Option<ElementRef> {
    state.element_ref_of(owner).filter(|element_ref| element_ref.element == event)
}

fn awaits_time(state: &State, timer: &Timer) -> Option<Change> {
    let element_ref = catch_event(state, timer.owner, timer.event)?;
    let left = |repetition: Repetition| repetition.left.map_or(-1, i64::from);
    let what = Awaited::Timer { due: timer.due, repetitions: timer.repetition.map_or(0, left) };
    Some(Change::Awaited { element_ref, what })
}

fn awaits_signal(state: &State, wait: &SignalWait) -> Option<Change> {
    let element_ref = catch_event(state, wait.owner, wait.event)?;
    Some(Change::Awaited { element_ref, what: Awaited::Signal(wait.name.clone()) })
}

fn awaits_condition(state: &State, wait: &ConditionWait) -> Option<Change> {
    let element_ref = catch_event(state, wait.owner, wait.event)?;
    let ElementKind::IntermediateCatchEvent(Trigger::Condition(condition)) =
        &element_ref.element().kind
    else {
        return None;
    };
    let events = match (condition.on_create, condition.on_update) {
        (true, false) => vec!["create"],
        (false, true) => vec!["update"],
        _ => Vec::new(),
    };
    let expression = format!("={}", condition.expression.text());
    Some(Change::Awaited { element_ref, what: Awaited::Condition { expression, events } })
}

fn job_change(state: &State, event: &Event) -> Option<Change> {
    match event {
        Event::JobCreated { job } => Some(state.job_step(job.clone(), JobStep::Created)),
        Event::JobActivatable { key } => state.job(*key, JobStep::Activatable, |_| {}),
        Event::JobFailed { key, retries, message, .. } => state.job(*key, JobStep::Failed, |job| {
            job.retries = *retries;
            job.error_message.clone_from(message);
        }),
        Event::JobErrorThrown { key, code, message } => {
            state.job(*key, JobStep::ErrorThrown, |job| {
                job.error_code.clone_from(code);
                job.error_message.clone_from(message);
            })
        }
        Event::JobUpdated { key, retries, deadline, priority } => {
            state.job(*key, JobStep::Updated, |job| {
                job.priority = priority.unwrap_or(job.priority);
                job.retries = retries.unwrap_or(job.retries);
                job.deadline = deadline.or(job.deadline);
            })
        }
        Event::JobRemoved { key, element_instance } => {
            let job = state.jobs.get(*key)?;
            let step = if job.state == JobState::ErrorThrown {
                JobStep::ErrorThrown
            } else if state.is_ending(*element_instance) || is_replaced_by_task(state, job) {
                JobStep::Canceled
            } else {
                JobStep::Completed
            };
            state.job(*key, step, |_| {})
        }
        _ => None,
    }
}

/// Whether a job belongs to a user task that was migrated to a native one.
fn is_replaced_by_task(state: &State, job: &Job) -> bool {
    let instance = state.elements.get(job.element_instance).filter(|_| job.listener.is_none());
    let kind = instance.map(|it| &it.definition.process.element(it.element).kind);
    matches!(kind, Some(ElementKind::UserTask(task)) if task.native)
}

/// Appends records that describe the whole state, for a consumer that has none yet.
pub fn all(state: &State, at: Millis, records: &mut Vec<Record>) {
    let change = |entity| {
        Some(match entity {
            Entity::Definition(it) | Entity::DeletedDefinition(it) => Change::ProcessDeployed(it),
            Entity::Resource(it) => Change::ResourceDeployed(it),
            Entity::Element(it) => Change::ElementBegan(state.element_ref(&it)),
            Entity::Variables(scope, entries) => {
                let are_new = vec![true; entries.len()];
                let scope = state.element_ref_of(scope)?;
                Change::VariablesSet { scope, entries, are_new, origin: Box::default() }
            }
            Entity::Loop(key, _) => collection_set(state, key, true)?,
            Entity::Job(job) => state.job_step(job, JobStep::Created),
            Entity::UserTask(task) => {
                Change::UserTask(Box::new(TaskStep::new(state, &task, "CREATED")))
            }
            Entity::Incident(incident) => Change::Incident {
                element_ref: state.element_ref_of(incident.element_instance)?,
                incident,
                resolved: false,
            },
            Entity::MessageWait(wait) => Change::MessageAwaited {
                element_ref: state.element_ref_of(wait.id.element_instance)?,
                wait,
            },
            Entity::Timer(timer) => awaits_time(state, &timer)?,
            Entity::SignalWait(wait) => awaits_signal(state, &wait)?,
            Entity::ConditionWait(wait) => awaits_condition(state, &wait)?,
            Entity::Subscription(subscription) => {
                Change::Subscription { subscription, state: "CREATED", message: None }
            }
            Entity::Suspension(key, _) => {
                Change::Suspended { element_ref: state.element_ref_of(key)?, resumed: false }
            }
            _ => return None,
        })
    };
    let position = state.position;
    let triggers = TriggerStep::pending(state).map(|step| Change::Trigger(Box::new(step)));
    let changes = state.entities().filter_map(change).chain(triggers);
    records.extend(changes.map(|change| Record { position, at, change }));
}
