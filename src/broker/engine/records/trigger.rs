//! The records of timers and messages.

use std::sync::Arc;

use crate::state::{Definition, Event, Message, StartSubscription, State, Timer};
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// A step in the lifecycle of a timer or a message.
#[derive(Clone, Debug)]
pub enum TriggerStep {
    /// A timer was created, fired or was canceled.
    Timer {
        /// The name of the intent.
        intent: &'static str,
        /// The timer.
        timer: Timer,
        /// Its process.
        definition: Arc<Definition>,
        /// Its process instance; `None` for the start event of a process.
        process_instance: Option<Key>,
        /// The root of that instance, for exporters.
        root: Option<Key>,
    },
    /// A message was published or has expired.
    Message {
        /// The name of the intent.
        intent: &'static str,
        /// The message.
        message: Message,
    },
    /// A message start event was subscribed or unsubscribed.
    StartSubscription(StartStep),
    /// A message started a process instance.
    Start {
        /// The message.
        message: Message,
        /// The process.
        definition: Arc<Definition>,
        /// The new instance.
        process_instance: Key,
        /// Its start event.
        event: ElementIndex,
    },
}

/// A step in the lifecycle of the subscription of a message start event.
#[derive(Clone, Debug)]
pub struct StartStep {
    /// The name of the intent.
    pub intent: &'static str,
    /// The process.
    pub definition: Arc<Definition>,
    /// The start event.
    pub event: ElementIndex,
    /// The message's name.
    pub name: Arc<str>,
}

impl TriggerStep {
    /// Passes the steps that an event stands for to `push`. `state` is the state before the event.
    pub(crate) fn all_of(state: &State, event: &Event, push: impl FnMut(Self)) {
        match event {
            Event::StartSubscriptionsClosed { definition } => {
                let closed = state.starts.of_definition(*definition);
                closed.filter_map(|it| Self::subscription(state, it, "DELETED")).for_each(push);
            }
            other => Self::of(state, other).into_iter().for_each(push),
        }
    }

    fn subscription(state: &State, it: &StartSubscription, intent: &'static str) -> Option<Self> {
        let definition = state.definitions.of_any_tenant(it.definition)?.clone();
        let event = it.event;
        let name = it.name.clone();
        Some(Self::StartSubscription(StartStep { intent, definition, event, name }))
    }

    fn of(state: &State, event: &Event) -> Option<Self> {
        match event {
            Event::TimerCreated { timer } => Self::timer(state, timer, "CREATED"),
            Event::TimerFired { key } => Self::timer(state, state.timers.get(*key)?, "TRIGGERED"),
            Event::TimerRemoved { key } => Self::timer(state, state.timers.get(*key)?, "CANCELED"),
            Event::MessagePublished { message } if !message.is_claim() => {
                Some(Self::Message { intent: "PUBLISHED", message: (**message).clone() })
            }
            Event::MessageExpired { key } => Some(Self::Message {
                intent: "EXPIRED",
                message: state.messages.get(*key).filter(|it| !it.is_claim())?.clone(),
            }),
            Event::StartSubscriptionOpened { subscription } => {
                Self::subscription(state, subscription, "CREATED")
            }
            Event::MessageStartedInstance { message, process_instance, event } => {
                Some(Self::Start {
                    message: state.messages.get(*message)?.clone(),
                    definition: state.elements.get(*process_instance)?.definition.clone(),
                    process_instance: *process_instance,
                    event: *event,
                })
            }
            _ => None,
        }
    }

    /// The steps that created the pending timers, the start subscriptions and the buffered messages.
    pub(crate) fn pending(state: &State) -> impl Iterator<Item = Self> {
        let timers = state.timers.iter().filter_map(|timer| Self::timer(state, timer, "CREATED"));
        let published = |it: &Message| Self::Message { intent: "PUBLISHED", message: it.clone() };
        let starts =
            state.starts.subscriptions().filter_map(|it| Self::subscription(state, it, "CREATED"));
        let messages = state.messages.iter().filter(|it| !it.is_claim());
        timers.chain(starts).chain(messages.map(published))
    }

    pub(crate) fn timer(state: &State, timer: &Timer, intent: &'static str) -> Option<Self> {
        let (definition, process_instance) = match state.elements.get(timer.owner) {
            Some(owner) => (&owner.definition, Some(owner.process_instance)),
            None => (state.definitions.of_any_tenant(timer.owner)?, None),
        };
        let timer = timer.clone();
        let definition = definition.clone();
        Some(Self::Timer { intent, timer, definition, process_instance, root: None })
    }
}
