//! Subscriptions of element instances to messages, timers, signals and conditions.

use std::sync::Arc;

use super::context::{Context, Failure};
use super::expression;
use super::time::{self, Firing};
use crate::state::{
    Address, ConditionWait, Event, MessageWait, Part, RemoteCommand, Repetition, State,
    SubscribeCommand, SubscriptionId, Timer,
};
use crate::trigger::condition;

use crate::trigger::message::partition_of_correlation_key;
use crate::trigger::signal;

use super::gateway::reads_last_to_first;
use crate::execution::transaction::Transaction;
use beegate_bpmn::{ElementIndex, ElementKind, Message, Timer as TimerModel, Trigger};
use beegate_feel::Expression;
use beegate_model::{Behaviour, Key, Millis};

/// An event to subscribe to, with its expressions evaluated.
pub enum Wait {
    Timer { event: ElementIndex, firing: Firing },
    Message { event: ElementIndex, name: String, correlation_key: String, interrupting: bool },
    Signal { event: ElementIndex, name: String },
    Condition { event: ElementIndex },
}

/// The model of an event that is triggered from outside the process instance.
enum Awaited<'a> {
    Message(&'a Message),
    Timer(&'a TimerModel),
    Signal(&'a Expression),
    Condition,
}

impl<'a> Awaited<'a> {
    fn of(trigger: &'a Trigger) -> Option<Self> {
        match trigger {
            Trigger::Message(message) => Some(Self::Message(message)),
            Trigger::Timer(timer) => Some(Self::Timer(timer)),
            Trigger::Signal(name) => Some(Self::Signal(name)),
            Trigger::Condition(_) => Some(Self::Condition),
            Trigger::Error(_)
            | Trigger::Escalation(_)
            | Trigger::Compensation(_)
            | Trigger::Link => None,
        }
    }
}

/// The catch events of an element instance, other than itself: those after an event-based gateway,
/// its boundary events and the start events of its event sub-processes.
pub fn catch_events(context: &Context) -> Vec<ElementIndex> {
    let process = &context.definition.process;
    let element = context.element();
    let mut events = Vec::new();
    if matches!(element.kind, ElementKind::EventBasedGateway) {
        events.extend(element.outgoing.iter().map(|flow| process.flow(*flow).target));
    }
    // Camunda's order, which decides between events that are ready at once.
    events.extend(context.part.event_sub_processes(element));
    events.extend(context.part.boundary_events(element).iter().rev());
    events
}

/// The events an element subscribes to, each with whether it interrupts.
fn awaited(context: &Context) -> Vec<(ElementIndex, Awaited<'_>, bool)> {
    let process = &context.definition.process;
    // The inner instances of a multi-instance receive task wait for its message, not the body.
    let own = (context.part != Part::Body).then_some(context.index);
    let events = own.into_iter().chain(catch_events(context));
    let awaited = events.filter_map(|event| match &process.element(event).kind {
        ElementKind::IntermediateCatchEvent(trigger) => Some((event, Awaited::of(trigger)?, true)),
        ElementKind::ReceiveTask(message) => Some((event, Awaited::Message(message), true)),
        ElementKind::BoundaryEvent(boundary) => {
            Some((event, Awaited::of(&boundary.trigger)?, boundary.interrupting))
        }
        ElementKind::StartEvent(start) if event != context.index => {
            Some((event, Awaited::of(start.trigger.as_ref()?)?, start.interrupting))
        }
        _ => None,
    });
    awaited.collect()
}

/// Subscribes to all events of an element.
pub fn subscribe(tx: &mut Transaction<'_>, context: &Context) -> Result<(), Failure> {
    let waits = evaluate(tx, context, |_| true)?;
    wait(tx, context, waits);
    Ok(())
}

/// Subscribes a scope to its events when its start event completes. The event's variables and
/// output mappings exist by then, and a failure is an incident of the start event.
pub fn subscribe_scope(tx: &mut Transaction<'_>, scope: Key) -> Result<(), Failure> {
    let Some(context) = tx.state.elements.get(scope).map(Context::of) else { return Ok(()) };
    // The start event finishes again after it was held, and earlier releases subscribed earlier.
    let waits = evaluate(tx, &context, |event| !is_subscribed(tx.state, &context, event))?;
    wait(tx, &context, waits);
    Ok(())
}

fn is_subscribed(state: &State, context: &Context, event: ElementIndex) -> bool {
    let owner = context.key;
    let timers = state.timers.of_owner(owner).into_iter();
    let conditions = state.conditions.of_owner(context.process_instance, owner);
    timers.filter_map(|key| state.timers.get(key)).any(|timer| timer.event == event)
        || state.waits.of_element_instance(owner).iter().any(|wait| wait.event == event)
        || state.signals.of_owner(owner).iter().any(|wait| wait.event == event)
        || conditions.iter().any(|wait| wait.event == event)
}

/// Evaluates the events of an element that `which` selects.
pub fn evaluate(
    tx: &Transaction<'_>,
    context: &Context,
    which: impl Fn(ElementIndex) -> bool,
) -> Result<Vec<Wait>, Failure> {
    let mut awaited = awaited(context);
    if matches!(context.element().kind, ElementKind::EventBasedGateway) && reads_last_to_first(tx) {
        awaited.reverse();
    }
    let awaited = awaited.into_iter().filter(|(event, ..)| which(*event));
    let evaluated = awaited.map(|(event, awaited, interrupting)| {
        Ok(match awaited {
            Awaited::Timer(timer) => {
                Wait::Timer { event, firing: time::firing(tx, context.key, timer)? }
            }
            Awaited::Message(message) => {
                evaluate_message(tx, context, event, message, interrupting)?
            }
            Awaited::Signal(name) => {
                let name = expression::string(tx, context.key, name)?;
                Wait::Signal { event, name }
            }
            Awaited::Condition => Wait::Condition { event },
        })
    });
    evaluated.collect()
}

/// Subscribes to evaluated events.
pub fn wait(tx: &mut Transaction<'_>, context: &Context, waits: Vec<Wait>) {
    for wait in waits {
        match wait {
            Wait::Timer { event, firing: Firing { due, repetition } } => {
                let key = tx.new_key();
                let timer = Timer { key, owner: context.key, event, due, repetition };
                tx.emit(Event::TimerCreated { timer });
            }
            Wait::Message { event, name, correlation_key, interrupting } => {
                open(tx, context, event, name, correlation_key, interrupting);
            }
            Wait::Signal { event, name } => {
                let tenant = context.definition.tenant.clone();
                signal::wait(tx, context.key, event, tenant, &name);
            }
            Wait::Condition { event } => {
                let wait = ConditionWait {
                    process_instance: context.process_instance,
                    owner: context.key,
                    event,
                    scope: context.key,
                    kept: None,
                };
                condition::wait(tx, wait);
            }
        }
    }
}

/// The variable scope of a correlation key. Before 8.10, a boundary event's is outside its activity.
fn key_scope(tx: &Transaction<'_>, context: &Context, event: ElementIndex) -> Key {
    if tx.config.has(Behaviour::BoundaryKeyInActivity) {
        return context.key;
    }
    match context.definition.process.element(event).kind {
        ElementKind::BoundaryEvent(_) if event != context.index => {
            context.scope.unwrap_or(context.key)
        }
        _ => context.key,
    }
}

fn evaluate_message(
    tx: &Transaction<'_>,
    context: &Context,
    event: ElementIndex,
    message: &Message,
    interrupting: bool,
) -> Result<Wait, Failure> {
    let name = expression::string(tx, context.key, &message.name)?;
    let correlation_key = match &message.correlation_key {
        Some(key) => {
            expression::evaluate(tx, key_scope(tx, context, event), key)?.correlation_key()?
        }
        None => String::new(),
    };
    Ok(Wait::Message { event, name, correlation_key, interrupting })
}

fn open(
    tx: &mut Transaction<'_>,
    context: &Context,
    event: ElementIndex,
    name: String,
    correlation_key: String,
    interrupting: bool,
) {
    let partition = partition_of_correlation_key(&correlation_key, tx.config.partitions);
    let name: Arc<str> = name.into();
    let id = SubscriptionId { element_instance: context.key, name: name.clone() };
    let correlation_key: Arc<str> = correlation_key.into();
    let wait = MessageWait {
        id: id.clone(),
        event,
        partition,
        interrupting,
        correlation_key: correlation_key.clone(),
    };
    tx.emit(Event::MessageAwaited { wait });
    let address = Address { tenant: context.definition.tenant.clone(), name, correlation_key };
    let command = SubscribeCommand {
        id,
        address,
        process_instance: context.process_instance,
        process_id: context.definition.process_id().into(),
        interrupting,
        business_id: Some(tx.state.business_id(context.process_instance).into()),
    };
    tx.send(partition, RemoteCommand::Subscribe(Box::new(command)));
}

/// Closes all subscriptions of an element instance.
pub fn unsubscribe(tx: &mut Transaction<'_>, element_instance: Key) {
    stop_waiting(tx, element_instance, |_| true);
}

/// Closes the subscriptions that `which` selects.
pub fn stop_waiting(tx: &mut Transaction<'_>, owner: Key, which: impl Fn(ElementIndex) -> bool) {
    for key in tx.state.timers.of_owner(owner) {
        if tx.state.timers.get(key).is_some_and(|timer| which(timer.event)) {
            tx.emit(Event::TimerRemoved { key });
        }
    }
    for wait in tx.state.waits.of_element_instance(owner) {
        if which(wait.event) {
            tx.emit(Event::MessageWaitEnded { id: wait.id.clone() });
            tx.send(wait.partition, RemoteCommand::Unsubscribe(wait.id));
        }
    }
    let process_instance = tx.state.elements.get(owner).map_or(owner, |o| o.process_instance);
    for ConditionWait { event, .. } in tx.state.conditions.of_owner(process_instance, owner) {
        if which(event) {
            tx.emit(Event::ConditionWaitEnded { process_instance, owner, event });
        }
    }
    for wait in tx.state.signals.of_owner(owner) {
        if which(wait.event) {
            tx.emit(Event::SignalWaitEnded { owner, key: wait.key });
        }
    }
}

/// The name of a start event's message or signal. No variables exist yet.
pub fn event_name(tx: &Transaction<'_>, name: &Expression) -> Result<String, Failure> {
    expression::string(tx, Key::NONE, name)
}

/// When a start event's timer fires.
pub fn timer_firing(
    tx: &Transaction<'_>,
    timer: &TimerModel,
) -> Result<(Millis, Option<Repetition>), Failure> {
    let Firing { due, repetition } = time::firing(tx, Key::NONE, timer)?;
    Ok((due, repetition))
}
